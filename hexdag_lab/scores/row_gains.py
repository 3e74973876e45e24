"""Compares the scores of code that asks a model: which rows have changed, and what failed calls may have done."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.field_types import Direction
from hexdag_lab.core.runs.sandbox import Measure

from .comparison import Values
from .score import Score


def gains_of(before: Values, after: Values, best: Direction) -> NDArray[np.float64] | None:
    """Return what each row has gained, in the order of `after`; None if the rows have no marks."""
    if isinstance(before, Score) and isinstance(after, Score):
        if before.by_row is None or after.by_row is None:
            return None
        changes = after.by_row.marks - before.by_row.marks[after.by_row.positions_in(before.by_row)]
    else:
        changes = np.subtract(after, before)
    return changes if best == "max" else -changes


def with_gains(change: Measure, before: Values, after: Values, best: Direction) -> Measure:
    """Add the rows that have changed to the outcome of a comparison."""
    gains = gains_of(before, after, best)
    if gains is None:
        return change
    changed = tuple((int(number), float(gains[number])) for number in np.flatnonzero(gains))
    return replace(change, rows=len(gains), gains=changed)


def allow_for_failures(
    change: Measure, before: Values, after: Values, best: Direction, failed: tuple[int, int]
) -> Measure:
    """Widen an interval as if each failed call of either side had cost one row all that a row can lose.

    This is for rows that cannot be left out, because nobody knows which they are, or the metric is no mean."""
    if change.interval is None or not any(failed):
        return change
    rows = after.rows if isinstance(after, Score) else len(after)
    spread = float(np.ptp(np.concatenate([_marks_of(before), _marks_of(after)])))
    too_good, too_bad = (spread * count / rows for count in failed)
    low, high = change.interval
    if best == "max":
        return replace(change, interval=(low - too_good, high + too_bad))
    return replace(change, interval=(low - too_bad, high + too_good))


def _marks_of(values: Values) -> NDArray[np.float64]:
    if not isinstance(values, Score):
        return values
    return values.parts if values.by_row is None else values.by_row.marks
