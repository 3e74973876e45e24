"""`StatementHistory`: the top-level statements that a script, a module or a notebook has run so far, in that order."""

from __future__ import annotations

import ast
import linecache
import re
import sys
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.thread_frames import innermost_frames, stack_from
from hexdag_lab.core.dag.code.own_code import is_module_level
from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    body_of,
    first_line,
    has_no_effect,
    name_nodes,
    root_of,
    run_at_once,
    single_imports,
)

from .cells import is_foreign, past_cells, python_in_magic

#: Methods that configure their object. Any other is taken to use it, as `invoke` and `create` do.
_CONFIGURING = re.compile(
    r"(add|set|register|remove|configure|enable|disable|instrument|mount)(_\w+)?|tool(_plain|set)?|instructions"
    r"|system_prompt|output_validator|append|clear|extend|insert|pop|setdefault|update"
)
_COLOUR = re.compile(r"\x1b\[[\d;]*m")
_ALL_LINES = sys.maxsize


@dataclass(frozen=True, eq=False)
class PastStatement:
    """A statement that has run. `is_doubtful`: perhaps only in part, because its cell has failed."""

    tree: ast.stmt
    is_doubtful: bool = False

    @cached_property
    def text(self) -> str:
        return ast.unparse(self.tree)

    @cached_property
    def binds(self) -> frozenset[str]:
        """The names that it may bind. Python cannot tell them for a statement with `await`."""
        return bound_by(self.tree) or frozenset(
            name.id for name in name_nodes(*getattr(self.tree, "targets", ())) if type(name.ctx) is ast.Store
        )

    @property
    def always_binds(self) -> bool:
        return not isinstance(self.tree, ast.If | ast.For | ast.While | ast.Try | ast.Match)

    @cached_property
    def reads(self) -> frozenset[str]:
        """The globals that it reads when it runs."""
        at_once = {part.id for part in run_at_once(self.tree, annotations=True) if isinstance(part, ast.Name)}
        return frozenset(at_once & read_by([self.tree]))

    @cached_property
    def reads_later(self) -> frozenset[str]:
        """The globals that the functions in it read."""
        functions = [part for part in ast.walk(self.tree) if isinstance(part, Function | ast.Lambda)]
        bodies = [part.body if isinstance(part.body, list) else [part.body] for part in functions]
        in_bodies = {name.id for body in bodies for name in name_nodes(*body)}
        return frozenset(in_bodies & read_by([self.tree]))

    @cached_property
    def calls(self) -> list[ast.Call]:
        return calls_in(run_at_once(self.tree))

    @cached_property
    def changes(self) -> list[ast.expr]:
        return changes_in(run_at_once(self.tree))

    @cached_property
    def changed_names(self) -> frozenset[str]:
        return frozenset(root_of(target, through_calls=True) for target in self.changes)


def calls_in(nodes: Iterable[ast.AST]) -> list[ast.Call]:
    """Return the calls among some nodes. `@decorator` counts as one."""
    calls = []
    for node in nodes:
        if isinstance(node, ast.Call):
            calls.append(node)
        calls += [ast.Call(part, [], []) for part in getattr(node, "decorator_list", ())]
    return calls


def changes_in(nodes: Iterable[ast.AST]) -> list[ast.expr]:
    """Return what some nodes assign inside an object, and the methods by which they configure one."""
    changes: list[ast.expr] = []
    for node in nodes:
        match node:
            case ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del()):
                changes.append(node)
            case ast.Call(ast.Name("setattr"), [owner, *_]):
                changes.append(ast.Attribute(owner, "", ast.Store()))
            case ast.Call(ast.Attribute(attr=method) as called) if _CONFIGURING.fullmatch(method):
                changes.append(called)
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                decorators = [part.func if isinstance(part, ast.Call) else part for part in node.decorator_list]
                changes += [part for part in decorators if isinstance(part, ast.Attribute)]  # as `@agent.tool`
    return changes


