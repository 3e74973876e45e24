"""Tells from the values whether a column is made of the last labels of a series, with that of its own row."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.rows.rows import numbers_of

#: The methods that look at a row and at those above it. Without one of them in the code, no column is searched.
METHODS = frozenset({"diff", "ewm", "expanding", "pct_change", "rolling"})
MIN_ROWS = 8
MIN_VALUES = 5
MAX_ROWS = 1_500  #: the last of a series
MAX_WINDOW = 400
MAX_WINDOWS = 5  #: of those that give the last value
MAX_SERIES = 3


def has_own_label(frame: pd.DataFrame, name: str, label: int, groupings: Sequence[list[str]]) -> bool:
    """Return whether a column is such a window, of the whole table or within one of the file's groupings."""
    values = numbers_of(frame[name])
    labels = numbers_of(frame.iloc[:, label])
    if _is_window(values[-MAX_ROWS:], labels[-MAX_ROWS:]):
        return True
    for keys in groupings:
        if name in keys or not set(keys) <= set(frame.columns):
            continue
        groups = sorted(frame.groupby(keys, observed=True).indices.values(), key=len)
        series = [np.asarray(rows)[-MAX_ROWS:] for rows in groups[-MAX_SERIES:]]
        if series and all(_is_window(values[rows], labels[rows]) for rows in series):
            return True
    return False


def _is_window(values: Array, labels: Array) -> bool:
    """Whether the values are a moving statistic or a difference of the labels that uses each row's own label."""
    if len(labels) < MIN_ROWS or not np.isfinite(values[-1]):
        return False
    for window in _windows(pd.Series(labels), values):
        is_known = np.isfinite(window)
        if is_known.sum() < max(MIN_ROWS, len(labels) // 2) or len(np.unique(values[is_known])) < MIN_VALUES:
            continue
        if np.allclose(window[is_known], values[is_known], rtol=1e-6, atol=1e-9 * np.nanstd(labels)):
            return True
    return False


def _windows(labels: pd.Series, values: Array) -> Iterator[Array]:
    """Yield the columns that have the same last value. Their size follows from that value."""
    backward = labels[::-1].head(min(MAX_WINDOW, len(labels) // 2))
    for method in ("mean", "sum", "std"):
        ends = getattr(backward.expanding(), method)().to_numpy()
        for size in _positions(ends, values[-1]):
            yield getattr(labels.rolling(size + 1), method)().to_numpy()
    last = backward.iloc[0]
    for lag in _positions((last - backward).to_numpy(), values[-1]):
        yield labels.diff(lag).to_numpy()
    for unit in (1, 100):
        for lag in _positions(unit * (last / backward - 1).to_numpy(), values[-1]):
            yield unit * (labels / labels.shift(lag) - 1).to_numpy()
    # An exponential mean moves from its last value toward the label, by a share that soon stays the same.
    with np.errstate(all="ignore"):
        share = (values[-1] - values[-2]) / (last - values[-2])
    if 0 < share < 0.99:
        smoothed = np.append(np.nan, values[:-1] + share * (labels.to_numpy()[1:] - values[:-1]))
        smoothed[: len(smoothed) // 2] = np.nan
        yield smoothed


def _positions(candidates: Array, value: float) -> list[int]:
    matches = np.flatnonzero(np.isclose(candidates[1:], value, rtol=1e-7, atol=0))
    return [int(position) + 1 for position in matches[:MAX_WINDOWS]]
