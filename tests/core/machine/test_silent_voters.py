"""A delegate or a deadline decides in place of models with `votes=False`, if there is no other voter."""

from __future__ import annotations

from fractions import Fraction

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.diary import Diary, spec
from tests.core.machine.tool_diary import OWNER

MODELS = tuple(Seat(name, weight=Fraction(0), never_votes=True) for name in ("planner", "writer"))
TO_DANA = hx.Delegate(hx.Majority(), {"writer": "dana"})
SILENCE_APPROVES = hx.Deadline(60, otherwise="approve")


def proposed(policy: hx.Policy, *seats: Seat) -> Diary:
    lab = Diary("load", policy)
    lab.start(seats=(OWNER, Seat("scout", Role.EXECUTOR), *MODELS, *seats), owner="dana", by="dana")
    lab.propose("p", lab.change().add_node(spec("more")), "scout")
    return lab


@pytest.mark.parametrize(("choice", "state"), [("approve", "APPLIED"), ("reject", "REJECTED")])
def test_a_delegate_decides(choice, state):
    lab = proposed(TO_DANA)
    assert lab.state.proposals["p"].state == "OPEN"

    lab.vote("p", "dana", choice)

    assert lab.state.proposals["p"].state == state


@pytest.mark.parametrize("policy", [hx.Majority(), hx.Unanimous(), hx.Majority() & hx.Quorum(voters=1)])
def test_a_deadline_approves(policy):
    lab = proposed(policy & SILENCE_APPROVES)
    assert lab.state.proposals["p"].state == "OPEN"

    lab.send(ms.Tick(lab.now + 61))

    assert lab.state.proposals["p"].state == "APPLIED"


def test_the_owners_no_comes_before_that_deadline():
    lab = proposed(hx.Majority() & SILENCE_APPROVES)

    lab.vote("p", "dana", "reject")

    assert lab.state.proposals["p"].state == "REJECTED"


@pytest.mark.parametrize("policy", [TO_DANA, hx.Majority() & SILENCE_APPROVES])
def test_beside_another_voter_no_vote_waits_for_them(policy):
    lab = proposed(policy, Seat("critic", weight=Fraction(1, 2), votes="here"))

    lab.vote("p", "critic", "approve")

    assert lab.state.proposals["p"].state == "APPLIED"


@pytest.mark.parametrize(
    "policy", [hx.Majority(), hx.Majority() & hx.Deadline(60), hx.Delegate(hx.Majority(), {"writer": "planner"})]
)
def test_a_proposal_that_nothing_could_approve_is_rejected_at_once(policy):
    assert proposed(policy).state.proposals["p"].state == "REJECTED"
