"""One outage neither suspends an agent, nor bars a proposal for good."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.diary import Diary, spec

SEATS = (Seat("ada", human=True, implicit=True), Seat("scout", Role.EXECUTOR))
VOTERS = (Seat("bob", votes="here"), Seat("hal", votes="here", hooks="here"))


def started(policy=hx.Supermajority()) -> Diary:  # noqa: B008
    lab = Diary("load", policy)
    lab.start(seats=(*SEATS, *VOTERS))
    return lab


def is_refused_as_a_repeat(lab: Diary, id_: str) -> bool:
    lab.propose(id_, lab.change().add_node(spec("logs")), "scout")
    return any(check.rule == "same-plan" for check in lab.state.proposals[id_].checks)


def test_failures_that_overlap_count_once_also_for_the_next_leader():
    lab = started()
    for name in "abc":
        lab.propose(name, lab.change().add_node(spec(name)), "scout")
        lab.send(ms.VoterAbsent(lab.now, name, "hal", "it is down", overlaps=name != "a"))
    lab.send(ms.HooksReturned(lab.now, "hal", lab.state.seq, "it is down", True, overlaps=True))
    lab.crash()
    assert (lab.state.failing, lab.state.suspended) == ({"hal": 1}, {})


def test_a_proposal_that_failed_for_an_absence_can_be_made_again_three_times():
    lab = started()
    for id_ in ("first", "second", "third", "fourth"):
        assert not is_refused_as_a_repeat(lab, id_)
        lab.vote(id_, "bob")
        lab.send(ms.VoterAbsent(lab.now, id_, "hal", "it is down"))
        assert lab.state.proposals[id_].state == "REJECTED"
    assert is_refused_as_a_repeat(lab, "fifth")


@pytest.mark.parametrize(
    ("policy", "vote"), [(hx.Majority(), "reject"), (hx.Majority(), "request_changes"), (hx.Unanimous(), "abstain")]
)
def test_one_that_had_another_reason_to_fail_stays_barred(policy, vote):
    lab = started(policy)
    is_refused_as_a_repeat(lab, "first")
    lab.vote("first", "bob", vote)
    lab.send(ms.VoterAbsent(lab.now, "first", "hal", "it is down"))
    assert lab.state.proposals["first"].state == "REJECTED"
    assert is_refused_as_a_repeat(lab, "second")
