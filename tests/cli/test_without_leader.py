"""`vote`, `pull` and `run` say what is so, also while no process leads the lab."""

import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.admin import saved_votes

MODEL = """import hexdag_lab as hx


@hx.node
def predict(k=1):
    return k


@hx.node
def error(predict):
    return abs(predict - 3)


dag = hx.Dag.of(predict, error)
"""
READER = """from pathlib import Path
import hexdag_lab as hx


@hx.node
def score(offset: int):
    return int(Path("number.txt").read_text()) + offset


dag = hx.Dag.of(score)
"""


@pytest.fixture
def model(shell):
    path = shell.home / "unled.py"
    path.write_text(MODEL)
    yield path
    for name in ("unled", "unled_file"):
        sys.modules.pop(name, None)


def opened(shell, **options):
    return hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", **options)


@pytest.fixture
def proposed(shell, model):
    """A run without a leader, and an agent's proposal that makes both nodes run again."""
    shell("run", model.name, "--run-id", "r", "--pool", "inline")
    with opened(shell) as lab:
        lab.add_agent(hx.Agent("claude"))
        run = lab.attach("r")
        return run.rewrite("predict", "def predict(k=1):\n    return 3", by="claude", reason="closer").id


@pytest.mark.slow
def test_an_approved_study_can_be_pulled_at_once(shell, model):
    shell("run", model.name, "--run-id", "r", "--pool", "inline")
    shell("improve", "r", "error", "--may-change", "predict", "--pool", "inline", "--no-wait")
    shell("submit", "r", "--param", "predict.k=3", "--pool", "inline")
    shell("finish-study", "r")
    assert shell("vote", "r/s1", "approve").startswith("r/s1: APPLIED")
    assert "k=3" in shell("pull", "r", model.name).replace('"k": 3', "k=3")
    shell("audit", "r")
    with opened(shell) as lab:
        run = lab.attach("r")
        assert (run.status, len(run.versions), run.results()) == ("SUCCEEDED", 2, {"predict": 3, "error": 0})


def test_a_rejection_counts_at_once_and_only_once(shell, model, proposed):
    assert shell("vote", proposed, "reject").startswith(f"{proposed}: REJECTED")
    assert "has all changes" in shell("pull", "r", model.name)
    shell("audit", "r")
    with opened(shell) as lab:
        seq = lab.open_run("r").seq
        run = lab.attach("r")
        assert (run.status, run.seq) == ("SUCCEEDED", seq)


@pytest.mark.slow
def test_an_approval_that_needs_workers_is_saved_and_a_pull_says_so(shell, model, proposed):
    assert "this vote is saved" in shell("vote", proposed, "approve")
    for flags in ([], ["--check"]):
        said = shell("pull", "r", model.name, *flags, code=1)
        assert f"the approval of {proposed} by " in said
        assert "`hexdag-lab attach r` counts it" in said
        assert "has all changes" not in said
    with opened(shell, leader=False) as lab, pytest.warns(UserWarning, match="is saved, but waits for a leader"):
        assert lab.open_run("r").pull(model) == ""
    shell("attach", "r", "--pool", "inline")
    assert "+    return 3" in shell("pull", "r", model.name)
    assert "has already succeeded" in shell("run", model.name, "--run-id", "r", "--pool", "inline")


def test_a_pull_says_that_a_saved_approval_has_expired(shell, model, proposed, monkeypatch):
    shell("vote", proposed, "approve")
    monkeypatch.setattr(saved_votes, "LIFETIME", -1)
    assert "has expired, because no process led the run; vote again" in shell("pull", "r", model.name, code=1)


@pytest.mark.parametrize(
    ("edited", "difference"),
    [
        ("code", "was started with a different graph, and keeps it: unled.py differs in score"),
        ("input", "was started with different inputs, and keeps them: offset"),
        ("data", "has outdated results: number.txt changed"),
    ],
)
def test_run_says_what_differs_from_the_run_of_that_id(shell, model, edited, difference):
    def run(offset=1):
        return shell("run", model.name, "--run-id", "r", "--pool", "inline", "--input", f"offset={offset}")

    model.write_text(READER)
    (shell.home / "number.txt").write_text("1")
    assert "score = 2" in run()
    assert run() == "run r has already succeeded\n"
    if edited == "code":
        model.write_text(READER.replace("+ offset", "+ 10 * offset"))
    if edited == "data":
        (shell.home / "number.txt").write_text("22")
    said = run(2 if edited == "input" else 1)
    assert difference in said
    assert "pass another --run-id" in said
    assert "already succeeded" not in said


def test_saved_votes_count_together_once_nothing_has_to_run(shell):
    with opened(shell, owner="dana", policy=hx.Supermajority(1)) as lab:
        lab.add_agent(hx.HumanAgent("ann"))
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(hx.Dag.of(hx.NodeSpec("a", lambda: 1), hx.NodeSpec("b", lambda: 2)), run_id="r")
        run.wait(30)
        proposal = run.remove("b", by="claude").id
    with opened(shell, leader=False) as lab:
        assert lab.vote(proposal, "ann", "approve").waits
    assert shell("vote", proposal, "approve", "--by", "dana").startswith(f"{proposal}: APPLIED")
    shell("audit", "r")
    with opened(shell) as lab:
        assert lab.attach("r").wait(30) == {"a": 1}


def test_an_expired_proposal_is_renewed_and_decided_at_once(shell):
    with opened(shell, owner="dana", policy=hx.HumanApproval() & hx.Deadline(0.05)) as lab:
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(hx.Dag.of(hx.NodeSpec("a", lambda: 1), hx.NodeSpec("b", lambda: 2)), run_id="r")
        run.wait(30)
        proposal = run.remove("b", by="claude")
        assert proposal.wait(30) == "EXPIRED"
    assert shell("vote", proposal.id, "approve", "--by", "dana", "--renew").startswith(f"{proposal.id}r: APPLIED")
