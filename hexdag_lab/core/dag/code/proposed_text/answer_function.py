"""Finds the function of an answer in the code that a model has tried."""

from __future__ import annotations

import ast

from hexdag_lab.core.dag.code.slicing import leading_to
from hexdag_lab.core.dag.code.syntax import first_line, lines_of, tree_or_none

from .parsing import TextParam, parameters_of


def function_in(code: str, name: str) -> str | None:
    """Return the function `name` of a try, with the imports, helpers and constants that it uses; None if it has none.

    Models print and call their function in the try that defines it. Those lines are left out.
    """
    tree = tree_or_none(code)
    if tree is None or _definition(tree, name) is None:
        return None
    # A function reads its globals when it is called, so slice the try as if it ended with that call.
    statements = [*tree.body, ast.parse(f"{name}()").body[0]]
    needed = leading_to(statements, len(tree.body)) - {len(tree.body)}
    lines = lines_of(code)
    texts = [_text_of(statements[place], lines) for place in sorted(needed)]
    return "".join(texts).strip() + "\n"


def parameters_in(source: str, name: str) -> list[TextParam]:
    """Return the parameters of the function `name` that a text defines."""
    tree = tree_or_none(source)
    function = None if tree is None else _definition(tree, name)
    return [] if function is None else parameters_of(function.args)


def _definition(tree: ast.Module, name: str) -> ast.FunctionDef | None:
    functions = (part for part in reversed(tree.body) if isinstance(part, ast.FunctionDef))
    return next((function for function in functions if function.name == name), None)


def _text_of(statement: ast.stmt, lines: list[str]) -> str:
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return "\n\n" + "".join(lines[first_line(statement) - 1 : statement.end_lineno]).rstrip() + "\n"
    return ast.unparse(statement) + "\n"
