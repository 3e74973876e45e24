"""The two nodes that run an agent's code inside the sandbox. Only `scratch` uses them."""

from __future__ import annotations

import ast
import linecache
from typing import Any

from hexdag_lab.serialization.picture import Picture

FILE = "<code>"


def run_cell(source: str, inputs: dict[str, Any]) -> None:
    """Run a text like a notebook's cell, and print the value of its last line."""
    tree = _parse(source)
    last_line = tree.body.pop() if tree.body and isinstance(tree.body[-1], ast.Expr) else None
    variables = {"__name__": "__main__", **inputs}
    exec(compile(tree, FILE, "exec"), variables)
    if isinstance(last_line, ast.Expr):
        value = eval(compile(ast.Expression(last_line.value), FILE, "eval"), variables)
        if value is not None:
            print(repr(value))


def call_function(source: str, name: str, inputs: dict[str, Any]) -> Any:
    """Call the function that a text defines. The inputs exist only as its parameters."""
    variables: dict[str, Any] = {"__name__": "answer"}
    exec(compile(_parse(source), FILE, "exec"), variables)
    return as_result(variables[name](**inputs))


def as_result(value: Any) -> Any:
    """Return a value in a form that can leave the sandbox."""
    if type(value).__module__.startswith("matplotlib."):
        return Picture.from_figure(value)
    if type(value) is dict:
        return {key: as_result(item) for key, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(map(as_result, value))
    return value


def _parse(source: str) -> ast.Module:
    linecache.cache[FILE] = (len(source), None, source.splitlines(keepends=True), FILE)  # for tracebacks
    return ast.parse(source, FILE)
