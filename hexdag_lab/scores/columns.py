"""Takes a result apart into columns, whatever holds them: frames, arrays, records, containers or objects."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from numbers import Number
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .row_hashes import MISSING, Hashes, row_hashes

MIN_ROWS = 10  #: shorter columns agree by chance, and shorter lists are containers
MAX_DEPTH = 4  #: of containers inside each other
MAX_MEMBERS = 2000  #: of one container, or columns of one table

Floats = NDArray[np.float64]


@dataclass(frozen=True, eq=False)
class Column:
    """One value for each row.

    Attributes:
        path: How to get it from its node, such as "raw['y']".
        values: An array with one dimension.
        index: The pandas index of its rows; None if they have none.
    """

    path: str
    values: NDArray[Any]
    index: Any = None

    def __len__(self) -> int:
        return len(self.values)

    def select(self, rows: slice | NDArray[Any]) -> Column:
        """Return some rows."""
        return Column(self.path, self.values[rows], None if self.index is None else self.index[rows])

    def hashes(self) -> Hashes:
        """Return the hash of each value, as `hx.score` computes it."""
        return row_hashes(self.values)

    @cached_property
    def numbers(self) -> Floats:
        """The values as floats, so that 1, True and "1" are equal. A hash stands for other values, NaN for a gap."""
        with suppress(TypeError, ValueError, OverflowError):
            if self.values.dtype.kind not in "Mmc":
                return self.values.astype(np.float64)
        hashes = self.hashes()
        return np.where(hashes == MISSING, np.nan, hashes.astype(np.float64))


def columns_in(value: Any, path: str) -> list[Column]:
    """Return the columns of a value that is called `path`."""
    return [column for column in _columns(value, path, MAX_DEPTH) if len(column) >= MIN_ROWS]


def _columns(value: Any, path: str, depth: int) -> Iterator[Column]:
    if depth < 0 or value is None or isinstance(value, Number | str | bytes | type):
        return
    with suppress(Exception):  # a result can be any object
        if isinstance(value, list | tuple) and len(value) >= MIN_ROWS:
            yield from _columns_of_rows(value, path, depth)
        elif hasattr(value, "__array__") and not _is_frame(value):
            yield from _columns_of_array(value, path)
        else:
            for step, member in islice(_members(value), MAX_MEMBERS):
                yield from _columns(member, path + step, depth - 1)


def _is_frame(value: Any) -> bool:
    return hasattr(value, "columns")


def _members(value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the parts of a container, each with the Python text that selects it."""
    if isinstance(value, list | tuple):
        yield from ((f"[{position}]", item) for position, item in enumerate(value))
    elif isinstance(value, Mapping) or hasattr(value, "iloc"):
        yield from ((f"[{key!r}]", item) for key, item in value.items())
    elif _is_frame(value):  # of Arrow or Polars
        yield from ((f"[{name!r}]", value[name]) for name in getattr(value, "column_names", value.columns))
    else:
        names = getattr(value, "__dict__", ()) or getattr(value, "__slots__", ())
        yield from ((f".{name}", getattr(value, name)) for name in names)


def _columns_of_rows(rows: list[Any] | tuple[Any, ...], path: str, depth: int) -> Iterator[Column]:
    first = rows[0]
    if isinstance(first, Mapping):
        for key in islice(first, MAX_MEMBERS):
            yield from _columns([row.get(key) for row in rows], f"{path}[…][{key!r}]", depth - 1)
    elif isinstance(first, list | tuple | np.ndarray):
        for position, cells in enumerate(islice(zip(*rows, strict=False), MAX_MEMBERS)):
            yield from _columns(cells, f"{path}[…][{position}]", depth - 1)
    else:
        yield Column(path, np.fromiter(rows, object, len(rows)))


def _columns_of_array(value: Any, path: str) -> Iterator[Column]:
    array = np.asarray(value.detach().cpu() if hasattr(value, "detach") else value)
    if array.dtype.names:
        yield from (Column(f"{path}[{name!r}]", array[name]) for name in array.dtype.names if array[name].ndim == 1)
    elif array.ndim == 1:
        yield Column(path, array, value.index if hasattr(value, "iloc") else None)
    elif array.ndim == 2:
        yield from (Column(f"{path}[:, {at}]", array[:, at]) for at in range(min(array.shape[1], MAX_MEMBERS)))
