"""Finds the results with `preview=False` that an agent's change would hand to a language model."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import RunState

Route = tuple[str, str, str]  #: a hidden node, the node that takes its result, and the model's node that it reaches


def exposed_results(state: RunState, change: Changeset, by: str) -> tuple[str, ...]:
    """Return the hidden nodes that a change newly wires into a model's node; none if a person proposes it.

    The way may lead through other nodes of the change. It ends at any other node, whose author has chosen what to hand
    on: a model may read `head_count(salaries)`."""
    proposer = state.seats.get(by)
    if proposer is not None and proposer.human:
        return ()
    models = {
        name for name, seat in state.seats.items() if seat.runs and seat.catalogued and "llm" in seat.capabilities
    }
    if not models or not (change.nodes or change.edges):
        return ()
    dag = state.dag.apply(change)
    touched_nodes = set(change.touches)
    upstreams = {up for name in touched_nodes if name in dag for up in dag.dependencies(name)}
    # The old spec counts too, or a change could drop the option as it adds the wire.
    specs = [graph.nodes[up] for graph in (state.dag, dag) for up in upstreams if up in graph]
    hidden_nodes = {spec.name for spec in specs if spec.hides_result}
    old_routes = set(_routes(state.dag, hidden_nodes, touched_nodes, models))
    new_routes = set(_routes(dag, hidden_nodes, touched_nodes, models))
    return tuple(sorted({hidden_node for hidden_node, _, _ in new_routes - old_routes}))


def _routes(dag: Dag, hidden_nodes: set[str], touched_nodes: set[str], models: set[str]) -> Iterator[Route]:
    for hidden_node in filter(dag.__contains__, hidden_nodes):
        for receiver in _receivers(dag, hidden_node) & touched_nodes:
            reached_nodes = _reached_from(dag, receiver, touched_nodes)
            yield from ((hidden_node, receiver, name) for name in reached_nodes if dag.nodes[name].agent in models)


def _reached_from(dag: Dag, first: str, touched_nodes: set[str]) -> set[str]:
    """Return a node, and those to which its result can travel through `touched_nodes`."""
    reached_nodes = {first}
    unvisited_nodes = [first]
    while unvisited_nodes:
        new_nodes = _receivers(dag, unvisited_nodes.pop()) - reached_nodes
        reached_nodes |= new_nodes
        unvisited_nodes += new_nodes & touched_nodes
    return reached_nodes


def _receivers(dag: Dag, node: str) -> set[str]:
    """Return the nodes that get a node's result. A wire without a parameter only sets the order."""
    wires = ((down, wire) for down in dag.dependents(node) for wire in dag.entries[down].wires)
    return {down for down, wire in wires if wire.up == node and wire.param is not None}
