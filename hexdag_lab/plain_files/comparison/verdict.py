"""Tells a gain from luck: the verdict on two versions of a file that have scored the same rows.

Whoever edits and asks again will see a lucky gain sooner or later, since the test rows stay the same. So the folds of
the training rows must confirm a gain. Without folds, each further look needs a larger one.
"""

from __future__ import annotations

from collections.abc import Sequence
from statistics import fmean
from typing import NamedTuple

import numpy as np

from ...core.base.errors import SchemaError
from ...core.machine.studies.file_checks import rows_to_settle
from ...core.machine.studies.holdout import confidence_of, few_differences, verdict_of
from ...core.runs.metrics import Direction
from ...core.runs.sandbox import Measure
from ...core.votes.evidence_figures import HoldoutVerdict
from ...worker.scores.comparison import Values, compared
from ...worker.scores.measure import Numbers, measured
from ...worker.scores.score import OrderedScore, Score

CONFIDENCE = confidence_of(0)
FIRST_LOOK = 2  #: the number of versions that the test rows have scored at the first comparison
ONLY_SEEDS = "Only a seed differs, and a lucky seed is no better method."


class PairedScores(NamedTuple):
    """The scores of the base and of her file on the same rows.

    Each side has one score for each fit: a `Score`, or else an array with a value for each row or fold.
    """

    before: Sequence[Values]
    after: Sequence[Values]


class Difference(NamedTuple):
    """The mean scores of both versions, and the interval of after minus before; None if there is none."""

    before: float
    after: float
    interval: tuple[float, float] | None = None


class EditVerdict(NamedTuple):
    """A verdict with the figures behind it.

    Attributes:
        why: Why it is "unclear" or "unchecked"; else empty.
        confidence: The level of the interval on the test rows. That of the folds is always `CONFIDENCE`.
    """

    verdict: HoldoutVerdict
    why: str
    confidence: float
    test: Difference
    folds: Difference | None


class _Comparison(NamedTuple):
    """`baseline` counts the rows. `change` is None if there is no interval, and `why` then gives the reason."""

    difference: Difference
    baseline: Measure
    change: Measure | None = None
    why: str = ""
    is_ordered: bool = False


def judge(
    test: PairedScores,
    folds: PairedScores | None = None,
    *,
    best: Direction,
    versions: int = FIRST_LOOK,
    only_seeds: bool = False,
) -> EditVerdict:
    """Return whether her file is better than its base.

    Args:
        test: The scores on the test rows.
        folds: The scores of the predictions for all folds of the training rows; None where no study would fit.
        best: Whether lower or higher is better.
        versions: The number of versions that these test rows have scored, including these two.
        only_seeds: Whether the two differ in nothing but seeds.
    """
    on_folds = None if folds is None else _compare(folds, CONFIDENCE, best)
    further_looks = max(0, versions - FIRST_LOOK)
    can_folds_confirm = on_folds is not None and on_folds.change is not None
    confidence = CONFIDENCE if can_folds_confirm else confidence_of(further_looks)
    on_test = _compare(test, confidence, best)

    verdict, why = _judge_test_rows(on_test, best)
    if only_seeds and verdict != "unchecked":
        verdict = "unclear"
        why = ONLY_SEEDS
    elif verdict == "better" and on_folds is not None:
        why = _doubt_of_folds(on_folds, best, versions)
        verdict = "unclear" if why else verdict
    elif verdict == "unclear" and confidence > CONFIDENCE:
        at_first_look, _ = _judge_test_rows(_compare(test, CONFIDENCE, best), best)
        if at_first_look != "unclear":
            why = _explain_further_look(at_first_look, versions)
    return EditVerdict(verdict, why, confidence, on_test.difference, on_folds and on_folds.difference)


def _compare(scores: PairedScores, confidence: float, best: Direction) -> _Comparison:
    means = Difference(_mean(scores.before), _mean(scores.after))
    fits = [*scores.before, *scores.after]
    reasons = [fit.why for fit in fits if isinstance(fit, Score) and fit.why]
    try:
        baseline, *_ = (measured(Numbers(fit)) for fit in fits)  # all are measured, since any may raise
        if baseline.units < 2:
            reasons.append("it is a single number; score more rows")
        if reasons:
            return _Comparison(means, baseline, why=reasons[0])
        change = compared(scores.before, scores.after, confidence, best=best)
    except SchemaError as error:  # a model that has diverged
        return _Comparison(means, Measure(means.before), why=str(error))
    return _Comparison(
        means._replace(interval=change.interval), baseline, change, is_ordered=isinstance(fits[0], OrderedScore)
    )


def _mean(fits: Sequence[Values]) -> float:
    return fmean(float(np.mean(fit)) for fit in fits)


def _judge_test_rows(test: _Comparison, best: Direction) -> tuple[HoldoutVerdict, str]:
    change = test.change
    if change is None or change.interval is None:
        return "unchecked", f"The score has no interval: {test.why}."
    if not change.differing:
        return "unclear", "Both versions predict the same for each test row."
    if why := few_differences(test.baseline, change, holdout="test set"):
        return "unclear", why
    verdict = verdict_of(best, change.interval)
    if verdict != "unclear":
        return verdict, ""
    if test.baseline.rows is None:
        return verdict, "The scores differ by no more than chance would explain."
    is_gain = _is_gain(test.difference, best)
    if test.is_ordered:  # more rows of the same period would not help
        return verdict, (
            f"It scores {'better' if is_gain else 'worse'} in the test period, but the difference varies too much "
            "over time to rule out chance. A longer period may settle it."
        )
    return verdict, rows_to_settle(test.baseline.rows, change.mean, change.interval, is_gain=is_gain)


def _doubt_of_folds(folds: _Comparison, best: Direction, versions: int) -> str:
    """Return why the folds do not confirm a gain on the test rows; "" if they do."""
    if not _is_gain(folds.difference, best):
        return "It scores better on the test rows, but not on folds of the training rows, so that may be luck."
    if versions <= FIRST_LOOK or folds.change is None:
        return ""
    if verdict_of(best, folds.change.interval) == "better" and not few_differences(folds.baseline, folds.change):
        return ""
    return (
        f"It scores better on the test rows, but these have scored {versions} versions, so that may be luck. "
        "On folds of the training rows, the gain is too small to confirm it."
    )


def _explain_further_look(verdict: HoldoutVerdict, versions: int) -> str:
    return (
        f"It scores {verdict} on the test rows, but these have scored {versions} versions, so that may be chance. "
        "Each further version needs a larger difference, or new test rows."
    )


def _is_gain(difference: Difference, best: Direction) -> bool:
    if best == "max":
        return difference.after > difference.before
    return difference.after < difference.before
