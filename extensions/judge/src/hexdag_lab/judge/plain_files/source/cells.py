"""Reads a notebook or a script as cells, and as the statements that run one after the other."""

from __future__ import annotations

import ast
import linecache
import re
from bisect import bisect
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import Place, Prompts, cells_text, is_notebook, place, statements_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.core.dag.code.syntax import first_line, has_no_effect, lines_of, name_nodes, run_at_once

_MARKER = re.compile(r"\s*#\s*(%%|In ?\[)")
_ENTRY_POINT = re.compile(r"(sys\.exit\(|raise SystemExit\()?(?P<name>\w+)\(\)\)?")


class CellStatement(NamedTuple):
    """A statement at the top level of a cell.

    Attributes:
        cell: The number of its cell. A script without `# %%` has a cell for each statement.
        node: Its syntax tree, with the lines of its cell or its script.
        filename: What tracebacks call its cell or its script.
        is_last: Whether it ends its cell, so that a notebook displays its value.
    """

    cell: int
    node: ast.stmt
    filename: str
    is_last: bool = False

    @property
    def first(self) -> int:
        """Its first line."""
        return first_line(self.node)

    @property
    def last(self) -> int:
        """Its last line."""
        return self.node.end_lineno or self.node.lineno


class PlainFile(NamedTuple):
    """A notebook's code cells by number, or a script as the cell 1. `prompts` are the cells' execution counts.

    `outdated_outputs` are the cells that show something newer on the screen than in the file."""

    name: str
    texts: Mapping[int, str]
    prompts: Prompts = ()
    outdated_outputs: tuple[int, ...] = ()

    def statements(self) -> list[CellStatement]:
        """Return the statements in the order in which they run. Raises `Refused` for a script that is not Python."""
        if is_notebook(self.name):
            return [statement for number, text in self.texts.items() for statement in self._of_cell(number, text)]
        lines = lines_of(self.texts[1])
        try:
            nodes = _flattened([statement.node for statement in cell_statements(self.name, 1, self.texts[1])])
        except SyntaxError as error:
            line = error.lineno or self.texts[1].partition("\0")[0].count("\n") + 1  # Python gives none for a NUL
            text = f"line {line} of {self.name} is not valid Python: {error.msg}"
            raise Refused(text, rule="cell-fails", fix="fix that line") from None
        starts = [number for number, line in enumerate(lines, 1) if _MARKER.match(line)]
        if not starts:
            return [CellStatement(first_line(node), node, self.name) for node in nodes]
        starts.insert(0, 0)
        cells = [starts[bisect(starts, first_line(node)) - 1] + 1 for node in nodes]
        following = [*cells[1:], 0]
        return [CellStatement(a, node, self.name, a != b) for node, a, b in zip(nodes, cells, following, strict=True)]

    def _of_cell(self, number: int, text: str) -> list[CellStatement]:
        """Return a cell's statements. Invalid Python becomes a `raise`, so it fails only when run, as in Jupyter.

        Such a cell may stand below the score.
        """
        try:
            return cell_statements(self.name, number, text)
        except SyntaxError as error:
            [raising] = ast.parse("\n" * ((error.lineno or 1) - 1) + f"raise SyntaxError({error.msg!r})").body
            return [CellStatement(number, raising, place(self.name, number))]

    def locals_read_elsewhere(self) -> set[str]:
        """Return the variables of `main()` that other functions read. We run its body as if they were global."""
        if is_notebook(self.name):
            return set()
        top = statements_of(self.texts[1])
        flat = _flattened(top)
        definitions = [node for node in top if isinstance(node, ast.FunctionDef | ast.ClassDef)]
        local = {name for main in definitions if main not in flat for node in main.body for name in bound_by(node)}
        shared = {name for node in top for name in bound_by(node)}
        return (local - shared) & read_by(node for node in definitions if node in flat)

    def above(self, cell: int) -> PlainFile:
        """Return the code above a cell, without secrets."""
        if is_notebook(self.name):
            return self._replace(texts={key: masked_code(text) for key, text in self.texts.items() if key < cell})
        return self._replace(texts={1: "".join(lines_of(masked_code(self.texts[1]))[: cell - 1])})

    def between(self, first: int, last: int) -> dict[int, str]:
        """Return the text of some cells by number; in a script, that of some lines as one cell."""
        if is_notebook(self.name):
            return {number: text for number, text in self.texts.items() if first <= number <= last}
        return {first: re.sub(r"\r\n?", "\n", "".join(lines_of(self.texts[1])[first - 1 : last]))}

    def text(self) -> str:
        """Return the code as one text. A comment names each cell of a notebook."""
        return cells_text(self.name, self.texts)

    def number(self, statement: CellStatement) -> int:
        """Return the number by which the owner finds a statement: its cell, or its line in a script."""
        return statement.cell if is_notebook(self.name) else statement.first

    def place(self, statement: CellStatement) -> str:
        """Return "cell [7]" or "line 40", as the owner's screen has it."""
        return place(self.name, self.number(statement), prompts=self.prompts)

    def locate(self, cell: int, line: int | None) -> Place:
        """Return the place of a cell's line. In a script, only the line counts."""
        if not is_notebook(self.name):
            return Place(self.name, line=line)
        return Place(self.name, cell, line, dict(self.prompts).get(cell))

    def locate_code(self, filename: str, line: int, modules: Iterable[str]) -> Place:
        """Return the place of a line that a frame names. `modules` are paths from this file's folder."""
        # shop/model.py also ends with model.py, so the longest path comes first.
        for module in sorted(modules, key=len, reverse=True):
            if filename.endswith("/" + module.rpartition("../")[2]):
                return Place(module, line=line)
        cells = {place(self.name, number): number for number in self.texts}
        if is_notebook(self.name) and filename not in cells:
            return Place(self.name)
        return self.locate(cells.get(filename, 1), line)


