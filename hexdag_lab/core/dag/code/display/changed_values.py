"""The lines of a node's diff for the values that have changed although the text of its code does not show them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.own_code import THIS
from hexdag_lab.core.dag.code.source.definitions import HeldValue, NodeSource

from .exported_clients import is_client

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
    if any(part.name == change.new.owner and is_client(part) for part in new.definitions):
        return _is_in_any_edit(change, old, new)
    old_text = _text_around(change.old, old)
    new_text = _text_around(change.new, new)
    is_removed = _count(change.old, old_text) > _count(change.old, new_text)
    is_added = _count(change.new, new_text) > _count(change.new, old_text)
    return is_removed and is_added


def _is_in_any_edit(change: ValueChange, old: NodeSource, new: NodeSource) -> bool:
    """Return whether the edits have the words in which an agent's setting differs.

    It may be put together from several definitions, such as a constant with a part of the prompt."""
    old_words = _words(_text_of(old))
    new_words = _words(_text_of(new))
    removed = _words(change.old.text) - _words(change.new.text)
    added = _words(change.new.text) - _words(change.old.text)
    if change.old.text == "None":  # the default, which no statement spells out
        removed.clear()
    if change.new.text == "None":
        added.clear()
    is_edited = old_words != new_words
    return (
        is_edited
        and removed.keys() <= (old_words - new_words).keys()
        and added.keys() <= (new_words - old_words).keys()
    )


def _text_of(source: NodeSource) -> str:
    return "\n".join(part.text for part in source.definitions)


def _words(code: str) -> Counter[str]:
    """Count the words and signs in some code, without its quotes and escaped line ends."""
    return Counter(re.findall(r"""\w+|[^\w\s"'\\]""", code.replace("\\n", " ")))


def has_gaps(source: NodeSource) -> bool:
    """Return whether a source has `...` for an object, in which code may hide."""
    return any(part.kind in ("data", "unknown", "withheld") and not is_client(part) for part in source.definitions)


def is_text_compared(name: str, old: NodeSource, new: NodeSource) -> bool:
    """Return whether both sides have the same text for a changed name: its own, or the one that holds its value."""
    short_name = _short_name(name)
    old_texts = {part.text for part in old.definitions}
    same_parts = [part for part in new.definitions if part.text in old_texts]
    if any(part.name == short_name and not part.lacks for part in same_parts):
        return True
    if has_gaps(old) or has_gaps(new):
        return False
    same_texts = [part.text for part in same_parts] + [value.text for value in new.held if value in old.held]
    return name == TOOL_OPTIONS or any(short_name in _words(text) for text in same_texts)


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
