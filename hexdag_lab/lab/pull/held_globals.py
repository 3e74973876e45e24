"""Merges the globals that a node reaches only through an object without source, as the `LIMIT` of an agent's tool."""

from __future__ import annotations

import ast
from itertools import pairwise

from hexdag_lab.core.dag.code.syntax import assigned
from hexdag_lab.core.dag.code_change import changed_names

from .agents import changed_statements
from .cells import Position
from .definitions import overwritten
from .history import NodeHistory, NodeRevision
from .prompts import replaced_strings
from .workspace import Workspace


def merge_held_globals(space: Workspace, history: NodeHistory, file: str) -> None:
    """Write the numbers among them. Name any other that a colleague has changed, since no text shows how."""
    pieces = history.last.code.pieces
    objects = [piece.name for piece in pieces if piece.lacks]
    if not objects or any(changed_statements(history, name) for name in objects):  # `merge_agent` has their source
        return
    merged = {piece.name for piece in pieces if not piece.lacks or any(replaced_strings(history, piece.name))}
    latest = {name: new for old, new in pairwise(history.states) for name in _changed_globals(old, new)}
    unlike_file = _changed_globals(history.given[-1], history.last) if history.given else set()
    for name in sorted(latest.keys() - merged):
        for place in space.project.defined(file, name)[-1:]:
            if _merge_constant(space, history, name, place):
                continue
            if name in unlike_file and latest[name].by_colleague:
                version = latest[name].version
                text = f"{version.by} has changed {name} in v{version.number}, but the run has no source for it"
                space.leave_unwritten(history.name, f"{text}, so it stays as it is in {file}. Ask them for the edit")


def _changed_globals(old: NodeRevision, new: NodeRevision) -> set[str]:
    return {name.rpartition(".")[2] for name in changed_names(old.spec.code, new.spec.code)}


def _merge_constant(space: Workspace, history: NodeHistory, name: str, place: Position) -> bool:
    """Replace a value that the run has had by its latest. Return whether the file has that now."""
    value = assigned(place.node)
    wanted = _held_texts(history.last, name)
    if value is None or len(wanted) != 1:
        return False
    [text] = wanted
    if ast.unparse(value) == text:
        return True
    if not any(ast.unparse(value) in _held_texts(state, name) for state in history.states):
        return False
    space.project = overwritten(space.project, place, f"{name} = {text}")
    space.taken.add(history.last.version.number)
    return True


def _held_texts(revision: NodeRevision, name: str) -> set[str]:
    """Return the numbers that a revision holds under a name. A string may be cut or masked there."""
    held = revision.spec.source.held if revision.spec.source else ()
    return {literal for value in held if value.name == name and (literal := _as_number(value.text))}


def _as_number(text: str) -> str:
    try:
        value = ast.literal_eval(text)
    except SyntaxError, ValueError:
        return ""
    return repr(value) if type(value) in (bool, int, float) else ""
