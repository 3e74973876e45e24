"""Frames, arrays and lists as tables: finds them in values, and reads, writes and hashes their rows and columns."""

from __future__ import annotations

import copy
import hashlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice
from types import FunctionType, ModuleType
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.dag.code.own_code import package_of

from .labels import Array, RowNumbers, length, take

MAX_DEPTH = 4  #: of the containers and objects in which tables are looked for
MAX_SEARCH_DEPTH = 10  #: of those in which labels are looked for that could not be hidden
MAX_MEMBERS = 100
MIN_LIST_ROWS = 10  #: a shorter list is a setting
ValuePath = tuple[Any, ...]
_LIBRARIES = ("pandas", "polars", "scipy", "torch")


def is_table(value: Any) -> bool:
    """Return whether a value has rows."""
    if isinstance(value, list):
        return len(value) >= MIN_LIST_ROWS and isinstance(value[0], str | int | float | np.generic)
    if not hasattr(type(value), "shape") or isinstance(value, pd.Index):
        return False
    if isinstance(value, np.ndarray):
        return value.dtype.names is None and length(value) > 1
    return any(package_of(kind.__module__) in _LIBRARIES for kind in type(value).__mro__) and length(value) > 1


def has_opaque_rows(value: Any, rows: int, depth: int = MAX_DEPTH) -> bool:
    """Return whether a value holds as many rows in a form in which we cannot hide labels, such as a list of dicts."""
    if is_table(value) or isinstance(value, pd.Index) or not depth:
        return False
    members = list(_members(value).values())[:MAX_MEMBERS]
    return length(value) >= rows or any(has_opaque_rows(member, rows, depth - 1) for member in members)


def tables_in(value: Any, path: ValuePath = ()) -> Iterator[tuple[ValuePath, Any]]:
    """Yield the tables in a value, also inside containers and custom objects, each with the keys that lead to it."""
    if is_table(value):
        yield path, value
    elif len(path) < MAX_DEPTH:
        for key, member in list(_members(value).items())[:MAX_MEMBERS]:
            yield from tables_in(member, (*path, key))


def rows_in(value: Any) -> Iterator[Any]:
    """Yield all rows in a value as tables, also those in which no label can be hidden: a dict, pairs or records."""
    seen = set()
    level = [value]
    for _ in range(MAX_SEARCH_DEPTH):
        below: list[Any] = []
        for member in level:
            if id(member) in seen:
                continue
            seen.add(id(member))
            table = member if is_table(member) else _as_table(member)
            if table is not None:
                yield table
            if table is not member:
                below += islice(_members(member).values(), MAX_MEMBERS)
        level = below


def _as_table(value: Any) -> Any:
    """Return the rows of a long list or dict as a table, or None if they form none."""
    if not isinstance(value, dict | list | tuple) or len(value) < MIN_LIST_ROWS:
        return None
    rows = list(value.values() if isinstance(value, dict) else value)
    if is_table(rows):
        return rows
    if not all(isinstance(row, dict | tuple | list) for row in rows):
        return None
    widths = set(map(len, rows))
    if len(widths) > 1 or max(widths) > MAX_MEMBERS:  # such as the words of documents
        return None
    with suppress(TypeError, ValueError, AttributeError):  # rows of different kinds
        return pd.DataFrame(rows)
    return None


def has_table(value: Any) -> bool:
    """Return whether a value is or holds a frame or an array."""
    return any(not isinstance(table, list) for _, table in tables_in(value))


def _members(value: Any) -> Mapping[Any, Any]:
    """Return the items or attributes in which to look for tables. Code, estimators and plots have none."""
    if isinstance(value, dict):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value[:MAX_MEMBERS]))
    is_code = isinstance(value, type | ModuleType | FunctionType)
    is_estimator = hasattr(type(value), "get_params")
    if is_code or is_estimator or type(value).__module__.startswith(("matplotlib", "seaborn", "pandas")):
        return {}
    return getattr(value, "__dict__", {})


def member_at(value: Any, path: ValuePath) -> Any:
    """Return what some keys lead to. Raises `KeyError`."""
    for key in path:
        value = _members(value)[key]
    return value


def with_member(value: Any, path: ValuePath, member: Any) -> Any:
    """Return a value with another member. Containers other than tuples are changed in place."""
    if not path:
        return member
    key = path[0]
    member = with_member(_members(value)[key], path[1:], member)
    if isinstance(value, tuple):
        return getattr(value, "_make", tuple)([*value[:key], member, *value[key + 1 :]])
    container = value if isinstance(value, dict | list) else vars(value)
    container[key] = member
    return value


def keep(table: Any) -> Any:
    """Return a table that keeps its columns whatever the user's code drops from it later, without copying much."""
    if isinstance(table, pd.DataFrame):
        return table.copy(deep=False)
    is_narrow = isinstance(table, list | pd.Series) or (isinstance(table, np.ndarray) and table.size == len(table))
    return copy.copy(table) if is_narrow else table


def column_names(table: Any) -> list[str]:
    """Return the names of a frame's columns, the numbers of a matrix's, and none for anything else."""
    if hasattr(table, "columns"):
        return list(map(str, table.columns))
    is_matrix = isinstance(table, np.ndarray) and table.ndim == 2
    return list(map(str, range(table.shape[1]))) if is_matrix else []


