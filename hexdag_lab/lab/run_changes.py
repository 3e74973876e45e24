"""Turns a change that a person gives, such as an edited graph or a function, into a changeset or a state to fork."""

from __future__ import annotations

from ..core.base.errors import StaleBase
from ..core.base.persistent.overlay import Overlay
from ..core.dag.changeset import Changeset
from ..core.dag.code_change import with_code_of
from ..core.dag.conflict import Conflict
from ..core.dag.dag import Dag
from ..core.machine.state import RunState
from ..core.runs.run import is_set_by_hand


def changeset_of(state: RunState, change: Changeset | Dag, given: Dag | None) -> Changeset:
    """Return the changeset from the version that a graph was made from to that graph.

    `given` is the graph that `lab.start` got, if its code had changed by then. Raises `StaleBase`."""
    if isinstance(change, Changeset):
        return change
    if not isinstance(change, Dag):
        raise TypeError(f"propose a Changeset or a Dag, not {type(change).__name__}")
    for version in reversed(state.versions):
        if change.descends_from(version.digest):
            return Changeset.between(version.dag, change)
    if given is not None and change.descends_from(given.digest):
        return with_code_of(Changeset.between(given, change), state.versions[0].dag)
    text = "this graph was not made from a version of this run"
    raise StaleBase(text, rule="stale-base", fix="edit run.dag, or use Changeset.on(run.dag)")


def state_after(state: RunState, change: Changeset) -> RunState:
    """Return a state to fork from, in which the nodes that a change touches, and all below them, have to run.

    Values that people have set stay, and are stale."""
    fitting = change.rebase(state.dag)
    if isinstance(fitting, Conflict):
        raise StaleBase(f"this change does not fit: {fitting}", rule="stale-base", fix="make it on that version")
    dag = state.dag.apply(fitting)
    touched = {name for name in fitting.touches if name in dag}
    by_hand = {name for name, rec in state.nodes.items() if name not in touched and is_set_by_hand(rec)}
    again = touched | dag.below(*touched, without=by_hand)
    nodes = {name: rec for name, rec in state.nodes.items() if name in dag and name not in again}
    for name in by_hand & nodes.keys():
        if ups := sorted(dag.dependencies(name) & again):
            nodes[name] = nodes[name]._replace(stale=f"its input {ups[0]} ran again")
    return state._replace(dag=dag, nodes=Overlay(nodes))
