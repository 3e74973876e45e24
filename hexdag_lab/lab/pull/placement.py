"""Chooses where a new node stands in a file."""

from __future__ import annotations

from collections.abc import Iterator

from ...core.dag.code.syntax import global_names, tree_bytes
from .cells import Position, SourceCell
from .history import NodeHistory
from .workspace import Workspace


def insert_node(space: Workspace, history: NodeHistory, file: str, text: str) -> None:
    """Put a new node above its first consumer in a notebook, or else above the graph, or else after the last node."""
    project, graph = space.project, space.sites.graph
    cells = project.files[file]
    graph = graph if graph is not None and graph.cell.file == file else None

    def order(place: Position) -> tuple[int, int]:
        return cells.index(place.cell), place.top.lineno

    if cells[0].in_notebook and not project.executed:
        needs = [place for place in _needs(space, history, file, text) if place.cell.file == file]
        start = max(map(order, needs), default=(0, 0))
        users = [place for place in _users(space, history, file) if place.cell.file == file and order(place) > start]
        if (first := min(users, key=order, default=None)) and (graph is None or order(first) < order(graph)):
            _above(space, first, text, own_cell=order(first)[0] > start[0])
            return
    if graph is not None:
        _above(space, graph, text, own_cell=graph.top is graph.cell.tree.body[0])
    else:
        space.project = project.appended(_last_with_nodes(cells), text)


def _above(space: Workspace, place: Position, text: str, *, own_cell: bool) -> None:
    project = space.project
    cells = project.files[place.cell.file]
    index = cells.index(place.cell)
    space.project = project.appended(cells[index - 1], text) if own_cell and index else project.inserted(place, text)


def _last_with_nodes(cells: list[SourceCell]) -> SourceCell:
    making = [cell for cell in cells if cell.decorated or cell.calls.keys() & {"as_node", "sweep", "NodeSpec"}]
    return (making or cells)[-1]


def _needs(space: Workspace, history: NodeHistory, file: str, text: str) -> Iterator[Position]:
    """The nodes and definitions that a node uses. They come first, as a live notebook runs a node with its cell."""
    project, pieces = space.project, history.last.code.pieces
    yield from (site.place for up in history.upstreams if (site := space.sites.get(up)))
    texts = (text, *(value.text for value in history.last.settings.values()))
    for name in {piece.name for piece in pieces}.union(*map(global_names, texts)):
        yield from project.bound(file, name)
    statements = {piece.identity for piece in pieces if piece.kind == "statement"}
    for cell in project.files[file] if statements else ():
        yield from (cell.place(top) for top in cell.tree.body if tree_bytes(top) in statements)


def _users(space: Workspace, history: NodeHistory, file: str) -> Iterator[Position]:
    """The nodes below a node, and a `wait()` that follows the last node in its cell."""
    below = history.last.version.dag.below(history.name)
    yield from (site.place for name in below if (site := space.sites.get(name)))
    cell = _last_with_nodes(space.project.files[file])
    end = max((function.end_lineno or 0 for function in cell.decorated), default=0)
    yield from (cell.place(call) for call in cell.calls.get("wait", ()) if call.lineno > end)
