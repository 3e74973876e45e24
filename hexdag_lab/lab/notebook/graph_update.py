"""The change that makes a run's graph the one that a notebook's cells define: nodes and a state in, a change out.

The nodes are wired as `Dag.of` would wire them, so the order of the cells does not matter. A node that no cell defines
any more stays in the graph.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.asked import is_question
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.source.pieces import same_call, same_function
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_params
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.dag import Dag, unbound_params
from hexdag_lab.core.dag.kept_answers import with_answer_of
from hexdag_lab.core.dag.node import NodeSpec, all_current, part_of
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.tasks import with_run_inputs
from hexdag_lab.core.dag.wiring import MANY, Wire, wire
from hexdag_lab.core.machine.history import Divergence, divergence_of, rebased, wired_by_cells, wired_by_vote
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.inputs import differing
from hexdag_lab.core.runs.value import ValueRef


class GraphUpdate(NamedTuple):
    """The difference between a notebook and a run.

    Attributes:
        change: Its nodes, edges and inputs; empty if the graph is up to date. `refresh` says what runs again.
        edited: The changed nodes whose own function, parameters or wires differ, and not only something they use.
        waiting: The nodes whose cells are not in the graph, each with the parameter that nothing fills.
        rewritten: The nodes that an approved change has given other code or removed.
        problem: Why the notebook's nodes make no graph; `change` is empty then.
        differing: The nodes whose cells differ from the graph.
        agreed: The nodes of the graph that are what their cells define.
    """

    change: Changeset
    edited: frozenset[str] = frozenset()
    waiting: Mapping[str, str] = {}
    rewritten: tuple[str, ...] = ()
    problem: str = ""
    differing: frozenset[str] = frozenset()
    agreed: Mapping[str, NodeSpec] = {}


def graph_update(
    state: RunState,
    defined: Iterable[NodeSpec],
    *,
    inputs: Mapping[str, ValueRef],
    merged: Callable[[Divergence, NodeSpec], NodeSpec | None],
    renewed: Mapping[str, NodeSpec],
    agreed: Mapping[str, NodeSpec],
    unsettled: Collection[str],
) -> GraphUpdate:
    """Return the update of a run to the nodes and inputs that a notebook defines.

    `merged(divergence, cell)` returns the node for a cell that differs from the graph: see `approved.merged`.
    `renewed` has new code for nodes that no cell defines. `agreed` is that of earlier updates: if such a node is
    still in the graph, a difference is an edit of its cell. Of the run's nodes, only the `unsettled` ones can get
    other wires; see `SettledQuestions`."""
    head, cells = state.dag, {spec.name: spec for spec in all_current(defined)}
    # A task whose input is missing waits for it, like any node, and is not paid for an answer without the data.
    names = {name for spec in cells.values() for name in (spec.name, *spec.outputs)}
    cells = {name: with_run_inputs(spec, lambda up: up in names or up in head) for name, spec in cells.items()}
    new = {name: spec.after(sorted(head.dependencies(name))) for name, spec in renewed.items()}
    rewritten: list[str] = []
    same: dict[str, NodeSpec] = {}
    try:
        for name, cell in _with_parts(cells).items():
            spec, cut = head.nodes[name] if name in head else None, _cut_edges(state, cell)
            if spec is not None and same_node(spec, cell):
                same[name] = spec
                if cut or not head.dependencies(name).issuperset(cell.deps):
                    new[name] = spec.after(cell.deps, sorted(head.dependencies(name) - cut))
                continue
            is_edit = spec is not None and agreed.get(name) is spec
            spec = cell if is_edit else merged(rebased(divergence_of(state, name), cell), cell)
            if spec is None or not same_node(spec, cell):
                rewritten += [] if part_of(cell) else [name]
            if spec is not None and (cut or name not in head or not same_node(head.nodes[name], spec)):
                new[name] = spec if spec is cell else spec.after(sorted(_explicit(head, name) - cut))
        new |= {name: with_answer_of(spec, head.nodes[name]) for name, spec in new.items() if name in head}
        dropped = _dropped_parts(head, unsettled, cells, rewritten)
        fresh = new or dropped or not _is_wired(head, unsettled)
        approved = {name: _approved_wires(state, spec) for name, spec in new.items()}
        target, waiting = _wired(head, unsettled, new, approved, dropped, inputs) if fresh else (head, {})
    except DagError as error:
        return GraphUpdate(Changeset.on(head), problem=str(error), differing=frozenset(new))
    change = replace(Changeset.between(head, target), inputs=differing(state.inputs, inputs))
    edited = {name for name in change.changed if _is_edited(head.nodes[name], target.nodes[name])}
    edited |= {down for _, down in change.edges if down in head and down in target}
    return GraphUpdate(change, frozenset(edited), waiting, tuple(sorted(rewritten)), "", frozenset(new), same)


def content(change: Changeset) -> object:
    """Return what a change sets, without where its code is stored or what runs again."""
    nodes = {name: (node.old, node.after) for name, node in change.nodes.items()}
    return nodes, dict(change.edges), dict(change.inputs)


def _with_parts(cells: dict[str, NodeSpec]) -> dict[str, NodeSpec]:
    found = dict(cells)
    for cell in cells.values():
        for part in cell.parts() if cell.outputs else ():
            if part_of(found.setdefault(part.name, part)) != cell.name and not part_of(cells.get(part.name, cell)):
                raise DagError(f"{part.name} is both a node and one of the outputs of {cell.name}; rename one")
            found[part.name] = part
    return found


def _dropped_parts(
    head: Dag, names: Iterable[str], cells: Mapping[str, NodeSpec], rewritten: Container[str]
) -> set[str]:
    """Return the parts that their node's `outputs` no longer name, unless a node needs them."""
    parts = {name: whole for name in names if (whole := part_of(head.nodes[name])) in cells}
    gone = (name for name, whole in parts.items() if name not in cells[whole].outputs and whole not in rewritten)
    return {name for name in gone if not head.dependents(name) and (name not in cells or part_of(cells[name]))}


