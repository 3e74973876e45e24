"""The lines of a node's diff for the values that have changed although the text of its code does not show them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.own_code import THIS
from hexdag_lab.core.dag.code.source.definitions import HeldValue, NodeSource

TOOL_OPTIONS = "the options of a tool"


class ValueChange(NamedTuple):
    old: HeldValue
    new: HeldValue


def changed_values(old: NodeSource, new: NodeSource) -> list[ValueChange]:
    """Return the held values that differ."""
    before = _numbered(old.held)
    after = _numbered(new.held)
    return [ValueChange(before[key], value) for key, value in after.items() if before.get(key, value) != value]


def is_in_edit(change: ValueChange, old: NodeSource, new: NodeSource) -> bool:
    """Return whether an edit of its owner, or of the class that has it, shows both values already."""
    old_text = _text_around(change.old, old)
    new_text = _text_around(change.new, new)
    is_removed = _count(change.old, old_text) > _count(change.old, new_text)
    is_added = _count(change.new, new_text) > _count(change.new, old_text)
    return is_removed and is_added


def unexplained_names(changed: Iterable[str], old: NodeSource, new: NodeSource) -> list[str]:
    """Return those of the changed globals, such as "LIMIT" or "helpers.LIMIT", that the diff does not show yet."""
    old_texts = {(part.name, part.text) for part in old.definitions}
    edited = [part for part in new.definitions if (part.name, part.text) not in old_texts]
    values = [change.new for change in changed_values(old, new)]
    explained = {part.name or part.module for part in edited}
    edited_places = {part.place for part in edited}
    for part in new.definitions:  # each comes after what it uses
        is_alias = part.kind in ("constant", "import")
        if is_alias and edited_places.intersection(part.uses):
            edited_places.add(part.place)
            explained.add(part.name)
    explained |= {part.name for part in new.definitions if part.lacks}  # secrets and data get their own "# changed"
    explained |= {name for value in values for name in (*value.name.split("."), value.owner)}
    is_tool_explained = bool(values) or any("tool(" in part.text for part in edited)

    names = []
    for name in changed:
        if name in explained or not explained.isdisjoint(name.split(".")):
            continue
        is_of_tool = name.startswith(f"{THIS}.")  # a variable of the wrapper that `hx.tool` makes
        if not is_of_tool:
            names.append(name)
        elif not is_tool_explained:
            names.append(TOOL_OPTIONS)
    return list(dict.fromkeys(names))


def is_named(value: HeldValue, names: Collection[str]) -> bool:
    """Return whether a held value may be what some `unexplained_names` stand for."""
    short_names = set(map(_short_name, names))
    return TOOL_OPTIONS in names or not short_names.isdisjoint((*value.name.split("."), value.owner))


def value_lines(values: Iterable[HeldValue]) -> list[str]:
    """Return held values as comments, such as "# In refund: limit = 50"."""
    texts = (f"In {value.owner}: {value.name} = {value.text}" for value in values)
    return [f"# {line}" for text in texts for line in python_lines(text)]


def _numbered(values: Sequence[HeldValue]) -> dict[tuple[str, str, int], HeldValue]:
    """Key values by owner, name and count: a list of tools from one factory has a `limit` for each."""
    counts = Counter[tuple[str, str]]()
    numbered = {}
    for value in values:
        counts[value.owner, value.name] += 1
        numbered[value.owner, value.name, counts[value.owner, value.name]] = value
    return numbered


def _text_around(value: HeldValue, source: NodeSource) -> str:
    """Return the compact code of the definitions that could spell out a value."""
    name = _short_name(value.name)
    parts = [
        part for part in source.definitions if part.name == value.owner or (part.kind == "class" and name in part.text)
    ]
    return _compact(";".join(part.text for part in parts))


def _short_name(name: str) -> str:
    return name.rpartition(".")[2]


def _count(value: HeldValue, code: str) -> int:
    """Return how often a value is written in compact code. 50 is not written in 5000."""
    return len(re.findall(rf"(?<![\d.]){re.escape(_compact(value.text))}(?![\d.])", code))


def _compact(text: str) -> str:
    """Return code without its layout and its choice of quotes."""
    return "".join(text.replace("'", '"').split())
