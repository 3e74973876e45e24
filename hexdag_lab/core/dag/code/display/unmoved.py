"""Keeps code that nobody has touched in its place in a diff.

The order of a node's definitions follows their use, and that of a client's statements follows the order in which cells
ran. Neither is an edit, so the old side is put into the order of the new one.
"""

from __future__ import annotations

import ast
from collections.abc import Hashable, Iterable

from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName
from hexdag_lab.core.dag.code.syntax import body_of, first_line

from .exported_clients import is_client, runnable_text

_DEFINING = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef, ast.Import, ast.ImportFrom)


def in_new_order(old: dict[GlobalName, Definition], new: dict[GlobalName, Definition]) -> dict[GlobalName, Definition]:
    """Return the old definitions of a node in the order of the new ones."""
    return {place: _client_in_new_order(old[place], new.get(place)) for place in _sorted_like(old, new)}


def _sorted_like[Key: Hashable](old: Iterable[Key], new: Iterable[Key]) -> list[Key]:
    """Sort `old` like `new`. What `new` lacks stays behind its predecessor."""
    position_in_new = {key: position for position, key in enumerate(new)}
    ranks = {}
    position = -1
    for key in old:
        position = position_in_new.get(key, position)
        ranks[key] = position
    return sorted(ranks, key=ranks.__getitem__)


def _client_in_new_order(old: Definition, new: Definition | None) -> Definition:
    """Move the definitions and imports among a client's statements. The order of the others may matter, so it stays."""
    if new is None or old.text == new.text or not (is_client(old) and is_client(new)):
        return old
    old_statements, new_statements = _statements_of(old), _statements_of(new)
    order = _sorted_like(old_statements, new_statements)
    if _without_definitions(order) != _without_definitions(old_statements) or order == list(old_statements):
        return old
    placeholder = old.text.partition("\n")[0]
    comment = [f"# {line}" for key in order for line in old_statements[key]]
    return old._replace(text="\n".join([placeholder, *comment]))


def _statements_of(client: Definition) -> dict[tuple[bool, str, int], list[str]]:
    """Return the lines of each statement, by whether it only defines something, what it binds, and a count."""
    text = runnable_text(client)
    body = body_of(text)
    lines = text.split("\n")
    starts = [0, *(first_line(statement) - 1 for statement in body[1:]), len(lines)]
    statements: dict[tuple[bool, str, int], list[str]] = {}
    for index, statement in enumerate(body):
        name = _name_of(statement)
        count = sum(key[1] == name for key in statements)
        statements[isinstance(statement, _DEFINING), name, count] = lines[starts[index] : starts[index + 1]]
    return statements


def _name_of(statement: ast.stmt) -> str:
    """Return what identifies a statement through an edit."""
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return statement.name
    if isinstance(statement, ast.Assign):
        return ast.unparse(statement.targets[0])
    return ast.unparse(statement)


def _without_definitions(keys: Iterable[tuple[bool, str, int]]) -> list[tuple[bool, str, int]]:
    return [key for key in keys if not key[0]]
