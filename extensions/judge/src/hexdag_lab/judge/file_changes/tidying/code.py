"""All of the user's code as texts that can be parsed, each made of the regions into which an edit is written."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from itertools import accumulate, pairwise
from typing import Literal, NamedTuple

from hexdag_lab.core.dag.cells import is_notebook, statements_of
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.core.studies.plan_parts import WholeFile
from hexdag_lab.judge.file_changes.text_edits import TextEdit, edited, span

PieceAccess = Literal["all", "imports", "none"]
"""What tidying may change in a region. "imports" includes comments, which do not run."""

#: A field of an f-string, or a doubled brace.
_FIELD = re.compile(r"\{\{|\{(?:[^{}]|\{[^{}]*\})*\}")


def called_name(call: ast.Call) -> str:
    """Return the last name of what is called: "fit" for `model.fit(…)`."""
    match call.func:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
    return ""


class CodePiece(NamedTuple):
    """A cell, a module, or some lines of a script."""

    key: RegionKey
    text: str
    access: PieceAccess


class ParsedCode:
    """A cell, a module or a whole script. One that is not Python has no statements."""

    def __init__(self, key: RegionKey, pieces: Iterable[CodePiece]) -> None:
        self.key = key
        self.pieces = list(pieces)
        self.text = "".join(piece.text for piece in self.pieces)
        try:
            self.statements = statements_of(self.text)
        except SyntaxError, ValueError:
            self.statements = []

    @cached_property
    def nodes(self) -> list[ast.AST]:
        """All its syntax nodes."""
        return [node for statement in self.statements for node in ast.walk(statement)]

    @cached_property
    def parents(self) -> dict[ast.AST, ast.AST]:
        """The node around each node."""
        return {child: node for node in self.nodes for child in ast.iter_child_nodes(node)}

    def around(self, node: ast.AST) -> Iterator[ast.AST]:
        """Yield the nodes around one, the innermost first."""
        while node in self.parents:
            node = self.parents[node]
            yield node

    def statement_of(self, node: ast.AST) -> ast.stmt:
        """Return the innermost statement that has a node."""
        return next(outer for outer in (node, *self.around(node)) if isinstance(outer, ast.stmt))

    def source(self, node: ast.expr | ast.stmt) -> str:
        """Return a node as the user has written it."""
        return self.text[slice(*span(self.text, node))]

    def find(self, node: ast.expr | ast.stmt | ast.arg | ast.keyword, pattern: str) -> list[tuple[int, int]]:
        """Return where a node's text has a pattern. In an f-string, whose nodes lack true places, any field counts."""
        strings = [outer for outer in self.around(node) if isinstance(outer, ast.JoinedStr)]
        areas = self.fields(strings[-1]) if strings else [span(self.text, node)]
        places = [match.span() for area in areas for match in re.compile(pattern).finditer(self.text, *area)]
        return places if strings else places[:1]

    def fields(self, string: ast.JoinedStr) -> list[tuple[int, int]]:
        """Return where an f-string has code."""
        return [match.span() for match in _FIELD.finditer(self.text, *span(self.text, string)) if match[0] != "{{"]

    def piece_of(self, statement: ast.stmt) -> CodePiece:
        """Return the region in which a statement begins."""
        ends = accumulate(len(lines_of(piece.text)) for piece in self.pieces)
        return next(piece for piece, end in zip(self.pieces, ends, strict=True) if statement.lineno <= end)

    def _piece_at(self, edit: TextEdit) -> tuple[int, CodePiece] | None:
        start = 0
        for piece in self.pieces:
            end = start + len(piece.text)
            if start <= edit.start and edit.end <= end and piece.access != "none":
                return start, piece
            start = end
        return None

    def allows(self, edit: TextEdit, *, is_inert: bool = False) -> bool:
        """Return whether an edit lies within a region that may have it. `is_inert`: it is of an import or a comment."""
        located = self._piece_at(edit)
        if located is None:
            return False
        _, piece = located
        return is_inert or piece.access == "all"

    def with_edits(self, edits: Iterable[TextEdit]) -> ParsedCode:
        """Return it with some edits that it allows."""
        by_key: dict[RegionKey, list[TextEdit]] = {}
        for edit in dict.fromkeys(edits):
            located = self._piece_at(edit)
            assert located is not None
            start, piece = located
            by_key.setdefault(piece.key, []).append(TextEdit(edit.start - start, edit.end - start, edit.text))
        if not by_key:
            return self
        pieces = [piece._replace(text=edited(piece.text, by_key.get(piece.key, ()))) for piece in self.pieces]
        return ParsedCode(self.key, pieces)

    def line_before(self, line: int, old: ParsedCode) -> int:
        """Return about where a line was in another version of this text."""
        start = 0
        for piece, other in zip(self.pieces, old.pieces, strict=True):
            count = len(lines_of(piece.text))
            old_count = len(lines_of(other.text))
            if line <= count:
                return start + min(line, old_count)
            line -= count
            start += old_count
        return start


PlacedEdits = list[tuple[ParsedCode, TextEdit]]


def are_allowed(edits: PlacedEdits, *, is_inert: bool = False) -> bool:
    """Return whether all of some edits may be made."""
    return all(text.allows(edit, is_inert=is_inert) for text, edit in edits)


def apply_edits(code: Iterable[ParsedCode], edits: PlacedEdits) -> list[ParsedCode]:
    """Return some texts with their edits."""
    return [text.with_edits(edit for owner, edit in edits if owner is text) for text in code]


def read_code(
    file: str, whole: WholeFile, regions: Mapping[RegionKey, str], old: Mapping[RegionKey, str]
) -> list[ParsedCode]:
    """Return the modules and the file in the order in which they run, with `regions` in place of the `old` ones."""
    modules = [ParsedCode(key, [CodePiece(key, text, "all")]) for key, text in regions.items() if isinstance(key, str)]
    cells = {key: text for key, text in regions.items() if isinstance(key, int)}

    def piece(key: int, text: str, *, has_secret: bool) -> CodePiece:
        if key in cells:
            return CodePiece(key, cells[key], "all")
        if has_secret or whole.is_limited or not cells:
            return CodePiece(key, text, "none")
        # Code above the last changeable cell may have run on the true labels, so it must stay as it is.
        return CodePiece(key, text, "all" if key > max(cells) else "imports")

    if is_notebook(file):
        pieces = [piece(key, text, has_secret=key in whole.with_secrets) for key, text in whole.cells]
        return [*modules, *(ParsedCode(cell.key, [cell]) for cell in pieces)]
    lines = lines_of(whole.cells[0][1])
    blocks = {key: len(lines_of(old[key])) for key in cells}
    parts = _paragraphs(lines, blocks, set(whole.with_secrets))
    pieces = [piece(key, "".join(lines[key - 1 : end - 1]), has_secret=key in whole.with_secrets) for key, end in parts]
    return [*modules, ParsedCode(1, pieces)]


def _paragraphs(lines: list[str], blocks: Mapping[int, int], secret: set[int]) -> Iterator[tuple[int, int]]:
    """Yield the first line of each piece of a script, and that of the next. Every experiment gets the same pieces."""
    starts = {number + 1 for number in range(1, len(lines)) if lines[number].strip() and not lines[number - 1].strip()}
    starts |= {1, len(lines) + 1, *secret, *(number + 1 for number in secret)}
    for first, count in blocks.items():
        starts = starts.difference(range(first, first + count)) | {first, first + count}
    yield from pairwise(sorted(starts))
