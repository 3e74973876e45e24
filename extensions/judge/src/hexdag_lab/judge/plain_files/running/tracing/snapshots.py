"""Keeps the user's tables as they are at a call, although the code may go on to change them in place."""

from __future__ import annotations

import copy
import weakref
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.judge.plain_files.rows.labels import Array, length
from hexdag_lab.judge.plain_files.rows.tables import keep

MAX_COPIED_BYTES = 16 * MB
SAMPLE_ROWS = 200  #: of a larger array, which tell whether it has changed
_VALUE_BYTES = 8
_SPARSE_VALUE_BYTES = 12  #: with its index
_COPIES_ON_WRITE = int(pd.__version__.partition(".")[0]) >= 3


class Snapshots:
    """Copies small tables, each state of an array once. Of a large array, it can only tell that it has changed."""

    def __init__(self) -> None:
        self._copies: weakref.WeakValueDictionary[int, Array] = weakref.WeakValueDictionary()
        self._large: list[tuple[weakref.ref[Array], bytes]] = []

    def take(self, table: Any) -> Any:
        """Return a table that the user's later code does not change. A tensor becomes an array."""
        if hasattr(table, "detach"):
            table = np.asarray(table.detach().cpu())
        is_small = size_of(table) <= MAX_COPIED_BYTES
        if isinstance(table, np.ndarray) and table.ndim:
            return self._copy(table) if is_small else self._watch(table)
        if isinstance(table, pd.DataFrame):
            return table.copy(deep=is_small and not _COPIES_ON_WRITE)
        if hasattr(table, "with_columns"):  # Polars shares the columns
            return copy.copy(table)
        return table.copy() if is_small and hasattr(table, "tocsr") else keep(table)

    def _copy(self, array: Array) -> Array:
        earlier = self._copies.get(id(array))
        is_alike = earlier is not None and (earlier.shape, earlier.dtype) == (array.shape, array.dtype)
        if earlier is None or not is_alike or earlier.tobytes() != array.tobytes():
            earlier = self._copies[id(array)] = array.copy()
        return earlier

    def _watch(self, array: Array) -> Array:
        """Return a view that stands for a large array's present state: the earlier one, if it seems unchanged."""
        self._large = [entry for entry in self._large if entry[0]() is not None]
        view = array.view()  # each state has an identity of its own
        for reference, sample in self._large:
            earlier = reference()
            is_same = earlier is not None and earlier.__array_interface__ == array.__array_interface__
            if earlier is not None and is_same and sample == _sample(array):
                return earlier
        self._large.append((weakref.ref(view), _sample(view)))
        return view

    def changed_ids(self) -> set[int]:
        """Return the ids of the large arrays that are no longer as they were taken."""
        arrays = ((reference(), sample) for reference, sample in self._large)
        return {id(array) for array, sample in arrays if array is not None and _sample(array) != sample}


def _sample(array: Array) -> bytes:
    return array[:: 1 + len(array) // SAMPLE_ROWS].tobytes()


def size_of(table: Any) -> int:
    """Return roughly the bytes of a table; 0 for anything else."""
    if isinstance(table, np.ndarray):
        return table.nbytes
    if hasattr(table, "tocsr"):
        return _SPARSE_VALUE_BYTES * int(table.nnz)
    rows = length(table)
    columns = len(table.columns) if rows and hasattr(table, "columns") else 1
    return _VALUE_BYTES * rows * columns
