"""`Project`: the cells of all files of a pull. It finds what a name means, and each edit returns a new project."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from pathlib import PurePath

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.proposed_text.statements import Statement
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.import_block import import_blocks, module_in, spaced, with_import
from hexdag_lab.core.dag.code.source.pieces import Constants, identity_of
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    assigned,
    bound_by,
    first_line,
    is_local,
    is_node,
    last_line,
    parsed,
)

from . import syntax
from .cells import Position, SourceCell

PACKAGE = "hexdag_lab"
_OWN_COMMENT = re.compile(r"#(?!!| ?%%|.*coding[:=])")  #: belongs to the statement below it
_EMPTY_CELL = re.compile(r"\s*(%%.*)?\s*")  #: IPython refuses a cell magic without a body
_MOST_IMPORTS = 20  #: that a name is followed through


@dataclass(frozen=True)
class Project:
    """Cells in order.

    Attributes:
        executed: Whether they are a kernel's history, in which a later definition replaces an earlier one.
        unexecuted: The text of that notebook's other cells.
        saved: That notebook's cells as its file has them.
    """

    cells: tuple[SourceCell, ...]
    executed: bool = False
    unexecuted: str = ""
    saved: tuple[SourceCell, ...] = ()

    @cached_property
    def files(self) -> dict[str, list[SourceCell]]:
        """The cells of each file."""
        found: dict[str, list[SourceCell]] = {}
        for cell in self.cells:
            found.setdefault(cell.file, []).append(cell)
        return found

    # -- names

    def file_of(self, module: str, near: str = "") -> str | None:
        """Return the file of a module, also of a relative one such as ".steps", as the file `near` would import it."""
        name, folder = module.lstrip("."), PurePath(near).parent
        for _ in range(len(module) - len(name) - 1):
            folder = folder.parent
        parts = tuple(name.split(".")) if name else ()
        paths = {file: _module_path(file) for file in self.files if file.endswith(".py")}
        beside = [file for file, path in paths.items() if path == (*folder.parts, *parts)]
        if beside or name != module or not parts:
            return next(iter(beside), None)
        found = [file for file, path in paths.items() if path[-len(parts) :] == parts or parts[-len(path) :] == path]
        return min(found, key=len, default=None)

    def bound(self, file: str, name: str) -> list[Position]:
        """Return the statements of a file that bind a name, or else the nodes of that name inside its functions."""
        cells = self.files.get(file, [])
        found = [place for cell in cells for place in cell.bindings.get(name, ())]
        found = found or [cell.place(one) for cell in cells for one in cell.decorated if one.name == name]
        return found[-1:] if self.executed else found

    def statements(self, file: str) -> list[tuple[Position, Statement]]:
        """Return the top-level statements of a file, in order."""
        return [pair for cell in self.files.get(file, []) for pair in cell.statements]

    def defined(self, file: str, name: str) -> list[Position]:
        """Return the statements that define a name, following imports from the project's own files."""
        for _ in range(_MOST_IMPORTS):
            found = self.bound(file, name)
            last = found[-1].node if found else None
            if not isinstance(last, ast.ImportFrom):
                break
            other = self.file_of("." * last.level + (last.module or ""), file)
            original = last.names[bound_by(last).index(name)].name
            if other is None or not self.bound(other, original):
                break
            file, name = other, original
        return found

    def meaning(self, file: str, expression: ast.AST) -> list[Position]:
        """Return the statements that define `name` or `module.name`."""
        if isinstance(expression, ast.Name):
            return self.defined(file, expression.id)
        if isinstance(expression, ast.Attribute) and (other := self._module(file, ast.unparse(expression.value))):
            return self.defined(other, expression.attr)
        return []

    def _module(self, file: str, name: str) -> str | None:
        for place in self.bound(file, name):
            if isinstance(place.node, ast.Import | ast.ImportFrom):
                path = identity_of(place.node, name).decode().removeprefix("import ")
                relative = isinstance(place.node, ast.ImportFrom) and not place.node.module
                return self.file_of(path[1:] if relative else path, file)
        return None

    def constants(self, file: str) -> Constants:
        """Return a function that finds the expression of a file's constant."""

        def expression(name: str) -> ast.expr | None:
            found = self.defined(file, name)
            return assigned(found[0].node) if len(found) == 1 else None

        return expression

    def identities(self, place: Position, name: str) -> set[bytes]:
        """Return the identity of a statement, also as a run stores it: with its secrets masked."""
        assert isinstance(place.node, ast.stmt)
        names, constants = bound_by(place.node), self.constants(place.cell.file)
        name, text = name if name in names else names[0], ast.unparse(place.node)
        statements = [place.node, *(parsed(safe).body if (safe := masked_code(text)) != text else ())]
        return {identity_of(statement, name, constants) for statement in statements}

    def uses(self, definition: Position) -> Iterator[Position]:
        """Yield the expressions that refer to a definition, except those inside it."""
        [name, *_] = bound_by(definition.node)
        for cell in (cell for cell in self.cells if name in cell.text):
            aliases = {name, *(alias.asname for alias in cell.find(ast.alias) if alias.name == name)}
            names = [node for node in cell.find(ast.Name) if node.id in aliases and isinstance(node.ctx, ast.Load)]
            for node in (*names, *(node for node in cell.find(ast.Attribute) if node.attr == name)):
                around = cell.around(node)
                outside = definition.node not in around and not is_local(node, around)
                if outside and definition in self.meaning(cell.file, node):
                    yield cell.place(node)

    def reads(self, file: str, name: str) -> bool:
        """Whether a file reads a global name."""
        cells = [cell for cell in self.files.get(file, []) if name in cell.text]
        names = ((cell, node) for cell in cells for node in cell.find(ast.Name) if node.id == name)
        return any(not is_local(node, cell.around(node)) for cell, node in names)

    def spelling(self, file: str, member: str) -> str | None:
        """Return how a file can refer to a member of this package, such as "hx.node"; None if it cannot."""
        for cell in self.files[file]:
            for name, places in cell.bindings.items():
                if isinstance(node := places[0].node, ast.Import | ast.ImportFrom):
                    path = identity_of(node, name).decode().removeprefix("import ")
                    if path in (PACKAGE, f"{PACKAGE}.{member}"):
                        return f"{name}.{member}" if path == PACKAGE else name
        return None

    # -- edits

    def replaced(self, place: Position, text: str) -> Project:
        """Return the project with other text for an expression or a simple statement."""
        text = re.sub(r"\r\n?|\n", place.cell.newline, text)
        return self._with(place.cell, place.cell.spliced(*place.cell.span(place.node), text))

    def with_lines(self, cell: SourceCell, first: int, last: int, text: str, indent: str = "") -> Project:
        """Return the project with statements in place of some lines, counted from 1."""
        new = self._fitted(cell, text, indent)
        if first <= len(cell.lines) and (end := re.search(r"\r\n?|\n", cell.lines[first - 1])):
            new = new.replace(cell.newline, end[0])  # a file may mix line ends
        if last >= first and not cell.lines[last - 1].endswith(("\n", "\r")):
            new = new.rstrip("\r\n")
        return self._with(cell, cell.spliced(cell.offset(first), cell.offset(last + 1), new))

    def with_decorator(self, function: Position, decorator: str) -> Project:
        """Return the project with an outermost decorator on a function."""
        assert isinstance(function.node, ast.stmt)
        cell, start = function.cell, function.cell.offset(first_line(function.node))
        return self._with(cell, cell.spliced(start, start, f"{function.indent}@{decorator}{cell.newline}"))

    def inserted(self, before: Position, text: str) -> Project:
        """Return the project with a top-level statement above the one that contains a place."""
        cell, line = before.cell, _first_with_comments(before.cell, before.top)
        gap = next((count for count in range(2) if line - count < 2 or cell.lines[line - count - 2].strip()), 2)
        above = cell.newline * (2 - gap) if line > 1 + gap else ""
        new = above + self._fitted(cell, text) + cell.newline * 2
        return self._with(cell, cell.spliced(cell.offset(line), cell.offset(line), new))

    def inserted_below(self, above: Position, text: str) -> Project:
        """Return the project with a statement on the line after a top-level one."""
        cell = above.cell
        end = cell.offset(last_line(above.top, cell.lines) + 1)
        return self._with(cell, cell.spliced(end, end, self._fitted(cell, text)))

    def with_import(self, before: Position, text: str) -> Project:
        """Return the project with an import above a place: in the file's block of imports, if it has one."""
        cell = before.cell
        if text.startswith("from __future__"):
            has_head = ast.get_docstring(cell.tree) is not None or cell.text.lstrip().startswith("%%")
            first = cell.tree.body[1 if has_head else 0]
            if not isinstance(first, ImportStatement):
                return self.inserted(cell.place(first), text)
            home, block = cell, import_blocks(cell.tree.body)[0]
        elif blocks := self._blocks_above(before, text):
            home, block = blocks[0]
        else:
            return self.inserted(before, text)
        longer = with_import(home.text, block, text, lambda module: self.file_of(module, cell.file) is not None)
        return self._with(home, replace(home, text=longer))

    def _blocks_above(self, place: Position, text: str) -> list[tuple[SourceCell, list[ImportStatement]]]:
        """Return the blocks of imports that could take a new one, the best first."""
        cells, module = self.files[place.cell.file], text.split()[1]
        bodies = [(cell, cell.tree.body) for cell in cells[: cells.index(place.cell)]]
        bodies.append((place.cell, place.cell.tree.body[: place.cell.tree.body.index(place.top)]))
        blocks = [(cell, block) for cell, body in bodies for block in import_blocks(body)]
        if self.executed:  # of two versions of a cell, the notebook has the later one
            blocks.reverse()
        elif self.file_of(module, place.cell.file):  # it may need a `sys.path` that is set further down
            blocks = blocks[-1:]
        for cell, block in blocks:  # scikit-learn's `enable_…` must stay above what it enables
            for index, statement in enumerate(block):
                is_enabling = statement.names[0].name.startswith("enable_") and module_in(statement) < module
                if is_enabling and package_of(module_in(statement)) == package_of(module):
                    return [(cell, block[index:])]

        def fit(block: list[ImportStatement]) -> tuple[bool, bool, int]:
            modules = [module_in(statement) for statement in block]
            return module in modules, package_of(module) in map(package_of, modules), len(block)

        return sorted(blocks, key=lambda pair: fit(pair[1]), reverse=True)

    def spaced_like(self, before: Project) -> Project:
        """Return the project with the usual blank lines below its imports, in the changed cells that had them."""
        old = {(cell.file, cell.index): cell for cell in before.cells}

        def tidied(cell: SourceCell) -> SourceCell:
            was = old.get((cell.file, cell.index))
            if was is cell or (was is not None and spaced(was.text, was.tree.body) != was.text):
                return cell
            return replace(cell, text=spaced(cell.text, cell.tree.body))

        return replace(self, cells=tuple(map(tidied, self.cells)))

    def appended(self, cell: SourceCell, text: str) -> Project:
        """Return the project with a statement at the end of a file, or in a new cell after one of a saved notebook."""
        if not cell.in_notebook or self.executed:
            gap = "" if not cell.text else cell.newline * (2 if cell.text.endswith(("\n", "\r")) else 3)
            return self._with(cell, replace(cell, text=cell.text + gap + self._fitted(cell, text)))
        return self._with(cell, cell, replace(cell, index=None, text=self._fitted(cell, text).rstrip("\r\n")))

    def without(self, place: Position) -> Project:
        """Return the project without a statement and the comment above it. A notebook's emptied cell goes, too."""
        cell, node = place.cell, place.node
        assert isinstance(node, ast.stmt)
        siblings = next(
            body for _, body in ast.iter_fields(cell.parents[node]) if isinstance(body, list) and node in body
        )
        lines = range(node.lineno, (node.end_lineno or 0) + 1)
        shares_line = any(one is not node and (one.lineno in lines or one.end_lineno in lines) for one in siblings)
        if shares_line or (node is not place.top and len(siblings) == 1):
            if isinstance(node, Function | ast.ClassDef):
                return self.with_lines(cell, first_line(node), last_line(node, cell.lines), "pass", place.indent)
            return self.replaced(place, "pass")
        is_block = isinstance(node, Function | ast.ClassDef)
        start = (_first_with_comments(cell, node) if is_block else first_line(node)) - 1
        above, below = cell.lines[:start], cell.lines[last_line(node, cell.lines) :]
        blank_above, blank_below = _blank(above[::-1]), _blank(below)
        if blank_below == len(below):
            above, below = above[: len(above) - blank_above], []
        else:
            below = below[min(blank_above, blank_below) if above else blank_below :]
        text = "".join(above + below)
        if cell.in_notebook and not cell.text.endswith("\n"):
            text = text.rstrip("\r\n")
        if cell.in_notebook and _EMPTY_CELL.fullmatch(text):
            return self._with(cell)
        return self._with(cell, replace(cell, text=text))

    def _with(self, old: SourceCell, *new: SourceCell) -> Project:
        index = self.cells.index(old)
        return replace(self, cells=(*self.cells[:index], *new, *self.cells[index + 1 :]))

    def _fitted(self, cell: SourceCell, text: str, prefix: str = "") -> str:
        functions = ((one, node) for one in (cell, *self.files[cell.file]) for node in one.tree.body)
        bodies = (one.place(node.body[0]) for one, node in functions if isinstance(node, Function))
        unit = next(filter(None, (place.indent for place in bodies)), "    ")
        return syntax.indented(text, prefix=prefix, unit=unit, newline=cell.newline)


