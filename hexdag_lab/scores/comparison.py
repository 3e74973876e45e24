"""Compares scores of the same rows: the standard error of a gain, and the interval behind a verdict.

The values of a plain sequence are its rows. Those of a `Score` are its jackknife parts, which are used in the same way.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import exp, isfinite, log, sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import LARGEST, Direction
from hexdag_lab.core.runs.sandbox import MIN_DIFFERENCES, Measure

from .limits import ScoreLimits, limits_of_values, widest
from .score import OrderedScore, Score

LARGEST_SCORE = 1e18  #: the journal takes numbers below 2**63, and a gain is the difference of two scores
ROUNDING = 1e-12  #: a difference up to this share of the values is rounding noise
ROUNDING_32 = 5e-7  #: the same for values that were computed as float32
LONG_BLOCKS = 8
MAX_CORRELATION = 0.4  #: of neighbouring blocks
#: Correlated blocks are like fewer blocks, whose spread is larger than it looks: tests/benchmarks/time_verdicts.py.
WIDENING = 3

Values = Score | NDArray[np.float64]


class _Variance(NamedTuple):
    """The variance of a mean, and its degrees of freedom."""

    value: float
    freedom: int


def compared(
    before: Sequence[Values], after: Sequence[Values], confidence: float, *, best: Direction | None = None
) -> Measure:
    """Return the change of a score from some fits to others, with its interval and the number of rows that differ.

    The interval covers the rows and the fits. Its variance is that of the rows' mean differences, plus that of each
    side's mean over its fits, with Welch's degrees of freedom. With one fit a side it is the paired t interval.
    In the order of time, the ratios of the losses may decide instead. The interval ends at the limits of the score.

    Args:
        before: The score of each fit of the baseline.
        after: The score of each fit of the change, on the same rows. There are at least two rows or parts.
        confidence: The interval's level, such as 0.95.
        best: The direction of a plain sequence. A `Score` has its own.

    Raises:
        SchemaError: If the interval is too wide for the journal.
    """
    old = np.array([_rows(fit) for fit in before])
    new = np.array([_rows(fit) for fit in after])
    limits = widest(fit.limits if isinstance(fit, Score) else limits_of_values(best, fit) for fit in (*before, *after))
    rounding = ROUNDING_32 if _is_float32(old) or _is_float32(new) else ROUNDING
    scale = scale_of(old, new)
    old, new = old / scale, new / scale

    differences = new.mean(axis=0) - old.mean(axis=0)
    change = float(differences.mean())
    independent = differences
    if isinstance(before[0], OrderedScore):
        independent = _widening(differences) * _merge_blocks(differences)
    margin = _margin([independent, old.mean(axis=1), new.mean(axis=1)], confidence)
    low, high = change - margin, change + margin
    if abs(change) <= rounding * np.abs(old).mean():  # noise that is the same in each row looks certain
        low, high = min(low, 0.0), max(high, 0.0)
    if max(-low, high) * scale >= LARGEST:
        raise SchemaError("the score's values are too large to compare; scale them down")
    low *= scale
    high *= scale
    if low <= 0 <= high:
        low, high = _interval_of_ratios(before, after, limits, confidence) or (low, high)

    # A mean of pseudo-values may be past a limit by rounding, and that must not move the interval off zero.
    start = float(np.clip(old.mean() * scale, *limits))
    low, high = np.clip([low, high], limits.low - start, limits.high - start).tolist()

    differs = _other_predictions(before, after)
    varied = False
    if differs is None:
        differs = np.abs(differences) > rounding * np.abs(old).mean(axis=0)
        is_constant = np.ptp(differences) <= rounding * max(np.abs(old).max(), np.abs(new).max())
        varied = len(differences) < MIN_DIFFERENCES and bool(differs.all()) and not is_constant
    return Measure(change * scale, interval=(low, high), differing=int(differs.sum()), varied=varied)


def margin_of_score(score: Score, confidence: float) -> float:
    """Return half the width of the interval of one score, which has parts."""
    scale = scale_of(score.parts)
    parts = score.parts / scale
    if isinstance(score, OrderedScore):
        parts = _widening(parts) * _merge_blocks(parts)
    return _margin([parts], confidence) * scale


def noise_of(before: Values, after: Values) -> float | None:
    """Return the standard error of the change from one score to another; None unless they have the same rows."""
    old, new = _rows(before), _rows(after)
    if type(before) is not type(after) or len(old) != len(new) or len(old) < 2:
        return None
    scale = scale_of(old, new)
    noise = sqrt(_variance(new / scale - old / scale).value) * scale
    return noise if noise < LARGEST else None


def scale_of(*arrays: NDArray[np.float64]) -> float:
    """Return a power of 2 near the largest value. Dividing by it is exact, and keeps squares from overflowing."""
    largest = max(np.abs(array).max() for array in arrays)
    return float(np.ldexp(0.5, np.frexp(largest)[1]))


def _interval_of_ratios(
    before: Sequence[Values], after: Sequence[Values], limits: ScoreLimits, confidence: float
) -> tuple[float, float] | None:
    """Return the interval of a change if the ratios of the blocks' losses show a gain; else None.

    Where errors are larger in one season, the differences vary with the season, but the ratios do not. A loss is the
    distance from the perfect score, such as 1 - R².
    """
    fits = [fit for fit in (*before, *after) if isinstance(fit, OrderedScore) and len(fit.blocks) >= LONG_BLOCKS]
    if len(fits) < len(before) + len(after):
        return None
    perfect = limits.perfect(fits[0].best)
    if not isfinite(perfect):
        return None
    sign = 1 if fits[0].best == "min" else -1
    losses = sign * (np.array([fit.blocks for fit in fits]) - perfect)
    if losses.min() < -ROUNDING * losses.max():
        return None

    old, new = (side.mean(axis=0) for side in np.split(losses, [len(before)]))
    old_totals, new_totals = np.split(sign * (np.array(fits, float) - perfect), [len(before)])
    old_total = float(old_totals.mean())
    new_total = float(new_totals.mean())
    # Logarithms play down a costly peak, so no block may be worse.
    if not (_merge_blocks(new) < (1 - ROUNDING_32) * _merge_blocks(old)).all() or new_total >= old_total:
        return None
    if new_total == 0:
        return -sign * old_total, -sign * old_total

    logs = _log_ratios(_merge_blocks(old), _merge_blocks(new))
    widening = _widening(_log_ratios(old, new))
    margin = _margin([widening * logs, old_totals / old_total, new_totals / new_total], confidence)
    # The score is the total, so the interval covers its ratio as well as the typical one.
    lowest, highest = sorted([float(logs.mean()), log(new_total / old_total)])
    if highest + margin >= 0:
        return None
    ends = [sign * old_total * (exp(end) - 1) for end in (lowest - margin, highest + margin)]
    return min(ends), max(ends)


def _log_ratios(old: NDArray[np.float64], new: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the logarithm of each block's ratio. A loss of zero has none, and counts as the nearest that there is."""
    zero = ROUNDING * old.max()
    logs: NDArray[np.float64] = np.log(np.maximum(new, zero) / np.maximum(old, zero))
    finite = logs[(old > zero) & (new > zero)]
    return logs.clip(finite.min(), finite.max()) if len(finite) else logs


