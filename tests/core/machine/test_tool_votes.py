"""Who decides the call of a tool."""

from __future__ import annotations

from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base import limits
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.machine import decide
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.machine.proposals.signatures import claims
from hexdag_lab.core.machine.proposals.tool_voters import visible_to
from hexdag_lab.core.machine.proposals.tool_votes import approvers, rejection_text
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.presets import autopilot, solo
from hexdag_lab.runtime.leader.inbox import Timers
from tests.core.machine.diary import spec
from tests.core.machine.tool_diary import REFUND, REVIEWER, ToolDiary

ANN, BOB = Seat("ann", human=True), Seat("bob", human=True)
AGENTS = tuple(Seat(name, votes="here") for name in "abc")
LENIENT = hx.Deadline(60, otherwise="approve")


@pytest.mark.parametrize("policy", [hx.HumanApproval(above=2), hx.Majority(), autopilot(), solo(), LENIENT])
def test_the_policy_of_the_run_never_decides_a_call(policy: hx.Policy) -> None:
    lab = ToolDiary(None, REVIEWER, policy=policy)
    id_ = lab.calls()
    assert lab.decides("deadline", id_) == "OPEN"
    assert (lab.asked(), lab.state.next_due()) == ([], None)
    assert lab.vote(id_, "reviewer").rule == "person"
    assert lab.decides("dana:approve", id_) == "APPLIED"
    assert approvers(lab.state.proposals[id_]) == ("dana",)
    assert lab.state.version == 1


@pytest.mark.parametrize(("policy", "stays_due"), [(LENIENT, False), (hx.Majority() & hx.Deadline(60), True)])
def test_a_deadline_that_decides_nothing_gets_only_one_tick(policy: hx.Policy, stays_due: bool) -> None:
    lab = ToolDiary(policy, *AGENTS)  # its clock is far in the past
    lab.calls()
    timers, led = Timers(), {"r": lab.state}
    assert len(timers.ticks(led)) == 1
    assert (timers.until_due(led) is not None) is stays_due


def test_any_person_decides_except_under_solo() -> None:
    assert ToolDiary(None, ANN, policy=hx.Majority()).decides("ann:approve") == "APPLIED"
    assert ToolDiary(None, ANN, policy=solo()).decides("ann:approve") == "OPEN"


@pytest.mark.parametrize(("last", "state"), [("dana:approve", "APPLIED"), ("dana:reject", "REJECTED")])
@pytest.mark.parametrize(
    ("policy", "votes"),
    [
        (hx.HumanApproval(above=2), ""),
        (hx.HumanApproval(above=2) & hx.Veto("b"), "a:approve"),
        (autopilot(), ""),
        (LENIENT, "deadline"),
        (hx.Majority() & LENIENT, "a:approve deadline"),
        (hx.Quorum(2) & hx.Deadline(60), "a:approve b:reject"),
        (hx.Majority(), "a:absent b:absent c:absent"),
        (hx.Majority(), "a:absent b:absent c:approve"),
        (hx.Majority(), "a:absent b:reject c:approve"),
        (hx.Majority(), "a:abstain b:abstain c:abstain"),
        (hx.Unanimous(), "a:absent b:approve c:approve"),
    ],
)
def test_what_cast_votes_do_not_decide_goes_to_a_person(policy: hx.Policy, votes: str, last: str, state: str) -> None:
    lab = ToolDiary(policy, *AGENTS)
    id_ = lab.calls()
    assert lab.decides(votes, id_) == "OPEN"
    assert lab.state.proposals[id_].tally(lab.state.tools.vote, lab.now).needs == ("dana",)
    assert lab.decides(last, id_) == state


@pytest.mark.parametrize(
    ("policy", "voters", "votes", "state"),
    [
        (hx.Majority(), AGENTS, "a:absent b:approve c:approve", "APPLIED"),
        (hx.Majority(), AGENTS, "a:reject b:request_changes", "REJECTED"),
        (hx.Majority() & hx.Veto("owner"), AGENTS, "dana:request_changes", "REJECTED"),
        (hx.Majority() & hx.Deadline(60), AGENTS, "a:approve deadline", "EXPIRED"),
        (hx.HumanApproval(above=2) & hx.Deadline(60), (), "deadline", "EXPIRED"),
        (hx.Owners({"solve": "ann"}), (ANN,), "dana:approve", "OPEN"),
        (hx.Unanimous(), (ANN, BOB), "ann:approve bob:abstain", "REJECTED"),
        (hx.Unanimous(), (ANN, BOB, REVIEWER), "reviewer:absent ann:approve", "OPEN"),
        (hx.Majority(), (ANN, BOB, REVIEWER), "reviewer:absent ann:approve bob:reject", "REJECTED"),
    ],
)
def test_a_tool_policy_decides(policy: hx.Policy, voters: tuple[Seat, ...], votes: str, state: str) -> None:
    assert ToolDiary(policy, *voters).decides(votes) == state


