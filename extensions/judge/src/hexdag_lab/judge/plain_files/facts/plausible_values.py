"""Tells raw values from prepared ones by their size."""

from __future__ import annotations

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array

MIN_TABLE_ROWS = 15  #: fewer rows are examples, whose columns may agree by chance
# How far a value is outside the range of the training rows, in their standard deviations:
SUSPECT_DISTANCE = 1.0
TYPED_DISTANCE = 2.0  #: proves a round number to be raw, if it also suits the raw values
FAR_DISTANCE = 10.0  #: proves that of any number
MIN_SHIFT = 0.25  #: in standard deviations; a scaler that has seen a few more rows moves them less


def typical_row(values: Array) -> Array:
    """Return the median of each column. A grid for a plot reaches beyond the training rows, but its middle does not."""
    return np.asarray(pd.DataFrame(values).quantile(0.5, interpolation="lower"))


def suits(value: float, column: Array) -> bool:
    """Return whether a value could be in a column. A typed example is often somewhat beyond the data."""
    column = column[np.isfinite(column)]
    if not len(column):
        return False
    if column.min() < 0:
        return bool(column.min() - 3 * column.std() <= value <= column.max() + 3 * column.std())
    # Amounts often begin at 0, and would then suit every small number.
    low = np.quantile(column[column > 0], 0.02) / 3 if column.any() else 0
    return bool(low <= value <= 3 * column.max() or value == column.min())


def are_alike(one: Array, other: Array) -> bool:
    """Return whether two columns have about the same mean and spread."""
    one, other = (values[np.isfinite(values)] for values in (one, other))
    if min(len(one), len(other)) < MIN_TABLE_ROWS:
        return False
    has_same_spread = other.std() / 2 < one.std() < 2 * other.std()
    return bool(has_same_spread and abs(one.mean() - other.mean()) < MIN_SHIFT * other.std())
