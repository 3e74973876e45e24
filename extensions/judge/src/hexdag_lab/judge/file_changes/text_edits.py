"""Edits the text of a cell or a script at the places of its syntax nodes, and leaves every other character alone."""

from __future__ import annotations

import ast
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.magics import translate_cell


class TextEdit(NamedTuple):
    """New text for the characters from `start` to `end`."""

    start: int
    end: int
    text: str


def edited(text: str, edits: Iterable[TextEdit]) -> str:
    """Return a text with edits that do not overlap. Insertions at one place keep their order."""
    for edit in sorted(edits, key=lambda edit: edit[:2])[::-1]:
        text = text[: edit.start] + edit.text + text[edit.end :]
    return text


def span(text: str, node: ast.expr | ast.stmt | ast.arg | ast.keyword) -> tuple[int, int]:
    """Return where a node starts and ends in its text."""
    return _offset(text, node.lineno, node.col_offset), _offset(text, node.end_lineno or 0, node.end_col_offset or 0)


def _offset(text: str, number: int, column: int) -> int:
    """Converts the line number and byte column of a syntax node to an index into `text`."""
    lines = lines_of(text)
    line = lines[number - 1]
    start = sum(map(len, lines[: number - 1]))
    written = line.rstrip()
    python = _translated(text)[number - 1].rstrip()
    rest = python.encode()[column:].decode(errors="replace")
    # The line was parsed without its magic or prompt, so count from its end. In `x = %time f()`, `x` has not moved.
    if python not in ("", written) and written.endswith(rest):
        return start + len(written) - len(rest)
    return start + len(line.encode()[:column].decode())


@lru_cache(maxsize=64)
def _translated(text: str) -> list[str]:
    lines, _ = translate_cell(text)
    return lines


def margin_at(text: str, offset: int) -> str:
    """Return the indentation of the line that has an offset."""
    line = text[text.rfind("\n", 0, offset) + 1 :]
    return line[: len(line) - len(line.lstrip(" \t"))]
