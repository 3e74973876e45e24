"""Keeps what a model reads within a limit of tokens. Of an answer in pages, nothing is dropped."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from itertools import islice
from typing import Any, NamedTuple

from hexdag_lab.agents.prompts.context import tokens_of
from hexdag_lab.core.base.errors import Refused

WHOLE = 200_000  #: tokens of a text that is paged afterwards
_TAG = re.compile(r'(<untrusted from="[^"]*">|</untrusted>)')
_CLOSE = "</untrusted>"


class Wait(NamedTuple):
    """The answer of a tool that waits. The wait holds no thread.

    Attributes:
        until: Ends the wait before its `seconds` are over.
        then: Returns the answer after the wait, however that has ended.
    """

    until: Future[Any]
    then: Callable[[], dict[str, Any]]


def as_text(value: Any) -> str:
    """Return a value as the JSON that a model reads."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), default=str)


def size_of(value: Any) -> int:
    """Return a high estimate of the tokens of a value as JSON."""
    text = as_text(value)
    return max(tokens_of(text), -(-len(text) // 4))


def compact(schema: Any) -> Any:
    """Return a JSON schema without what costs tokens and tells a model nothing: titles, nulls and empty defaults."""
    if isinstance(schema, list):
        return [compact(item) for item in schema]
    if not isinstance(schema, dict):
        return schema
    found = {
        key: {name: compact(one) for name, one in value.items()} if key in ("properties", "$defs") else compact(value)
        for key, value in schema.items()
        if key != "title" and not (key == "default" and value in (None, ""))
    }
    options = [one for one in found.pop("anyOf", ()) if one != {"type": "null"}]
    return found | (options[0] if len(options) == 1 else {"anyOf": options} if options else {})


def page_of(answer: dict[str, Any], tokens: int, page: int = 1, more: str = "") -> dict[str, Any]:
    """Return one page of an answer. If another follows, its key "more" says how to get that.

    Raises:
        Refused: If there is no such page.
    """
    if page == 1 and _fits(answer, tokens):
        return answer
    note = {"more": more or f"call again with page={page + 1}"}
    room = tokens - size_of({"more": more or "call again with page=9999"})
    pages = [answer] if _fits(answer, tokens) else list(islice(_dicts(answer, room), page + 1))
    if page > len(pages):
        raise Refused(f"there is no page {page}", rule="page", fix=f"the last one is page={len(pages)}")
    return pages[page - 1] | (note if len(pages) > page else {})


def _fits(value: Any, room: int) -> bool:
    return len(as_text(value)) <= 4 * room and size_of(value) <= room


def _pieces(value: Any, room: int) -> Iterator[Any]:
    if _fits(value, room):
        yield value
    elif isinstance(value, list):
        yield from _lists(value, room)
    elif isinstance(value, dict) and _fits(_blank(value), room // 2):
        yield from _dicts(value, room)
    else:
        yield from _texts(value if isinstance(value, str) else as_text(value), room)


def _blank(value: dict[str, Any]) -> dict[str, Any]:
    return {key: type(item)() if isinstance(item, str | list | dict) else item for key, item in value.items()}


def _dicts(value: dict[str, Any], room: int) -> Iterator[dict[str, Any]]:
    """Short entries are on every page, and short lists on the first. The long ones follow one another."""
    blank = _blank(value)
    short, limit = dict(blank), (room + size_of(blank)) // 2
    for key in sorted(value, key=lambda key: len(as_text(value[key]))):
        if _fits(short | {key: value[key]}, limit):
            short[key] = value[key]
    left = room - size_of(short)
    for key in [key for key in value if short[key] is not value[key]]:
        for piece in _pieces(value[key], left):
            yield short | {key: piece}
            short = {name: [] if isinstance(item, list) else item for name, item in short.items()}


def _lists(items: list[Any], room: int) -> Iterator[list[Any]]:
    """Split a list into pages of at most `room` tokens."""
    page, used = list[Any](), 2
    for piece in (piece for item in items for piece in _pieces(item, room - 3)):
        size = size_of(piece) + 1
        if page and used + size > room:
            yield page
            page, used = [], 2
        page.append(piece)
        used += size
    yield page


def _texts(text: str, room: int) -> Iterator[str]:
    """Split a text into pages of at most `room` tokens. A frame that is cut is closed and opened again."""
    page, opened, used, closing = "", "", 2, size_of(_CLOSE)
    for atom in _atoms(text, room):
        size = max(tokens_of(escaped := as_text(atom)[1:-1]), -(-len(escaped) // 4))
        if page != opened and atom != _CLOSE and used + size + closing > room:
            yield page + (_CLOSE if opened else "")
            page, used = opened, size_of(opened)
        page, used = page + atom, used + size
        if _TAG.fullmatch(atom):
            opened = "" if atom == _CLOSE else atom
    yield page


def _atoms(text: str, room: int) -> Iterator[str]:
    """Yield tags and lines, and the words of long lines."""
    words = re.compile(rf"\s?\S{{1,{max(1, room // 12)}}}|\s")
    for part in _TAG.split(text):
        for line in part.splitlines(keepends=True):
            yield from [line] if _TAG.fullmatch(line) or _fits(line, room // 3) else words.findall(line)
