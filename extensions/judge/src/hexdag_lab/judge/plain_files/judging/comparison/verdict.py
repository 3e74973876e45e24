"""Measures two versions of a file that have scored the same rows, and lets the rule judge them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.evidence.figures import HoldoutVerdict
from hexdag_lab.core.evidence.keep_rule import KeepReason
from hexdag_lab.core.evidence.verdict_rule import CONFIDENCE, FIRST_USES, MeasuredChange, confidence_for, rule_on
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.scores.comparison import Values
from hexdag_lab.scores.paired import PairedMeasure, measure_pair
from hexdag_lab.scores.score import OrderedScore

from .keeping import LEVEL_ON_FOLDS, LEVEL_WITHOUT_FOLDS, confidence_of_total, reason_to_keep_or_not


class PairedScores(NamedTuple):
    """The scores of the base and of the file on the same rows.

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
        keep_reason: Why the edit is kept, or why not; None if it is "unchecked".
    """

    verdict: HoldoutVerdict
    why: str
    confidence: float
    test: Difference
    folds: Difference | None
    keep_reason: KeepReason | None = None


def judge(
    test: PairedScores,
    folds: PairedScores | None = None,
    *,
    best: Direction,
    versions: int = FIRST_USES,
    only_seeds: bool = False,
    too_short: str = "",
) -> EditVerdict:
    """Return whether a file is better than its base.

    Args:
        test: The scores on the test rows.
        folds: The scores of the predictions for all folds of the training rows; None where no study would fit.
        best: Whether lower or higher is better.
        versions: The uses of these test rows, including these two.
        only_seeds: Whether the two differ in nothing but seeds.
        too_short: Why the test period cannot establish a gain, if it cannot.
    """
    on_folds = None if folds is None else measure_pair(*folds, CONFIDENCE, best)
    change_on_folds = None if on_folds is None else on_folds.change
    confidence = confidence_for(versions, change_on_folds)
    on_test = measure_pair(*test, confidence, best)
    figures = EditVerdict("unchecked", "", confidence, _difference(on_test), on_folds and _difference(on_folds))
    if on_test.change.interval is None:
        return figures._replace(why=f"The score has no interval: {on_test.why}.")

    is_ordered = isinstance(test.before[0], OrderedScore)
    change = MeasuredChange(
        best, on_test.baseline, on_test.change, change_on_folds, versions, only_seeds, too_short, is_ordered
    )
    verdict, why, _ = rule_on(change)
    if folds is None or change_on_folds is None or change_on_folds.interval is None:
        deciding = measure_pair(*test, LEVEL_WITHOUT_FOLDS, best)
    else:
        deciding = measure_pair(*folds, LEVEL_ON_FOLDS, best)
    figures = figures._replace(keep_reason=reason_to_keep_or_not(change, verdict, deciding.change))
    if confidence == CONFIDENCE:
        return figures._replace(verdict=verdict, why=why)
    at_first_use = measure_pair(*test, CONFIDENCE, best)
    first_verdict = rule_on(change._replace(test=at_first_use.change, uses=FIRST_USES)).verdict
    if verdict == "unclear" and first_verdict != "unclear":
        why = _explain_further_use(first_verdict, versions)
    return figures._replace(verdict=verdict, why=why)


def judge_total(
    test: PairedScores, *, best: Direction, looks: int, only_seeds: bool = False, too_short: str = ""
) -> EditVerdict:
    """Return whether a file is better than the first version of its series, by the test rows alone.

    `looks` counts the versions that share the risk. The other arguments are as for `judge`."""
    confidence = confidence_of_total(looks)
    on_test = measure_pair(*test, confidence, best)
    figures = EditVerdict("unchecked", "", confidence, _difference(on_test), None)
    if on_test.change.interval is None:
        return figures._replace(why=f"The score has no interval: {on_test.why}.")
    is_ordered = isinstance(test.before[0], OrderedScore)
    change = MeasuredChange(
        best, on_test.baseline, on_test.change, only_seeds=only_seeds, too_short=too_short, is_ordered=is_ordered
    )
    verdict, why, _ = rule_on(change)
    return figures._replace(verdict=verdict, why=why)


def _difference(measure: PairedMeasure) -> Difference:
    return Difference(measure.before, measure.after, measure.change.interval)


def _explain_further_use(verdict: HoldoutVerdict, versions: int) -> str:
    return (
        f"It scores {verdict} on the test rows, but these have scored {versions} versions, so that may be chance. "
        "Each further version needs a larger difference, or new test rows."
    )