def _cut_edges(state: RunState, cell: NodeSpec) -> set[str]:
    """Return the upstreams that the notebook has given a node by `deps` or `after`, and no longer does."""
    ups = _explicit(state.dag, cell.name).difference(cell.deps)
    return {up for up in ups if wired_by_cells(state, up, cell.name)}


def _approved_wires(state: RunState, spec: NodeSpec) -> tuple[Wire, ...]:
    """Return the wires that votes have given a node, and that its new code can take. No cell has them."""
    if spec.name not in state.dag:
        return ()
    takes = {None, *spec.wiring.names} - spec.params.keys()
    if spec.code.collector is not None:
        takes.add(MANY)
    by_name = {name for name in spec.wiring.names if name in state.dag}
    unnamed = [w for w in state.dag.wires(spec.name) if w.up not in by_name and w.param in takes - by_name]
    return tuple(w for w in unnamed if wired_by_vote(state, w.up, spec.name))


def _explicit(head: Dag, name: str) -> set[str]:
    """Return the upstreams of a node that its parameters do not name."""
    return {w.up for w in head.wires(name) if w.param != w.up} if name in head else set()


def _is_edited(old: NodeSpec, new: NodeSpec) -> bool:
    if own_params(old) != own_params(new):
        return not same_call(old, new)
    return not is_text(new) and bool(old.code.own) and old.code.own != new.code.own and not same_function(old, new)


def _is_wired(head: Dag, names: Iterable[str]) -> bool:
    """Whether no free parameter has the name of a node, as after another proposal has added that node."""
    entries = (head.entries[name] for name in names)
    return all(wire(entry.spec, (), head.__contains__, entry.wires) == entry.wires for entry in entries)


def _wired(
    head: Dag,
    unsettled: Collection[str],
    new: Mapping[str, NodeSpec],
    approved: Mapping[str, tuple[Wire, ...]],
    dropped: set[str],
    inputs: Container[str],
) -> tuple[Dag, dict[str, str]]:
    """Return the graph with all nodes that have their inputs, and the others with the parameter that lacks one."""
    waiting: dict[str, str] = {}
    while True:
        names = {*unsettled, *new} - dropped - {name for name in waiting if name not in head}

        def exists(name: str, names: set[str] = names) -> bool:
            return name in names or (name in head and name not in dropped)

        entries, found = [], {}
        for name in sorted(names):
            fresh = name in new and name not in waiting
            spec = new[name] if fresh else head.nodes[name]
            deps, present = (spec.deps, approved[name]) if fresh else ((), head.wires(name))
            wires = wire(spec, [dep for dep in deps if exists(dep)], exists, present)
            entries.append((spec, wires))
            if fresh and (missing := unbound_params(Entry(spec.placed(), wires), inputs)):
                found[name] = missing[0]
        if not found:
            return _with_entries(head, entries, dropped), waiting
        waiting |= found


def _with_entries(head: Dag, entries: list[tuple[NodeSpec, tuple[Wire, ...]]], dropped: set[str]) -> Dag:
    """Return a graph with some other entries. One more question does not build all of it again."""
    changed = [spec for spec, wires in entries if head.nodes.get(spec.name) is not spec or head.wires(spec) != wires]
    match changed:
        case [spec] if is_question(spec) and spec.name not in head and not spec.deps and not dropped:
            return head.add_node(spec)
    merged = {name: (entry.spec, entry.wires) for name, entry in head.entries.items() if name not in dropped}
    merged |= {spec.name: (spec, wires) for spec, wires in entries}
    return Dag.from_entries([merged[name] for name in sorted(merged)], head.version)
