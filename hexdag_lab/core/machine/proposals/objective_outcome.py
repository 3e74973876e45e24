"""Whether an applied change made the run's objective worse. It compares the same values as the change's receipt."""

from __future__ import annotations

from collections.abc import Mapping
from math import isclose
from typing import NamedTuple

from ...dag.changeset import Changeset
from ...runs.metrics import NodeMetrics
from ...runs.result_metrics import journaled_metric
from ...runs.run import NodeRecord, NodeState
from ...votes.digits import margin_of, rounded_pair
from ...votes.proposal import Effect, Proposal
from ..explain.objective import objective_in, scored_in
from ..explain.work import affected_in, current_results, ended_in, records_in
from ..state import RunState


class ObjectiveOutcome(NamedTuple):
    """Whether a change kept or improved the objective, and why. `good` is None while nobody has measured that."""

    good: bool | None
    why: str = ""


def reaches_objective(state: RunState, change: Changeset, effect: Effect) -> bool:
    """Whether a change can make the objective of a run worse. One that only adds candidates cannot."""
    dag, objective = state.dag, objective_in(state, state.dag)
    touched = {name for name in (*change.touches, *effect.verbs()) if name in dag}
    judges = () if objective is None else objective.nodes
    return any(dag.nodes[name].metric or name in judges for name in touched | dag.below(*touched))


def measured(state: RunState, proposal: Proposal) -> ObjectiveOutcome | None:
    """Compare the objective before and after an applied proposal; None if it has no objective to be judged by."""
    if (evidence := proposal.evidence) is not None and evidence.adoptable:
        before, after = rounded_pair(evidence.before, evidence.after, margin_of(evidence.noise))
        change = f"stayed at {before}" if before == after else f"went from {before} to {after}"
        return ObjectiveOutcome(evidence.good, f"{evidence.objective} {change}, and the holdout was {evidence.verdict}")
    number = proposal.version
    if number is None or number > state.version or not state.versions[number - 1].scored:
        return None
    return _by_run_objective(state, number)


def _by_run_objective(state: RunState, number: int) -> ObjectiveOutcome | None:
    dag, earlier = state.versions[number - 1].dag, records_in(state, number - 1)
    old = objective_in(state, state.versions[number - 2].dag, number, records=earlier)
    if old is None:
        return None
    metric = old.metric
    before = _values({name: earlier[name] for name in old.nodes}, metric)
    if (was := old.top(before)) is None:
        return None
    new = objective_in(state, dag, number, records=scored_in(state, number))
    if new is None or (new.metric, new.best) != (metric, old.best):
        return ObjectiveOutcome(None)
    affected = new.nodes & affected_in(state, number)
    ended = ended_in(state, number, affected)
    if not ended.done:
        return ObjectiveOutcome(None)
    made = _values(current_results(dag, records_in(state, number), ended), metric)
    now = new.top({**{name: found for name, found in before.items() if name not in affected}, **made})
    if now is not None and (new.key(now) <= new.key(was) or isclose(now, was)):
        return ObjectiveOutcome(True, _went(metric, was, now))
    failed = {name for name, rec in ended.records.items() if rec.state in (NodeState.FAILED, NodeState.BLOCKED)}
    if affected - made.keys() - failed:  # a result is stale, unreadable, or was replaced before it was there
        return ObjectiveOutcome(None)
    return ObjectiveOutcome(False, f"{metric} could no longer be computed" if now is None else _went(metric, was, now))


def _values(records: Mapping[str, NodeRecord], metric: str) -> NodeMetrics:
    found = {name: journaled_metric(rec, metric) for name, rec in records.items() if rec.state is NodeState.SUCCEEDED}
    return {name: {metric: value} for name, value in found.items() if value is not None}


def _went(metric: str, was: float, now: float) -> str:
    return f"{metric} stayed at {was:g}" if isclose(now, was) else f"{metric} went from {was:g} to {now:g}"
