"""Whether to keep an edit. The folds choose, and the test rows prove.

To take back whatever is not proven loses the small gains that add up. To keep an idle edit costs only its lines. So
the bar for keeping is low, and it is on the folds, which leaves the test score honest.

The first reason that applies decides. The JSON of a check has it as `comparison.keep_reason`.

- "failed_check": take it back, because a check fails that the base passes.
- Without a base, or if the edit is "unchecked", there is no reason, and `keep` is None.
- "only_seed": take it back, because only a seed has changed.
- "same": keep it, because it predicts the same, as after an edit of a plot.
- "better" or "worse": follow that verdict.
- "few_rows": take it back, because fewer than six test rows get another prediction.
- "no_gain": take it back, because the folds gain no more than half a standard error. In a file without folds, as when
  its own score is a cross-validation, the scored rows must gain a whole one.
- "unprobed": take it back, because the file could not be run with false labels, so the gain may be a leak.
- "gain": keep it.
"""

from __future__ import annotations

from math import erf, sqrt
from typing import Literal

from hexdag_lab.core.runs.sandbox import Measure

from .figures import HoldoutVerdict
from .verdict_rule import RISK, MeasuredChange, few_differences, is_gain, verdict_of

KeepReason = Literal["better", "gain", "same", "failed_check", "only_seed", "worse", "few_rows", "no_gain", "unprobed"]
REASONS_TO_KEEP: tuple[KeepReason, ...] = ("better", "gain", "same")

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
