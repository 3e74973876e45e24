"""The user's code as a fix sees it: syntax trees whose parts know their exact place, so that no other byte changes."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import accumulate, count
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.magics import translate_cell
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.source.cells import PlainFile

CodeKey = int | str
"""The position of a cell, 1 for a script, or the path of a module."""
Located = ast.expr | ast.stmt | ast.keyword


class CannotFix(Exception):
    """The user's code has a shape for which no fix is sure to be right."""


class SpanEdit(NamedTuple):
    """New text for the characters from `start` to `end` of a cell, script or module."""

    key: CodeKey
    start: int
    end: int
    text: str

    def overlaps(self, other: SpanEdit) -> bool:
        """Return whether two different edits want the same characters."""
        return self != other and self.key == other.key and self.start < other.end and other.start < self.end


def apply_edits(text: str, edits: Iterable[SpanEdit]) -> str:
    """Return a text with some edits that do not overlap."""
    for edit in sorted(set(edits), reverse=True):
        text = text[: edit.start] + edit.text + text[edit.end :]
    return text


class CodeText:
    """A cell, a script or a module."""

    def __init__(self, key: CodeKey, text: str) -> None:
        self.key = key
        self.text = text
        self._lines = lines_of(text)
        self._starts = [0, *accumulate(map(len, self._lines))]
        self._newline = "\r\n" if "\r\n" in text else "\n"
        try:
            self._python, self.tree = translate_cell(text)
        except SyntaxError:  # a broken cell below the score
            self._python = []
            self.tree = ast.Module([], [])

    @cached_property
    def parents(self) -> dict[ast.AST, ast.AST]:
        """The node around each node."""
        return {child: node for node in ast.walk(self.tree) for child in ast.iter_child_nodes(node)}

    def _offset(self, line: int, column: int) -> int:
        """Convert a position in bytes to an offset. It counts from the line's end, as the tree lacks any `%time`."""
        rest = self._python[line - 1].encode()[column:].decode(errors="replace").rstrip()
        written = self._lines[line - 1].rstrip()
        if not written.endswith(rest):
            raise CannotFix
        return self._starts[line - 1] + len(written) - len(rest)

    def start(self, node: Located) -> int:
        """Return the index of a node's first character."""
        return self._offset(node.lineno, node.col_offset)

    def end(self, node: Located) -> int:
        """Return the index after its last."""
        return self._offset(node.end_lineno or node.lineno, node.end_col_offset or 0)

    def code(self, node: Located) -> str:
        """Return a node as the user has written it."""
        return self.text[self.start(node) : self.end(node)]

    def replace(self, node: Located, text: str) -> SpanEdit:
        """Return the edit that puts other code in a node's place."""
        return SpanEdit(self.key, self.start(node), self.end(node), text)

    def insert(self, index: int, text: str) -> SpanEdit:
        """Return the edit that adds code within a line."""
        return SpanEdit(self.key, index, index, text)

    def rename_method(self, method: ast.Attribute, name: str) -> SpanEdit:
        """Return the edit that calls another method of the same object."""
        end = self.end(method)
        return SpanEdit(self.key, end - len(method.attr), end, name)

    def _span_of_lines(self, statement: ast.stmt) -> tuple[int, int]:
        """Return the offsets of a statement's whole lines, or raise `CannotFix` if it shares one with another."""
        start = self._starts[statement.lineno - 1]
        end = self._starts[statement.end_lineno or statement.lineno]
        before = self.text[start : self.start(statement)]
        after = self.text[self.end(statement) : end]
        if not re.fullmatch(r"\s*(%time\s+)?", before) or not re.fullmatch(r"\s*;?\s*(#.*)?\s*", after):
            raise CannotFix
        return start, end

    def _indent(self, statement: ast.stmt) -> str:
        line = self._lines[statement.lineno - 1]
        return line[: len(line) - len(line.lstrip())]

    def add_above(self, statement: ast.stmt, line: str) -> SpanEdit:
        """Return the edit that adds a line above a statement."""
        start, _ = self._span_of_lines(statement)
        return self.insert(start, self._indent(statement) + line + self._newline)

    def add_below(self, statement: ast.stmt, *lines: str) -> SpanEdit:
        """Return the edit that adds lines below a statement."""
        start, end = self._span_of_lines(statement)
        end = start + len(self.text[start:end].rstrip("\r\n"))
        indent = self._indent(statement)
        indented = (indent + line if line else "" for line in lines)
        return self.insert(end, "".join(self._newline + line for line in indented))

    def lines_with_comments(self, first: ast.stmt, last: ast.stmt, is_theirs: Callable[[str], bool]) -> tuple[int, int]:
        """Return the span of some statements and their comments. If further code follows, `is_theirs` reads those."""
        start, _ = self._span_of_lines(first)
        _, end = self._span_of_lines(last)
        line = first.lineno - 1
        # The mark of a cell, as in `# %%` or `# In[3]`, and a shebang are no statement's comment.
        while line and re.match(r"\s*#(?!\s*(%%|In ?\[|!))", self._lines[line - 1]):
            line -= 1
        has_more_code = self.text[end:].partition("\n")[0].strip()[:1] not in ("", "#")
        if has_more_code and not is_theirs(self.text[self._starts[line] : start]):
            return start, end
        return self._starts[line], end

    def remove(self, statement: ast.stmt) -> SpanEdit:
        """Return the edit that removes the lines of a statement."""
        return self.remove_lines(*self._span_of_lines(statement))

    def remove_lines(self, start: int, end: int) -> SpanEdit:
        """Return the edit that removes whole lines, and the blank one that would be left over."""
        above = self.text[:start]
        if self.text.startswith(self._newline, end) and (not above or above.endswith(2 * self._newline)):
            end += len(self._newline)
        if end == len(self.text) and not self.text.endswith("\n"):
            start = len(above.rstrip("\r\n"))
        return SpanEdit(self.key, start, end, "")