def test_a_call_that_needs_a_person_asks_no_agent_and_no_fewer_people() -> None:
    lab = ToolDiary(hx.Unanimous(), ANN, BOB, REVIEWER)
    id_ = lab.calls(needs_person="it is off the record")
    assert lab.asked() == []
    assert lab.vote(id_, "reviewer").rule == "person"
    assert lab.decides("ann:approve", id_) == "OPEN"
    assert lab.decides("bob:approve", id_) == "APPLIED"


@pytest.mark.parametrize(
    ("voter", "rule"), [("obi", "observer"), ("solver", "own-proposal"), ("executor", "own-proposal")]
)
def test_observers_and_callers_have_no_vote(voter: str, rule: str) -> None:
    lab = ToolDiary(hx.Majority(["orchestrator", "executor"]), REVIEWER)
    assert lab.vote(lab.calls(), voter).rule == rule
    assert lab.asked() == ["reviewer"]


@pytest.mark.parametrize("choice", ["reject", "request_changes"])
def test_the_first_of_two_people_decides_and_the_model_gets_the_reason(choice: str) -> None:
    lab = ToolDiary(None, ANN)
    id_ = lab.calls()
    lab.vote(id_, "ann", choice, "at most 40")
    assert lab.vote(id_, "dana").rule == "decided"
    assert lab.state.proposals[id_].state == "REJECTED"
    assert "at most 40" in rejection_text(lab.state.proposals[id_])


def test_a_call_cannot_be_tried_replaced_or_renewed() -> None:
    lab = ToolDiary(hx.HumanApproval() & hx.Deadline(60))
    id_ = lab.calls()
    change = lab.change().add_node(spec("more"))
    assert lab.send(ms.TryOut(lab.now, id_, "dana")).rule == "tool-call"
    assert lab.propose("p", change, "dana", in_reply_to=id_).rule == "tool-call"
    assert lab.propose(id_, change, "dana").rule == "id-taken"
    lab.tick(60)
    assert lab.send(ms.CastBallot(lab.now, f"{id_}r", "dana", Choice.APPROVE, renews=id_)).rule == "tool-call"


def test_an_applied_proposal_with_the_next_id_approves_no_call() -> None:
    lab = ToolDiary(None, policy=solo())
    lab.propose("r/t1", lab.change().add_node(spec("more")), "dana")
    assert lab.decides("") == "OPEN"


def test_calls_count_towards_no_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MOST_OPEN", 2)
    lab = ToolDiary(None, Seat("scout", caps=hx.Caps(proposals=1)), policy=solo())
    for _ in range(3):
        lab.calls()
    lab.propose("p", lab.change().add_node(spec("more")), "scout")
    assert len(lab.state.open) == 4


def test_a_signature_covers_the_arguments_and_whether_many_were_approved() -> None:
    ballot = ms.CastBallot(0, "r/t1", "dana", Choice.APPROVE)
    lab, other = ToolDiary(None), ToolDiary(None)
    lab.calls()
    other.calls(arguments='{"order": "A", "amount": 40}')
    assert claims(lab.state, ballot) != claims(other.state, ballot)
    assert claims(lab.state, ballot) != claims(lab.state, replace(ballot, in_bulk=True))


def test_calls_reach_no_hook_and_teach_nothing_about_changes() -> None:
    lab = ToolDiary(hx.Majority(), REVIEWER)
    before = lab.state.hookable
    lab.decides("reviewer:approve")
    lab.send(ms.Judge(lab.now, "r/t1", "dana", False))
    assert (lab.state.hookable, lessons(lab.state)) == (before, ())


def test_an_agent_sees_the_arguments_only_if_it_votes() -> None:
    for policy, sees in ((None, False), (hx.HumanApproval(), False), (hx.Majority(), True)):
        lab = ToolDiary(policy, REVIEWER)
        id_ = lab.calls()
        proposal = lab.state.proposals[id_]
        assert ("900" in visible_to(lab.state, proposal, "reviewer").summary) is sees
        assert visible_to(lab.state, proposal, "dana").call == REFUND


def test_no_call_waits_for_a_reviewer_that_is_suspended() -> None:
    lab = ToolDiary(hx.Majority(), REVIEWER)
    queued = lab.calls()
    for _ in range(3):
        lab.decides("reviewer:absent")
    assert lab.decides("dana:approve", queued) == "APPLIED"


@pytest.mark.parametrize("policy", [None, hx.LogOdds(), hx.EarnedTrust()])
def test_deciding_a_call_reads_no_earlier_proposal(policy: hx.Policy | None, monkeypatch: pytest.MonkeyPatch) -> None:
    lab = ToolDiary(policy, REVIEWER)
    for scan in ("items", "__len__"):
        monkeypatch.setattr(LayeredMap, scan, None)
    id_ = lab.calls()
    state = lab.state
    for voter in ("reviewer", "dana"):
        state, _, _ = decide.apply(state, ms.CastBallot(0, id_, voter, Choice.APPROVE))
    assert state.proposals[id_].state == "APPLIED"
