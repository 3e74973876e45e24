"""An expired proposal is renewed by one ballot, and keeps its proposer and its diff."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.proposals.renewal import is_copy, renewable, renewal
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.lab import connection_of
from tests.cli.conftest import Shell
from tests.lab.conftest import fit, load, report

BRIEFLY = hx.HumanApproval() & hx.Deadline(0.05)
CODE = "def fit(load, depth=3):\n    return f'{load}#{depth}'\n"


@pytest.fixture
def lab_options(tmp_path: Path) -> dict[str, object]:
    return {"store": f"sqlite:///{tmp_path}/lab.db", "policy": BRIEFLY}


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    return [hx.Agent("claude", role="executor", caps=hx.Caps(proposals=2)), hx.Agent("critic"), hx.HumanAgent("marie")]


@pytest.fixture
def run(lab: hx.Lab) -> hx.Run:
    made = lab.start(hx.Dag.of(load, fit.after("load")), run_id="r")
    made.wait(10)
    return made


def expired(p: hx.ProposalHandle) -> hx.ProposalHandle:
    assert p.wait(10) == "EXPIRED"
    return p


def offered(run: hx.Run) -> list[str]:
    return [new.renews for new in renewable(run.view.state, time.time())]


def test_one_ballot_renews_a_proposal_with_its_proposer_and_its_diff(lab: hx.Lab, run: hx.Run) -> None:
    p = expired(run.rewrite("fit", CODE, by="claude", reason="another sign"))
    assert offered(run) == [p.id]
    new = p.renew("dana", "approve")
    assert (new.state, new.by, new.reason, new.diff) == ("APPLIED", "claude", "another sign", p.diff)
    assert [ballot.voter for ballot in new.tally.ballots] == ["dana"]
    assert run.view.state.proposals[new.id].electorate.risky == ("fit",)
    assert (run.wait(10)["fit"], p.state, offered(run)) == ("data.csv#3", "EXPIRED", [])
    assert p.renew("dana", "approve") == new, "a second click changes nothing"


def test_the_proposer_need_not_sign_again_and_the_audit_accepts_the_renewal(
    lab: hx.Lab, run: hx.Run, tmp_path: Path
) -> None:
    p = expired(run.rewrite("fit", CODE, by="claude"))
    keys = connection_of(lab).keys
    keys.path("claude").unlink()
    del keys._secrets["claude"]
    assert p.renew("marie", "approve").state == "APPLIED"
    run.wait(10)
    found = audit(f"sqlite:///{tmp_path}/lab.db", "r")
    assert not found.findings
    assert [vote.proof.split()[0] for vote in found.votes] == ["signed", "renews", "signed"]


def test_a_renewal_with_another_change_or_proposer_is_no_copy(run: hx.Run) -> None:
    p = expired(run.rewrite("fit", CODE, by="claude"))
    other = expired(run.set_params("fit", {"depth": 9}, by="claude"))
    state = run.view.state
    new = renewal(state, p.id, time.time())
    assert is_copy(state, new)
    assert not is_copy(state, replace(new, by="marie"))
    assert not is_copy(state, replace(new, changeset=state.proposals[other.id].changeset))


@pytest.mark.parametrize(
    ("by", "seen", "rule"),
    [("marie", "", "own-proposal"), ("critic", "", "person"), ("eve", "", "stranger"), ("dana", "00", "moved-on")],
)
def test_a_ballot_that_may_not_count_renews_nothing(run: hx.Run, by: str, seen: str, rule: str) -> None:
    p = expired(run.set_result("fit", 7, by="marie"))
    with pytest.raises(hx.Refused) as refused:
        p.renew(by, "approve", seen=seen)
    assert (refused.value.rule, list(run.proposals)) == (rule, [p.id])


def test_a_proposal_that_no_longer_fits_is_not_offered_and_says_why(run: hx.Run) -> None:
    first, rival = (expired(run.set_params("fit", {"depth": depth}, by="claude")) for depth in (5, 6))
    addition = expired(run.propose(run.dag.add_node(report.after("fit")), by="marie"))
    assert first.renew("dana", "approve").state == "APPLIED", "a renewal does not count against the agent's cap"
    assert offered(run) == [addition.id]
    with pytest.raises(hx.Refused, match="cannot be renewed: it conflicts with v2"):
        rival.renew("dana", "approve")
    assert addition.renew("dana", "reject").state == "REJECTED"
    assert offered(run) == []


def test_of_equal_expired_proposals_only_the_latest_is_offered(run: hx.Run) -> None:
    _, latest = (expired(run.set_params("fit", {"depth": 5}, by="claude")) for _ in range(2))
    assert offered(run) == [latest.id]


def test_a_rejected_proposal_cannot_be_renewed(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(load), policy="solo")
    p = run.set_params("load", {"path": "x"}, by="claude")
    p.vote("dana", "reject")
    with pytest.raises(hx.Refused, match="is REJECTED, and only an expired proposal can be renewed"):
        p.renew("dana", "approve")


@pytest.mark.slow
def test_the_terminal_shows_and_renews_what_has_expired(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana", policy=BRIEFLY) as lab:
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(hx.Dag.of(load, fit.after("load")), run_id="r")
        run.wait(10)
        p, store = expired(run.rewrite("fit", CODE, by="claude")), f"--store=sqlite:///{tmp_path}/lab.db"
        assert "1 expired, and can be renewed" in shell.elsewhere("inbox", store)
        assert "+    return f'{load}#{depth}'" in shell.elsewhere("inbox", "--expired", store)
        assert "r/p1r: APPLIED" in shell.elsewhere("vote", p.id, "approve", "--renew", "--by=dana", store)
