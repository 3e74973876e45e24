"""A cell of Python text: what it defines, and where. Its text is parsed, and never run."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple, TypeVar

from hexdag_lab.core.dag.code.proposed_text.statements import Statement, statement_at
from hexdag_lab.core.dag.code.syntax import (
    Function,
    bound_by,
    first_line,
    global_statements,
    has_no_effect,
    is_node,
    last_line,
    lines_of,
    parsed,
    run_at_once,
    tree_or_none,
)
from hexdag_lab.core.dag.magics import translate_cell

N = TypeVar("N", bound=ast.AST)


@dataclass(frozen=True, eq=False)
class SourceCell:
    """A Python file, or a code cell of a notebook. `index` counts all cells of the notebook; a new cell has none."""

    file: str
    index: int | None
    text: str
    in_notebook: bool = False

    @cached_property
    def lines(self) -> list[str]:
        """The lines, with their ends."""
        return lines_of(self.text)

    @property
    def newline(self) -> str:
        """The end of its first line."""
        return found[0] if (found := re.search(r"\r\n?|\n", self.text)) else "\n"

    @cached_property
    def _magics(self) -> dict[int, str]:
        """The lines that are IPython's own, as Python, by number. Raises `SyntaxError`."""
        if not self.in_notebook:
            return {}
        translated, _ = translate_cell(self.text)
        pairs = enumerate(zip(self.lines, translated, strict=False), 1)
        return {number: python for number, (line, python) in pairs if line.rstrip() != python.rstrip()}

    @cached_property
    def _parsed(self) -> ast.Module | SyntaxError:
        """The cell's syntax tree, with a placeholder for each IPython magic, or its syntax error."""
        if self.in_notebook and self.text.lstrip().startswith("%%timeit"):  # the notebook keeps none of its names
            return ast.Module([], [])
        lines = [line.rstrip("\r\n") for line in self.lines]
        try:
            for number, python in self._magics.items():
                is_header = lines[number - 1].lstrip().startswith("%%")
                lines[number - 1] = "0" if is_header else re.sub(r"\S.*", "0", python)  # no pull edits a magic
            return parsed("\n".join(lines))
        except SyntaxError as error:
            return error

    @property
    def error(self) -> str:
        """Why it is not Python; "" if it is."""
        found = self._parsed
        return f"{self.where(found.lineno or 1)}: syntax error: {found.msg}" if isinstance(found, SyntaxError) else ""

    @property
    def tree(self) -> ast.Module:
        """Its syntax tree, with a placeholder for each magic; empty if it has a syntax error."""
        return self._parsed if isinstance(self._parsed, ast.Module) else ast.Module([], [])

    @cached_property
    def bindings(self) -> dict[str, list[Position]]:
        """The statements that bind each global name, also those in `if`, `try` and `with`."""
        found: dict[str, list[Position]] = {}
        for top in self.tree.body:
            for statement in global_statements([top], in_loops=False):
                for name in bound_by(statement):
                    found.setdefault(name, []).append(Position(self, statement, top))
        return found

    @cached_property
    def statements(self) -> list[tuple[Position, Statement]]:
        """The top-level statements, with what they do to names. Magics may bind some, as in `files = !ls`."""
        found = []
        for top in self.tree.body:
            statement = statement_at(top, self.text)
            masked = (part for part in run_at_once(top) if isinstance(part, ast.Expr) and has_no_effect(part))
            magics = (tree_or_none(self._magics.get(part.lineno, "").strip()) for part in masked)
            names = {name for magic in magics if magic for part in magic.body for name in bound_by(part)}
            found.append((Position(self, top, top), statement._replace(binds=statement.binds | names)))
        return found

    @cached_property
    def unparsed(self) -> list[str]:
        """The parts in which a name may be used although the tree does not show it: magics, and strings in code."""
        if not self.tree.body:
            return [self.text]
        strings = [node for node in self.find(ast.Constant) if not isinstance(self.parents[node], ast.Expr)]
        magics = [self.lines[number - 1] for number in self._magics]
        return [*magics, *(node.value for node in strings if isinstance(node.value, str))]

    @cached_property
    def parents(self) -> dict[ast.AST, ast.AST]:
        """The parent of each part of the tree."""
        return {child: node for node in ast.walk(self.tree) for child in ast.iter_child_nodes(node)}

    @cached_property
    def decorated(self) -> list[Function]:
        """The functions with `@node`, at any depth."""
        return [node for node in self.parents if isinstance(node, Function) and any(map(is_node, node.decorator_list))]

    @cached_property
    def calls(self) -> dict[str, list[ast.Call]]:
        """The calls by the last name of what they call: "of" for `hx.Dag.of(…)`."""
        found: dict[str, list[ast.Call]] = {}
        for call in self.find(ast.Call):
            found.setdefault(getattr(call.func, "attr", getattr(call.func, "id", "")), []).append(call)
        return found

    def find(self, kind: type[N]) -> Iterator[N]:
        """Yield all parts of the tree that have a type."""
        return (node for node in self.parents if isinstance(node, kind))

    def around(self, node: ast.AST) -> list[ast.AST]:
        """Return a part of the tree and all that contains it, up to its top-level statement."""
        found = [node]
        while self.parents[found[-1]] is not self.tree:
            found.append(self.parents[found[-1]])
        return found

    def place(self, node: ast.stmt | ast.expr) -> Position:
        """Return the place of a part of the tree."""
        top = self.around(node)[-1]
        assert isinstance(top, ast.stmt)
        return Position(self, node, top)

    def where(self, line: int) -> str:
        """Name a line, for messages."""
        cell = f", cell {self.index + 1}" if self.in_notebook and self.index is not None else ""
        return f"{self.file}{cell}, line {line}"

    def label(self, file: str) -> str:
        """Name it in the header of a diff, with this spelling of its file."""
        if not self.in_notebook:
            return file
        return f"{file}, new cell" if self.index is None else f"{file}, cell {self.index + 1}"

    def span(self, node: ast.stmt | ast.expr) -> tuple[int, int]:
        """Return the offsets of a part of the tree in the text."""
        return self.offset(node.lineno, node.col_offset), self.offset(node.end_lineno or 0, node.end_col_offset or 0)

    def offset(self, line: int, column: int = 0) -> int:
        """Return the offset of a line, counted from 1, and a column, counted in bytes as `ast` does."""
        before = self.lines[line - 1].encode()[:column].decode() if column else ""
        return sum(map(len, self.lines[: line - 1])) + len(before)

    def spliced(self, start: int, end: int, text: str) -> SourceCell:
        """Return the cell with a part of its text replaced."""
        return replace(self, text=self.text[:start] + text + self.text[end:])


