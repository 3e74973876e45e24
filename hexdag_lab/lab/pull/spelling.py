"""Writes the classes in a parameter's value under names that are free in a file."""

from __future__ import annotations

import ast

from ...core.dag.code.source.pieces import Piece
from .cells import SourceCell
from .history import SettingValue, expression_value, import_piece
from .workspace import Workspace


def respelled(space: Workspace, file: str, value: SettingValue) -> SettingValue:
    """Return a value as a file can have it: `datetime.date(…)` or `date_(…)`, if `date` means something else there."""
    if not value.imports:
        return value
    spellings = {piece.name: _spelling(space, file, piece) for piece in value.imports}
    cell, text = SourceCell("", None, value.text), value.text
    names = [(cell.span(node), node.id) for node in cell.find(ast.Name) if node.id in spellings]
    for (start, end), name in sorted(names, reverse=True):
        text = text[:start] + spellings[name][0] + text[end:]
    imports = tuple(dict.fromkeys(piece for _, piece in spellings.values()))
    return expression_value(text)._replace(imports=imports, lacks=value.lacks)


def _spelling(space: Workspace, file: str, piece: Piece) -> tuple[str, Piece]:
    """Return an expression for what an import binds, and the import that it needs."""
    if _is_free(space, file, piece):
        return piece.name, piece
    kind, module, *_ = piece.text.split()
    whole = import_piece(f"import {module}")
    if _is_free(space, file, whole):
        return f"{module}.{piece.name}" if kind == "from" else module, whole
    alias = piece
    while not _is_free(space, file, alias):
        alias = import_piece(f"{piece.text.partition(' as ')[0]} as {alias.name}_")
    return alias.name, alias


def _is_free(space: Workspace, file: str, piece: Piece) -> bool:
    """Return whether neither the file nor the run's code gives the name of an import another meaning."""
    statements = space.project.statements(file)
    meanings = {statement.meaning(piece.name) for _, statement in statements if piece.name in statement.binds}
    pieces = (one for history in space.nodes.values() for one in history.last.code.pieces)
    meanings |= {one.identity for one in pieces if one.proposed and one.name == piece.name}
    return meanings <= {piece.identity} and piece.name not in space.nodes
