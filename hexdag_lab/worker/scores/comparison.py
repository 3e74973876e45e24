"""Compares scores of the same rows: the standard error of a gain, and the interval behind a verdict.

The values of a plain sequence are its rows. Those of a `Score` are its jackknife parts, which are used in the same way.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...core.base.errors import SchemaError
from ...core.base.field_types import LARGEST
from ...core.runs.sandbox import MIN_DIFFERENCES, Measure
from .score import OrderedScore, Score

LARGEST_SCORE = 1e18  #: the journal takes numbers below 2**63, and a gain is the difference of two scores
ROUNDING = 1e-12  #: a difference up to this share of the values is rounding noise
ROUNDING_32 = 5e-7  #: the same for values that were computed as float32
LONG_BLOCKS = 8
MAX_CORRELATION = 0.4  #: of neighbouring blocks

Values = Score | NDArray[np.float64]


class _Variance(NamedTuple):
    """The variance of a mean, and its degrees of freedom."""

    value: float
    freedom: int


def compared(before: Sequence[Values], after: Sequence[Values], confidence: float) -> Measure:
    """Return the change of a score from some fits to others, with its interval and the number of rows that differ.

    The interval covers the rows and the fits. Its variance is that of the rows' mean differences, plus that of each
    side's mean over its fits, with Welch's degrees of freedom. With one fit a side it is the paired t interval.

    Args:
        before: The score of each fit of the baseline.
        after: The score of each fit of the change, on the same rows. There are at least two rows or parts.
        confidence: The interval's level, such as 0.95.

    Raises:
        SchemaError: If the interval is too wide for the journal.
    """
    old = np.array([_rows(fit) for fit in before])
    new = np.array([_rows(fit) for fit in after])
    rounding = ROUNDING_32 if _is_float32(old) or _is_float32(new) else ROUNDING
    scale = scale_of(old, new)
    old, new = old / scale, new / scale

    differences = new.mean(axis=0) - old.mean(axis=0)
    change = float(differences.mean())
    independent = _merge_blocks(differences) if isinstance(before[0], OrderedScore) else differences
    margin = _margin([independent, old.mean(axis=1), new.mean(axis=1)], confidence)
    low, high = change - margin, change + margin
    if abs(change) <= rounding * np.abs(old).mean():  # noise that is the same in each row looks certain
        low, high = min(low, 0.0), max(high, 0.0)
    if max(-low, high) * scale >= LARGEST:
        raise SchemaError("the score's values are too large to compare; scale them down")

    differs = _other_predictions(before, after)
    varied = False
    if differs is None:
        differs = np.abs(differences) > rounding * np.abs(old).mean(axis=0)
        is_constant = np.ptp(differences) <= rounding * max(np.abs(old).max(), np.abs(new).max())
        varied = len(differences) < MIN_DIFFERENCES and bool(differs.all()) and not is_constant
    return Measure(change * scale, interval=(low * scale, high * scale), differing=int(differs.sum()), varied=varied)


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


def _merge_blocks(differences: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the means of longer blocks, which depend less on each other. If they still do, their spread is tripled."""
    means = np.array([part.mean() for part in np.array_split(differences, min(LONG_BLOCKS, len(differences)))])
    centred = differences - differences.mean()
    is_correlated = centred[1:] @ centred[:-1] > MAX_CORRELATION * (centred @ centred)
    return 3 * means if is_correlated else means


def _rows(values: Values) -> NDArray[np.float64]:
    return values.parts if isinstance(values, Score) else values


def _variance(sample: NDArray[np.float64]) -> _Variance:
    return _Variance(float(sample.var(ddof=1)) / len(sample), len(sample) - 1)


def _margin(samples: Sequence[NDArray[np.float64]], confidence: float) -> float:
    """Return half the width of the interval of a sum of means."""
    from scipy.special import stdtrit  # slow to load, though much quicker than scipy.stats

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
