"""Edits the cells in a notebook's JSON text. Loading and dumping it would change its layout and escapes."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Any, NamedTuple

_DECODER = json.JSONDecoder()
_BETWEEN = re.compile(r"[\s,:]*")
_LINE = re.compile(r"[^\n]*\n|[^\n]+")


class _Item(NamedTuple):
    """A JSON value, and where it stands in the text."""

    value: Any
    start: int
    end: int


def source_of(cell: dict[str, Any]) -> str:
    """Return the text of a cell, which a notebook stores as one string or as a list of lines."""
    return "".join(cell["source"])


def with_cells(text: str, cells: Sequence[tuple[int | None, str]]) -> str:
    """Return a notebook with these code cells: each an index among its old cells, or None if it is new, and a text.

    Code cells that are not listed are removed. A new cell follows the one that is listed before it."""
    root = _members(text, text.index("{"))
    old = list(_items(text, root["cells"].start))
    ascii_only = text.isascii() and bool(re.search(r"\\u(?!00[01])", text))
    ids = {str(item.value.get("id")) for item in old} if root["nbformat_minor"].value >= 5 else None
    kept, added, last = dict[int, str](), dict[int, list[str]](), -1
    for index, source in cells:
        if index is None:
            added.setdefault(last, []).append(_new_cell(text, old[0], source, ids, ascii_only))
        else:
            kept[index], last = _with_source(text, old[index], source, ascii_only), index
    found = [*added.get(-1, ())]
    for index, item in enumerate(old):
        if item.value["cell_type"] != "code":
            found.append(text[item.start : item.end])
        elif index in kept:
            found.append(kept[index])
        found += added.get(index, ())
    return text[: old[0].start] + _separator(text, old).join(found) + text[old[-1].end :]


def _items(text: str, bracket: int) -> Iterator[_Item]:
    """Yield the items of a list, or the keys and values of an object in turn."""
    position = bracket + 1
    while True:
        gap = _BETWEEN.match(text, position)
        assert gap is not None
        if text[gap.end()] in "]}":
            return
        value, position = _DECODER.raw_decode(text, gap.end())
        yield _Item(value, gap.end(), position)


def _members(text: str, brace: int) -> dict[str, _Item]:
    items = list(_items(text, brace))
    return {key.value: value for key, value in zip(items[::2], items[1::2], strict=True)}


def _space_before(text: str, position: int) -> str:
    return text[len(text[:position].rstrip()) : position]


def _separator(text: str, items: Sequence[_Item]) -> str:
    if len(items) > 1:
        return text[items[0].end : items[1].start]
    return "," + (_space_before(text, items[0].start) or " ")


def _with_source(text: str, cell: _Item, source: str, ascii_only: bool) -> str:
    if source == source_of(cell.value):
        return text[cell.start : cell.end]
    old = _members(text, cell.start)["source"]
    lines = list(_items(text, old.start)) if isinstance(old.value, list) else []
    if not lines:
        start, end, new = old.start, old.end, json.dumps(source, ensure_ascii=ascii_only)
    else:
        written = {line.value: text[line.start : line.end] for line in lines}
        dumped = (written.get(line) or json.dumps(line, ensure_ascii=ascii_only) for line in _LINE.findall(source))
        start, end, new = lines[0].start, lines[-1].end, _separator(text, lines).join(dumped)
    return text[cell.start : start] + new + text[end : cell.end]


def _new_cell(text: str, sample: _Item, source: str, ids: set[str] | None, ascii_only: bool) -> str:
    cell: dict[str, Any] = {"cell_type": "code", "execution_count": None}
    if ids is not None:
        cell["id"] = sha256(source.encode()).hexdigest()[:8]
        while cell["id"] in ids:
            cell["id"] += "0"
        ids.add(cell["id"])
    cell |= {"metadata": {}, "outputs": [], "source": _LINE.findall(source)}
    outer = _space_before(text, sample.start)
    inner = _space_before(text, next(_items(text, sample.start)).start)
    if "\n" not in outer:
        return json.dumps(cell, ensure_ascii=ascii_only)
    return json.dumps(cell, ensure_ascii=ascii_only, indent=inner.removeprefix(outer)).replace("\n", outer)
