"""When only people decide a call, the agents' part of its policy drops out, and nothing else."""

from dataclasses import replace
from itertools import combinations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.votes.agent import EXECUTOR, Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policy import Electorate, Verdict

PEOPLE = ("intern", "lena", "omar")
SEATS = (Seat("dana", human=True, implicit=True), *(Seat(name, human=True) for name in PEOPLE))
ONLY_PEOPLE = Electorate(SEATS, EXECUTOR, "dana", 0, touches=("solve",), needs_person="why", keeps_people=True)
ANYBODY = {"dana", *PEOPLE}


def owners(*names, more=0):
    return hx.Owners({"*": names}, more=more)


def verdict(policy, electorate=ONLY_PEOPLE, **choices):
    ballots = {name: Ballot(Choice(choice), voter=name) for name, choice in choices.items()}
    return ToolVote(policy).evaluate(ballots, electorate, 0).verdict


def smallest_majorities(policy):
    """Return each set of people whose yes approves a call, without those that contain another."""
    found = []
    for size in range(len(SEATS) + 1):
        for names in combinations(sorted(ANYBODY), size):
            is_new = not any(set(names).issuperset(smaller) for smaller in found)
            if is_new and verdict(policy, **dict.fromkeys(names, "approve")) is Verdict.YES:
                found.append(names)
    return {" ".join(names) for names in found}


@pytest.mark.parametrize(
    ("policy", "needed"),
    [
        (owners("checker") & owners("lena"), {"lena"}),
        (owners("checker") & owners("lena") & owners("omar"), {"lena omar"}),
        (owners("checker") & owners("lena", "omar"), {"lena", "omar"}),
        (owners("checker") & owners("owner"), {"dana"}),
        (owners("checker") & hx.OwnerDecides(), {"dana"}),
        (owners("checker") & owners("lena") & hx.Deadline(60), {"lena"}),
        (owners("checker") | owners("lena"), {"lena"}),
        (hx.Owners({"*": "checker", "sol*": "lena"}), {"lena"}),
        ((owners("checker") | owners("bot")) & owners("lena"), {"lena"}),
        ((owners("checker") & owners("bot")) | (owners("checker") & owners("lena")), {"lena"}),
        ((owners("checker") & hx.HumanApproval()) | owners("lena"), {"lena"}),
        (hx.Delegate(owners("checker") & owners("lena"), {"lena": "omar"}), {"lena", "omar"}),
        (owners("lena", more=3), {"intern lena omar"}),
        (owners("checker", more=2), {"intern lena", "intern omar", "lena omar"}),
        (hx.Majority() & hx.Quorum(5), {"intern lena omar"}),
        (hx.Quorum(5), {"intern lena omar"}),
        (hx.Majority(voters="executor") & owners("lena"), {"lena"}),
        (owners("checker"), ANYBODY),
        (hx.EarnedTrust(), ANYBODY),
    ],
)
def test_each_person_whom_the_policy_names_stays_needed(policy, needed):
    assert smallest_majorities(policy) == needed


def test_a_quorum_needs_a_yes():
    assert verdict(hx.Quorum(5), **dict.fromkeys(ANYBODY, "abstain")) is Verdict.NO
    assert verdict(hx.Majority() & hx.Quorum(5), intern="abstain", lena="abstain", omar="approve") is Verdict.YES


def test_the_no_of_somebody_whom_the_policy_does_not_name_stays_advice():
    policy = owners("checker") & owners("lena")
    assert verdict(policy, intern="reject") is Verdict.PENDING
    assert verdict(policy, intern="approve", lena="reject") is Verdict.NO


@pytest.mark.parametrize("choice", ["abstain", "absent"])
def test_an_agent_that_leaves_a_call_to_people_leaves_it_to_those_who_are_named(choice):
    electorate = replace(ONLY_PEOPLE, seats=(Seat("checker"), *SEATS), needs_person="")
    policy = owners("checker") & owners("lena")
    assert verdict(policy, electorate, checker=choice, intern="approve") is Verdict.PENDING
    assert verdict(policy, electorate, checker=choice, lena="approve") is Verdict.YES


def test_a_vote_of_an_earlier_release_tallies_as_it_did():
    electorate = replace(ONLY_PEOPLE, keeps_people=False)
    assert verdict(owners("checker") & owners("lena"), electorate, intern="approve") is Verdict.YES


@hx.tool(approve=True)
def refund(amount):
    return "paid"


def test_a_customer_who_writes_after_every_request_lets_no_intern_decide(lab):
    for member in (hx.HumanAgent("lena"), hx.HumanAgent("intern"), hx.Agent("checker", vote=lambda context: True)):
        lab.add_agent(member)
    solve = hx.NodeSpec("solve", lambda mail: mail["id"] or refund(900), each="mails")
    desk = lab.queue("desk", hx.Dag.of(solve), group="ticket", tool_policy=owners("checker") & owners("lena"))
    for number in range(6):
        desk.add({number: {"ticket": "A", "id": number}})
        (call,) = desk.wait_for_inbox(60)
        call.vote("intern", "approve")
        assert call.state == "OPEN"
    call.vote("lena", "approve")
    assert desk.wait(60)["solve"]["0"] == "paid"
