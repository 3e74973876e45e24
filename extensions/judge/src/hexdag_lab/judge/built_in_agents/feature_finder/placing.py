"""Finds the place for new lines above one of the user's statements."""

from __future__ import annotations

import ast
from collections.abc import Sequence

from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.judge.built_in_agents.tuner.reading import nodes_in
from hexdag_lab.judge.built_in_agents.tuner.writing import TextEdit

from .reading import margin_of


def insert_above(text: str, statement: ast.stmt, new_lines: Sequence[str]) -> TextEdit:
    """Return the edit that puts lines above a statement and its comment, and next to the file's own new columns."""
    lines = lines_of(text)
    index = statement.lineno - 1
    margin = margin_of(lines[index])
    while index and _is_comment(lines[index - 1]):
        index -= 1
    last_filled = len(lines_of("".join(lines[:index]).rstrip()))
    for node in nodes_in(text):
        match node:
            case ast.Assign(targets=[ast.Subscript()]) if node.end_lineno == last_filled:
                index = last_filled
    offset = sum(map(len, lines[:index]))
    return TextEdit(offset, offset, "".join(f"{margin}{line}\n" for line in new_lines))


def _is_comment(line: str) -> bool:
    line = line.replace(" ", "").lstrip()
    return line.startswith("#") and not line.startswith(("#%%", "#In[", "#|", "#@"))  # these head a cell