class StatementHistory:
    """The statements behind the globals `names`. An index is a place in `statements`, and `end` lies after the last.

    Attributes:
        running: The statement that is running now, if any. Only the functions that it has called have had an effect.
    """

    def __init__(self, names: dict[str, Any], *, skips_reruns: bool = False) -> None:
        self.names = names
        self._skips_reruns = skips_reruns  # see `Reading`
        self.module = str(names.get("__name__"))
        self.statements: list[PastStatement] = []
        self.running: PastStatement | None = None
        self._bindings = defaultdict[str, list[int]](list)
        self._last_touched: dict[str, int] = {}
        for statement in self._executed():
            if not self._is_idle_repeat(statement):
                self._append(statement)
        self.end = len(self.statements)

    def binding(self, name: str, before: int) -> int | None:
        """Return the index of the last statement before an index that may bind a name; None if there is none."""
        indexes = self._bindings.get(name, [])
        count = bisect_left(indexes, before)
        return indexes[count - 1] if count else None

    def next_binding(self, name: str, start: int) -> int:
        """Return the index of the first statement from `start` on that may bind a name; `end` if there is none."""
        return next((index for index in self._bindings.get(name, ()) if index >= start), self.end)

    def _append(self, statement: PastStatement) -> None:
        index = len(self.statements)
        self.statements.append(statement)
        for name in statement.binds:
            self._bindings[name].append(index)
        self._last_touched.update(dict.fromkeys(statement.binds | self._changed_by(statement), index))

    def _changed_by(self, statement: PastStatement) -> frozenset[str]:
        """Return the names whose values a statement changes. For stored digests, `@hx.tool` changes `hx`."""
        if not self._skips_reruns:
            return statement.changed_names
        return frozenset(name for name in statement.changed_names if type(self.names.get(name)) is not ModuleType)

    def _is_idle_repeat(self, statement: PastStatement) -> bool:
        """Return whether a statement defines again what is defined already, as when a cell is run twice."""
        is_definition = isinstance(statement.tree, Function | ast.ClassDef)
        if len(statement.binds) != 1 or (statement.calls and not is_definition):
            return False
        [name] = statement.binds
        earlier = self._last_touched.get(name)
        if earlier is None or self.statements[earlier].text != statement.text or self.statements[earlier].is_doubtful:
            return False
        # A second `@agent.tool` or `count += 1` has an effect of its own.
        has_effect = name in statement.reads or (
            isinstance(statement.tree, Function) and bool(self._changed_by(statement))
        )
        return not has_effect and all(self._last_touched.get(read, -1) < earlier for read in statement.reads)

    def _overrides_cells(self, statement: PastStatement) -> bool:
        """What only `%run` has made travels by value, so that running the file again does not outdate a client."""
        is_import = isinstance(statement.tree, ImportStatement)
        return not is_import and not self._bindings.keys().isdisjoint(statement.binds | statement.changed_names)

    def _executed(self) -> Iterator[PastStatement]:
        """Yields the top-level statements that have run, in order, and sets `running` to the current one."""
        file, line = _running_line(self.names)
        cells = past_cells(self.names)
        if cells is None:
            statements, self.running = _statements_before(_file_text(self.names), line, self.module == "__main__")
            yield from statements
            return
        errors = _errors_by_cell(self.names)
        latest = {cell.file: cell for cell in cells}
        running = latest.get(file) or latest.get("")  # the cells of `In` have no file
        for cell in cells:
            if cell.number in errors and not cell.file:
                yield from _of_failed_cell(cell.text, cell.number, errors[cell.number])
            elif cell.is_from_run_magic:
                yield from filter(self._overrides_cells, _statements_before(cell.text, _ALL_LINES, True)[0])
            elif cell is running:
                statements, self.running = _statements_before(cell.text, line, True)
                yield from statements
            else:
                yield from _statements_before(cell.text, _ALL_LINES, True)[0]


def texts_of(names: dict[str, Any]) -> list[str]:
    """Return the cells that have run with some globals, each once, or else the text of their script or module."""
    cells = past_cells(names)
    if cells is None:
        return [_file_text(names)]
    latest_first = dict.fromkeys(cell.text for cell in reversed(cells) if not is_foreign(cell.text))
    return list(reversed(latest_first))


def top_level_of(text: str, *, is_main: bool) -> list[ast.stmt]:
    """Return the statements of a text, also those in a magic such as `%%time`."""
    return [statement.tree for statement in _statements_before(text, _ALL_LINES, is_main)[0]]


def _running_line(names: dict[str, Any]) -> tuple[str, int]:
    """Return the file and the top-level line that some thread is running with these globals, or `_ALL_LINES`."""
    place = "", _ALL_LINES
    for innermost in innermost_frames().values():
        for frame in stack_from(innermost):  # the outermost counts, since a magic runs its own code inside the cell's
            if frame.f_globals is names and is_module_level(frame.f_code.co_name):
                place = frame.f_code.co_filename, frame.f_lineno
    return place


