"""Clean-up nodes (`always=True`) run when everything above them has ended, successfully or not.

Other nodes count their direct upstreams. That is not enough here: an upstream can be blocked or cancelled while nodes
further up still use the resource. So the state names one unsettled node above each clean-up node. Only when that one is
settled, the next is looked up.
"""

from __future__ import annotations

from collections.abc import Collection

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import Ending, RunState
from hexdag_lab.core.runs.run import SETTLED, NodeState, RunStatus

from .concurrency import enqueue, occupy_lanes
from .readiness import recount_upstreams, with_downs

_IDLE = (NodeState.WAITING, NodeState.READY)


def cleanups_in(dag: Dag) -> FrozenDict[str]:
    """The clean-up of a graph."""
    return FrozenDict(dict.fromkeys((name for name, entry in dag.entries.items() if entry.spec.always), ""))


def cleanups_after(state: RunState, change: Changeset) -> FrozenDict[str]:
    """The clean-up nodes of the graph after a change; the nodes above them are looked up again."""
    touched = [name for name in (*change.added, *change.changed) if state.dag.entries[name].spec.always]
    if not touched and not state.cleanups:
        return state.cleanups
    kept = [name for name in state.cleanups if name not in change.nodes]
    return FrozenDict(dict.fromkeys([*kept, *touched], ""))


def update_cleanup_nodes(state: RunState) -> RunState:
    """Makes each clean-up node ready if all nodes upstream of it have ended, and waiting otherwise."""
    found, nodes, ready, again = dict(state.cleanups), state.nodes, [], []
    for name, open_ in state.cleanups.items():
        rec = nodes[name]
        if rec.submitted or not (rec.state in _IDLE or rec.declined):
            continue
        if not _is_open(state, open_):
            open_ = found[name] = _open_above(state, name)
        unmet = int(bool(open_))
        if rec.declined:  # its condition is asked again when something above has run again
            if not unmet:
                continue
            again.append(name)
        if (rec.unmet, rec.unsent) != (unmet, unmet) or (rec.state is NodeState.READY) == bool(unmet):
            nodes = nodes.set(name, rec._replace(state=_IDLE[not unmet], unmet=unmet, unsent=unmet, declined=False))
            ready += [] if unmet else [name]
    if nodes is state.nodes and found == state.cleanups:
        return state
    state = state._replace(nodes=nodes, cleanups=FrozenDict(found), left=state.left + len(again))
    return enqueue(recount_upstreams(state, with_downs(state.dag, again)) if again else state, ready)


def _is_open(state: RunState, name: str) -> bool:
    return name in state.nodes and state.nodes[name].state not in SETTLED


def _open_above(state: RunState, node: str) -> str:
    """A node above this one that is not settled; empty if there is none."""
    seen, stack = {node}, [node]
    while stack:
        for up, _ in reversed(state.dag.wires(stack.pop())):
            if _is_open(state, up):
                return up
            if up not in seen:
                seen.add(up)
                stack.append(up)
    return ""


# -- the end of a run


def run_ending(state: RunState, e: ev.RunEnding) -> RunState:
    """Cancel everything except clean-up, which still runs."""
    state = state._replace(status=RunStatus.RUNNING, short=None, ending=Ending(e.status, e.by), holds=())
    return without_rest(state, e.by, to_clean_up(state))


def to_clean_up(state: RunState) -> tuple[str, ...]:
    """The clean-up that has not run."""
    return tuple(name for name in state.cleanups if state.nodes[name].state not in SETTLED)


def without_rest(state: RunState, by: str, kept: Collection[str] = ()) -> RunState:
    """Cancels all unsettled nodes except those in `kept`."""
    nodes = state.nodes
    for name, rec in state.nodes.items():
        if rec.state not in SETTLED and name not in kept:
            why = f"cancelled by {by}"
            nodes = nodes.set(name, rec._replace(state=NodeState.CANCELLED, submitted=False, due=None, why=why))
    at_work = [name for name in kept if nodes[name].submitted]
    state = state._replace(
        nodes=nodes, left=len(kept), outstanding=len(at_work), held=FrozenDict(), frontier=None, lanes=FrozenDict(),
        dues=FrozenDict({name: due for name, due in state.dues.items() if name in kept}),
    )  # fmt: skip
    return occupy_lanes(recount_upstreams(state, nodes), at_work)
