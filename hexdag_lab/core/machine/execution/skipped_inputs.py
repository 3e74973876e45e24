"""Marks a result as stale if it was made without a skipped node that has run since: a part of `evolve`.

Take `load -> extra -> report`, where `when=` has skipped `extra`, and `report` has used its default. If `load` runs
again, the condition is evaluated again. `report` stays valid if `extra` is skipped once more, and is stale if it runs.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from hexdag_lab.core.dag.structure.levels import reached
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState

from .readiness import non_cleanup_dependents


def remember_skips(before: RunState, state: RunState, edited: Iterable[str], renewed: Collection[str]) -> RunState:
    """Return the state after a version, with `was_skipped` set for each skipped node that now gets another chance.

    `renewed` nodes run again or get a result. The version itself has marked their dependents as stale.
    """

    def skipped_dependents(name: str) -> list[str]:
        return [down for down in state.dag.dependents(name) if _is_skipped(before, down)]

    roots = {name for name in (*edited, *renewed) if name in state.dag}
    records = {}
    for name in roots | reached(roots, skipped_dependents):
        if name not in renewed and _is_skipped(before, name) and not _is_skipped(state, name):
            records[name] = state.nodes[name]._replace(was_skipped=True)
    return state._replace(nodes=state.nodes.update(records)) if records else state


def _is_skipped(state: RunState, name: str) -> bool:
    return name in state.nodes and state.nodes[name].state is NodeState.SKIPPED


def outdate_dependents(state: RunState, name: str) -> RunState:
    """Return the state in which the results that lack the value of a node, which has just succeeded, are stale."""
    if not state.nodes[name].was_skipped:
        return state
    records = {name: state.nodes[name]._replace(was_skipped=False)}
    for down in non_cleanup_dependents(state, name):
        record = state.nodes[down]
        takes_value = any(wire.up == name and wire.param is not None for wire in state.dag.entries[down].wires)
        if takes_value and record.state is NodeState.SUCCEEDED and not record.stale:
            records[down] = record._replace(stale=f"its input {name} was skipped, and has run since")
    return state._replace(nodes=state.nodes.update(records))
