"""Sets aside the cells in which the owner has written ideas for a study.

They stand below the graph, and the user may delete them. So a pull writes what an approved idea needs into the graph's
own cells, as if these cells were gone, and leaves them as they are.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from .cells import SourceCell
from .history import NodeHistory
from .project import Project

_MAKE_NODES = frozenset({"as_node", "sweep", "NodeSpec", "of"})


def without_study_cells(project: Project, nodes: Mapping[str, NodeHistory]) -> Project:
    """Return a project without a study's cells. The imports that these use still count as used."""
    notebook = project.saved if project.executed else tuple(cell for cell in project.cells if cell.in_notebook)
    aside = list(_study_cells(Project(notebook), nodes))
    texts = [cell.text.rstrip() for cell in aside]
    if project.executed:
        cells = tuple(cell for cell in project.cells if cell.text.rstrip() not in texts)
    else:
        cells = tuple(cell for cell in project.cells if cell not in aside)
    return replace(project, cells=cells, unexecuted="\n".join([project.unexecuted, *texts]))


def with_cells_again(project: Project, aside: Iterable[SourceCell]) -> Project:
    """Return a project with the cells that were set aside, each above the cell that followed it."""
    cells = list(project.cells)
    for cell in aside:
        siblings = [index for index, other in enumerate(cells) if other.file == cell.file]
        below = (index for index in siblings if (cells[index].index or 0) > (cell.index or 0))
        cells.insert(next(below, siblings[-1] + 1), cell)
    return replace(project, cells=tuple(cells))


def _study_cells(notebook: Project, nodes: Mapping[str, NodeHistory]) -> Iterator[SourceCell]:
    """Yield the cells below the graph that define ideas, or nothing of the run but what an idea has brought."""
    cells, ideas = notebook.cells, _idea_names(notebook.cells)
    functions, helpers = _owners_names(nodes)
    owners = functions | helpers
    pieces = [piece for history in nodes.values() for piece in history.last.code.pieces]
    used = owners | nodes.keys() | {piece.name for piece in pieces}
    approved = {piece.identity for piece in pieces} | {node.last.code.function.identity for node in nodes.values()}
    start = _end_of_graph(cells, nodes, functions, ideas)
    above = {name for cell in cells[:start] for name in cell.bindings}
    for cell in cells[start:]:
        names = cell.bindings.keys() & used
        is_approved = all(approved & notebook.identities(cell.bindings[name][-1], name) for name in names)
        is_for_ideas = bool(cell.bindings.keys() & ideas) or (bool(names - owners) and is_approved)
        if is_for_ideas and names & owners <= above and _MAKE_NODES.isdisjoint(cell.calls):
            yield cell
        else:
            above |= cell.bindings.keys()


def _owners_names(nodes: Mapping[str, NodeHistory]) -> tuple[set[str], set[str]]:
    """Return the names of the nodes' functions as the file last had them, and those of all that they use."""
    functions, helpers = set[str](), set[str]()
    for history in nodes.values():
        for state in history.given[-1:]:
            functions.add(state.code.function.name)
            helpers.update(piece.name for piece in state.code.pieces)
    return functions, helpers


def _end_of_graph(
    cells: Sequence[SourceCell], nodes: Mapping[str, NodeHistory], functions: set[str], ideas: set[str]
) -> int:
    """Return the number of cells up to the last node that stands above the study, or that a pull writes.

    Without a study, all cells belong to the graph."""
    study = next((count for count, cell in enumerate(cells, 1) if _submitted(cell) or "improve" in cell.calls), 0)
    if not study:
        return len(cells)
    changed = [history for history in nodes.values() if not history.last.in_file]
    written = {name for history in changed for name in (history.name, history.last.code.function.name)}
    end, seen = 0, set[str]()
    for count, cell in enumerate(cells, 1):
        names = cell.bindings.keys() - seen
        seen |= names
        is_owners = bool(names & functions) and (count <= study or bool(names & written))
        is_pulled = bool(names & written) and ideas.isdisjoint(cell.bindings)
        if is_owners or is_pulled:
            end = count
    return end or len(cells)


def _idea_names(cells: Sequence[SourceCell]) -> set[str]:
    """Return the names of the functions and texts that are submitted."""
    arguments = (argument for cell in cells for argument in _submitted(cell))
    return {node.id for argument in arguments for node in ast.walk(argument) if isinstance(node, ast.Name)}


def _submitted(cell: SourceCell) -> list[ast.expr]:
    """Return the `code=` of each `submit` in a cell."""
    keywords = (keyword for call in cell.calls.get("submit", ()) for keyword in call.keywords)
    return [keyword.value for keyword in keywords if keyword.arg == "code"]
