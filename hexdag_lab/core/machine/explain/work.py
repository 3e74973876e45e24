"""The work of a version: the nodes that its change affects, and how they ended before a later change replaced them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ...dag.dag import Dag
from ...runs.run import SETTLED, NodeRecord, NodeState
from ..state import RunState


class Ended(NamedTuple):
    """How some nodes ended.

    Attributes:
        records: The records of those that have ended. A node that a later change replaced first has none.
        done: Whether all have ended or were replaced.
    """

    records: dict[str, NodeRecord]
    done: bool


def records_in(state: RunState, number: int) -> Mapping[str, NodeRecord]:
    """Return the records of a version's nodes when the next version replaced it, or now."""
    return state.nodes if number == state.version else state.versions[number - 1].nodes


def started_in(state: RunState, number: int) -> set[str]:
    """Return the nodes that run because of the change that made a version."""
    proposal = state.proposals.get(state.versions[number - 1].proposal or "")
    effect = proposal and proposal.effect
    return {*effect.start, *effect.restart, *effect.rerun} if effect else set()


def affected_in(state: RunState, number: int) -> set[str]:
    """Return the nodes of a version that its change adds, alters or runs, and all nodes below them."""
    version, names = state.versions[number - 1], started_in(state, number)
    if (proposal := state.proposals.get(version.proposal or "")) is not None:
        change = proposal.changeset
        names.update(change.nodes, change.results, (down for _, down in change.edges))
    names = {name for name in names if name in version.dag}
    return names | version.dag.below(*names)


def ended_in(state: RunState, number: int, names: Iterable[str]) -> Ended:
    """Return how some nodes of a version first ended, even after later versions that did not affect them."""
    waiting, records = set(names), dict[str, NodeRecord]()
    for later in range(number, state.version + 1):
        now = records_in(state, later)
        if later > number:
            waiting = {name for name in waiting - affected_in(state, later) if name in now}
        first = {name: state.versions[later - 1].remade.get(name) or now[name] for name in waiting}
        records |= {name: rec for name, rec in first.items() if rec.state in SETTLED}
        waiting -= records.keys()
        if not waiting:
            break
    return Ended(records, not waiting)


def current_results(dag: Dag, then: Mapping[str, NodeRecord], ended: Ended) -> dict[str, NodeRecord]:
    """Return the nodes that succeeded, without those that are stale in the records `then`, or below a stale one."""
    stale = {name for name in {*ended.records, *dag.above(*ended.records)} if then[name].stale}
    old = stale | dag.below(*stale)
    return {
        name: rec for name, rec in ended.records.items()
        if rec.state is NodeState.SUCCEEDED and (name not in old or (rec.set_by and name not in stale))
    }  # fmt: skip
