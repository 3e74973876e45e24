"""Takes the items out of what a map goes over, and gives its result the same shape."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from math import isnan
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.items import ItemChoice

from .item_keys import key_text


class ItemSource(NamedTuple):
    """The items of a map. `keys` are those of a dict; None if the items have only positions."""

    values: list[Any]
    keys: list[Any] | None = None
    is_table: bool = False

    def comparable_values(self) -> Iterable[Any]:
        """Return what identifies the items. In a table, one new row can turn 3 into 3.0, and None into NaN."""
        return map(_without_column_type, self.values) if self.is_table else self.values

    def key(self, position: int) -> Any:
        """Return what an item is called: its key, or else its position."""
        if self.keys is None:
            return position
        return self.keys[position]

    def positions_of(self, choice: ItemChoice) -> list[int]:
        """Return those of the chosen items, in order. Raises `SchemaError` for an item that is not there."""
        positions = range(len(self.values))
        if not choice.keys:
            return list(positions[: choice.first])
        by_key = {key_text(self.key(position)): position for position in positions}
        if missing := [key for key in choice.keys if key not in by_key]:
            has = f"the map has {counted(len(positions), 'item')}, but not {missing[0]}"
            raise SchemaError(f"{has}; give a position in its list, or a key of its dict")
        return sorted(by_key[key] for key in choice.keys)

    def at(self, positions: Sequence[int]) -> ItemSource:
        """Return the items at some positions."""
        keys = None if self.keys is None else [self.keys[position] for position in positions]
        return ItemSource([self.values[position] for position in positions], keys, self.is_table)

    def shaped(self, results: list[Any]) -> list[Any] | dict[Any, Any]:
        """Return the results of the items as a list, or as a dict with the same keys."""
        if self.keys is None:
            return results
        return dict(zip(self.keys, results, strict=True))


def source_of(value: Any, what: str) -> ItemSource:
    """Return the items of a sequence, a dict's values, or a table's rows as dicts. Raises `SchemaError`."""
    if isinstance(value, str | bytes | bytearray):
        text = f"{what} is a string, and each= would go over its characters"
        raise SchemaError(f"{text}; give it a list, such as text.splitlines() or [text]")
    if isinstance(value, set | frozenset):
        raise SchemaError(f"{what} is a set, which has no order for the results; give it sorted(…)")
    if isinstance(value, Mapping):
        return ItemSource(list(value.values()), list(value))
    if (rows := _rows_of(value, what)) is not None:
        return ItemSource(rows, is_table=True)
    is_array = bool(getattr(value, "shape", ())) and hasattr(value, "__len__")
    if isinstance(value, Sequence) or is_array:
        return ItemSource(list(value), is_table=hasattr(value, "to_frame"))  # one column
    kind = "None" if value is None else f"of type {type(value).__name__}"
    raise SchemaError(f"{what} is {kind}, and each= needs a list, a dict or a table")


def _without_column_type(value: Any) -> Any:
    if type(value) is dict:
        return {name: _without_column_type(cell) for name, cell in value.items()}
    if type(value).__name__ in ("NAType", "NaTType") or (isinstance(value, float) and isnan(value)):
        return None
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return value


def _rows_of(value: Any, what: str) -> list[Any] | None:
    """Return the rows of a table of pandas, Polars or Arrow; None for any other value."""
    if hasattr(value, "to_pylist"):
        return list(value.to_pylist())
    if hasattr(value, "to_dicts"):
        return list(value.to_dicts())
    if not (hasattr(value, "iloc") and value.ndim == 2):
        return None
    if not value.columns.is_unique:
        twice = value.columns[value.columns.duplicated()][0]
        raise SchemaError(f"{what} has two columns named {twice!r}, and a row is a dict; rename one of them")
    if value.columns.empty:  # pandas would give no rows
        return [{} for _ in value.index]
    return list(value.to_dict("records"))


def each_of(convert: Callable[[Any], Any], value: Any, what: str) -> list[Any] | dict[Any, Any]:
    """Return a value with `convert` applied to each of its items."""
    source = source_of(value, what)
    return source.shaped([convert(item) for item in source.values])
