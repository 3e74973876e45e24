"""Tells data from other objects. Data are plain values, tables and arrays, and lists and dicts of these.

No library is imported for that: a table is known by the names of its classes.
"""

from __future__ import annotations

import re
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from datetime import date, time, timedelta
from functools import lru_cache
from itertools import chain
from numbers import Number
from pathlib import Path, PurePath
from typing import Any, NamedTuple
from uuid import UUID

from hexdag_lab.core.base.data_secrets import is_password_name, is_secret_column, masked_field, may_hold_secret
from hexdag_lab.core.base.secrets import masked_text, may_have_secret, snake_case
from hexdag_lab.support.environment_secrets import environment_secrets

from .data_sources import DataSource, PathOrDatabase
from .preview_tables import TABLES, cell_of

_BUILT_IN = frozenset({str, int, float, bool, bytes, type(None)})
_SCALARS = (str, bytes, Number, date, time, timedelta, PurePath, UUID, range, DataSource)
CHUNK = 10_000  #: cells that are searched at once
MAX_FIELDS = 500  #: of a Series that may be one row
MIN_PIN = 1000  #: a smaller number under a name such as `wrong_passwords` is a count
_TEXT_TYPE = re.compile(r"str|object|categor|enum|dictionary|binary|^<U|^\|S", re.IGNORECASE)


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
        if not isinstance(item, dict | frozendict | list | tuple | set | frozenset):
            leaves.append(item)
        elif id(item) not in seen:
            seen.add(id(item))
            parts = [*item, *item.values()] if isinstance(item, dict | frozendict) else item
            todo += [part for part in parts if type(part) not in _BUILT_IN]
    return [leaf for leaf in leaves if type(leaf) not in _BUILT_IN]


def sources_in(value: Any) -> list[PathOrDatabase]:
    """Return the paths and databases in a value, also inside its lists and dicts."""
    return [leaf for leaf in reversed(leaves_of(value)) if isinstance(leaf, Path | DataSource)]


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


class SecretPlace(NamedTuple):
    """Where a table has a secret."""

    column: str
    position: int | None = None  #: of the first such cell; None if the column's name makes its cells secrets

    def __str__(self) -> str:
        column = f"the column {masked_text(self.column)!r}" if self.column else "the cells"
        return column if self.position is None else f"{column}, at position {self.position}"


def is_plain_table(value: Any) -> bool:
    """Whether a value is a table in the form of a list of dicts, or of a dict of columns with several rows."""
    if isinstance(value, dict):
        heights = {len(column) if isinstance(column, list) else 0 for column in value.values()}
        return len(heights) == 1 and heights.pop() > 1
    return isinstance(value, list | tuple) and bool(value) and all(isinstance(row, dict) for row in value)


def is_lazy_table(value: Any) -> bool:
    kind: type = type(value)
    return ("polars", "LazyFrame") in _bases(kind)


def secret_place(table: Any) -> SecretPlace | None:
    """Find a secret in a table, also a plain or a lazy one: by the name of a column, or by the look of any cell."""
    for name, column in _columns_with_texts(table):
        if _is_named_secret(name, column):
            return SecretPlace(name)
        if (position := _first_secret(column)) is not None:
            return SecretPlace(name, position)
    return None


def has_secret_cells(table: Any) -> bool:
    return secret_place(table) is not None


def _columns_with_texts(table: Any) -> Iterator[tuple[str, Any]]:
    """Yield the columns in which a secret can be. A password may also be a number."""
    if isinstance(table, dict):
        yield from ((str(name), column) for name, column in table.items())
        return
    if is_plain_table(table):
        for name in dict.fromkeys(chain.from_iterable(table)):
            yield str(name), [row.get(name) for row in table]
        return
    if is_lazy_table(table):
        table = _collect_suspects(table)
    for name, column in [*_columns_and_index(table), *_loaded_variables(table)]:
        dtype = column.dtype if hasattr(column, "dtype") else column.type
        if _TEXT_TYPE.search(str(dtype)) or is_password_name(str(name)):
            yield str(name), column
    yield from _passwords_in_row(table)


