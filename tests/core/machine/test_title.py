"""A study's proposal takes its title from the reasons of its experiments."""

from itertools import cycle

import pytest

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.title import MAX_TITLE_LENGTH, title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.evidence import Evidence, Gain
from hexdag_lab.core.votes.proposal import Proposal

BOOSTING = "Try gradient boosting with its usual settings, in place of logistic regression"
TITLE = "Use gradient boosting instead of logistic regression"


def title(*reasons, by=("ann",)):
    """Each step gains more than the one before."""
    authors = cycle(by)
    steps = tuple(Gain(f"e{number}", next(authors), reason, 1.0, number) for number, reason in enumerate(reasons, 1))
    evidence = Evidence("fit~s1", steps[-1].experiment, "loss", "min", 2.0, 1.0, len(steps), steps)
    return title_of(RunState(), Proposal("fit/s1", "ann", Changeset.between(Dag.of(), Dag.of()), 1, evidence=evidence))


@pytest.mark.parametrize(
    ("reasons", "expected"),
    [
        ([BOOSTING], TITLE),
        (["Try gradient boosting with max_iter=300, learning_rate=0.05, in place of logistic regression"], TITLE),
        (["Tune gradient boosting, in place of logistic regression: max_iter=300"], TITLE),
        (["Explore the random forest: max_depth=3, max_features=0.5"], "Tune the random forest"),
        (["add the weekday. It matters at weekends.\nMore below"], "Add the weekday"),
        (["max_depth=3"], "max_depth=3"),
        (["", "more trees", "more trees"], "More trees"),
        (["Add the arrival date", BOOSTING], "Add the arrival date, and use gradient boosting"),
        (
            ["Drop the columns that have gaps", "Scale all the numeric columns", "Add the weekday of the arrival"],
            "Add the weekday of the arrival, and 2 more changes",
        ),
        (["Add the weekday, because " + "weekends differ " * 9], "Add the weekday, because" + " weekends differ" * 2),
    ],
)
def test_the_title_says_what_changes(reasons, expected):
    assert title(*reasons).startswith(expected)
    assert title(*reasons) == expected or title(*reasons).endswith("…")


def test_the_turns_of_a_built_in_agent_make_one_change():
    reasons = [BOOSTING, "Add arrival_days and agent_count", "Tune gradient boosting: max_iter=9", "Add day"]
    assert title(*reasons, by=["tuner", "features"]) == f"{TITLE}, and add features"
    forest = "Try a forest with its usual settings, in place of gradient boosting"
    assert title(BOOSTING, forest, by=["tuner"]) == "Use a forest instead of logistic regression"
    assert title("Try a random forest with max_depth=3", by=["tuner"]) == "Tune the random forest"


@pytest.mark.parametrize("reason", ["x" * 300, "a\x1b[2Jb\u202e\rc", " \n ", ".", ": a=1", "word " * 60])
def test_any_reason_gives_one_short_printable_line(reason):
    assert 0 < len(title(reason)) <= MAX_TITLE_LENGTH
    assert title(reason).isprintable()
