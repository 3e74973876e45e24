"""The outline of a result: its types and sizes without its values, for readers who may not see rows.

An outline is a list of pieces of text. The key of a dict may be a column name or may be data, such as the name of a
patient, so it stands in a list of its own, and the reader decides whether to show it.
"""

from __future__ import annotations

from dataclasses import fields, is_dataclass
from itertools import islice
from typing import Any

from ...core.base.wording import dots_more

DEPTH = 3  #: levels of nested containers that are described
ITEMS = 12  #: items that are described of each container
NAME = 60  #: characters that are kept of a name
PIECES = 200
_ARRAYS = ("numpy", "pandas", "polars", "pyarrow")  #: their shapes are known without computing anything

Outline = list[str | list[str]]


def outline_of(value: Any) -> Outline:
    """Describe a value, as in "list of 2 x dict {patient: str, age: int}"."""
    pieces = _outline(value, DEPTH, columns=False)
    return pieces if len(pieces) <= PIECES else [*pieces[:PIECES], "…"]


def _outline(value: Any, depth: int, *, columns: bool) -> Outline:
    """`columns`: the value is one of several dicts with the same keys, so these are column names."""
    kind = type(value).__name__[:NAME]
    library = str(type(value).__module__).partition(".")[0]
    if library in _ARRAYS and isinstance(shape := getattr(value, "shape", ()), tuple):
        return [f"{kind} of {' x '.join(map(str, shape))}" if shape else kind]
    if not depth:
        return [kind]
    if is_dataclass(value) and not isinstance(value, type):
        return _record(kind, {field.name: getattr(value, field.name, None) for field in fields(value)}, depth, True)
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return _record(kind, dict(zip(value._fields, value, strict=False)), depth, True)
    if isinstance(value, dict):
        return _record(kind, value, depth, columns)
    if isinstance(value, list | tuple | set | frozenset):
        return [f"{kind} of {len(value):,}", *_items(list(islice(value, ITEMS)), depth)]
    return [kind]


def _record(kind: str, items: dict[Any, Any], depth: int, named: bool) -> Outline:
    pieces: Outline = [f"{kind} {{"]
    for place, (key, item) in enumerate(islice(items.items(), ITEMS)):
        name: str | list[str] = f"<{type(key).__name__[:NAME]}>"
        if isinstance(key, str) and key[:NAME].isprintable():  # a lone surrogate is no JSON
            name = key[:NAME] if named else [key[:NAME]]
        pieces += [*([", "] if place else []), name, ": ", *_outline(item, depth - 1, columns=False)]
    return [*pieces, f", {dots_more(len(items) - ITEMS)}}}" if len(items) > ITEMS else "}"]


def _items(items: list[Any], depth: int) -> Outline:
    columns = len(items) > 1 and all(isinstance(item, dict) and item.keys() == items[0].keys() for item in items)
    kinds: list[Outline] = []
    for item in items:
        if (outline := _outline(item, depth - 1, columns=columns)) not in kinds:
            kinds.append(outline)
    return [piece for place, outline in enumerate(kinds) for piece in (" or " if place else " x ", *outline)]
