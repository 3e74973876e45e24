"""Edits JSON in place, so that comments, trailing commas, escapes and layout stay as the user wrote them.

A parser reads each key and value; this module finds where they end, and only cuts and inserts text there.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

Key = str | int

_BLANK = re.compile(r"(?:[\s\ufeff]|//[^\r\n]*|/\*.*?\*/)*", re.DOTALL)
#: a string in either kind of quotes, a mark of punctuation, or a bare word or number
_TOKEN = re.compile(r"""(["'])(?:\\.|[^\\])*?\1|[\[\]{},:]|[^\s\ufeff\[\]{},:/"']+""", re.DOTALL)
_BARE_KEY = re.compile(r"[\w$]+")


class Member(NamedTuple):
    """Where a member of an object or array starts, where its value starts and ends, and the comma after it."""

    key: Key
    start: int
    value: int
    end: int
    comma: int | None
    parsed: Any


def loads(text: str) -> Any:
    """Parse a document. One with nothing but comments is an empty object. Raises `ValueError`."""
    import json5

    return {} if _skip(text, 0) == len(text) else json5.loads(text, allow_duplicate_keys=False)


def put(text: str, path: Sequence[Key], value: Any) -> str:
    """Set the value at `path`, whose parent exists. A new key or index is appended."""
    if _skip(text, 0) == len(text):
        text += "{}\n" if text.endswith("\n") or not text.strip("\ufeff") else "\n{}\n"
    opening = position_of(text, path[:-1])
    members, closing = members_at(text, opening)
    if old := next((member for member in members if member.key == path[-1]), None):
        return text[: old.value] + _written(text, value, _indent(text, old.start)) + text[old.end :]
    outer = _indent(text, opening)
    on_own_line = members and "\n" in text[opening : members[-1].start]
    indent = _indent(text, members[-1].start) if on_own_line else outer + _step(text)
    label = "" if isinstance(path[-1], int) else f"{json.dumps(path[-1], ensure_ascii=False)}: "
    at = len(text[:closing].rstrip())
    head, tail = text[:at], text[at:] if "\n" in text[at:closing] else f"\n{outer}{text[closing:]}"
    trailing = bool(members) and members[-1].comma is not None
    if members and not trailing:
        head = f"{head[: members[-1].end]},{head[members[-1].end :]}"
    return f"{head}\n{indent}{label}{_written(text, value, indent)}{',' * trailing}{tail}"


def remove(text: str, path: Sequence[Key]) -> str:
    """Remove the member at `path`. The comments around it stay."""
    members, _ = members_at(text, position_of(text, path[:-1]))
    index = [member.key for member in members].index(path[-1])
    old = members[index]
    head, tail = text[: old.start], text[old.end :]
    if old.comma is not None:
        tail = text[old.end : old.comma] + text[old.comma + 1 :]
    elif index and (comma := members[index - 1].comma) is not None:
        head = head[:comma] + head[comma + 1 :]
    if tail.lstrip(" \t").startswith("\n"):  # do not leave an empty line
        head = head.rstrip(" \t").removesuffix("\n")
    return head + tail


def position_of(text: str, path: Sequence[Key]) -> int:
    """The position of the bracket that opens the value at `path`."""
    at = _skip(text, 0)
    for key in path:
        at = {member.key: member.value for member in members_at(text, at)[0]}[key]
    return at


def members_at(text: str, opening: int) -> tuple[list[Member], int]:
    """The members of the object or array that opens there, and the position of its closing bracket."""
    members, at = list[Member](), _skip(text, opening + 1)
    while text[at] not in "]}":
        key: Key = len(members)
        value = at
        if text[opening] == "{":
            bare = _BARE_KEY.match(text, at)
            key, after = (bare[0], bare.end()) if bare else _parsed(text, at)
            value = _skip(text, _skip(text, after) + 1)
        parsed, end = _parsed(text, value)
        comma = after if text[after := _skip(text, end)] == "," else None
        members.append(Member(key, at, value, end, comma, parsed))
        at = after if comma is None else _skip(text, comma + 1)
    return members, at


def _parsed(text: str, at: int) -> tuple[Any, int]:
    if text[at] in '"[{':
        with suppress(ValueError):  # json5 is too slow for the outputs in a notebook
            return json.JSONDecoder().raw_decode(text, at)
    import json5

    end = _end_of_value(text, at)
    return json5.loads(text[at:end]), end


def _end_of_value(text: str, at: int) -> int:
    """json5 only says where a value ends from 0.12 on, which cannot be installed beside CrewAI."""
    depth = 0
    while token := _TOKEN.match(text, _skip(text, at)):
        at = token.end()
        if token[0] in ("[", "{"):
            depth += 1
        elif token[0] in ("]", "}"):
            depth -= 1
        if depth <= 0:
            return at
    return len(text)  # the parser says what is wrong


def _skip(text: str, at: int) -> int:
    """The next position that is neither space nor comment."""
    blank = _BLANK.match(text, at)
    return blank.end() if blank else at


def _indent(text: str, at: int) -> str:
    line = text[text.rfind("\n", 0, at) + 1 : at]
    return line[: len(line) - len(line.lstrip(" \t"))]


def _step(text: str) -> str:
    """One level of the document's indentation."""
    found = re.search(r'^([ \t]+)"', text, re.MULTILINE)
    return found[1] if found else "  "


def _written(text: str, value: Any, indent: str) -> str:
    return json.dumps(value, indent=_step(text), ensure_ascii=False).replace("\n", f"\n{indent}")
