"""Counts the upstreams that each node waits for, and derives from them which nodes are ready, blocked or skipped.

A node may be submitted when each upstream has succeeded, or is submitted before it: then they are chained in the pool.
`unmet` and `unsent` count the missing ones. A node whose `unsent` reaches 0 enters the frontier.

Below a node without a result one rule holds, which the function's signature shows: a parameter with a default takes it,
and a node that requires the value is skipped, too. So there are no trigger rules to learn, and no language for
conditions.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from heapq import heapify, heappop, heappush

from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState

from .concurrency import queued


def with_downs(dag: Dag, names: Iterable[str]) -> set[str]:
    """Some nodes, as far as they are in the graph, and those directly downstream."""
    found = {name for name in names if name in dag}
    for name in tuple(found):
        found |= dag.dependents(name)
    return found


def counted_below(state: RunState, node: str) -> frozenset[str]:
    """The direct downstreams of a node that count their upstreams; clean-up nodes do not."""
    downs = state.dag.dependents(node)
    return downs - state.cleanups.keys() if state.cleanups else downs


def recounted(state: RunState, names: Iterable[str]) -> RunState:
    """Count the missing upstreams of some nodes again, wave by wave. If a node becomes blocked or free, its downstreams
    are counted, too."""
    dag, nodes, left = state.dag, state.nodes, state.left
    todo = [(dag.level(name), name) for name in names]
    heapify(todo)
    ready: dict[str, None] = {}
    while todo:
        _, name = heappop(todo)
        old = nodes[name]
        new = _counted(dag, nodes, name, old)
        if not new.submitted and not new.unsent:
            ready[name] = None
        if new == old:
            continue
        nodes = nodes.set(name, new)
        left += (old.state in SETTLED) - (new.state in SETTLED)
        if (new.state in SETTLED) != (old.state in SETTLED):
            for down in dag.dependents(name):
                heappush(todo, (dag.level(down), down))
    return queued(state._replace(nodes=nodes, left=left), ready)


def _counted(dag: Dag, nodes: Mapping[str, NodeRecord], name: str, rec: NodeRecord) -> NodeRecord:
    """Returns `rec` with its upstreams counted anew, and the state that follows: ready, waiting, blocked or skipped."""
    entry = dag.entries[name]
    if entry.spec.always:  # `cleanup` looks up the nodes that it waits for
        idle = rec.state in _DERIVED and not rec.declined
        return rec._replace(state=NodeState.WAITING if rec.unmet else NodeState.READY) if idle else rec
    ups = [nodes[w.up] for w in entry.wires]
    unmet = sum(not up.passed for up in ups)
    unsent = sum(not up.passed and not up.submitted for up in ups)
    rec = rec._replace(unmet=unmet, unsent=unsent)
    if rec.state not in _DERIVED or (rec.declined and not unmet):
        return rec
    blocked = _blocked(entry, nodes)
    lacking = lacks(entry, nodes) if any(up.void for up in ups) else ""
    if blocked and not (lacking and rec.state is NodeState.SKIPPED):  # it stays skipped while the reason holds
        return rec._replace(state=NodeState.BLOCKED, why=blocked, declined=False)
    if lacking:
        return rec._replace(state=NodeState.SKIPPED, why=lacking, declined=False)
    why = rec.why if rec.state in (NodeState.WAITING, NodeState.READY) else ""
    return rec._replace(state=NodeState.WAITING if unmet else NodeState.READY, why=why, declined=False)


def _blocked(entry: Entry, nodes: Mapping[str, NodeRecord]) -> str:
    """Why a node cannot run because something above it has failed, or was cancelled; "" if it can."""
    for up, _ in entry.wires:
        rec = nodes[up]
        if rec.state is NodeState.FAILED and not rec.excused:
            return f"upstream {up} failed"
        if rec.state is NodeState.CANCELLED:
            return f"upstream {up} was cancelled"
        if rec.state is NodeState.BLOCKED:
            return rec.why
    return ""


#: states that follow from the upstreams
_DERIVED = frozenset({NodeState.WAITING, NodeState.READY, NodeState.BLOCKED, NodeState.SKIPPED})


def lacks(entry: Entry, nodes: Mapping[str, NodeRecord], more: Container[str] = ()) -> str:
    """Why a node cannot run without a result that will never exist. Empty if it can: the edge carries no value, the
    value would go into a collector, or the parameter has a default. `more`: further nodes without a result."""
    for up, param in () if entry.spec.always else entry.wires:
        if (up in more or nodes[up].void) and any(p.name == param for p in entry.spec.required()):
            return f"needs {up}, which {'failed' if nodes[up].excused else 'was skipped'}"
    return ""


def current_wave(state: RunState) -> int:
    """The first wave in which something is left to do, counted from 0; if nothing is, how many there are."""
    waves, nodes = state.dag.waves, state.nodes
    for number in range(state.wave, len(waves)):
        if any(nodes[name].state not in SETTLED for name in waves[number]):
            return number
    return len(waves)
