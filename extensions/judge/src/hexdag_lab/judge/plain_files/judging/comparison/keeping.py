"""Decides whether to keep an edit, by the rule that `core/evidence/keep_rule.py` states."""

from __future__ import annotations

from math import erf, sqrt

from hexdag_lab.core.evidence.figures import HoldoutVerdict
from hexdag_lab.core.evidence.keep_rule import KeepReason
from hexdag_lab.core.evidence.verdict_rule import RISK, MeasuredChange, few_differences, is_gain, verdict_of
from hexdag_lab.core.runs.sandbox import Measure

#: The level of an interval that reaches half a standard error to each side.
LEVEL_ON_FOLDS = erf(0.5 / sqrt(2))
#: The same for a whole standard error. Without folds the scored rows choose, which flatters their score.
LEVEL_WITHOUT_FOLDS = erf(1 / sqrt(2))


def reason_to_keep_or_not(change: MeasuredChange, verdict: HoldoutVerdict, deciding: Measure) -> KeepReason:
    """Return why a change with a verdict is kept, or why not.

    Args:
        change: What the verdict rests on.
        verdict: "better", "worse" or "unclear".
        deciding: The change on the folds at `LEVEL_ON_FOLDS`, or else on the scored rows at `LEVEL_WITHOUT_FOLDS`.
    """
    if not change.test.differing:
        return "same"
    if change.only_seeds:
        return "only_seed"
    if verdict == "better":
        return "better"
    if verdict == "worse":
        return "worse"
    if few_differences(change.baseline, change.test):
        return "few_rows"
    if is_gain(change.best, deciding) and verdict_of(change.best, deciding.interval) == "better":
        return "gain"
    return "no_gain"


def confidence_of_total(looks: int) -> float:
    """Return the level of the interval of all kept edits together, which is looked at again after each of them."""
    return 1 - RISK / max(looks, 1)
