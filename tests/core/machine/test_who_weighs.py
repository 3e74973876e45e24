"""Whose ballot has weight: the owner who is no member, a model that never votes, and an agent called "executor"."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine.explain.standing import standing
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.views.model.card_model import vote_text
from tests.core.machine.diary import Diary, graph, spec
from tests.core.machine.tool_diary import OWNER, REVIEWER, ToolDiary

HALF = Fraction(1, 2)
SCOUT = Seat("scout", Role.EXECUTOR)
PLANNER = Seat("planner", weight=Fraction(0), never_votes=True)


def agents(names: str) -> list[Seat]:
    return [Seat(name, weight=HALF, votes="here") for name in names.split()]


def proposed(policy: Policy, *seats: Seat, votes: str = "") -> Diary:
    """The scout has proposed "p", and there were votes such as "dana:reject ann:approve"."""
    lab = Diary("load", policy)
    lab.start(seats=(OWNER, SCOUT, *seats), owner="dana", by="dana")
    lab.propose("p", lab.change().add_node(spec("more")), "scout")
    for vote in votes.split():
        lab.vote("p", *vote.split(":"))
    return lab


def weights(lab: Diary, viewer: str | None = None) -> dict[str, Fraction]:
    return dict(lab.state.proposals["p"].tally(lab.policy, lab.now, viewer).weights)


@pytest.mark.parametrize(
    ("policy", "voters", "votes", "state"),
    [
        (hx.Supermajority(), "ann", "ann:approve", "APPLIED"),
        (hx.Supermajority(), "ann", "dana:reject", "REJECTED"),
        (hx.Supermajority(), "ann", "dana:request_changes", "REJECTED"),
        (hx.Supermajority(), "ann", "dana:approve", "OPEN"),
        (hx.Supermajority(), "ann", "dana:abstain ann:approve", "APPLIED"),
        (hx.Unanimous(), "ann bob cy", "dana:reject", "REJECTED"),
        (hx.Majority(), "ann bob cy", "dana:reject ann:approve bob:approve", "OPEN"),
        (hx.Majority(), "ann bob cy", "dana:reject ann:approve bob:approve cy:approve", "APPLIED"),
        (hx.Majority(), "ann bob cy", "dana:reject dana:approve ann:approve bob:approve", "APPLIED"),
        (hx.Majority() & hx.OwnerDecides(), "ann", "dana:approve", "OPEN"),
        (hx.Majority() & hx.OwnerDecides(), "ann", "dana:approve ann:approve", "APPLIED"),
        (hx.Quorum(voters=2), "ann bob", "dana:reject ann:approve", "OPEN"),
        (hx.Delegate(hx.Majority(), {"ann": "bob"}), "ann bob", "dana:reject", "REJECTED"),
        (hx.Delegate(hx.Majority(), {"dana": "ann"}), "ann bob cy", "ann:reject bob:approve cy:approve", "APPLIED"),
    ],
)
def test_the_owner_is_never_waited_for_and_only_their_no_counts(policy, voters, votes, state):
    assert proposed(policy, *agents(voters), votes=votes).state.proposals["p"].state == state


def test_the_owners_no_counts_on_the_call_of_a_tool():
    assert ToolDiary(hx.Majority(), REVIEWER).decides("dana:reject") == "REJECTED"


def test_under_log_odds_the_owners_no_has_its_earned_weight():
    electorate = proposed(hx.HumanApproval(), *agents("ann")).state.proposals["p"].electorate
    logits = electorate.earned.logits.updated({"dana": 900, "ann": 400})
    electorate = replace(electorate, earned=replace(electorate.earned, logits=logits))
    yes, no = Ballot(Choice.APPROVE), Ballot(Choice.REJECT)
    assert hx.LogOdds().evaluate({"ann": yes}, electorate, 0).verdict == "yes"
    assert hx.LogOdds().evaluate({"ann": yes, "dana": no}, electorate, 0).verdict == "no"


@pytest.mark.parametrize(("votes", "weight"), [("", 0), ("dana:approve", 0), ("dana:reject", 1)])
def test_the_tally_has_the_weights_that_count(votes, weight):
    lab = proposed(hx.Majority(), *agents("ann bob cy"), PLANNER, Seat("adviser", Role.EXECUTOR), votes=votes)
    assert weights(lab) == {"adviser": 0, "ann": HALF, "bob": HALF, "cy": HALF, "dana": weight, "planner": 0}


def test_the_weights_give_no_sealed_no_away():
    lab = proposed(hx.Majority(sealed=True), *agents("ann bob cy"), votes="dana:reject")
    assert (weights(lab, "ann")["dana"], weights(lab, "dana")["dana"]) == (0, 1)


def test_a_vote_of_an_earlier_release_tallies_as_it_did():
    new = proposed(hx.Majority(), *agents("ann"), votes="dana:reject").state.proposals["p"]
    old = replace(new, electorate=replace(new.electorate, counts_owners_no=False))
    tally = old.tally(hx.Majority(), 0)
    assert (tally.needs, dict(tally.weights)) == (("ann",), {"ann": HALF, "dana": 1})


@pytest.mark.parametrize(
    ("policy", "is_said"),
    [(hx.Majority(), True), (hx.Majority() & hx.OwnerDecides(), True), (hx.Majority() | hx.OwnerDecides(), False)],
)
def test_the_card_says_if_the_owners_yes_is_not_enough(policy, is_said):
    state = proposed(policy, *agents("ann")).state
    assert any("their no counts" in note for note in standing(state, state.proposals["p"])) == is_said


def test_the_card_shows_the_weight_of_the_owners_no():
    proposal = proposed(hx.Majority(), *agents("ann"), votes="dana:reject").state.proposals["p"]
    assert vote_text(proposal.ballots[0], proposal, hx.Majority()).startswith("dana reject (1.00)")


@pytest.mark.parametrize("policy", [hx.Supermajority(), hx.Unanimous(), hx.Majority() & hx.Quorum(share=1)])
def test_no_vote_waits_for_a_member_that_never_votes(policy):
    assert proposed(policy, *agents("ann"), PLANNER, votes="ann:approve").state.proposals["p"].state == "APPLIED"


def test_nor_does_it_count_among_the_further_voters_of_owners():
    lab = proposed(hx.Owners({"*": "scout"}, more=1), *agents("ann"), PLANNER, votes="ann:reject")
    assert lab.state.proposals["p"].state == "REJECTED"


def asked(lab: Diary) -> list[str]:
    return [effect.agent for effect in lab.effects if isinstance(effect, ef.AskVote)]


def with_executor(agent: str | None = None) -> Diary:
    lab = Diary(graph("look", look={"agent": agent}), hx.Majority())
    lab.start(seats=(OWNER, *agents("ann executor")), owner="dana", by="dana")
    lab.begins("look")
    return lab


def test_an_agent_called_executor_votes_on_the_proposal_of_a_node():
    lab = with_executor()
    lab.propose("p", lab.change().add_node(spec("more")), EXECUTOR, node="look")
    assert asked(lab) == ["ann", "executor"]
    lab.vote("p", "ann")
    assert lab.state.proposals["p"].state == "OPEN"
    lab.vote("p", "executor")
    assert (lab.state.proposals["p"].state, lab.state.proposals["p"].by) == ("APPLIED", "executor")


@pytest.mark.parametrize(("agent", "node"), [(None, ""), ("executor", "look")])
def test_but_not_on_its_own_or_on_that_of_a_node_that_it_runs(agent, node):
    lab = with_executor(agent)
    lab.propose("p", lab.change().add_node(spec("more")), EXECUTOR, node=node)
    assert asked(lab) == ["ann"]
    assert lab.vote("p", "executor").rule == "own-proposal"


def test_an_agent_called_executor_votes_on_the_call_of_a_tool():
    assert ToolDiary(hx.Majority(), Seat("executor", votes="here")).decides("executor:approve") == "APPLIED"
