"""The actions that a revert does not undo: results go back to a version, and the world outside does not."""

from __future__ import annotations

from collections import Counter

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.state import RunState


def actions_not_undone(state: RunState, change: Changeset) -> tuple[tuple[str, str, int], ...]:
    """Count the actions since the version that a change goes back to, as (node, tool, count)."""
    if not state.steps.actors or (number := _restored_version(state, change)) is None:
        return ()
    later = (entry for entry in state.steps.entries.values() if entry.version > number)
    counts = Counter((entry.node, entry.intent.name) for entry in later if entry.may_have_acted and not entry.is_replay)
    return tuple((node, tool, count) for (node, tool), count in sorted(counts.items()))


def _restored_version(state: RunState, change: Changeset) -> int | None:
    """The number of the earlier version that `change` goes back to; None if it is no revert."""
    restored: list[int] = [outcome.version for outcome in change.results.values() if outcome and outcome.version]
    if restored:
        return min(restored)
    if change.target is None or not (change.nodes or change.edges or change.inputs):
        return None
    # A version whose nodes had not ended has no results to restore.
    inputs = {name: kept for name, kept in {**state.inputs, **change.inputs}.items() if kept is not None}
    for version in reversed(state.versions):
        if version.dag.digest == change.target.digest and dict(version.inputs) == inputs:
            return version.number
    return None
