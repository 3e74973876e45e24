"""Merges a person's edit of the statements that make a global agent, such as its `create_agent(…)` and its tools.

A node's source has these statements without their layout, and not as pieces, so `Helpers` cannot compare them.

A queue has no source for an agent that is a plain object, as in the OpenAI Agents SDK. For such an agent, a pull writes
an edited string, or a number that one of its tools uses. A warning names any other edit.
"""

from __future__ import annotations

import ast

from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.code.display.exported_clients import is_client, runnable_text
from hexdag_lab.core.dag.code.proposed_text.statements import BUILTINS
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import ImportStatement, body_of, bound_by, global_names
from hexdag_lab.core.studies.node_prompts import replace_strings, strings_in

from .cells import Position
from .definitions import check_order, overwritten, remarks_in
from .history import NodeHistory, NodeRevision
from .project import MergeConflict, Project, Unwritable
from .workspace import Workspace


def merge_agent(space: Workspace, history: NodeHistory, agent: str, file: str) -> None:
    """Write all changed statements of an agent, or none of them and a note that says so."""
    changed = changed_statements(history, agent)
    wanted = _statements_of(history.last, agent)
    outdated = changed.difference(wanted)
    project = space.project
    try:
        for text in filter(changed.__contains__, wanted):
            project = _with_statement(project, file, text, outdated)
    except (MergeConflict, Unwritable) as problem:
        text = f"{agent} stays as it is in {file}, and differs from v{history.last.version.number}: {problem}"
        space.leave_unwritten(history.name, f"{text}. To take that version, copy it from run.code()")
        return
    if project is not space.project:
        space.project = project
        space.taken.add(history.last.version.number)


def changed_statements(history: NodeHistory, agent: str) -> set[str]:
    """Return the statements that some versions of an agent have, and others lack."""
    versions = [set(statements) for state in history.states if (statements := _statements_of(state, agent))]
    return set.union(*versions) - set.intersection(*versions) if versions else set()


def _statements_of(revision: NodeRevision, agent: str) -> list[str]:
    parts = revision.spec.source.definitions if revision.spec.source else ()
    texts = [runnable_text(part) for part in parts if part.name == agent and is_client(part)]
    statements = [statement for text in texts for statement in body_of(text)]
    return [ast.unparse(statement) for statement in statements if not isinstance(statement, ImportStatement)]


def _with_statement(project: Project, file: str, wanted: str, outdated: set[str]) -> Project:
    """Return a project that has a statement in place of an outdated one. Raises `Unwritable`, `MergeConflict`."""
    names = bound_by(body_of(wanted)[0])
    # A kernel's cells include all that it has run, so only the last definition counts.
    places = project.defined(file, names[0])[-1:] if names else [place for place, _ in project.statements(file)]
    if wanted in map(_as_stored, places):
        return project
    old = [place for place in places if _as_stored(place) in outdated]
    for place in reversed(old):
        if (text := _with_strings_of(place, wanted)) is not None:
            return project.replaced(place, text)
    if not names or not old:
        raise Unwritable(f"it lacks `{wanted.splitlines()[0]}`")
    [place] = old
    if HIDDEN in wanted or any(remark.startswith("#") for remark in remarks_in(place.text)):
        raise Unwritable(f"{names[0]} would lose its key or its comments")
    for name in sorted(global_names(wanted) - global_names(place.text) - BUILTINS):
        if not project.bound(place.cell.file, name):
            raise Unwritable(f"it lacks {name}")
    project = overwritten(project, place, wanted)
    check_order(project, project.defined(file, names[0])[-1])
    return project


def _as_stored(place: Position) -> str:
    return masked_code(ast.unparse(place.node))


def _with_strings_of(place: Position, wanted: str) -> str | None:
    """Return a statement in the user's layout with the strings of `wanted`; None if more than these differ."""
    pairs = zip(strings_in(_as_stored(place)), strings_in(wanted), strict=False)
    text = replace_strings(place.text, {old: new for old, new in pairs if old != new})
    statements = [masked_code(ast.unparse(statement)) for statement in body_of(text)]
    return text if statements == [wanted] else None
