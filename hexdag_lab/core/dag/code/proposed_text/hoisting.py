"""Moves the imports with which a proposed function begins to the top of its text, so that a pull files them."""

from __future__ import annotations

import ast
from collections.abc import Collection, Mapping
from itertools import takewhile

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    body_of,
    lines_of,
    name_nodes,
    names_in,
    single_imports,
)

from .parsing import checked_tree
from .statements import BUILTINS


def with_imports_on_top(source: str, known: Mapping[GlobalName, Definition], nodes: Collection[str]) -> str:
    """Return a text whose functions no longer begin with imports, where that cannot change what a name means.

    Args:
        source: The text.
        known: The owner's definitions. An import stays inside if one of the owner's functions has it there, too.
        nodes: The names of the nodes.
    """
    body, lines, hoisted = checked_tree(source).body, lines_of(source), list[str]()
    if any(isinstance(part, ast.ImportFrom) and part.module == "__future__" for part in body):
        return source
    for function in reversed([part for part in body if isinstance(part, Function)]):
        code = function.body[1:] if ast.get_docstring(function) is not None else function.body
        leading = list(takewhile(lambda part: isinstance(part, ImportStatement), code[:-1]))
        movable = [part for part in leading if _is_movable(part, source, known, nodes)]
        for statement in reversed(movable):
            end = statement.end_lineno or 0
            while len(movable) == len(leading) and statement is movable[-1] and not lines[end].strip():
                end += 1
            del lines[statement.lineno - 1 : end]
            hoisted.insert(0, ast.unparse(statement))
    if not hoisted:
        return source
    gap = "\n" if isinstance(body[0], ImportStatement) else "\n\n\n"
    return "\n".join(dict.fromkeys(hoisted)) + gap + "".join(lines)


def _is_movable(
    statement: ast.stmt, source: str, known: Mapping[GlobalName, Definition], nodes: Collection[str]
) -> bool:
    """Whether an import can move to the top of the text without losing a comment or clashing with another name."""
    assert isinstance(statement, ImportStatement)
    own_lines = "".join(lines_of(source)[statement.lineno - 1 : statement.end_lineno])
    if own_lines.strip() != ast.get_source_segment(source, statement) or "#" in own_lines:
        return False
    text, own_modules = ast.unparse(statement), {package_of(module) for module, _ in known}
    if any(text in part.text for part in known.values() if part.kind in ("function", "class")):
        return False
    for name, single in single_imports(statement).items():
        root, package = package_of(name), package_of(single.split()[1])
        if not package or package in own_modules or root in BUILTINS or root in nodes:
            return False
        if any(part.name == root and part.text != single for part in known.values()):
            return False
        if _has_other_meaning(root, single, source):
            return False
    return True


def _has_other_meaning(name: str, single_import: str, source: str) -> bool:
    """Return whether a text binds a name in any other way than by one import, or reads it from outside."""
    tree = ast.Module(body_of(source), [])
    parts = list(ast.walk(tree))
    imports = (pair for part in parts if isinstance(part, ImportStatement) for pair in single_imports(part).items())
    if any(package_of(bound) == name and text != single_import for bound, text in imports):
        return True
    is_assigned = any(part.id == name and not isinstance(part.ctx, ast.Load) for part in name_nodes(tree))
    defined = {part.name for part in parts if isinstance(part, Function | ast.ClassDef)}
    defined |= {part.arg for part in parts if isinstance(part, ast.arg)}
    return is_assigned or name in defined or name in names_in(source).used
