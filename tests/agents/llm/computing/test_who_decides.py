"""The rules of the vote on an answer, as a table of policies and ballots."""

from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.for_answers import policy_for_answer
from hexdag_lab.core.votes.policies.people import PersonForRisk
from hexdag_lab.core.votes.policies.presets import policy_of, solo
from hexdag_lab.core.votes.policy import Electorate

YES, ABSTAIN, ABSENT = (Choice.APPROVE, ""), (Choice.ABSTAIN, ""), (Choice.ABSENT, "it is down")
NO, MUTE_NO, CHANGES = (Choice.REJECT, "wrong"), (Choice.REJECT, " "), (Choice.REQUEST_CHANGES, "wrong")
UNPAID, ABSENT_IN_0_11 = (Choice.ABSENT, "no money"), (Choice.ABSENT, "it was down")
SILENT = None
A_DAY = 86_400


def ballot_of(name, choice):
    marks = {ABSENT: {"is_missed_review": True}, UNPAID: {"is_missed_review": True, "needed_money": 1}}
    return Ballot(*choice, voter=name, **marks.get(choice, {}))


def vote_on(policy, choices, **facts):
    """Return the policy, the ballots and the voters. Names of one letter are agents, and dana is the owner."""
    seats = [Seat("dana", human=True, implicit=True)]
    seats += [Seat(name, votes="here") for name in choices if len(name) == 1]
    seats += [Seat("lena", human=True)] if "lena" in choices else []
    ballots = {name: ballot_of(name, choice) for name, choice in choices.items() if choice is not SILENT}
    electorate = Electorate(tuple(seats), "analyst", "dana", 0.0, additive=False, touches=("answer",), answer_number=1)
    return policy_for_answer(policy_of(policy), ballots), ballots, replace(electorate, counts_owners_no=True, **facts)


def outcome(policy, choices, now=0, **facts):
    vote, ballots, electorate = vote_on(policy, choices, **facts)
    opinion, why_owner = vote.ruling(ballots, electorate, now)
    return " ".join(filter(None, (*(opinion.needs or [opinion.verdict.value]), why_owner)))


@pytest.mark.parametrize(
    ("policy", "choices", "expected"),
    [
        ("solo", {}, "yes"),
        ("solo", {"lena": SILENT}, "yes"),
        (PersonForRisk(solo()), {"a": YES}, "yes"),
        ("solo", {"a": ABSTAIN, "b": ABSTAIN}, "yes"),
        ("solo", {"a": ABSTAIN, "b": ABSENT}, "dana no_review"),
        ("solo", {"a": ABSENT, "b": SILENT}, "b"),
        ("solo", {"a": ABSENT, "b": YES}, "yes"),
        ("solo", {"a": ABSENT, "b": NO}, "no"),
        ("solo", {"a": ABSENT, "lena": YES}, "dana no_review"),
        ("solo", {"a": ABSENT, "dana": YES}, "yes no_review"),
        ("solo", {"a": ABSENT_IN_0_11}, "yes"),
        ("solo", {"a": UNPAID}, "a"),
        ("solo", {"a": UNPAID, "b": YES}, "a"),
        ("solo", {"a": UNPAID, "b": ABSENT}, "a"),
        ("pair", {"a": ABSENT}, "dana"),
        ("committee", {"a": UNPAID}, "a"),
        ("solo", {"a": YES, "b": YES, "c": NO}, "yes"),
        ("solo", {"a": YES, "b": NO}, "no"),
        ("solo", {"a": YES, "b": YES, "c": CHANGES}, "no"),
        ("solo", {"a": YES, "b": YES, "c": SILENT}, "c"),
        ("solo", {"a": NO, "b": NO, "c": SILENT}, "c"),
        ("solo", {"a": NO, "b": SILENT, "dana": YES}, "yes"),
        ("solo", {"a": SILENT, "dana": MUTE_NO}, "no"),
        ("solo", {"a": SILENT, "lena": NO}, "no"),
        ("solo", {"a": SILENT, "lena": YES}, "a"),
        ("solo", {"a": MUTE_NO}, "dana no_reason"),
        ("solo", {"a": MUTE_NO, "dana": ABSTAIN}, "dana no_reason"),
        ("pair", {"a": YES}, "dana"),
        ("pair", {"a": NO}, "dana"),
        ("pair", {"a": CHANGES}, "no"),
        ("pair", {"a": SILENT, "lena": YES}, "yes"),
        ("autopilot", {}, "dana"),
        ("owners", {"a": YES}, "dana"),
        ("owners", {}, "dana policy_unmet"),
        ("owners", {"a": NO}, "no"),
        ("owners", {"dana": YES}, "yes policy_unmet"),
        ("committee", {"a": YES}, "yes"),
        ("committee", {"a": ABSENT}, "dana no_review"),
        ("committee", {"a": SILENT, "dana": NO}, "no"),
        (hx.Majority(), {}, "dana policy_unmet"),
        (hx.Majority(), {"a": YES, "b": YES, "lena": (Choice.REQUEST_CHANGES, "")}, "no"),
        (hx.Unanimous(), {"a": NO, "b": SILENT}, "b"),
        (hx.Majority() & hx.Quorum(voters=3), {"a": YES}, "dana policy_unmet"),
        (hx.Majority() & hx.HumanApproval(), {"a": YES}, "dana"),
        (hx.Majority() | hx.HumanApproval(), {"a": YES}, "yes"),
    ],
)
@pytest.mark.parametrize("now", [0, A_DAY])
def test_an_answer_passes_goes_back_or_waits_however_late_it_is(policy, choices, now, expected):
    assert outcome(policy, choices, now) == expected


@pytest.mark.parametrize(
    ("choices", "expected"),
    [
        ({"a": CHANGES}, "dana last_answer"),
        ({"a": NO, "dana": YES}, "yes"),
        ({"a": YES, "b": YES, "c": CHANGES}, "yes"),
    ],
)
def test_agents_cannot_send_the_third_answer_back(choices, expected):
    assert outcome("solo", choices, answer_number=3) == expected


@pytest.mark.parametrize(("choice", "expected"), [(ABSTAIN, "yes"), (ABSENT, "dana no_review"), (UNPAID, "a")])
def test_a_deadline_that_approves_passes_no_answer_whose_review_is_missing(choice, expected):
    assert outcome(hx.HumanApproval() & hx.Deadline(5, "approve"), {"a": choice}, now=A_DAY) == expected


def test_the_owner_decides_in_place_of_models_that_may_not_see_the_data():
    assert outcome("solo", {"a": YES}, lacks_models=True) == "dana hidden_data"


@pytest.mark.parametrize(
    ("policy", "choices", "deadline"),
    [
        ("solo", {"a": SILENT}, None),
        ("pair", {"a": SILENT}, None),
        ("committee", {"a": SILENT}, 600),
        ("committee", {"a": SILENT, "lena": SILENT}, None),
        ("committee", {"a": ABSENT}, None),
        ("committee", {"a": UNPAID}, None),
        (hx.HumanApproval() & hx.Deadline(5, "approve"), {}, 5),
    ],
)
def test_an_answer_has_a_deadline_only_if_something_happens_then(policy, choices, deadline):
    vote, _, electorate = vote_on(policy, choices)
    assert vote.deadline(electorate) == deadline
