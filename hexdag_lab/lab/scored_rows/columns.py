"""Takes a result apart into the columns that may hold inputs, labels or answers."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from functools import cached_property
from itertools import islice
from numbers import Number
from typing import Any

from hexdag_lab.scores.row_hashes import Hashes
from hexdag_lab.scores.row_marks import cells_of, hashes_of_texts, text_of

MAX_DEPTH = 3  #: of containers inside each other
MAX_MEMBERS = 50  #: of a dict or a tuple that holds columns, or fields of a row
MAX_ROWS = 200_000


@dataclass(frozen=True, eq=False)
class RowColumn:
    """One value for each row.

    Attributes:
        node: The node or the input that has it.
        items: For each row, the position or key of its item in that result. The rows of a batch have the same.
            None for a column that is only a member of the result.
    """

    node: str
    cells: list[Any]
    items: list[Any] | None

    def __len__(self) -> int:
        return len(self.cells)

    @cached_property
    def texts(self) -> list[str]:
        """The cells as they are shown."""
        return [text_of(cell) for cell in self.cells]

    @cached_property
    def hashes(self) -> Hashes:
        """The hashes of the texts, as a score keeps them."""
        return hashes_of_texts(self.texts)

    @property
    def is_flat(self) -> bool:
        """Whether its cells are single values, and not whole rows."""
        return not any(map(_fields_of, self.cells))


def columns_of(node: str, value: Any) -> list[RowColumn]:
    """Return the columns of a result. Whole rows come before their fields."""
    found: list[RowColumn] = []
    with suppress(Exception):  # a result can be any object
        found.extend(_columns(node, value, MAX_DEPTH))
    return found


def _columns(node: str, value: Any, depth: int) -> Iterator[RowColumn]:
    """Each sequence in `value` that may have one cell for each scored row, down to `depth` levels."""
    is_whole = depth == MAX_DEPTH
    if _has_rows(value):
        cells = list(value.values()) if isinstance(value, Mapping) else cells_of(value)
        items = list(value) if isinstance(value, Mapping) else list(range(len(cells)))
        yield from _with_fields(RowColumn(node, cells, items if is_whole else None), depth)
        if batches := [(item, cells_of(cell)) for item, cell in zip(items, cells, strict=True) if _is_batch(cell)]:
            rows = [row for _, batch in batches for row in batch]
            owners = [item for item, batch in batches for _ in batch]
            yield from _with_fields(RowColumn(node, rows, owners if is_whole else None), depth)
    members = _fields_of(value)
    if depth and len(members) <= MAX_MEMBERS:
        for member in members.values():
            yield from _columns(node, member, depth - 1)


def _with_fields(column: RowColumn, depth: int) -> Iterator[RowColumn]:
    yield column
    if not depth:
        return
    rows = [_fields_of(cell) for cell in column.cells]
    for name in islice(next(filter(None, rows), ()), MAX_MEMBERS):
        field = RowColumn(column.node, [row.get(name) for row in rows], column.items)
        yield from _with_fields(field, depth - 1)


def _has_rows(value: Any) -> bool:
    if isinstance(value, str | bytes):
        return False
    is_table = len(getattr(value, "shape", ())) > 0
    return (is_table or isinstance(value, Sequence | Mapping)) and 1 < len(value) <= MAX_ROWS


def _is_batch(cell: Any) -> bool:
    return isinstance(cell, list | tuple) or len(getattr(cell, "shape", ())) > 0


def _fields_of(cell: Any) -> Mapping[Any, Any]:
    if isinstance(cell, Mapping):
        return cell
    if isinstance(cell, list | tuple):
        return dict(enumerate(cell))
    if isinstance(cell, str | Number | Enum) or hasattr(cell, "shape"):
        return {}
    return getattr(cell, "__dict__", {})
