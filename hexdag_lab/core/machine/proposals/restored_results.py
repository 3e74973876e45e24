"""Finds the results that a revert restores although the graph has moved on while it waited for its vote."""

from __future__ import annotations

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.execution.pruning import is_pruned
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.machine.volatile import has_same_result
from hexdag_lab.core.runs.inputs import differing, inputs_after, readers


def stale_restored_nodes(state: RunState, change: Changeset) -> tuple[str, ...]:
    """Return the nodes to which a revert gives back an old result that no longer fits their code or inputs.

    Say a revert restores the result that `fit` had in v1. If another change gives `fit` a further input while the
    revert waits for its vote, that result is stale from the start.
    """
    nodes_by_version: dict[int, list[str]] = {}
    for name, outcome in change.results.items():
        if outcome is not None and outcome.version:  # only a restored result has the version that it comes from
            nodes_by_version.setdefault(outcome.version, []).append(name)
    stale_nodes: list[str] = []
    for number, restored_nodes in nodes_by_version.items():
        differing_nodes = _made_differently(state, change, state.versions[number - 1])
        stale_nodes += differing_nodes.intersection(restored_nodes)
    return tuple(sorted(stale_nodes))


def _made_differently(state: RunState, change: Changeset, version: Version) -> set[str]:
    """Return the nodes that, after a change, have other code, wires, notes or input values than in a version."""
    dag = state.dag.apply(change)
    inputs = differing(version.inputs, inputs_after(state.inputs, change))
    names = set(readers(dag, version.inputs, Changeset(dag.digest, inputs=inputs)))
    names.update(name for name, _, entry in version.dag.entries.diff(dag.entries) if entry is not None)
    names.update(name for name in change.results if _has_later_note(state, change, version, name))
    other_values: set[str] = set()
    for name in (name for wave in dag.waves for name in wave):
        if dag.dependencies(name) & other_values:
            names.add(name)
        if _has_other_value(state, change, version, name, is_made_differently=name in names):
            other_values.add(name)
    return names


def _has_later_note(state: RunState, change: Changeset, version: Version, name: str) -> bool:
    """Return whether a node keeps a note that it did not have in a version, because it came during the vote."""
    if name not in state.nodes or name not in version.nodes:
        return False
    dropped_notes = change.notes[name].dropped if name in change.notes else ()
    return any(note not in (*version.nodes[name].notes.given, *dropped_notes) for note in state.nodes[name].notes.given)


def _has_other_value(
    state: RunState, change: Changeset, version: Version, name: str, *, is_made_differently: bool
) -> bool:
    if change.results.get(name) is not None:  # it is restored
        return False
    then, now = version.nodes.get(name), state.nodes.get(name)
    if then is None:
        return True
    if now is None or name in change.results or name in change.nodes:  # it runs again
        return is_made_differently
    if has_same_result(state, version, name):  # perhaps with its rows in another order
        return False
    if then.in_pool or now.in_pool or is_pruned(then):  # references to the same value differ by where it is
        return (now.fence, now.set_by) != (then.fence, then.set_by)
    return now.result != then.result