class WrittenCall(NamedTuple):
    """A call in the user's code."""

    text: CodeText
    node: ast.Call

    @property
    def method(self) -> ast.Attribute:
        """The object with the name of the method. Raises `CannotFix` for a plain function."""
        if not isinstance(self.node.func, ast.Attribute):
            raise CannotFix
        return self.node.func

    def _around(self) -> Iterator[ast.AST]:
        node: ast.AST = self.node
        while node in self.text.parents:
            node = self.text.parents[node]
            yield node

    @property
    def statement(self) -> ast.stmt:
        """The innermost statement that has it."""
        return next(node for node in self._around() if isinstance(node, ast.stmt))

    @property
    def scope(self) -> object:
        """The function that contains the call, or else its module. All cells have the same."""
        kinds = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda
        module = self.text.key if isinstance(self.text.key, str) else ""
        return next((node for node in self._around() if isinstance(node, kinds)), module)

    @property
    def arguments(self) -> list[ast.expr | ast.keyword]:
        """Its arguments in their written order."""
        given: list[ast.expr | ast.keyword] = [*self.node.args, *self.node.keywords]
        return sorted(given, key=lambda argument: (argument.lineno, argument.col_offset))

    def values(self, number: int) -> list[ast.expr]:
        """Return the values of its first arguments. Raises `CannotFix` if they are unpacked from others."""
        first = self.arguments[:number]
        if len(first) < number or any(map(_is_unpacked, first)):
            raise CannotFix
        return [argument.value if isinstance(argument, ast.keyword) else argument for argument in first]


def _is_unpacked(argument: ast.expr | ast.keyword) -> bool:
    """Whether an argument is `*args` or `**keywords`."""
    return isinstance(argument, ast.Starred) or (isinstance(argument, ast.keyword) and argument.arg is None)


class UserCode:
    """The user's file and modules, which are given by their path from the file's folder."""

    def __init__(self, file: PlainFile, modules: Mapping[str, str]) -> None:
        self._file = file
        self._modules = list(modules)
        self.texts: dict[CodeKey, CodeText] = {key: CodeText(key, text) for key, text in file.texts.items()}
        self.texts.update({path: CodeText(path, text) for path, text in modules.items()})
        self._new_names: dict[str, object] = {}

    def call_at(self, site: CallSite) -> WrittenCall:
        """Return the call that a run has seen. Raises `CannotFix` if it is not written there, as in a `%run`."""
        place = self._file.locate_code(site.file, site.line, self._modules)
        is_script = site.file == self._file.name
        key = place.file if place.file != self._file.name else place.cell or int(is_script)
        nodes = ast.walk(self.texts[key].tree) if key in self.texts else ()
        for node in nodes:
            if isinstance(node, ast.Call) and (node.end_lineno, node.end_col_offset) == site.end:
                return WrittenCall(self.texts[key], node)
        raise CannotFix

    def beside(self, text: CodeText) -> list[CodeText]:
        """Return the texts that share their variables with one: all cells, or the module alone."""
        if isinstance(text.key, str):
            return [text]
        return [other for key, other in self.texts.items() if isinstance(key, int)]

    def block_of(self, call: WrittenCall) -> list[tuple[CodeText, ast.stmt]]:
        """Return the statements that run in a row with that of a call. At the top level, these are of all cells."""
        parent = call.text.parents[call.statement]
        if isinstance(parent, ast.Module):
            return [(text, statement) for text in self.beside(call.text) for statement in text.tree.body]
        blocks = (block for _, block in ast.iter_fields(parent) if isinstance(block, list))
        return [(call.text, statement) for block in blocks if call.statement in block for statement in block]

    def mentions(self, name: str, text: CodeText) -> list[ast.Name]:
        """Return where a text and those beside it use or set a variable."""
        nodes = (node for other in self.beside(text) for node in ast.walk(other.tree))
        return [node for node in nodes if isinstance(node, ast.Name) and node.id == name]

    def new_name(self, wanted: str, purpose: object) -> str:
        """Return a name that the code does not have, and that no fix has taken for another purpose."""
        taken = {word for text in self.texts.values() for word in re.findall(r"(?<![.\w])\w+", ast.unparse(text.tree))}
        names = (wanted if number == 1 else f"{wanted}_{number}" for number in count(1))
        return next(
            name for name in names if name not in taken and self._new_names.setdefault(name, purpose) == purpose
        )


class CodeFix(NamedTuple):
    """An automatic fix. `write` gets the calls of a `FixHint`, and yields the edits or raises `CannotFix`."""

    title: str
    write: Callable[[UserCode, Sequence[WrittenCall]], Iterable[SpanEdit]]
