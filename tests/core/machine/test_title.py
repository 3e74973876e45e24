"""A study's proposal takes its title from what its experiments have recorded, or else from their reasons."""

import pytest

from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.evidence.evidence import Evidence, Gain
from hexdag_lab.core.machine.explain.parts import parts_of
from hexdag_lab.core.machine.explain.title import MAX_TITLE_LENGTH, title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.change_summary import (
    AddedFeature,
    DescribedChange,
    FeatureChange,
    ModelChange,
    ModelName,
    unfit_summary,
)

LOGISTIC = ModelName("LogisticRegression", "logistic regression")
BOOSTING = ModelName("HistGradientBoostingClassifier", "gradient boosting")
CLASSIC = ModelName("GradientBoostingClassifier", "gradient boosting")
FOREST = ModelName("RandomForestClassifier", "a random forest")
SWAP = ModelChange(LOGISTIC, BOOSTING, (("max_iter", "300"),))
TITLE = "Use gradient boosting instead of logistic regression"


def added(*names):
    return FeatureChange(tuple(AddedFeature(name, ("arrival",)) for name in names))


def steps_of(*changes, by="ann"):
    """Each is a reason or a summary, and gains more than the one before."""
    steps = []
    for number, change in enumerate(changes, 1):
        reason, summary = (change, None) if isinstance(change, str) else ("Ignore this", change)
        steps.append(Gain(f"e{number}", by, reason, 1.0, number, summary=summary))
    return tuple(steps)


def title(*changes, by="ann"):
    steps = steps_of(*changes, by=by)
    evidence = Evidence("fit~s1", steps[-1].experiment, "loss", "min", 2.0, 1.0, len(steps), steps)
    return title_of(RunState(), Proposal("fit/s1", "ann", Changeset.between(Dag.of(), Dag.of()), 1, evidence=evidence))


@pytest.mark.parametrize(
    ("reasons", "expected"),
    [
        ([SWAP], TITLE),
        ([ModelChange(CLASSIC, BOOSTING)], "Use gradient boosting instead of GradientBoostingClassifier"),
        ([ModelChange(FOREST, FOREST)], "Tune the random forest"),
        ([ModelChange(LOGISTIC, LOGISTIC, adds_scaling=True)], "Tune logistic regression, on scaled features"),
        ([ModelChange(arguments=(("depth", "3"),))], "Tune the parameters"),
        ([SWAP, ModelChange(BOOSTING, FOREST)], "Use a random forest instead of logistic regression"),
        ([SWAP, ModelChange(BOOSTING, LOGISTIC)], "Tune logistic regression"),
        ([added("day"), added("month")], "Add day and month"),
        ([added("x" * 30, "y" * 30)], "Add 2 features"),
        ([SWAP, added("day")], f"{TITLE}, and add day"),
        ([SWAP, added("day_of_arrival", "month_of_arrival")], "Use gradient boosting, and add 2 features"),
        (["add the weekday. It matters at weekends.\nMore below"], "Add the weekday"),
        (["max_depth=3"], "max_depth=3"),
        (["", "more trees", "more trees"], "More trees"),
        (["Add the arrival date", SWAP], "Add the arrival date, and use gradient boosting"),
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


@pytest.mark.parametrize("by", ["tuner", "features"])
def test_the_name_of_an_author_changes_no_title(by):
    assert title("Shrink less", "Use a kernel", by=by) == "Shrink less, and use a kernel"


def test_the_turns_of_agents_make_one_part_for_each_change():
    ratio = FeatureChange((AddedFeature("price_per_day", ("price", "day")),))
    steps = steps_of(SWAP, added("day"), ModelChange(BOOSTING, BOOSTING), ratio, "Drop the ids")
    assert decode(encode(steps)) == steps
    assert [(part.summary.title, part.summary.columns, part.experiments, part.gain) for part in parts_of(steps)] == [
        (TITLE, (), ("e1", "e3"), 4),
        ("Add day and price_per_day", ("arrival", "price"), ("e2", "e4"), 6),
        ("Drop the ids", (), ("e5",), 5),
    ]


def test_a_summary_that_could_give_no_title_is_refused():
    assert (unfit_summary(None), unfit_summary(SWAP)) == (None, None)
    assert unfit_summary("a text").rule == "summary"
    assert unfit_summary(DescribedChange("x" * 2_000_001)).rule == "too-long"
    with pytest.raises(TypeError):
        FeatureChange(("day",))


@pytest.mark.parametrize("reason", ["x" * 300, "a\x1b[2Jb\u202e\rc", " \n ", ".", ": a=1", "word " * 60])
def test_any_reason_gives_one_short_printable_line(reason):
    assert 0 < len(title(reason)) <= MAX_TITLE_LENGTH
    assert title(reason).isprintable()
    assert 0 < len(title(added(reason))) <= MAX_TITLE_LENGTH
    assert title(added(reason)).isprintable()
