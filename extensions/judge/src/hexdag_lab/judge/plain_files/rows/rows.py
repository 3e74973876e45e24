"""Compares rows and columns by their values, whichever kind of table holds them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.scores.row_hashes import mixed

from .labels import Array, RowNumbers, length, take
from .tables import as_frame, hash_values

MAX_COLUMNS = 500
MAX_HASHED_CELLS = 2_000_000  #: at a time


def has_rows(table: Any) -> bool:
    """Return whether the functions here can read a value. A list of a network's inputs is no list of rows."""
    if isinstance(table, list | tuple):
        return len(table) > 1 and not hasattr(table[0], "columns") and length(table[0]) <= MAX_COLUMNS
    return length(table) > 0 and (hasattr(table, "__array__") or hasattr(table, "tocsr"))


def spread_rows(count: int, most: int) -> RowNumbers:
    """Return the numbers of all rows, or of a sample from all parts of a table."""
    if count <= most:
        return np.arange(count)
    return np.sort(np.random.Generator(np.random.PCG64(0)).choice(count, most, replace=False))


def frame_of(table: Any, rows: RowNumbers | None = None) -> pd.DataFrame:
    """Return some rows as a frame with a plain index. Columns without names are numbered; a wide array is cut."""
    if rows is not None and len(rows) < length(table):
        table = take(table.tocsr() if hasattr(table, "tocsr") else table, rows)
    if hasattr(table, "tocsr"):
        matrix = table.tocsr()
        filled = np.bincount(matrix.indices, minlength=matrix.shape[1])
        densest = np.sort(np.argsort(-filled)[: min(MAX_COLUMNS, 10 * MAX_HASHED_CELLS // length(table))])
        return pd.DataFrame(matrix[:, densest].toarray(), columns=densest)
    frame = as_frame(table)
    if frame is None:
        frame = pd.DataFrame(_as_matrix(table)[:, :MAX_COLUMNS])
    return frame.reset_index(drop=True).infer_objects()


def _as_matrix(table: Any) -> Array:
    is_text = isinstance(table, list | tuple) and isinstance(table[0], str)
    return np.asarray(table, object if is_text else None).reshape(length(table), -1)


def combined(hashes: Iterable[Array]) -> Array:
    """Return one hash for each row of some columns of hashes."""
    total: Any = np.uint64(0)
    for column in hashes:
        total = mixed(total ^ column)
    return np.asarray(total)


def hash_rows(table: Any) -> Array:
    """Return a hash of each row. Equal numbers have the same, in a frame, an array or a sparse matrix."""
    if hasattr(table, "tocsr"):
        matrix = table.tocsr()
        sums = np.append(np.uint64(0), np.cumsum(_hash_cells(matrix.data, matrix.indices)))
        return np.asarray(np.diff(sums[matrix.indptr]))
    frame = as_frame(table)
    if frame is None:
        array = _as_matrix(table)
        if array.dtype.kind in "biuf":
            batches = np.array_split(array, 1 + array.size // MAX_HASHED_CELLS)
            return np.concatenate([_hash_cells(batch, np.arange(array.shape[1])).sum(axis=1) for batch in batches])
        frame = pd.DataFrame(array)
    total = np.zeros(len(frame), np.uint64)
    for position, (_, column) in enumerate(frame.infer_objects().items()):
        if column.dtype.kind in "biuf":
            total += _hash_cells(column.to_numpy(float, na_value=np.nan), np.array([position]))
        else:
            total += mixed(hash_values(column) ^ np.uint64(position))
    return total


def _hash_cells(numbers: Array, columns: Array) -> Array:
    """Hash each number with its column. A zero gets 0, so it adds nothing to its row, as in a sparse matrix."""
    floats = numbers.astype(np.float64)
    floats[np.isnan(floats)] = np.nan
    hashes = mixed(floats.view(np.uint64) ^ mixed(columns))
    hashes[floats == 0] = 0
    return hashes


def are_among(hashes: Array, others: Array) -> Array:
    """Return for each hash whether it is one of the others."""
    return np.asarray(pd.Series(hashes).isin(others))


def numbers_of(column: Any) -> Array:
    """Return a column as floats. Other values are numbered in their order, and a gap is NaN."""
    series = pd.Series(column)
    if series.dtype.kind in "biuf":
        return np.asarray(series.to_numpy(float, na_value=np.nan))
    if series.dtype.kind not in "mM":
        series = series.astype(object).map(str, na_action="ignore")
    codes = pd.factorize(series, sort=True)[0]
    return np.asarray(np.where(codes < 0, np.nan, codes))


def is_linear(one: Array, other: Array) -> bool:
    """Return whether two columns of numbers differ only in their units."""
    if not (np.isfinite(one).all() and np.isfinite(other).all() and one.std() and other.std()):
        return False
    return bool(1 - abs(np.corrcoef(one, other)[0, 1]) < 1e-11)
