"""An item's value as named texts, beside what they were in another version."""

from __future__ import annotations

from itertools import islice
from typing import Any

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import counted
from hexdag_lab.runtime.publish.item_cells import ABSENT, CellPath, leaves, shown_text, whole_text
from hexdag_lab.runtime.publish.item_changes import first_difference, is_same
from hexdag_lab.serialization.shown_fields import fields_of

from . import wording
from .item_data import ItemField

MAX_CELL = 160  #: characters of a value in a table
MAX_MASKED = 5000  #: characters that are searched for secrets, far more than a cell shows
MAX_FIELDS = 500  #: of an item or a result
MAX_OPENED = 200_000  #: characters of all fields of an opened value
CONTEXT = 12  #: characters before the first difference of two texts


def field_name(path: CellPath) -> str:
    """Return "address.city". A name that would be mistaken for another one is quoted."""
    names = (repr(name) if isinstance(name, str) and ("." in name or not name) else str(name) for name in path)
    return safe(".".join(names))


def cell_text(value: Any, name: str = "") -> str:
    return wording.clean(uncut_cell_text(value, name), MAX_CELL)


def uncut_cell_text(value: Any, name: str = "") -> str:
    if _is_chat(value):  # they all begin with the same system prompt
        last = value[-1].get("content", value[-1])
        value = f"{counted(len(value), 'message')}, last: {whole_text(last)}"
    elif isinstance(value, float):
        value = float(f"{value:.12g}")  # without the noise of 0.1 + 0.2
    return shown_text(value, name, most=MAX_MASKED)


def _has_records(value: Any) -> bool:
    return isinstance(value, list) and bool(value) and all(map(fields_of, value))


def _is_chat(value: Any) -> bool:
    return _has_records(value) and all(isinstance(end, dict) and "role" in end for end in (value[0], value[-1]))


def changed_fields(before: Any, after: Any) -> dict[CellPath, tuple[str, str]]:
    """Return both whole texts of each field that differs."""
    old, new = dict(leaves(before)), dict(leaves(after))
    pairs = {path: (old.get(path, ABSENT), new.get(path, ABSENT)) for path in new | old}
    differing = {path: pair for path, pair in pairs.items() if not is_same(*pair)}
    return {path: _told_apart(field_name(path), *pair) for path, pair in (differing or {(): (before, after)}).items()}


def _told_apart(name: str, before: Any, after: Any) -> tuple[str, str]:
    """Texts of two different values that also look different: with quotes or types, if they need them."""
    old = shown_text(before, name)
    new = shown_text(after, name)
    if old.split() != new.split():
        return old, new
    if old != new:  # only blanks differ, which a page does not show
        return repr(old), repr(new)
    if whole_text(before) != whole_text(after):
        return old, f"{new} (another secret)"
    kinds = ["missing" if value is ABSENT else type(value).__name__ for value in (before, after)]
    return f"{old} ({kinds[0]})", f"{new} ({kinds[1]})"


def excerpts(old: str, new: str) -> tuple[str, str]:
    """Cut two texts for a cell, near their first difference."""
    start = first_difference(old, new) - CONTEXT
    if start > CONTEXT:
        old, new = f"…{old[start:]}", f"…{new[start:]}"
    return cell_text(old), cell_text(new)


def opened_fields(value: Any, changed: dict[CellPath, tuple[str, str]]) -> list[ItemField]:
    """Return the fields of a value in full. Whatever is too long for a page says how much is left out."""
    cells = dict(leaves(value)) | {path: new for path, (_, new) in changed.items()}
    room = MAX_OPENED
    fields: list[ItemField] = []
    for path, cell in islice(cells.items(), MAX_FIELDS):
        indent = 2 if _has_records(cell) else None
        text = _within(shown_text(cell, field_name(path), indent=indent), room)
        before = _within(changed[path][0], room) if path in changed else None
        room = max(MAX_CELL, room - len(text) - len(before or ""))
        fields.append({"name": field_name(path), "text": text, "before": before})
    if len(cells) > MAX_FIELDS:
        fields.append({"name": "…", "text": f"{len(cells) - MAX_FIELDS:,} more fields are in the CSV", "before": None})
    return fields


def _within(text: str, most: int) -> str:
    if len(text) <= most:
        return safe(text)
    return f"{safe(text[:most])}\n… and {len(text) - most:,} more characters, which the CSV has"
