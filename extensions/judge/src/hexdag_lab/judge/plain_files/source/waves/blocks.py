"""Divides a file into the parts that become nodes: a notebook's cells, or the paragraphs of a script."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby, pairwise
from typing import NamedTuple

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.syntax import ImportStatement, has_no_effect, lines_of
from hexdag_lab.judge.file_changes.history.own_calls import sort_cells
from hexdag_lab.judge.plain_files.source.cells import CellStatement, PlainFile

MIN_PARAGRAPHS = 3  #: with fewer, the blank lines tell nothing of the steps of the script


class CodeBlock(NamedTuple):
    """A cell, or a block of a script from the line `position` to `last`. Its `text` has the comments above it too."""

    position: int
    last: int
    statements: Sequence[CellStatement]
    text: str

    @property
    def only_imports(self) -> bool:
        """Whether it does nothing but import."""
        return all(isinstance(statement.node, ImportStatement) for statement in self.statements)


def blocks_of(file: PlainFile) -> list[CodeBlock]:
    """Return the blocks that have user code, in the order in which they run. Raises `Refused` as `statements`."""
    everything = file.statements()
    statements = _without_our_calls(file, everything)
    by_cell = [list(group) for _, group in groupby(statements, key=lambda statement: statement.cell)]
    if is_notebook(file.name):
        return [CodeBlock(group[0].cell, group[0].cell, group, file.texts[group[0].cell]) for group in by_cell]
    lines = lines_of(file.texts[1])
    has_markers = any(statement.is_last for statement in everything)
    if not has_markers:
        paragraphs = _paragraphs(statements, splits_all=False)
        is_telling = sum(not _is_import(group[-1]) for group in paragraphs) >= MIN_PARAGRAPHS
        by_cell = paragraphs if is_telling else _paragraphs(statements, splits_all=True)
    return [_block_of_script(group, lines) for group in by_cell]


def _without_our_calls(file: PlainFile, statements: Sequence[CellStatement]) -> list[CellStatement]:
    cells = sort_cells(file.texts)
    user_statements = []
    for statement in statements:
        ours = cells[statement.cell if is_notebook(file.name) else 1].our_lines
        if statement.first not in ours and not has_no_effect(statement.node):
            user_statements.append(statement)
    return user_statements


def _is_import(statement: CellStatement) -> bool:
    return isinstance(statement.node, ImportStatement)


def _paragraphs(statements: Sequence[CellStatement], *, splits_all: bool) -> list[list[CellStatement]]:
    """Group statements at blank lines and comments, or singly with `splits_all`. Imports stay together."""
    paragraphs = [[statement] for statement in statements[:1]]
    for above, statement in pairwise(statements):
        is_adjacent = statement.first == above.last + 1
        are_imports = _is_import(above) and _is_import(statement) and above.last < statement.first
        if statement.first == above.last or are_imports or (is_adjacent and not splits_all):
            paragraphs[-1].append(statement)
        else:
            paragraphs.append([statement])
    return paragraphs


def _block_of_script(statements: Sequence[CellStatement], lines: Sequence[str]) -> CodeBlock:
    first = min(statements[0].cell, statements[0].first)
    last = max(statement.last for statement in statements)
    start = first - 1
    while start and lines[start - 1].lstrip().startswith("#"):
        start -= 1
    return CodeBlock(first, last, statements, "".join(lines[start:last]))
