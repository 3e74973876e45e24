"""The objective of a version: the metric that a node names, or else the one that a study has named."""

from __future__ import annotations

from collections.abc import Mapping

from ...base.last_answer import last_answer
from ...dag.dag import Dag
from ...runs.metrics import Ranking, objective_of
from ...votes.proposal import Proposal, ProposalState
from ...votes.study import StudyTerms
from ..state import RunState


def objective_in(state: RunState, dag: Dag, before: int | None = None) -> Ranking | None:
    """Return the objective of one of a run's graphs; None if it has none.

    With `before`, only studies on earlier versions count, so that a later study changes no receipt."""
    if (named := objective_of(dag)) is not None:
        return named
    earlier = [terms for terms in _studied(state.proposals) if before is None or terms.version < before]
    if not earlier or earlier[-1].objective not in dag:
        return None
    return Ranking(earlier[-1].metric or "value", earlier[-1].best, frozenset({earlier[-1].objective}))


@last_answer
def _studied(proposals: Mapping[str, Proposal]) -> list[StudyTerms]:
    opened = (p for p in proposals.values() if p.steers is not None and p.state is ProposalState.APPLIED)
    return [p.opens for p in sorted(opened, key=lambda p: p.at) if p.opens is not None]
