"""What a version did: the nodes that its change affects, how they ended, and the objective that judges them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.metrics import Ranking, directed_objective, objective_of
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState
from hexdag_lab.core.studies.terms import StudyTerms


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


def version_at_end(state: RunState, number: int, name: str) -> int:
    """Return the version in which a node of version `number` has ended, was replaced, or is still at work."""
    while number < state.version and records_in(state, number)[name].state not in SETTLED:
        if name in affected_in(state, number + 1) or name not in records_in(state, number + 1):
            break
        number += 1
    return number


def current_results(dag: Dag, then: Mapping[str, NodeRecord], ended: Ended) -> dict[str, NodeRecord]:
    """Return the nodes that succeeded, without those that are stale in the records `then`, or below a stale one."""
    stale = {name for name in {*ended.records, *dag.above(*ended.records)} if then[name].stale}
    old = stale | dag.below(*stale)
    return {
        name: rec for name, rec in ended.records.items()
        if rec.state is NodeState.SUCCEEDED and (name not in old or (rec.set_by and name not in stale))
    }  # fmt: skip


# -- The objective of a version: the metric that a node names, or else the one that a study has named.


def objective_in(
    state: RunState, dag: Dag, before: int | None = None, *, records: Mapping[str, NodeRecord] | None = None
) -> Ranking | None:
    """Return the objective of one of a run's graphs; None if it has none.

    With `before`, only studies on earlier versions count, so that a later study changes no receipt. The
    direction of an `hx.score` is read from `records`, which are the present ones by default."""
    if (named := directed_objective(dag, state.nodes if records is None else records)) is not None:
        return named
    earlier = studies_before(state, before)
    if not earlier or earlier[-1].objective not in dag:
        return None
    return Ranking(earlier[-1].metric or "value", earlier[-1].best, frozenset({earlier[-1].objective}))


def scored_in(state: RunState, number: int) -> dict[str, NodeRecord]:
    """Return the records of a version's objective; for a node that has no result there, that of the version before."""
    objective = objective_of(state.versions[number - 1].dag)
    if objective is None:
        return {}
    earlier = records_in(state, number - 1) if number > 1 else {}
    records = {name: earlier[name] for name in objective.nodes if name in earlier}
    ended = ended_in(state, number, objective.nodes).records
    return records | {name: rec for name, rec in ended.items() if rec.state is NodeState.SUCCEEDED}


def studies_before(state: RunState, before: int | None) -> list[StudyTerms]:
    """Return the terms of the studies that were opened on versions below `before`, or of all, the latest last."""
    return [terms for terms in _studied(state.proposals) if before is None or terms.version < before]


@last_answer
def _studied(proposals: Mapping[str, Proposal]) -> list[StudyTerms]:
    opened = (p for p in proposals.values() if p.steers is not None and p.state is ProposalState.APPLIED)
    return [p.opens for p in sorted(opened, key=lambda p: p.at) if p.opens is not None]
