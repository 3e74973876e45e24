"""`LogOdds(balanced=True)`: a yes and a no each weigh what they tell about a change."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policy import Electorate
from hexdag_lab.core.votes.trust import Earned, Lesson, Trust, VoterRecord, standing

BALANCED = hx.LogOdds(balanced=True)


def test_a_weight_is_the_log_of_the_ratio_of_two_rates():
    yes, no = VoterRecord(good=32, opposed=3, bad=8, warned=6).weights
    assert yes == round(1000 * math.log((29 + 2 * 31 / 40) / 34 / ((2 + 2 * 31 / 40) / 10)))
    assert no == round(1000 * math.log((6 + 2 * 9 / 40) / 10 / ((3 + 2 * 9 / 40) / 34)))


@given(st.integers(0, 300), st.integers(0, 300))
def test_who_always_says_the_same_has_no_weight(good, bad):
    assert VoterRecord(good, 0, bad, 0).weights == VoterRecord(good, good, bad, bad).weights == (0, 0)


@pytest.mark.parametrize("record", [VoterRecord(40, 20, 10, 5), VoterRecord(40, 20, 10, 6), VoterRecord(40, 40, 10, 0)])
def test_who_guesses_or_is_mostly_wrong_has_none(record):
    assert record.weights == (0, 0)


@pytest.mark.parametrize(
    ("choices", "verdict"),
    [
        ({}, "pending"),
        ({"stamp": "approve", "reader": "abstain", "wary": "abstain"}, "no"),
        ({"reader": "approve"}, "pending"),
        ({"reader": "approve", "wary": "approve"}, "yes"),
        ({"reader": "approve", "wary": "reject"}, "no"),
        ({"reader": "abstain", "wary": "approve"}, "no"),
        ({"reader": "reject"}, "no"),
    ],
)
def test_a_yes_and_a_no_have_their_own_weights(choices, verdict):
    earned = Earned(FrozenDict({"stamp": 1300}), balanced=FrozenDict({"reader": (1000, 1500), "wary": (0, 1200)}))
    seats = tuple(map(Seat, ("reader", "stamp", "wary")))
    electorate = Electorate(seats, "lea", "ada", 0.0, earned=earned)
    ballots = {name: Ballot(Choice(choice), voter=name) for name, choice in choices.items()}
    assert BALANCED.evaluate(ballots, electorate, 0.0).verdict.value == verdict


def test_records_are_stored_and_a_standing_still_unpacks():
    lessons = [Lesson("p1", True, "", ("ada",)), Lesson("p2", False, "", (), ("ada",))]
    earned = Trust().after(lessons).earned([Seat("ada")])
    assert (loads(dumps(earned)), loads(dumps(BALANCED))) == (earned, BALANCED)
    found = standing(lessons, Seat("ada"))
    assert (len(found), found.record) == (5, VoterRecord(good=1, bad=1, warned=1))


def test_bad_options():
    with pytest.raises(ValueError, match="leave out floor"):
        hx.LogOdds(balanced=True, floor=-1)
    with pytest.raises(TypeError, match="True or False"):
        hx.LogOdds(balanced="yes")
