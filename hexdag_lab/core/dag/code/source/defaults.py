"""The literal defaults of a function's text. A node's value for a parameter means the same as such a default."""

from __future__ import annotations

import ast
from collections.abc import Mapping
from contextlib import suppress

from ..syntax import Function, body_of, lines_of, written_defaults


def literal_defaults(function: Function) -> dict[str, ast.expr]:
    """Return the defaults that a node's values can take the place of, by parameter.

    There are none if the function calls itself, since those calls use the defaults and not the node's values."""
    if any(isinstance(part, ast.Name) and part.id == function.name for part in ast.walk(function)):
        parameters = written_defaults(function.args)
        if function.name not in parameters and not _assigns(function, function.name):
            return {}
    defaults = written_defaults(function.args)
    return {name: default for name, default in defaults.items() if default is not None and is_literal(default)}


def _assigns(function: Function, name: str) -> bool:
    names = (part for part in ast.walk(function) if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store))
    return any(part.id == name for part in names)


def is_literal(expression: ast.expr | str) -> bool:
    """Return whether an expression spells out plain data, without any name."""
    with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
        ast.literal_eval(expression)
        return True
    return False


def defaults_of(text: str) -> dict[str, ast.expr]:
    """Return the `literal_defaults` of a text that is one function; none for any other text."""
    match body_of(text):
        case [ast.FunctionDef() | ast.AsyncFunctionDef() as function]:
            return literal_defaults(function)
    return {}


def with_defaults(text: str, values: Mapping[str, str]) -> str:
    """Return a function's text with other expressions for those of its literal defaults that `values` names."""
    lines = [line.encode("utf-8", "surrogatepass") for line in lines_of(text)]  # columns count bytes
    for name, old in reversed(defaults_of(text).items()):
        if name in values:
            first, last = old.lineno - 1, (old.end_lineno or 1) - 1
            new = values[name].encode("utf-8", "surrogatepass")
            lines[first : last + 1] = [lines[first][: old.col_offset] + new + lines[last][old.end_col_offset :]]
    return b"".join(lines).decode("utf-8", "surrogatepass")
