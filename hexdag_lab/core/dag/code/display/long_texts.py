"""Gives a prompt its lines back. A client's statements are stored as `ast.unparse` writes them, with `\\n`."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from hexdag_lab.core.dag.code.source.literals import quoted
from hexdag_lab.core.dag.code.syntax import body_of, with_replaced


def with_texts_on_lines(code: str) -> str:
    """Return some code with each string of several lines written on as many."""
    if "\\n" not in code:
        return code
    statements = body_of(code)
    literals = {text: _literal(text) for statement in statements for text in _strings_in(statement)}
    rewritten = with_replaced(code, {text: literal for text, literal in literals.items() if "\n" in literal})
    is_same_code = list(map(ast.dump, body_of(rewritten))) == list(map(ast.dump, statements))
    return rewritten if is_same_code else code  # a voter must see what runs


def _strings_in(node: ast.AST) -> Iterator[ast.Constant | ast.JoinedStr]:
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.Constant | ast.JoinedStr):
            yield from _strings_in(child)
        elif child.lineno == child.end_lineno:  # a docstring has its lines already
            yield child


def _literal(text: ast.Constant | ast.JoinedStr) -> str:
    if isinstance(text, ast.Constant):
        return quoted(text.value) if isinstance(text.value, str) else ""
    return "f" + quoted("".join(map(_part_of_f_string, text.values)))


def _part_of_f_string(part: ast.expr) -> str:
    if isinstance(part, ast.Constant):
        return str(part.value).replace("{", "{{").replace("}", "}}")
    return ast.unparse(part)
