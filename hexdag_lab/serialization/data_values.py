"""Tells data from other objects. Data are plain values, tables and arrays, and lists and dicts of these.

No library is imported for that: a table is known by the names of its classes.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from datetime import date, time, timedelta
from functools import lru_cache
from numbers import Number
from pathlib import PurePath
from typing import Any
from uuid import UUID

from hexdag_lab.core.base.data_secrets import is_secret_field
from hexdag_lab.core.base.secrets import HIDDEN, has_key_or_login, may_have_secret

from .preview import preview_of
from .preview_tables import TABLES, cell_of

_BUILT_IN = frozenset({str, int, float, bool, bytes, type(None)})
_SCALARS = (str, bytes, Number, date, time, timedelta, PurePath, UUID, range)
CHUNK = 10_000  #: cells that are searched at once
_TEXT_TYPE = re.compile(r"str|object|categor|enum|dictionary|^<U", re.IGNORECASE)


@lru_cache(maxsize=256)
def _bases(kind: type) -> frozenset[tuple[str, str]]:
    return frozenset((str(base.__module__).partition(".")[0], base.__name__) for base in kind.__mro__)


def is_table(value: Any) -> bool:
    """Whether a value is a table or an array of NumPy, pandas, Polars, Arrow or xarray."""
    kind: type = type(value)
    return not _bases(kind).isdisjoint(TABLES)


def leaves_of(value: Any) -> list[Any]:
    """Return all that a value holds, at any depth, besides containers and Python's simplest values."""
    leaves = []
    seen = set[int]()  # a list may contain itself
    todo = [value]
    while todo:
        item = todo.pop()
        if not isinstance(item, dict | list | tuple | set | frozenset):
            leaves.append(item)
        elif id(item) not in seen:
            seen.add(id(item))
            parts = [*item, *item.values()] if isinstance(item, dict) else item
            todo += [part for part in parts if type(part) not in _BUILT_IN]
    return [leaf for leaf in leaves if type(leaf) not in _BUILT_IN]


def strangers_in(leaves: Iterable[Any]) -> list[str]:
    """Return the sorted names of the types that are no data, such as that of a client."""
    return sorted(kind.__name__ for kind in set(map(type, leaves)) if not _is_data(kind))


def _is_data(kind: type) -> bool:
    bases = _bases(kind)
    return issubclass(kind, _SCALARS) or ("numpy", "generic") in bases or not bases.isdisjoint(TABLES)


def columns_of(table: Any) -> list[tuple[str, str]]:
    """Return the name and the type of each column, without reading a row. An array has one, without a name."""
    kind: type = type(table)
    bases = _bases(kind)
    pairs: Iterable[tuple[Any, Any]]
    if {("pandas", "DataFrame"), ("polars", "DataFrame")} & bases:
        pairs = zip(table.columns, table.dtypes, strict=True)
    elif {("pyarrow", "Table"), ("pyarrow", "RecordBatch")} & bases:
        pairs = zip(table.schema.names, table.schema.types, strict=True)
    elif ("xarray", "Dataset") in bases:
        pairs = table.dtypes.items()
    elif ("numpy", "ndarray") in bases and table.dtype.names:
        pairs = ((name, table.dtype[name]) for name in table.dtype.names)
    else:
        pairs = [(getattr(table, "name", None) or "", table.dtype if hasattr(table, "dtype") else table.type)]
    return [(str(cell_of(name)), str(dtype)) for name, dtype in pairs]


def has_secret_cells(table: Any) -> bool:
    """Whether a cell is a secret, by its look or by the name of its column."""
    preview = preview_of(table)
    rows = preview.data["rows"] if preview.kind == "table" else ()
    if any(HIDDEN in str(cell) for row in rows for cell in row):
        return True
    # A preview has only a corner, and a task gets all cells.
    return any(_has_secret(name, texts) for name, texts in _text_chunks(table))


def _has_secret(column: str, texts: set[str]) -> bool:
    if not may_have_secret("\n".join([column, *texts])):  # far quicker than a look at each
        return False
    return any(is_secret_field(column, text) or (may_have_secret(text) and has_key_or_login(text)) for text in texts)


def _text_chunks(table: Any) -> Iterator[tuple[str, set[str]]]:
    """Yield the texts in a table, a part of a column at a time, with the name of that column."""
    for name, column in _named_columns(table):
        if not _TEXT_TYPE.search(str(column.dtype if hasattr(column, "dtype") else column.type)):
            continue
        rows = getattr(column, "iloc", column)
        for start in range(0, len(column), CHUNK):
            yield str(name), {cell for cell in _as_list(rows[start : start + CHUNK]) if isinstance(cell, str)}


def cell_chunks(table: Any) -> Iterator[tuple[str, list[Any]]]:
    """Yield all cells of a table and of its index, a part of a column at a time, with the name of that column."""
    columns = list(_named_columns(table))
    if hasattr(table, "iloc"):
        columns += [(name or "", table.index.get_level_values(level)) for level, name in enumerate(table.index.names)]
    for name, column in columns:
        rows = getattr(column, "iloc", column)
        for start in range(0, len(column), CHUNK):
            yield str(name), _as_list(rows[start : start + CHUNK])


def _named_columns(table: Any) -> Iterable[tuple[Any, Any]]:
    """Return the columns with their names. Those of xarray may be lazy, and are left out."""
    kind: type = type(table)
    bases = _bases(kind)
    if ("pandas", "DataFrame") in bases:
        return list(table.items())
    if ("polars", "DataFrame") in bases:
        return zip(table.columns, table.get_columns(), strict=True)
    if {("pyarrow", "Table"), ("pyarrow", "RecordBatch")} & bases:
        return zip(table.schema.names, table.columns, strict=True)
    if ("numpy", "ndarray") in bases:
        fields = table.dtype.names
        return [(name, table[name].ravel()) for name in fields] if fields else [("", table.ravel())]
    if any(library == "xarray" for library, _ in bases):
        return []
    return [(getattr(table, "name", None) or "", table)]


def _as_list(cells: Any) -> list[Any]:
    method = next(name for name in ("to_pylist", "to_list", "tolist") if hasattr(cells, name))
    return list(getattr(cells, method)())