# By file: the spec of its module, which a reload replaces, and the text. An edit that was not loaded must not count.
_TEXTS: dict[str, tuple[Any, str]] = {}


def _file_text(names: dict[str, Any]) -> str:
    """Return the text of a script or module; "" if it has none."""
    file = str(names.get("__file__") or "")
    identity = names.get("__spec__") or names
    if file and (file not in _TEXTS or _TEXTS[file][0] is not identity):
        linecache.checkcache(file)
        _TEXTS[file] = identity, "".join(linecache.getlines(file, names))
    return _TEXTS[file][1] if file else ""


def _errors_by_cell(names: dict[str, Any]) -> dict[int, dict[str, Any]]:
    """Return the errors that IPython has kept, by the number of their cell."""
    with suppress(KeyError, AttributeError):  # it keeps them since version 9
        return dict(names["get_ipython"]().history_manager.exceptions)
    return {}


def _of_failed_cell(cell: str, number: int, error: dict[str, Any]) -> Sequence[PastStatement]:
    """Return the statements that ran before a cell failed. If the traceback does not tell, all are doubtful."""
    traceback = _COLOUR.sub("", "\n".join(error.get("traceback") or ()))
    # The lines of functions end with their names. The last match belongs to the error, earlier ones to its causes.
    lines = re.findall(rf"(?:In\s?\[{number}\], line |<ipython-input-{number}-\w+>:)(\d+)$", traceback, re.MULTILINE)
    if not lines:
        return [PastStatement(one.tree, is_doubtful=True) for one in _statements_before(cell, _ALL_LINES, True)[0]]
    return _statements_before(cell, int(lines[-1]), True, has_failed=True)[0]


@lru_cache(maxsize=4096)
def _statements_before(
    text: str, line: int, is_main: bool, has_failed: bool = False
) -> tuple[Sequence[PastStatement], PastStatement | None]:
    """Return the statements of a text that have ended when a line runs or fails, and the statement on that line."""
    ended: list[PastStatement] = []
    todo = list(reversed(body_of(text)))
    while todo:
        tree = todo.pop()
        if first_line(tree) > line:
            break
        holds_line = line <= (tree.end_lineno or 0)
        if (inner := python_in_magic(tree)) is not None:
            ended += [PastStatement(one.tree, has_failed) for one in _statements_before(inner, _ALL_LINES, True)[0]]
        elif isinstance(tree, ast.If) and has_no_effect(tree):  # `if __name__ == "__main__":`
            todo += reversed(tree.body) if is_main else ()
        elif isinstance(tree, ast.With | ast.AsyncWith):
            ended.append(_header_of(tree))
            todo += reversed(tree.body)
        elif not holds_line:
            ended += _one_name_each(tree)
        elif has_failed and isinstance(tree, ast.For | ast.While):  # nobody knows how often it has run
            return [*ended, PastStatement(tree, is_doubtful=True)], None
        elif block := _block_with(tree, line):
            ended += [_header_of(tree)] if isinstance(tree, ast.For) else []
            todo = list(reversed(block))
        else:
            return ended, PastStatement(tree)
    return ended, None


def _header_of(block: ast.With | ast.AsyncWith | ast.For) -> PastStatement:
    """Return a statement for the variables that a block sets in its first line. It cannot be run again."""
    targets = [block.target] if isinstance(block, ast.For) else [item.optional_vars for item in block.items]
    names = [name.id for name in name_nodes(*filter(None, targets))]
    return PastStatement(body_of(" = ".join([*names, "input()"]))[0])


def _one_name_each(tree: ast.stmt) -> list[PastStatement]:
    """Split `import a, b`, so that an import which is added to the line does not count as an edit of the others."""
    if isinstance(tree, ImportStatement):
        return [PastStatement(body_of(text)[0]) for text in single_imports(tree).values()]
    return [PastStatement(tree)]


def _block_with(tree: ast.stmt, line: int) -> list[ast.stmt]:
    """Return the branch or body of a compound statement that has a line; none for a definition."""
    if isinstance(tree, Function | ast.ClassDef):
        return []
    owners = [tree, *getattr(tree, "handlers", ()), *getattr(tree, "cases", ())]
    blocks = [getattr(owner, field, []) for owner in owners for field in ("body", "orelse", "finalbody")]
    return next((block for block in blocks if block and first_line(block[0]) <= line <= block[-1].end_lineno), [])
