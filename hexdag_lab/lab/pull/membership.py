"""Adds nodes to a project and its `Dag.of(…)`, and removes them."""

from __future__ import annotations

import ast
import keyword
import re
from collections.abc import Iterator

from hexdag_lab.core.dag.code.proposed_text.statements import BUILTINS
from hexdag_lab.core.dag.code.source.literals import quoted
from hexdag_lab.core.dag.code.source.pieces import Piece
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code.syntax import Function, bound_by, global_names, tree_bytes
from hexdag_lab.core.dag.tasks import is_task

from . import syntax
from .cells import Position, SourceCell
from .definitions import decorated, renamed
from .functions import check_writable
from .helpers import without_import
from .history import NodeHistory
from .project import MergeConflict, Unwritable, node_decorator, only
from .settings import INPUTS, editable, task_call
from .sites import NodeSite, is_dag, whole_node
from .workspace import Workspace


def define(space: Workspace, history: NodeHistory, file: str) -> None:
    """Write a new node into a file, without its settings and helpers."""
    name, function = history.name, history.last.code.function
    variable = re.sub(r"\W|^(?=\d)", "_", name) + "_" * (keyword.iskeyword(name) or name in BUILTINS)
    if is_task(history.last.spec):
        while space.project.bound(file, variable):  # a model has chosen the title, and nothing needs the variable
            variable += "_"
        insert_node(space, history, file, f"{variable} = {task_call(space, file, name, dict(history.last.settings))}")
        return
    check_writable(function)
    found = space.project.defined(file, function.name) if function.name else []
    is_there = bool(found) and function.identity in space.project.identities(found[-1], "")
    needs_call = INPUTS in history.last.settings and not found  # `@hx.node` cannot say `inputs=`
    is_own = found or is_text(history.last.spec) or function.name in (name, variable)
    if function.name and is_own and not (is_there or needs_call):
        options = "" if variable == name else f"(name={quoted(name)})"
        own = function._replace(text=renamed(function.text, variable))
        _check_free(space, file, variable)
        insert_node(space, history, file, decorated(own, [space.spelled("node", file) + options]).text)
        return
    if variable in global_names(function.name or function.text):  # as in `mean = NodeSpec("mean", mean)`
        variable += "_node"
    _check_free(space, file, variable)
    if is_there and node_decorator(found[-1].node):
        insert_node(space, history, file, f"{variable} = {function.name}.as_node({quoted(name)})")
        return
    call = f"{space.spelled('NodeSpec', file)}({quoted(name)}, {function.name or function.text})"
    above = f"{function.text}\n\n\n" if function.name and not is_there else ""
    insert_node(space, history, file, f"{above}{variable} = {call}")


def _check_free(space: Workspace, file: str, name: str) -> None:
    if found := space.project.bound(file, name):
        raise MergeConflict(f"{name} is a new node of the run, but means something else in {found[0].where}; rename it")


def enlist(space: Workspace, name: str) -> bool:
    """Make a node part of the file's graph. Returns whether it was not."""
    site, graph = space.sites.get(name), space.sites.graph
    assert site is not None
    if graph is None:
        is_plain = site.kind == "plain" and site.place.cell.in_notebook and not _mentions(space, site)
        return is_plain and bool(editable(space, name))
    if site.variable is None or any(not _is_elsewhere(space, place, site) for place in _mentions(space, site)):
        return False
    [variable, *_], file = bound_by(site.variable.node), site.variable.cell.file
    if file != graph.cell.file and site.variable not in space.project.defined(graph.cell.file, variable):
        variable = _imported(space, graph, file, variable)
        graph = space.sites.graph
        assert graph is not None
    elif file == graph.cell.file:
        cells = space.project.cells
        if (cells.index(site.variable.cell), site.variable.top.lineno) > (cells.index(graph.cell), graph.top.lineno):
            raise MergeConflict(f"{name} is defined in {site.variable.where}, after the graph; move it up")
    space.project = space.project.replaced(graph, syntax.with_argument(graph.text, variable))
    return True


def enlist_in_executed(space: Workspace, name: str) -> str:
    """Add a node to the graph that a kernel has built last, and return a note for the user.

    A live notebook needs no list of its nodes, but a queue gets only those that its cell names."""
    site = space.sites.get(name)
    calls = (cell.place(call) for cell in space.project.cells for call in cell.calls.get("of", ()) if is_dag(call))
    graphs = [place for place in calls if space.nodes.keys() & set(global_names(place.text))]
    if site is None or site.variable is None or not graphs:
        return f"Add {name} to the graph that you give to the queue."
    [variable, *_] = bound_by(site.variable.node)
    if variable not in global_names(graphs[-1].text):
        space.project = space.project.replaced(graphs[-1], syntax.with_argument(graphs[-1].text, variable))
    # The order in which cells ran says little about where they stand.
    return f"Keep the cell that defines {variable} above the one with the graph."


def _imported(space: Workspace, graph: Position, file: str, name: str) -> str:
    """Return how the graph's file refers to a name of another file, which it imports like that file's other names."""
    project, here = space.project, graph.cell.file
    for cell in project.files[here]:
        for node in cell.find(ast.Attribute):
            if any(place.cell.file == file for place in project.meaning(here, node)):
                return f"{ast.unparse(node.value)}.{name}"
        for statement in cell.find(ast.ImportFrom):
            module = "." * statement.level + (statement.module or "")
            if project.file_of(module, here) == file:
                _check_free(space, here, name)
                space.project = project.with_import(graph, f"from {module} import {name}")
                return name
    raise Unwritable(f"{here} does not import {file}, where its helpers are; import it")


