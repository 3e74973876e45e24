"""The one rule that tells a gain from luck, for an edit and for the proposal of a study.

Whoever changes the code and asks again will see a lucky gain sooner or later, since the test rows stay the same. So the
folds of the training rows must confirm a gain. Without folds, each further use of the test rows needs a larger one.

For "better", the first comparison needs a 95 % interval on the test rows that excludes zero, and a gain on the folds.
From the third version on, the folds need such an interval too. In a file without folds, each version halves the risk
instead: 97.5 %, then 98.75 %, and so on. Each further proposal of a study halves it as well.

"Worse" needs only the interval on the test rows. For either verdict, the predictions must differ in at least six rows
or groups. An edit of nothing but the model's seed is always "unclear".
"""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.core.runs.sandbox import MIN_DIFFERENCES, Measure

from .figures import HoldoutVerdict

RISK = 0.05  #: outside the interval of a first comparison
CONFIDENCE = 1 - RISK
FIRST_USES = 2  #: of the test rows at the first comparison: by the base, and by the change
POWER = 2.0  #: times the rows at which the interval just excludes 0; four of five studies then show a true change
MAX_ROWS = 10_000_000
ONLY_SEEDS = "Only a seed differs, and a lucky seed is no better method."
SAME_PREDICTIONS = "Both versions predict the same for each test row."


class MeasuredChange(NamedTuple):
    """All that a verdict rests on.

    Attributes:
        baseline: The score of the base on the test rows, which counts them.
        test: The change on the test rows, with its interval at the level of `confidence_for`.
        folds: The change on folds of the training rows, with its interval at `CONFIDENCE` if it has one.
        uses: Of the test rows, with those by the base and by this change.
        only_seeds: Whether the two differ in nothing but seeds.
        too_short: Why the test period cannot establish a gain; else "".
        is_ordered: Whether the test rows are a later period.
        is_of_file: Whether these are the test rows of a file, and not the holdout node of a graph.
    """

    best: Direction
    baseline: Measure
    test: Measure
    folds: Measure | None = None
    uses: int = FIRST_USES
    only_seeds: bool = False
    too_short: str = ""
    is_ordered: bool = False
    is_of_file: bool = True


class Ruling(NamedTuple):
    """A verdict, and why it is "unclear". `is_too_short`: whether the test period is why."""

    verdict: HoldoutVerdict
    why: str = ""
    is_too_short: bool = False


def confidence_of(halvings: int) -> float:
    """Return the level of an interval whose risk is halved so often. Then all looks together stay within that risk."""
    return 1 - RISK / 2.0 ** min(halvings, 40)


def confidence_for(uses: int, folds: Measure | None, *, earlier_proposals: int = 0) -> float:
    """Return the level of the interval on the test rows."""
    if folds is not None and folds.interval is not None:
        return confidence_of(earlier_proposals)
    return confidence_of(max(earlier_proposals, uses - FIRST_USES))  # the proposals are among the uses


def rule_on(change: MeasuredChange) -> Ruling:
    """Return the verdict on a change whose score on the test rows has an interval."""
    if change.is_of_file and not change.test.differing:
        return Ruling("unclear", SAME_PREDICTIONS)
    if change.only_seeds:
        return Ruling("unclear", ONLY_SEEDS)
    if why := few_differences(change.baseline, change.test, holdout="test set" if change.is_of_file else "holdout"):
        return Ruling("unclear", why)
    verdict = verdict_of(change.best, change.test.interval)
    if verdict == "unclear" and change.is_of_file:
        return Ruling(verdict, _explain_chance(change))
    if verdict != "better":
        return Ruling(verdict)
    if change.too_short:
        return Ruling("unclear", change.too_short, is_too_short=True)
    if why := _doubt_of_folds(change):
        return Ruling("unclear", why)
    return Ruling(verdict)


def _explain_chance(change: MeasuredChange) -> str:
    """Tells the user that the measured difference may be chance, and what data could settle it."""
    test = change.test
    if change.baseline.rows is None or test.interval is None:
        return "The scores differ by no more than chance would explain."
    has_gained = is_gain(change.best, test)
    if change.is_ordered:  # more rows of the same period would not help
        return (
            f"It scores {'better' if has_gained else 'worse'} in the test period, but the difference varies too much "
            "over time to rule out chance. A longer period may settle it."
        )
    return rows_to_settle(change.baseline.rows, test.mean, test.interval, is_gain=has_gained)


def _doubt_of_folds(change: MeasuredChange) -> str:
    """Return why the folds do not confirm a gain on the test rows; "" if they do, or if there are none."""
    folds = change.folds
    if folds is None:
        return ""
    if not is_gain(change.best, folds):
        return "It scores better on the test rows, but not on folds of the training rows, so that may be luck."
    if change.uses <= FIRST_USES or folds.interval is None:
        return ""
    if verdict_of(change.best, folds.interval) == "better" and _has_enough_differences(folds):
        return ""
    return (
        f"It scores better on the test rows, but these have scored {change.uses} versions, so that may be luck. "
        "On folds of the training rows, the gain is too small to confirm it."
    )


def is_gain(best: Direction, change: Measure) -> bool:
    """Return whether a score has moved in the better direction, by however little."""
    if best == "max":
        return change.mean > 0
    return change.mean < 0


def _has_enough_differences(change: Measure) -> bool:
    return change.differing >= MIN_DIFFERENCES or change.varied


def verdict_of(best: Direction, interval: tuple[float, float] | None) -> HoldoutVerdict:
    """Return what an interval of after minus before shows."""
    if interval is None:
        return "unchecked"
    low, high = interval
    if low <= 0 <= high:
        return "unclear"
    return "better" if (low > 0) == (best == "max") else "worse"


def few_differences(baseline: Measure, change: Measure, *, holdout: str = "holdout") -> str:
    """Return why too few rows differ for a verdict; "" if there are enough, or if they are a few folds or seeds."""
    differing = change.differing
    if _has_enough_differences(change):
        return ""
    if differing == baseline.count:
        return (
            f"All {differing} values differ by the same amount, so they do not show how much it varies. "
            f"A verdict then needs {MIN_DIFFERENCES} values."
        )
    if differing == 0:
        return f"None of the {baseline.units:,} {baseline.unit} differs, so the change has no effect on the {holdout}."
    verb = "differs" if differing == 1 else "differ"
    return (
        f"Only {differing} of {baseline.units:,} {baseline.unit} {verb}, and a verdict needs {MIN_DIFFERENCES}. "
        f"A larger {holdout} may settle it."
    )


def rows_to_settle(rows: int, change: float, interval: tuple[float, float], *, is_gain: bool) -> str:
    """Return what an unclear change looks like, and about how many test rows would show a change of that size."""
    margin = max(interval[1] - change, change - interval[0])  # one side may end at the limit of the score
    needed = POWER * rows * max(1.0, margin / abs(change)) ** 2 if abs(change) > 1e-9 * margin else MAX_ROWS
    if needed >= MAX_ROWS:
        return f"Both versions score alike on the {rows:,} test rows, so more rows are unlikely to show a difference."
    return (
        f"The change scores {'better' if is_gain else 'worse'} on the {rows:,} test rows, but that may be chance. "
        f"About {float(f'{needed:.2g}'):,.0f} test rows would settle a difference of this size."
    )
