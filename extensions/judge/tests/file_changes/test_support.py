"""Only the run of a file loads the history and the tidying."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys
import hexdag_lab as hx

@hx.node
def fit(depth=3):
    return depth

with hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.HumanApproval()) as lab:
    lab.add_agent(hx.Agent("scout", role="executor"))
    run = lab.start(hx.Dag.of(fit))
    run.wait(60)
    proposal = run.set_params("fit", {"depth": 6}, by="scout")
    proposal.vote("dana", "approve")
    proposal.wait(60)
    run.wait(60)
    run.pull(__file__)
print([name for name in sys.modules if name.startswith("hexdag_lab.judge")])
"""


@pytest.mark.process
def test_a_graph_is_run_changed_and_pulled_without_the_code_for_files(tmp_path):
    program = tmp_path / "program.py"
    program.write_text(PROGRAM)
    done = subprocess.run([sys.executable, program], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.stdout == "[]\n", done.stderr
    assert "def fit(depth=6)" in program.read_text()