class Position(NamedTuple):
    """A statement or an expression of a cell, with the top-level statement that contains it."""

    cell: SourceCell
    node: ast.stmt | ast.expr
    top: ast.stmt

    @property
    def where(self) -> str:
        """Its line, for messages."""
        return self.cell.where(self.node.lineno)

    @property
    def text(self) -> str:
        """Its text. That of a function or a class has whole lines, with decorators and closing comments."""
        if isinstance(self.node, Function | ast.ClassDef):
            return "".join(self.cell.lines[first_line(self.node) - 1 : last_line(self.node, self.cell.lines)])
        return self.cell.text[slice(*self.cell.span(self.node))]

    @property
    def indent(self) -> str:
        """The indentation of its first line."""
        line = self.cell.lines[self.node.lineno - 1]
        return line[: len(line) - len(line.lstrip(" \t"))]


def changed_cells(
    old: Sequence[SourceCell], new: Sequence[SourceCell]
) -> Iterator[tuple[SourceCell | None, SourceCell | None]]:
    """Yield each cell that differs, before and after. None stands for a cell that is new, or gone."""
    remaining = list(old)
    for cell in new:
        alike = [was for was in remaining if (was.file, was.index) == (cell.file, cell.index)]
        if cell.index is None:  # a cell that an earlier merge has added is known by its nodes
            alike = [was for was in alike if _node_names(was) & _node_names(cell) or was.text == cell.text]
        if alike:
            remaining.remove(alike[0])
        if not alike or alike[0].text != cell.text:
            yield next(iter(alike), None), cell
    yield from ((was, None) for was in remaining)


def _node_names(cell: SourceCell) -> set[str]:
    calls = [*cell.calls.get("NodeSpec", ()), *cell.calls.get("as_node", ())]
    named = {str(name.value) for call in calls for name in call.args[:1] if isinstance(name, ast.Constant)}
    return named | {function.name for function in cell.decorated}
