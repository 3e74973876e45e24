"""A lab and a question in a kernel with the IPython, ipykernel and ipywidgets that Colab pins."""

import os

import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.agents.llm.computing.kit import COMPUTES, python

from .kernels import ROOT, Kernel

COLAB = ROOT / ".venv-colab" / "site-packages"
pytestmark = [
    *COMPUTES,
    pytest.mark.slow,
    pytest.mark.kernel,
    pytest.mark.skipif(not COLAB.exists(), reason="Colab's pins are not here: sh .ci/colab"),
]
VERSIONS = (
    "import IPython, ipykernel, ipywidgets\nprint(IPython.__version__, ipykernel.__version__, ipywidgets.__version__)"
)
OPEN = """
%load_ext hexdag_lab
import hexdag_lab as hx, pandas as pd
lab = hx.Lab(owner="dana", workers=1)
lab.add_agent(hx.LLMAgent("analyst", model="scripted", url={url!r}, python=True))
sales = pd.DataFrame({{"units": [2, 3]}})
"""
TOTAL = "def total(sales):\n    return int(sales['units'].sum())\n"
SHOW_ERROR = """
try:
    broken.result()
except ZeroDivisionError as error:
    print(*error._render_traceback_())
"""
PROPOSE = """
lab.add_agent(hx.Agent("critic"))
proposal = run.propose(run.dag.add_node(hx.NodeSpec("more", lambda: 7)), by="critic")
run
"""


@pytest.fixture
def endpoint():
    server = ScriptedEndpoint(in_turn(python(TOTAL), "Five units were sold."))
    yield server
    server.close()


@pytest.fixture
def kernel(tmp_path):
    started = Kernel(tmp_path, notebook="work.ipynb", path=os.pathsep.join([str(COLAB), str(ROOT)]))
    yield started
    started.ended(started.start("lab.close()"))
    started.close()


def test_a_question_a_node_and_a_click_work_with_colabs_pins(kernel, endpoint):
    assert kernel.run(VERSIONS).text.split() == ["7.34.0", "6.17.1", "7.7.1"]
    kernel.run(OPEN.format(url=endpoint.url))

    question = kernel.run("%%ask total(sales)\nHow many units?")
    assert kernel.run("print(total.result(), total.explanation())").text == "5 Five units were sold.\n"
    assert "sales" in kernel.completions("%%ask other(sal")

    node = kernel.run("run = lab.live()\n@hx.node\ndef twice(total):\n    return 2 * total")
    assert kernel.run("print(twice.result())").text == "10\n"

    kernel.run("for number in (1, 2):\n    twice.as_node(f'twice_{number}')")
    assert kernel.run("print(sorted(run.wait(60)))").text.endswith("['total', 'twice', 'twice_1', 'twice_2']\n")

    kernel.run(PROPOSE)
    kernel.vote("approve")
    assert kernel.run("print(run.wait(60)['more'])").text == "7\n"
    kernel.run("@hx.node\ndef broken():\n    return 1 / 0")
    assert "----> 3     return 1 / 0" in kernel.run(SHOW_ERROR).text
    assert "Traceback" not in question.text + node.text
    assert len(endpoint.asked) == 2
