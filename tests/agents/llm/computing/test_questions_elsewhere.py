"""The questions of a notebook in a fork with new inputs, and in a file."""

import re
import runpy

import pytest

import hexdag_lab as hx
from tests.lab.notebook.conftest import notebook  # noqa: F401

from .kit import COMPUTES, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.filterwarnings("ignore:.* is defined in")]
TOTAL = "def total(sales):\n    return int(sales['units'].sum())\n"
SCALED = "def scaled(total, sales, factor):\n    return total * factor + len(sales)\n"


@pytest.fixture
def analyst(notebook, serve):  # noqa: F811
    notebook.cell("%load_ext hexdag_lab\nlab = hx.Lab(pool='inline', store='memory://')")
    answers = (python(TOTAL), "Five.", python(SCALED), "Fifty-two.", *["Looks fine."] * 4)
    return add_analyst(notebook.get("lab"), serve, *answers)


@pytest.fixture
def run(notebook, analyst):  # noqa: F811
    notebook.shell.user_ns.update(sales=sales_of(2, 3), factor=10)
    notebook.cells("%%ask total(sales)\nHow many units?", "total.result()")
    notebook.cells("%%ask scaled(total, sales, factor)\nScale it.", "run = lab.live()", "run.wait(120)")
    return notebook.get("run")


def test_a_fork_gives_a_new_value_to_each_question_that_took_the_variable(run, analyst):
    calls = len(analyst.asked)
    april = sales_of(1, 1, 1)

    assert dict(run.fork(inputs={"sales": april}).wait(120)) == {"total": 3, "scaled": 33}
    assert dict(run.fork(inputs={"total.sales": sales_of(7), "sales": april}).wait(120)) == {"total": 7, "scaled": 73}
    assert dict(run.wait(120)) == {"total": 5, "scaled": 52}
    assert len(analyst.asked) == calls
    with pytest.raises(hx.SchemaError, match="no input 'sale'; choose among factor, sales"):
        run.fork(inputs={"sale": april})
    with pytest.warns(UserWarning, match="make no node of this fork run again"):
        run.fork(inputs={"factor": 10}).wait(120)


@pytest.mark.parametrize("is_pulled", [False, True])
def test_questions_in_a_file_get_their_own_inputs(notebook, run, analyst, tmp_path, is_pulled):  # noqa: F811
    path = tmp_path / "kept.py"
    path.write_text(run.code())
    before = len(analyst.asked)
    notebook.cells("%%ask remark(scaled, factor)\nIs that plausible?", "run.wait(120)")
    prompt = analyst.asked[before].prompt
    if is_pulled:
        run.pull(path)
    else:
        path.write_text(run.code())
    names = runpy.run_path(str(path))
    names["inputs"].update({"total.sales": sales_of(2, 3), "scaled.sales": sales_of(2, 3)})

    results = eval(re.search(r"lab\.start.*", names["__doc__"])[0], {**names, "lab": notebook.get("lab")})

    assert dict(results) == {"total": 5, "scaled": 52, "remark": "Looks fine."}
    assert "def remark(scaled, factor):" in prompt  # as in the brackets
    assert "def remark(factor, scaled):" in analyst.asked[before + 2].prompt
    assert "analyst (python=True)" in names["__doc__"]
