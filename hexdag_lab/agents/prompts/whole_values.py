"""Writes a value as text for a prompt, with all that it holds.

`str` will not do: tables, arrays and tensors print only their corners, also inside a list or a model. No library is
imported here. A value is known by the methods with which it hands out its items.
"""

from __future__ import annotations

import dataclasses
import re
import sys
from collections import deque
from collections.abc import Iterable, Mapping
from math import prod
from typing import Any, NamedTuple

from pydantic import BaseModel

from hexdag_lab.core.dag.code.secrets import masked

from .shown_pictures import ShownPicture

MAX_CHARACTERS = 10_000_000  #: far more than any model reads; writing more would only fill the memory
#: methods that return all items as Python's own types: of polars, Arrow, NumPy and torch, sparse matrices, and Series
_TO_ITEMS = ("to_dicts", "to_pylist", "tolist", "toarray", "to_list")
_ABRIDGED = re.compile(r"\.\.\.|…| at 0x[0-9a-fA-F]+")
_BRACKETS: Mapping[type, str] = {list: "[]", tuple: "()", set: "{}", frozenset: "{}", deque: "[]"}


class TooLarge(Exception):
    """The text of a value would have more than `MAX_CHARACTERS`."""


class WholeText(NamedTuple):
    """A value as text."""

    text: str
    summarized: tuple[str, ...] = ()  #: the classes in it that only describe themselves
    pictures: tuple[ShownPicture, ...] = ()  #: the text has their ids in their places


def whole_text(value: Any, *, with_pictures: bool = False) -> WholeText:
    """Return all of a value as text, and its pictures apart if the reader gets those. Raises `TooLarge`."""
    writer = _TextWriter(with_pictures)
    text = writer.write(value, is_item=False)
    return WholeText(text, tuple(sorted(writer.summarized)), tuple(writer.pictures))


class _TextWriter:
    def __init__(self, with_pictures: bool) -> None:
        self.summarized: set[str] = set()
        self.pictures: list[ShownPicture] = []
        self._with_pictures = with_pictures
        self._room = MAX_CHARACTERS
        self._enclosing: set[int] = set()

    def write(self, value: Any, *, is_item: bool = True) -> str:
        """Return the text of a value. As in Python, an item of another value is quoted."""
        if value is None or isinstance(value, str | bytes | int | float):
            is_quoted = is_item and type(value) in (str, bytes)
            return self._counted(repr(value) if is_quoted else str(value))
        if id(value) in self._enclosing:
            return "(itself)"
        self._enclosing.add(id(value))
        try:
            return self._compound(value, is_item)
        finally:
            self._enclosing.remove(id(value))

    def _compound(self, value: Any, is_item: bool) -> str:
        if self._with_pictures and (picture := ShownPicture.of(value)) is not None:
            self.pictures.append(picture)
            return self._counted(f"[picture {picture.id}]")
        return self._with_parts(value, is_item)

    def _with_parts(self, value: Any, is_item: bool) -> str:
        if (fields := _fields(value)) is not None:
            return self._call(value, fields)
        if isinstance(value, Mapping):
            return "{" + ", ".join(f"{self.write(key)}: {self.write(item)}" for key, item in value.items()) + "}"
        for kind, brackets in _BRACKETS.items():
            if isinstance(value, kind):
                return brackets[0] + self._items(value) + brackets[1]
        if isinstance(value, type):
            return self._described(value)
        if isinstance(shape := getattr(value, "shape", None), tuple) and _cells(shape) > self._room:
            raise TooLarge
        pandas = sys.modules.get("pandas")
        if pandas is not None and isinstance(value, pandas.DataFrame | pandas.Series):
            return self._table(value.to_frame() if value.ndim == 1 else value, pandas)
        for method in _TO_ITEMS:
            if hasattr(type(value), method):
                return self.write(getattr(value, method)(), is_item=is_item)
        return self._described(value)

    def _items(self, items: Any) -> str:
        return ", ".join(map(self.write, items))

    def _call(self, value: Any, fields: Mapping[str, Any]) -> str:
        arguments = ", ".join(f"{name}={self.write(item)}" for name, item in fields.items())
        return f"{type(value).__name__}({arguments})"

    def _table(self, table: Any, pandas: Any) -> str:
        """Return a table as CSV, which has every digit and takes few tokens."""
        has_labels = table.index.names != [None] or not table.index.equals(pandas.RangeIndex(len(table)))
        table = table.copy(deep=False)
        room = self._room
        for position, dtype in enumerate(table.dtypes):
            if dtype == "object":  # a cell may hold an array
                table.isetitem(position, [self.write(cell, is_item=False) for cell in table.iloc[:, position]])
        self._room = room
        return self._counted(table.to_csv(index=has_labels, lineterminator="\n").rstrip("\n"))

    def _described(self, value: Any) -> str:
        """Return the text that an object has for itself, and note if that seems to leave something out."""
        text = str(value)
        if _ABRIDGED.search(text):
            self.summarized.add(type(value).__name__)
        return self._counted(text)

    def _counted(self, text: str) -> str:
        self._room -= len(text) + 1
        if self._room < 0:
            raise TooLarge
        return text


def _defines(value: Any, method: str) -> bool:
    return getattr(type(value), method) is not getattr(object, method)


def _cells(shape: tuple[Any, ...]) -> int:
    return prod(length for length in shape if isinstance(length, int))


def _fields(value: Any) -> Mapping[str, Any] | None:
    """Return the fields of a record by name; None for any other value. What it would not print may be a secret."""
    kind = type(value)
    if isinstance(value, BaseModel):
        unprinted = {name for name, field in type(value).model_fields.items() if not field.repr}
        return _masked(dict(value), unprinted)
    if dataclasses.is_dataclass(kind):
        fields = [field for field in dataclasses.fields(kind) if hasattr(value, field.name)]
        unprinted = {field.name for field in fields if not field.repr}
        return _masked({field.name: getattr(value, field.name) for field in fields}, unprinted)
    if isinstance(value, tuple) and hasattr(kind, "_fields"):
        return dict(zip(kind._fields, value, strict=True))
    prints_its_address = not (_defines(value, "__repr__") or _defines(value, "__str__"))
    if prints_its_address:
        public = {name: item for name, item in getattr(value, "__dict__", {}).items() if not name.startswith("_")}
        return _masked(public, public) or None
    return None


def _masked(fields: Mapping[str, Any], names: Iterable[str]) -> dict[str, Any]:
    return {**fields, **{name: masked(name, fields[name]) for name in names if name in fields}}
