"""Counts the upstreams that each node waits for, and derives from them which nodes are ready, blocked or skipped.

A node may be submitted when each upstream has succeeded, or is submitted before it: then they are chained in the pool.
A node's record counts its unfinished upstreams in `unmet`, and those of them that are not even submitted in `unsent`.
A node whose `unsent` reaches 0 is queued for submission. A node is *settled* if nothing is left to do for it: it has
succeeded or failed, or is skipped, blocked or cancelled.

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

from .concurrency import enqueue


def with_downs(dag: Dag, names: Iterable[str]) -> set[str]:
    """Some nodes, as far as they are in the graph, and those directly downstream."""
    found = {name for name in names if name in dag}
    for name in tuple(found):
        found |= dag.dependents(name)
    return found


def non_cleanup_dependents(state: RunState, node: str) -> frozenset[str]:
    """Return a node's direct dependents, except clean-up nodes, which do not count their upstreams in `unmet`."""
    downs = state.dag.dependents(node)
    return downs - state.cleanups.keys() if state.cleanups else downs


def recount_upstreams(state: RunState, names: Iterable[str], *, unblocks: bool = False) -> RunState:
    """Return the run's state with these nodes' counts and states derived again from their upstreams.

    The nodes that may now be submitted are queued. If a node becomes settled or unsettled, its dependents are counted
    again too. With `unblocks`, so are those of a node that goes from blocked to skipped, and thus has `passed`. Events
    up to release 0.9 lack that flag, so that their journals give the same states as before.
    """
    dag, nodes, unsettled_count = state.dag, state.nodes, state.left
    # A heap by level, so that each node is visited after its upstreams.
    pending_nodes = [(dag.level(name), name) for name in names]
    heapify(pending_nodes)
    nodes_to_queue: dict[str, None] = {}  # an ordered set
    while pending_nodes:
        _, name = heappop(pending_nodes)
        old_record = nodes[name]
        new_record = _recount_node(dag, nodes, name, old_record)
        # This may queue a node that is settled or queued already. A dispatch drops such an entry when it comes out.
        if not new_record.submitted and not new_record.unsent:
            nodes_to_queue[name] = None
        if new_record == old_record:
            continue
        nodes = nodes.set(name, new_record)
        was_settled, is_settled = old_record.state in SETTLED, new_record.state in SETTLED
        if is_settled != was_settled:
            unsettled_count += -1 if is_settled else 1
        if is_settled != was_settled or (unblocks and new_record.passed != old_record.passed):
            for dependent in dag.dependents(name):
                heappush(pending_nodes, (dag.level(dependent), dependent))
    return enqueue(state._replace(nodes=nodes, left=unsettled_count), nodes_to_queue)


def _recount_node(dag: Dag, nodes: Mapping[str, NodeRecord], name: str, record: NodeRecord) -> NodeRecord:
    """Return a node's record with its unfinished (`unmet`) and unsubmitted (`unsent`) upstreams counted again.

    A node that has not begun also gets the state that follows: ready, waiting, blocked or skipped.
    """
    entry = dag.entries[name]
    # A clean-up node runs even after a failure, so it is never blocked. The module `cleanup` sets its `unmet`.
    if entry.spec.always:
        if record.state not in _DERIVED or record.declined:  # it has begun or ended, or `when=` has skipped it
            return record
        return record._replace(state=NodeState.WAITING if record.unmet else NodeState.READY)
    upstreams = [nodes[wire.up] for wire in entry.wires]
    unmet = sum(not up.passed for up in upstreams)  # passed: succeeded, skipped, or optional and failed
    unsent = sum(not up.passed and not up.submitted for up in upstreams)
    record = record._replace(unmet=unmet, unsent=unsent)
    if record.state not in _DERIVED:  # it has begun or ended, so its upstreams no longer set its state
        return record
    # A node that its own `when=` has skipped (`declined`) stays skipped, unless an upstream runs again.
    if record.declined and not unmet:
        return record
    return _with_derived_state(record, entry, upstreams, nodes)


def _with_derived_state(
    record: NodeRecord, entry: Entry, upstreams: list[NodeRecord], nodes: Mapping[str, NodeRecord]
) -> NodeRecord:
    """Return an unstarted node's record in the state that its upstreams imply: blocked, skipped, waiting or ready."""
    why_blocked = _why_blocked(entry, nodes)
    # A void upstream has no result, because it was skipped, or is optional and has failed. The node is skipped too if
    # one of its required parameters needs that result.
    why_skipped = lacks(entry, nodes) if any(up.void for up in upstreams) else ""
    # If there is a reason for both, the node is blocked. But a skipped node stays skipped while its input is missing:
    # it counts as finished, so its dependents may have run.
    stays_skipped = why_skipped and record.state is NodeState.SKIPPED
    if why_blocked and not stays_skipped:
        return record._replace(state=NodeState.BLOCKED, why=why_blocked, declined=False)
    if why_skipped:
        return record._replace(state=NodeState.SKIPPED, why=why_skipped, declined=False)
    # A node that was blocked or skipped loses the reason for that.
    why = record.why if record.state in (NodeState.WAITING, NodeState.READY) else ""
    return record._replace(state=NodeState.WAITING if record.unmet else NodeState.READY, why=why, declined=False)


def _why_blocked(entry: Entry, nodes: Mapping[str, NodeRecord]) -> str:
    """Return why a node cannot run: a node above it has failed or was cancelled. Empty if the node can run."""
    for up, _ in entry.wires:
        record = nodes[up]
        if record.state is NodeState.FAILED and not record.excused:  # an optional node's failure is excused
            return f"upstream {up} failed"
        if record.state is NodeState.CANCELLED:
            return f"upstream {up} was cancelled"
        if record.state is NodeState.BLOCKED:
            return record.why  # it names the node further up that has failed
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
