"""`hexdag-lab pull`."""

import sys

import pytest

import hexdag_lab as hx

PIPELINE = "import hexdag_lab as hx\n\n\n@hx.node\ndef fit():\n    return 1\n\n\ndag = hx.Dag.of(fit)\n"


@pytest.fixture
def file(shell):
    path = shell.home / "pulled.py"
    path.write_text(PIPELINE)
    shell("run", "pulled.py:dag", "--pool", "inline", "--run-id", "r")
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", owner="dana") as lab:
        lab.add_agent(hx.Agent("claude"))
        run = lab.attach("r")
        proposal = run.rewrite("fit", "def fit():\n    return 2", by="claude", reason="Two is better")
        for voter in [name for name, seat in run.agents.items() if seat.human]:
            if proposal.state == "OPEN":
                proposal.vote(voter, "approve")
        run.wait(30)
    yield path
    sys.modules.pop("pulled", None)


def test_a_check_fails_until_the_pull_which_prints_the_diff_and_a_commit_message(shell, file):
    assert "pulled.py is behind run r" in shell("pull", "r", "pulled.py", "--check", code=1)
    assert file.read_text() == PIPELINE
    said = shell("pull", "r", "pulled.py")
    assert "-    return 1\n+    return 2\n" in said
    assert "\nTwo is better\n\nv2: change fit (r/p1)\nReason: Two is better\nProposed by claude, approved by " in said
    assert "\nProposed-by: claude\nApproved-by: " in said
    assert shell("pull", "r", "pulled.py", "--check") == "pulled.py has all changes of run r\n"


def test_a_conflict_is_an_error_and_fails_a_check(shell, file):
    file.write_text(PIPELINE.replace("return 1", "return 3"))
    assert "fit was changed both in pulled.py, line 5 and in the run (v2)" in shell("pull", "r", "pulled.py", code=2)
    assert "fit was changed both" in shell("pull", "r", "pulled.py", "--check", code=1)