def only(places: list[Position], name: str) -> Position:
    """Return the one definition of a name. Raises `MergeConflict` if there are several."""
    if len(places) > 1:
        raise MergeConflict(f"{name} is defined twice, in {places[0].where} and {places[1].where}; remove one")
    return places[0]


def node_decorator(function: ast.AST) -> ast.expr | None:
    """Return the outermost `@node` of a function."""
    return next(filter(is_node, getattr(function, "decorator_list", ())), None)


@lru_cache(maxsize=1024)  # a merge asks for each node, and paths are slow to parse
def _module_path(file: str) -> tuple[str, ...]:
    path = PurePath(file)
    return path.parent.parts if path.name == "__init__.py" else path.with_suffix("").parts


def _first_with_comments(cell: SourceCell, statement: ast.stmt) -> int:
    line = first_line(statement)
    end = max((one.end_lineno or 0 for one in cell.tree.body if (one.end_lineno or 0) < line), default=0)
    while line - 1 > end and _OWN_COMMENT.match(cell.lines[line - 2]):
        line -= 1
    return line


def _blank(lines: list[str]) -> int:
    return next((count for count, line in enumerate(lines) if line.strip()), len(lines))


# -- Why a change of a node does not reach the file.


class MergeConflict(Exception):
    """The file and the run disagree, and a person has to choose. Nothing is written."""


class Unwritable(Exception):
    """The change has no text, or no place in the file. The node stays as it is, and the others are written."""
