"""The rule for a change's verdict, on cases that are written as letters: x is wrong, o is right, and ? is open."""

from itertools import product
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st
from scipy.stats import hypergeom

from hexdag_lab.core.evidence.change_outcome import RISK, CaseEnd, Period, is_worse, period_of, rule_on_change
from tests.benchmarks.change_outcomes import first_alarm, share_worse, step

ENDS = {"x": True, "o": False, "?": None}


def cases(letters, group=""):
    return [CaseEnd(str(number), group, ENDS[letter]) for number, letter in enumerate(letters)]


@pytest.mark.parametrize(
    ("before", "after", "verdict"),
    [
        ("o" * 200, "", "watching"),
        ("o" * 200, "x", "watching"),
        ("o" * 200, "x??x", "worse"),
        ("o" * 200, "?" * 90 + "xxx", "watching"),  # quick failures among slow cases
        ("o" * 200, "o" * 96 + "xxxx", "worse"),
        ("o" * 200, "o" * 96, "watching"),
        ("o" * 200, "o" * 97, "held"),
        ("o" * 200, "??" + "o" * 98, "watching"),
        ("o" * 200, "?" + "o" * 99, "held"),
        ("xoo" * 60, "o" * 60, "held"),
        ("?" * 150 + "o" * 50, "o" * 96 + "xxxx", "watching"),  # the earlier ones may yet go right
        ("o" * 30, "o" * 100, "held"),
        ("o" * 29, "o" * 100, "unclear"),
        ("o" * 10, "xxxx", "worse"),
        ("", "x" * 100, "unclear"),
    ],
    ids=lambda value: value[:12],
)
def test_verdicts(before, after, verdict):
    assert rule_on_change(cases(before), cases(after)) == verdict


@pytest.mark.parametrize(("after", "verdict"), [("o" * 50, "unclear"), ("xx", "worse"), ("?" * 100, "watching")])
def test_a_later_version_ends_the_watch_only_before_the_hundredth_case(after, verdict):
    assert rule_on_change(cases("o" * 200), cases(after), is_replaced=True) == verdict


def test_one_case_of_a_group_counts_as_wrong():
    after = cases("x" * 50, "INV-1")
    assert period_of(after) == Period(50, 1)
    assert rule_on_change(cases("o" * 200), after) == "watching"


def test_whole_numbers_give_what_scipy_gives():
    for before, wrong_before, after in product((30, 200), (0, 1, 9, 30), (5, 20, 100)):
        chances = hypergeom.sf(
            range(-1, after), before + after, [wrong_before + wrong for wrong in range(after + 1)], after
        )
        found = [is_worse(Period(before, wrong_before), Period(after, wrong)) for wrong in range(after + 1)]
        assert found == [chance <= RISK for chance in chances]


@given(st.text("oooxx?", min_size=30, max_size=60), st.text("oooooox?", min_size=90, max_size=100), st.randoms())
def test_what_has_held_cannot_become_worse(before, after, rng):
    if rule_on_change(cases(before), cases(after)) == "held":
        ended = [[rng.choice("xo") if letter == "?" else letter for letter in side] for side in (before, after)]
        assert rule_on_change(cases(ended[0]), cases([*ended[1], *"x" * (100 - len(after))])) == "held"


@pytest.mark.slow
def test_few_changes_without_effect_are_worse_and_most_faults_are_found_early():
    rng = Random(10)
    assert share_worse(rng, [step(0.05, 0.05)] * 300) <= 0.05
    alarms = [first_alarm(rng, step(0.05, 0.35)) or 101 for _ in range(1000)]
    assert sum(alarm <= 20 for alarm in alarms) >= 850