def _merge_blocks(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the means of longer blocks, which depend less on each other."""
    return np.array([part.mean() for part in np.array_split(values, min(LONG_BLOCKS, len(values)))])


def _widening(changes: NDArray[np.float64]) -> int:
    """Return the factor for the spread of the blocks' changes, which is above 1 if neighbours are correlated."""
    centred = changes - changes.mean()
    if centred[1:] @ centred[:-1] > MAX_CORRELATION * (centred @ centred):
        return WIDENING
    return 1


def _rows(values: Values) -> NDArray[np.float64]:
    return values.parts if isinstance(values, Score) else values


def _variance(sample: NDArray[np.float64]) -> _Variance:
    return _Variance(float(sample.var(ddof=1)) / len(sample), len(sample) - 1)


def _margin(samples: Sequence[NDArray[np.float64]], confidence: float) -> float:
    """Return half the width of the interval of a sum of means."""
    try:
        from scipy.special import stdtrit  # slow to load, though much quicker than scipy.stats
    except ModuleNotFoundError:  # as in a light installation
        raise SchemaError("an interval needs SciPy; pip install scipy") from None

    variances = [_variance(sample) for sample in samples if len(sample) > 1]
    total = sum(variance.value for variance in variances)
    if total == 0.0:
        return 0.0
    freedom = 1 / sum((variance.value / total) ** 2 / variance.freedom for variance in variances)
    return float(stdtrit(freedom, (1 + confidence) / 2)) * sqrt(total)


def _other_predictions(before: Sequence[Values], after: Sequence[Values]) -> NDArray[np.bool_] | None:
    """Return for each row or group of a `Score` whether the two sides predict otherwise; None for plain sequences."""
    old = [fit.fingerprints for fit in before if isinstance(fit, Score)]
    new = [fit.fingerprints for fit in after if isinstance(fit, Score)]
    if not old or not new:
        return None
    differs: NDArray[np.bool_] = (np.sort(old, axis=0) != np.sort(new, axis=0)).any(axis=0)
    return differs


def _is_float32(values: NDArray[np.float64]) -> bool:
    """Return whether fractions have only the digits of a float32."""
    with np.errstate(all="ignore"):
        return bool((values.astype(np.float32) == values).all() and (values % 1).any())
