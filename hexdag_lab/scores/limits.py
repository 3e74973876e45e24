"""The values that a score cannot pass: an error below 0, an accuracy above 1, and the same in percent or negated."""

from __future__ import annotations

from collections.abc import Iterable
from math import inf
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.field_types import Direction

#: Only these count as limits. Perfect predictions may miss the limit, as with a loss that takes logits.
USUAL_LIMITS = (-100.0, -1.0, 0.0, 1.0, 100.0)
DIGITS = 6  #: the further ones are rounding, as in a log loss of 2e-16


class ScoreLimits(NamedTuple):
    """The lowest and the highest value of a metric; infinite where none is known."""

    low: float = -inf
    high: float = inf

    def perfect(self, best: Direction) -> float:
        """Return the limit in the better direction."""
        return self.high if best == "max" else self.low


def limits_of_metric(best: Direction, value: float, perfect: float | None, wrong: float | None) -> ScoreLimits:
    """Return a metric's limits, given its value, and those of perfect and of wrong predictions if it took them."""
    if best == "min":
        negated = limits_of_metric("max", -value, _negate(perfect), _negate(wrong))
        return ScoreLimits(-negated.high, -negated.low)
    high = _ceiling(value if perfect is None else max(value, round(perfect, DIGITS)))
    if wrong is not None and wrong in USUAL_LIMITS and wrong <= value and wrong < high:
        return ScoreLimits(wrong, high)
    return ScoreLimits(high=high)


def limits_of_values(best: Direction | None, values: NDArray[np.float64]) -> ScoreLimits:
    """Return the limits that the values of rows or folds suggest. Such a limit can only understate a gain."""
    lowest = float(values.min())
    highest = float(values.max())
    if np.isin(values, (0, 1)).all():  # hits or misses
        return ScoreLimits(0.0, 1.0)
    if best == "max":
        return ScoreLimits(high=_ceiling(highest))
    if best == "min":
        return ScoreLimits(low=-_ceiling(-lowest))
    return ScoreLimits()


def widest(limits: Iterable[ScoreLimits]) -> ScoreLimits:
    """Return the limits that hold for all."""
    lows, highs = zip(*limits, strict=True)
    return ScoreLimits(min(lows), max(highs))


def _negate(value: float | None) -> float | None:
    return None if value is None else -value


def _ceiling(value: float) -> float:
    """Return the nearest usual upper limit: that of a negated loss, of a share, or of a percentage."""
    return next((limit for limit in (0.0, 1.0, 100.0) if value <= limit), inf)
