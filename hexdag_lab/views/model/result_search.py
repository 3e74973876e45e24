"""Finds a text anywhere in a result, whatever its case, but never inside a secret.

All work is done in small pieces, because one long call of a regular expression would hold up every other thread.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from typing import Any
from unicodedata import normalize

from hexdag_lab.core.base.data_secrets import masked_argv, masked_field
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.serialization.data_values import CHUNK, cell_chunks, is_table
from hexdag_lab.serialization.masks import MAX_SECRET
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.support.environment_secrets import environment_secrets

PIECE = 50_000  #: characters that are searched at once
BEFORE, AFTER = 50, 110  #: characters around a match
FIRST_ROWS = 10  #: a match in a later row names that row
_MARKDOWN = re.compile(r"^#{1,6} |^[-*>] |^[-:| ]{5,}$|^\| |\*\*|`", re.MULTILINE)
_CONTAINERS = (dict, list, tuple, set, frozenset)

Snippet = tuple[str, str, str]
_CellBatch = tuple[str, list[Any], Sequence[int]]  #: a name, cells, and their rows from 1; 0 for a cell in no row


def fold(text: str) -> str:
    """Return a text in the form in which it is compared. Turkish has a dotted and a dotless i, each in both cases."""
    return normalize("NFKC", text).casefold().replace("i\u0307", "i").replace("\u0131", "i")


def as_line(text: str) -> str:
    """Return a text as it reads: in one line, and without the signs of Markdown."""
    text = _MARKDOWN.sub("", text).replace(" | ", " · ").replace(" |\n", ";\n").removesuffix(" |")
    return " ".join(text.split())


def search_value(value: Any, wanted: str) -> Iterator[Snippet | None]:
    """Yield the matches of a folded text, and None after each piece without one, so that the caller can give up."""
    for name, cells, rows in _fields(value):
        texts = [str(cell) if _is_text(cell) else "" for cell in cells]
        is_short = sum(map(len, texts)) <= 10 * PIECE
        if not is_short or _may_contain("\n".join(texts), wanted):  # far quicker than a look at each
            for text, row in zip(texts, rows, strict=False):
                yield from (snippet and _with_row(snippet, row) for snippet in _search_text(name, text, wanted))
        yield None


def _with_row(snippet: Snippet, row: int) -> Snippet:
    before, match, after = snippet
    return snippet if row <= FIRST_ROWS else (f"row {row:,} · {before}", match, after)


def _may_contain(text: str, wanted: str) -> bool:
    """Rule out most texts by one word, which spares them the slow masking."""
    word = max(re.findall(r"\w+", wanted), key=len, default="")
    return word in fold(text.replace("**", "").replace("`", "")) and wanted in fold(as_line(text))


def _fields(value: Any) -> Iterator[_CellBatch]:
    """Yield all values in batches, each with the name of its field or column, by which a secret is known."""
    todo: list[tuple[str, Any, int]] = [("", [value], 0)]
    seen: dict[int, Any] = {}  # a list may contain itself
    while todo:
        name, container, outer_row = todo.pop()
        if id(container) in seen:
            continue
        seen[id(container)] = container
        for field, cells, own_rows in _batches(name, container):
            rows = [outer_row] * len(cells) if outer_row > FIRST_ROWS else own_rows
            inner = [(field, cell, row) for cell, row in zip(cells, rows, strict=False) if _is_container(cell)]
            todo += reversed(inner)
            yield field, cells, rows


def _batches(name: str, container: Any) -> Iterator[_CellBatch]:
    if isinstance(container, dict):
        yield from ((str(key), [cell], [0]) for key, cell in container.items())
        yield from _batches("", list(container))
    elif isinstance(container, _CONTAINERS):
        cells = list(container)
        for start in range(0, len(cells), CHUNK):
            yield name, masked_argv(cells[start : start + CHUNK]), range(start + 1, start + CHUNK + 1)
    else:
        start = 0
        is_array = hasattr(container, "ravel") and getattr(container, "ndim", 1) != 1  # its cells come as one column
        for column, cells in cell_chunks(container):
            yield column or name, cells, [0] * len(cells) if is_array else range(start + 1, start + CHUNK + 1)
            yield "", [column], [0]
            start = 0 if is_array else (start + len(cells)) % len(container)


def _is_container(value: Any) -> bool:
    return not isinstance(value, str | int | float) and (isinstance(value, _CONTAINERS) or is_table(value))


def _is_text(value: Any) -> bool:
    return value is not None and not isinstance(value, bytes | bytearray | Picture) and not _is_container(value)


def _search_text(name: str, text: str, wanted: str) -> Iterator[Snippet | None]:
    """Each piece has margins, so that a secret at its edge is recognised. Half of each is dropped after masking."""
    for position in range(0, len(text), PIECE):
        start, end = max(0, position - 2 * MAX_SECRET), position + PIECE + 2 * MAX_SECRET
        if not _may_contain(text[start:end], wanted):
            yield None
            continue
        piece = masked_field(name, text[start:end], environment_secrets())
        piece = piece[MAX_SECRET if start else 0 : -MAX_SECRET if end < len(text) else None]
        yield _snippet(name, as_line(piece), wanted)


def _snippet(name: str, line: str, wanted: str) -> Snippet | None:
    position = fold(line).find(wanted)
    if position < 0:
        return None

    def folded_length(length: int) -> int:  # folding changes lengths: "ß" becomes "ss"
        return len(fold(line[:length]))

    lengths = range(len(line) + 1)
    start = bisect_right(lengths, position, key=folded_length) - 1
    end = bisect_left(lengths, position + len(wanted), key=folded_length)
    end = bisect_right(lengths, folded_length(end), key=folded_length) - 1  # with the accents of its last letter
    before, after = line[:start], line[end:]
    if len(before) > BEFORE:
        before = "… " + before[-BEFORE:].split(" ", 1)[-1]
    if len(after) > AFTER:
        after = after[:AFTER].rsplit(" ", 1)[0] + " …"
    if name:
        before = f"{masked_field('', name, environment_secrets())[:BEFORE]}: {before}"
    return _shown(before), _shown(line[start:end]), _shown(after)


def _shown(text: str) -> str:
    return safe_line(encodable(text))
