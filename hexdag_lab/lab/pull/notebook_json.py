"""Edits the cells in a notebook's JSON text. `nbformat` would change the layout and escapes of all others."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Any

from hexdag_lab.support.json_text import Member, members_at, position_of

_NOT_RUN = {"outputs": "[]", "execution_count": "null"}
_LINE = re.compile(r"[^\n]*\n|[^\n]+")


def source_of(cell: dict[str, Any]) -> str:
    """Return the text of a cell, which a notebook stores as one string or as a list of lines."""
    return "".join(cell["source"])


def with_cells(text: str, cells: Sequence[tuple[int | None, str]], moved: Collection[int] = ()) -> str:
    """Return a notebook with these code cells: each an index among its old cells, or None if it is new, and a text.

    Code cells that are not listed are removed. A new cell follows the one that is listed before it, and so does one
    whose index is among the `moved`."""
    root = _members(text, position_of(text, ()))
    old = _items(text, root["cells"].value)
    ascii_only = text.isascii() and bool(re.search(r"\\u(?!00[01])", text))
    ids = {str(item.parsed.get("id")) for item in old} if root["nbformat_minor"].parsed >= 5 else None
    kept, added, last = dict[int, str](), dict[int, list[str]](), -1
    for index, source in cells:
        if index is None:
            added.setdefault(last, []).append(_new_cell(text, old[0], source, ids, ascii_only))
        elif index in moved:
            added.setdefault(last, []).append(_with_source(text, old[index], source, ascii_only))
        else:
            kept[index], last = _with_source(text, old[index], source, ascii_only), index
    found = [*added.get(-1, ())]
    for index, item in enumerate(old):
        if item.parsed["cell_type"] != "code":
            found.append(text[item.start : item.end])
        elif index in kept:
            found.append(kept[index])
        found += added.get(index, ())
    return text[: old[0].start] + _separator(text, old).join(found) + text[old[-1].end :]


def without_outputs(text: str, indexes: Sequence[int]) -> str:
    """Return a notebook in which some cells have not run."""
    cells = _items(text, _members(text, text.index("{"))["cells"].value)
    edits = []
    for index in indexes:
        members = _members(text, cells[index].value)
        edits += [(members[key], empty) for key, empty in _NOT_RUN.items() if key in members]
    for item, empty in sorted(edits, key=lambda edit: -edit[0].value):
        text = text[: item.value] + empty + text[item.end :]
    return text


def _items(text: str, bracket: int) -> list[Member]:
    return members_at(text, bracket)[0]


def _members(text: str, brace: int) -> dict[str | int, Member]:
    return {member.key: member for member in _items(text, brace)}


def _space_before(text: str, position: int) -> str:
    return text[len(text[:position].rstrip()) : position]


def _separator(text: str, items: Sequence[Member]) -> str:
    if len(items) > 1:
        return text[items[0].end : items[1].start]
    return "," + (_space_before(text, items[0].start) or " ")


def _with_source(text: str, cell: Member, source: str, ascii_only: bool) -> str:
    """The JSON text of `cell` with a new source. Unchanged lines keep their escapes."""
    if source == source_of(cell.parsed):
        return text[cell.start : cell.end]
    old = _members(text, cell.start)["source"]
    lines = _items(text, old.value) if isinstance(old.parsed, list) else []
    if not lines:
        start, end, new = old.value, old.end, json.dumps(source, ensure_ascii=ascii_only)
    else:
        written = {line.parsed: text[line.start : line.end] for line in lines}
        dumped = (written.get(line) or json.dumps(line, ensure_ascii=ascii_only) for line in _LINE.findall(source))
        start, end, new = lines[0].start, lines[-1].end, _separator(text, lines).join(dumped)
    return text[cell.start : start] + new + text[end : cell.end]


def _new_cell(text: str, sample: Member, source: str, ids: set[str] | None, ascii_only: bool) -> str:
    """The JSON text of a new code cell, indented like `sample`, with an id that is not in `ids`."""
    cell: dict[str, Any] = {"cell_type": "code", "execution_count": None}
    if ids is not None:
        cell["id"] = sha256(source.encode()).hexdigest()[:8]
        while cell["id"] in ids:
            cell["id"] += "0"
        ids.add(cell["id"])
    cell |= {"metadata": {}, "outputs": [], "source": _LINE.findall(source)}
    outer = _space_before(text, sample.start)
    inner = _space_before(text, _items(text, sample.start)[0].start)
    if "\n" not in outer:
        return json.dumps(cell, ensure_ascii=ascii_only)
    return json.dumps(cell, ensure_ascii=ascii_only, indent=inner.removeprefix(outer)).replace("\n", outer)


def cells_of(notebook: Path) -> list[dict[str, Any]]:
    """Return the cells of a notebook's file; none if it is missing or is not a notebook."""
    try:
        return [cell for cell in json.loads(notebook.read_bytes())["cells"] if isinstance(cell, dict)]
    except OSError, ValueError, LookupError, TypeError:
        return []
