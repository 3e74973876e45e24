"""The objective of a version: the metric that a node names, or else the one that a study has named."""

from __future__ import annotations

from collections.abc import Mapping

from ...base.last_answer import last_answer
from ...dag.dag import Dag
from ...runs.metrics import Ranking, directed_objective, objective_of
from ...runs.run import NodeRecord, NodeState
from ...votes.proposal import Proposal, ProposalState
from ...votes.study import StudyTerms
from ..state import RunState
from .work import ended_in, records_in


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