def as_frame(table: Any) -> pd.DataFrame | None:
    """Return a frame or a series as a frame of pandas; None for a table whose columns have no names."""
    if isinstance(table, pd.DataFrame | pd.Series):
        frame = pd.DataFrame(table)
        return frame.loc[:, ~frame.columns.duplicated()] if frame.columns.has_duplicates else frame
    if hasattr(table, "with_columns"):
        return pd.DataFrame({name: table[name].to_numpy() for name in table.columns})
    return None


def read_column(table: Any, column: int | None) -> Array:
    """Return a copy of a column, or of the whole table."""
    if column is not None:
        table = table.iloc[:, column] if hasattr(table, "iloc") else table[:, column]
    return np.array(table.to_numpy() if hasattr(table, "to_numpy") else table)


def write_column(table: Any, column: int | None, values: Array) -> None:
    """Replace a column, or the whole table, in place. Its type and its index stay."""
    if column is None and hasattr(table, "columns"):
        for number in range(table.shape[1]):
            write_column(table, number, values[:, number])
    elif isinstance(table, pd.DataFrame):
        table.isetitem(column, pd.Series(values, index=table.index, dtype=table.dtypes.iloc[column]))
    elif isinstance(table, pd.Series):
        table.iloc[:] = pd.Series(values, dtype=table.dtype).array
    elif isinstance(table, list):
        table[:] = values.tolist()
    elif hasattr(table, "replace_column"):  # Polars
        table.replace_column(column, _polars_like(table.to_series(column), values))
    elif hasattr(table, "to_frame"):
        table.scatter(np.arange(len(values)), _polars_like(table, values))
    else:
        if isinstance(table, np.ndarray):
            table.setflags(write=True)  # pandas hands out views that are read-only
        rows = slice(None) if column is None else (slice(None), column)
        table[rows] = table.new_tensor(values) if hasattr(table, "new_tensor") else values


def _polars_like(series: Any, values: Array) -> Any:
    items = values.tolist() if values.dtype == object else values
    return type(series)(series.name, items, nan_to_null=True).cast(series.dtype)


def selected_rows(source: Any, key: Any) -> tuple[Any, RowNumbers] | None:
    """Return the table of which `source[key]` takes some rows, and their numbers; None if it takes no rows."""
    indexer = _indexer(source)
    table = source.obj if indexer else source
    rows_key = key[0] if isinstance(key, tuple) and key else key
    is_many = isinstance(rows_key, slice | list | range) or getattr(rows_key, "ndim", 0) == 1
    if not is_many or (isinstance(rows_key, slice) and rows_key == slice(None)) or not is_table(table):
        return None
    is_mask = not isinstance(rows_key, slice) and np.asarray(rows_key).dtype == bool
    if isinstance(source, pd.DataFrame) and not (is_mask or isinstance(rows_key, slice)):
        return None  # columns
    numbers: Any = np.arange(length(table))
    if isinstance(table, pd.DataFrame | pd.Series):
        numbers = pd.Series(numbers, index=table.index)
        numbers = getattr(numbers, indexer) if indexer else numbers
    with suppress(Exception):  # the user's own subscript says what is wrong with the key
        rows = np.asarray(numbers[rows_key])
        if rows.ndim == 1 and 0 < len(rows) < length(table):
            return table, rows
    return None


def select_instead(source: Any, key: Any, rows: RowNumbers) -> Any:
    """Return `source[key]` with other rows."""
    indexer = _indexer(source)
    part = take(source.obj if indexer else source, rows)
    if not isinstance(key, tuple):
        return part
    return (getattr(part, indexer) if indexer else part)[(slice(None), *key[1:])]


def _indexer(source: Any) -> str:
    return {"_LocIndexer": "loc", "_iLocIndexer": "iloc"}.get(type(source).__name__, "")


def digest_tables(*values: Any) -> str:
    """Return a hash of the tables in some values."""
    digest = hashlib.blake2b(digest_size=16)
    for _, table in tables_in(values):
        digest.update(repr(column_names(table)).encode())
        for array in _arrays_of(table):
            digest.update(np.ascontiguousarray(array).view(np.uint8).data)
    return digest.hexdigest()


def _arrays_of(table: Any) -> Iterator[Array]:
    if hasattr(table, "tocsr"):
        matrix = table.tocsr()
        yield from (matrix.data, matrix.indices, matrix.indptr)
    elif (frame := as_frame(table)) is not None:
        yield from (hash_values(column) for _, column in frame.items())
    else:
        array = np.asarray(table.detach().cpu() if hasattr(table, "detach") else table)
        yield hash_values(array.ravel()) if array.dtype.kind in "OT" else array


def hash_values(column: Any) -> Array:
    """Return a hash of each value of a column. Equal numbers have the same, whatever their type."""
    series = pd.Series(column)
    if series.dtype.kind in "biuf":
        series = series.astype(float)
    try:
        hashes: Array = pd.util.hash_pandas_object(series, index=False).to_numpy()
    except TypeError:  # lists in its cells
        return hash_values(series.map(repr))
    return hashes


def digest_predictions(predictions: Array) -> str:
    """Return what equal predictions have in common. A sum in another order differs only beyond a float32."""
    values = predictions.astype(np.float32) if predictions.dtype.kind == "f" else predictions
    return hashlib.sha256(hash_values(values.ravel()).tobytes()).hexdigest()[:16]
