"""Removes the imports that only the code replaced by a pull has used. In doubt, an import stays."""

from __future__ import annotations

import ast
import re
from collections.abc import Container
from pathlib import PurePath

from ...core.dag.code.syntax import bound_by
from . import syntax
from .cells import Position
from .project import Project


def without_unused_imports(before: Project, project: Project, wanted: Container[tuple[str, str]]) -> Project:
    """Return a project without the imports that were used `before`, and are not now.

    `wanted` has the names that the run still uses, each with its file. Notebooks keep their imports, because
    unsaved cells may need them. So does `__init__.py`, which imports for others."""
    for file, [cell, *_] in project.files.items():
        if cell.in_notebook or cell in before.cells or PurePath(file).name == "__init__.py":
            continue
        for name in cell.bindings:
            [place, *others] = project.bound(file, name)
            is_candidate = not others and _is_plain_import(place) and (file, name) not in wanted
            if is_candidate and before.reads(file, name) and not _is_mentioned(project, place, name):
                project = without_import(project, place, name)
    return project


def without_import(project: Project, place: Position, name: str) -> Project:
    """Return a project in which an import statement no longer binds a name."""
    assert isinstance(place.node, ast.Import | ast.ImportFrom)
    if len(place.node.names) == 1:
        return project.without(place)
    return project.replaced(place, syntax.without_import(place.text, bound_by(place.node).index(name)))


def _is_plain_import(place: Position) -> bool:
    """Whether a statement is an import on lines of its own, without a condition or a comment such as `noqa`."""
    node = place.node
    lines = "".join(place.cell.lines[node.lineno - 1 : node.end_lineno])
    return isinstance(node, ast.Import | ast.ImportFrom) and node is place.top and not re.search("[#;]", lines)


def _is_mentioned(project: Project, place: Position, name: str) -> bool:
    """Whether a name stands elsewhere in its file, also in a string, or in another file that may take it from there."""
    cell, word, module = place.cell, rf"\b{re.escape(name)}\b", re.escape(PurePath(place.cell.file).stem)
    rest = cell.text
    for statement in reversed(cell.tree.body):
        if isinstance(statement, ast.Import | ast.ImportFrom):
            start, end = cell.span(statement)
            rest = rest[:start] + rest[end:]
    others = ("\n".join(one.text for one in cells) for file, cells in project.files.items() if file != cell.file)
    users = (text for text in others if re.search(rf"\b{module}\b", text))
    return any(re.search(word, text) for text in (rest, *users))