def _mentions(space: Workspace, site: NodeSite) -> list[Position]:
    """Return the expressions that use a node as a node: not to call it, nor to make others of it."""
    if site.variable is None:
        return [whole_node(site.place)]
    found = []
    for place in space.project.uses(site.variable):
        parent = place.cell.parents[place.node]
        is_function = isinstance(parent, ast.Call) and (
            parent.func is place.node or ast.unparse(parent.func).endswith("NodeSpec")
        )
        if not is_function and getattr(parent, "attr", "") not in ("as_node", "sweep", "__wrapped__"):
            found.append(whole_node(place))
    return found


def _is_elsewhere(space: Workspace, place: Position, site: NodeSite) -> bool:
    """Whether a mention has nothing to do with the graph, such as one in a test."""
    graph = space.sites.graph
    return place.cell.file not in (site.place.cell.file, graph and graph.cell.file)


def is_listed(space: Workspace, site: NodeSite) -> bool:
    """Whether running the file would make a node part of the graph."""
    if space.sites.graph is None and site.kind != "plain":
        return True
    return any(not _is_elsewhere(space, place, site) for place in _mentions(space, site))


def remove(space: Workspace, name: str) -> None:
    """Take a node out of the file's graph, and delete its definition unless other code uses it."""
    if space.sites.one(name).kind == "sweep":
        editable(space, name)
    while (site := space.sites.get(name)) is not None:
        mentions = [place for place in _mentions(space, site) if not _is_elsewhere(space, place, site)]
        if not mentions:
            break
        _unlist(space, mentions[0])
    if site is None or site.variable is None or any(space.project.uses(site.variable)):
        return
    [variable, *_], file = bound_by(site.variable.node), site.variable.cell.file
    for other in [one for one in space.project.files if one != file]:
        _unimport(space, other, variable, file)
    space.project = space.project.without(only(space.project.bound(file, variable), variable))


def _unlist(space: Workspace, mention: Position) -> None:
    """Remove one mention of a node from its list or `Dag.of(…)`. Any other use has to be removed by hand."""
    cell, parent = mention.cell, mention.cell.parents[mention.node]
    is_graph = isinstance(parent, ast.Call) and ast.unparse(parent.func).endswith("Dag.of")
    if isinstance(parent, ast.Expr):
        space.project = space.project.without(cell.place(parent))
    elif isinstance(parent, ast.List | ast.Tuple | ast.Set) or (is_graph and isinstance(parent, ast.Call)):
        items: list[ast.expr | ast.stmt] = list(parent.args if isinstance(parent, ast.Call) else parent.elts)
        listing = cell.place(parent)
        space.project = space.project.replaced(listing, syntax.without_item(listing.text, items.index(mention.node)))
    else:
        raise Unwritable(f"the run no longer has it, but {mention.where} uses it; remove it there")


def _unimport(space: Workspace, file: str, name: str, home: str) -> None:
    for place in space.project.bound(file, name):
        if isinstance(place.node, ast.ImportFrom) and space.project.defined(file, name)[-1].cell.file == home:
            space.project = without_import(space.project, place, name)
            return


def renamed_to(space: Workspace, functions: list[Piece]) -> Position | None:
    """Return a function of the files that is one of these under another name."""
    project, known = space.before.project, {function.identity for function in functions}
    places = (place for cell in project.cells for found in cell.bindings.values() for place in found)
    defs = (place for place in places if isinstance(place.node, Function))
    return next((place for place in defs if known & project.identities(place, "")), None)


# -- Chooses where a new node stands in a file.


def insert_node(space: Workspace, history: NodeHistory, file: str, text: str) -> None:
    """Put a new node above its first consumer, or else above the graph, or else after the last node."""
    project, graph = space.project, space.sites.graph
    cells = project.files[file]
    graph = graph if graph is not None and graph.cell.file == file else None

    def order(place: Position) -> tuple[int, int]:
        return cells.index(place.cell), place.top.lineno

    needs = [place for place in _needs(space, history, file, text) if place.cell.file == file]
    if not cells[0].in_notebook:  # a script runs no node before its end
        needs = [place for place in needs if not isinstance(place.node, Function)]
    start = (0, 0) if project.executed else max(map(order, needs), default=(0, 0))
    users = [place for place in _users(space, history, file) if place.cell.file == file and order(place) > start]
    if (first := min(users, key=order, default=None)) and (graph is None or order(first) < order(graph)):
        _above(space, first, text, own_cell=order(first)[0] > start[0] and not project.executed)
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
    makers = {"as_node", "sweep", "NodeSpec", "task"}
    making = [cell for cell in cells if cell.decorated or cell.calls.keys() & makers]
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
    latest = max((other.last.version for other in space.nodes.values()), key=lambda version: version.number)
    below = latest.dag.below(history.name)
    consumers = [site.place for name in latest.dag.dependents(history.name) if (site := space.sites.get(name))]
    if space.project.executed and consumers:  # the order in which cells ran says little about where they stand
        yield from consumers
        return
    yield from (site.place for name in below if (site := space.sites.get(name)))
    if space.project.executed or not space.project.files[file][0].in_notebook:
        return
    cell = _last_with_nodes(space.project.files[file])
    end = max((function.end_lineno or 0 for function in cell.decorated), default=0)
    yield from (cell.place(call) for call in cell.calls.get("wait", ()) if call.lineno > end)
