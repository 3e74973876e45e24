"""The code that must stay although it stands in a cell or module that may change, such as a custom metric."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement

Bodies = Mapping[str, Sequence[ast.stmt]]
"""The top-level statements of each module by its path, and those of the file as ""."""


class FrozenBody(NamedTuple):
    """The lines with which a function, or the top level of a file (""), must begin, or which are all of it."""

    file: str
    function: str
    lines: tuple[str, ...]
    is_whole: bool
    why: str


def freeze_body(bodies: Bodies, file: str, function: str, why: str, last: ast.stmt | None = None) -> FrozenBody:
    """Freeze a function, or its beginning through the statement `last`."""
    lines = []
    for node, line in _lines_of(bodies[file], function):
        lines.append(line)
        if node is last:
            break
    return FrozenBody(file, function, tuple(lines), last is None, why)


def check_frozen(frozen: Iterable[FrozenBody], bodies: Bodies) -> None:
    """Raise `SchemaError` if frozen code has changed."""
    for body in frozen:
        lines = tuple(line for _, line in _lines_of(bodies[body.file], body.function))
        if (lines if body.is_whole else lines[: len(body.lines)]) != body.lines:
            what = f"{body.function}()" if body.function else f"the code of {body.file or 'the file'}"
            until = "" if body.is_whole else f" down to `{body.lines[-1][:100]}`"
            raise SchemaError(f"{what} may not change{until}, because {body.why}; keep it as it is")


def functions_in(body: Sequence[ast.stmt], prefix: str = "") -> Iterator[tuple[str, Function]]:
    """Yield the functions that some statements define, at any depth, each with its qualified name."""
    for node in statements_within(body):
        if isinstance(node, Function):
            yield prefix + node.name, node
        if isinstance(node, Function | ast.ClassDef):
            yield from functions_in(node.body, f"{prefix}{node.name}.")


def statements_within(body: Iterable[ast.AST]) -> Iterator[ast.stmt]:
    """Yield some statements and those in their blocks, but not those in their functions and classes."""
    for node in body:
        if isinstance(node, ast.stmt):
            yield node
        if not isinstance(node, Function | ast.ClassDef | ast.expr):
            yield from statements_within(ast.iter_child_nodes(node))


def statement_at(body: Sequence[ast.stmt], line: int) -> ast.stmt | None:
    """Return the innermost of some statements that has a line."""
    around = [node for node in statements_within(body) if node.lineno <= line <= (node.end_lineno or 0)]
    return around[-1] if around else None


def _lines_of(body: Sequence[ast.stmt], function: str) -> Iterator[tuple[ast.stmt, str]]:
    """Of a compound statement, only its first line. Imports and definitions may be added anywhere."""
    if not function:
        for node in statements_within(body):
            if not isinstance(node, ImportStatement | Function | ast.ClassDef):
                yield node, ast.unparse(node).partition("\n")[0]
        return
    for name, definition in functions_in(body):
        if name == function:
            yield definition, " ".join(map(ast.unparse, [*definition.decorator_list, definition.args]))
            yield from _lines_of(definition.body, "")
