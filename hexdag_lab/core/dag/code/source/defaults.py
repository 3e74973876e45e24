"""The literal defaults of a function's text. A node's value for a parameter means the same as such a default."""

from __future__ import annotations

import ast
from collections.abc import Mapping
from contextlib import suppress

from hexdag_lab.core.dag.code.syntax import Function, body_of, name_nodes, with_replaced, written_defaults


def literal_defaults(function: Function) -> dict[str, ast.expr]:
    """Return the defaults that a node's values can take the place of, by parameter.

    There are none if the function calls itself, since those calls use the defaults and not the node's values."""
    defaults = written_defaults(function.args)
    mentions = [name for name in name_nodes(function) if name.id == function.name]
    is_variable = function.name in defaults or any(isinstance(name.ctx, ast.Store) for name in mentions)
    if mentions and not is_variable:
        return {}
    return {name: default for name, default in defaults.items() if default is not None and is_literal(default)}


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
    return with_replaced(text, {old: values[name] for name, old in defaults_of(text).items() if name in values})