def _passwords_in_row(table: Any) -> Iterator[tuple[str, list[str]]]:
    """A Series may be one row of a table, such as `users.iloc[0]`. Its labels are then the names of the columns."""
    kind: type = type(table)
    if ("pandas", "Series") in _bases(kind) and len(table) <= MAX_FIELDS:
        for label, cell in table.items():
            if isinstance(cell, str) and is_password_name(str(label)):
                yield str(label), [cell]


def _collect_suspects(table: Any) -> Any:
    """Read only the columns of a lazy table whose names may make them secrets. The whole may not fit into memory."""
    polars = sys.modules["polars"]
    try:
        return table.select(list(map(polars.col, filter(_may_name_secret, table.collect_schema())))).collect()
    except polars.exceptions.PolarsError, OSError:  # then no code can read it either
        return polars.DataFrame()


def _loaded_variables(table: Any) -> list[tuple[Any, Any]]:
    """Return the variables of xarray that are in memory. Reading another would open a file."""
    kind: type = type(table)
    if all(library != "xarray" for library, _ in _bases(kind)):
        return []
    variables = table.variables if hasattr(table, "data_vars") else {table.name or "": table.variable}
    return [(name, variable.values.ravel()) for name, variable in variables.items() if variable._in_memory]


def _may_name_secret(name: str) -> bool:
    return is_password_name(name) or may_have_secret(snake_case(name))


def _is_named_secret(name: str, column: Any) -> bool:
    if not _may_name_secret(name):
        return False
    is_password = is_password_name(name)
    counts = Counter[str]()
    for cells in _chunks(column):
        counts.update(map(_password_text if is_password else _text_of, cells))
    return is_secret_column(name, counts)


def _password_text(cell: Any) -> str:
    is_pin = isinstance(cell, int | float) and cell >= MIN_PIN
    return str(cell) if is_pin else _text_of(cell)


def _first_secret(column: Any) -> int | None:
    """Return the position of the first cell that has a secret by its look."""
    known = environment_secrets()
    for number, cells in enumerate(_chunks(column)):
        texts = cells if set(map(type, cells)) == {str} else list(map(_text_of, cells))
        distinct = dict.fromkeys(texts)
        if not may_hold_secret("\n".join(distinct), known):  # far quicker than a look at each
            continue
        for text in distinct:
            if may_hold_secret(text, known) and masked_field("", text, known) != text:
                return number * CHUNK + texts.index(text)
    return None


def _text_of(cell: Any) -> str:
    """Return the text in a cell; empty for a number, a date, or a list of numbers such as an embedding."""
    if isinstance(cell, str):
        return cell
    if isinstance(cell, bytes):
        return cell.decode("latin-1")
    items = cell.tolist() if getattr(cell, "ndim", 0) else cell
    if isinstance(items, list | tuple):
        return str(items) if items and not isinstance(items[0], Number) else ""
    return str(items) if isinstance(items, dict | frozendict | set) else ""


def cell_chunks(table: Any) -> Iterator[tuple[str, list[Any]]]:
    """Yield all cells of a table and of its index, a part of a column at a time, with the name of that column."""
    for name, column in _columns_and_index(table):
        for cells in _chunks(column):
            yield str(name), cells


def _chunks(column: Any) -> Iterator[list[Any]]:
    rows = getattr(column, "iloc", column)
    for start in range(0, len(column), CHUNK):
        yield _as_list(rows[start : start + CHUNK])


def _columns_and_index(table: Any) -> list[tuple[Any, Any]]:
    columns = list(_named_columns(table))
    if hasattr(table, "iloc"):
        columns += [(name or "", table.index.get_level_values(level)) for level, name in enumerate(table.index.names)]
    return columns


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
    if isinstance(cells, list):
        return cells
    method = next(name for name in ("to_pylist", "to_list", "tolist") if hasattr(cells, name))
    return list(getattr(cells, method)())