def cell_statements(file: str, number: int, text: str) -> list[CellStatement]:
    """Return the statements of one cell, and let tracebacks show its lines. Raises `SyntaxError`."""
    filename, offset = remember_lines(file, number, text)
    nodes = [ast.increment_lineno(node, offset) for node in statements_of(text)]
    return [CellStatement(number, node, filename, node is nodes[-1]) for node in nodes]


def remember_lines(file: str, number: int, text: str) -> tuple[str, int]:
    """Let tracebacks show the lines of a cell. Return their file name, and the number of lines before them."""
    filename, offset = (place(file, number), 0) if is_notebook(file) else (file, number - 1)
    known = linecache.getlines(filename)[:offset] if filename in linecache.cache else []
    lines = [*known, *["\n"] * (offset - len(known)), *lines_of(text)]
    linecache.cache[filename] = (len(text), None, lines, filename)
    return filename, offset


def _flattened(nodes: Sequence[ast.stmt]) -> list[ast.stmt]:
    """Put the bodies of `if __name__ == "__main__"` and of a plain entry point such as `main()` in their place."""
    flat: list[ast.stmt] = []
    for node in nodes:
        flat += node.body if isinstance(node, ast.If) and has_no_effect(node) else [node]
    entry = _ENTRY_POINT.fullmatch(ast.unparse(flat[-1])) if flat else None
    mains = [node for node in flat if entry and isinstance(node, ast.FunctionDef) and node.name == entry["name"]]
    if not mains or sum(name.id == mains[-1].name for name in name_nodes(*flat)) > 1:
        return flat
    main = mains[-1]
    body = main.body[:-1] if isinstance(main.body[-1], ast.Return) else main.body
    if body is not main.body and any(isinstance(part, ast.Call) for part in ast.walk(main.body[-1])):
        return flat  # it may compute the score
    returns = any(isinstance(part, ast.Return) for node in body for part in run_at_once(node))
    has_nonlocal = any(isinstance(part, ast.Nonlocal) for part in ast.walk(main))
    if returns or has_nonlocal or main.decorator_list or ast.unparse(main.args):
        return flat
    return [*(node for node in flat[:-1] if node is not main), *body]
