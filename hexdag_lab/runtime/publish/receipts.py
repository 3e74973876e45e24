"""What each version of a run has brought: the receipt of its change, and the value of its objective."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine.budget.item_costs import expected_cost
from hexdag_lab.core.machine.explain.work import (
    affected_in,
    current_results,
    ended_in,
    objective_in,
    records_in,
    scored_in,
    started_in,
)
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.runs.metrics import Ranking, function_of, rankings
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.terms import MEAN_OF

from .results_shown import Change, Comparison, Receipt
from .run_view import RunView, preview_in


def receipt(view: RunView, number: int) -> Receipt:
    """Return the receipt of the change that made version `number`."""
    state = view.state
    dag, old = state.versions[number - 1].dag, state.versions[number - 2].dag
    affected = affected_in(state, number)
    objective = objective_in(state, dag, number, records=scored_in(state, number))
    ran = started_in(state, number) & affected
    ended = ended_in(state, number, ran | (affected & objective.nodes) if objective else affected)
    cost = float(sum(expected_cost(state, dag.nodes[name]) for name in ran))
    seconds = sum(rec.seconds for name, rec in ended.records.items() if name in ran and not rec.reuse.origin)
    evidence = state.proposals[state.versions[number - 1].proposal or ""].evidence
    if evidence is not None and evidence.adoptable and _is_mean(state, evidence):  # a preview has no mean
        return Receipt(
            ended.done, cost, seconds, evidence.objective, evidence.before, evidence.after, evidence.objective
        )
    made = _metrics(view, current_results(dag, records_in(state, number), ended))

    # Nodes that the change does not affect count as they were before it, so that it gets no credit for other work.
    measured = objective.nodes if objective else made
    functions = {function_of(dag.nodes[name]) for name in measured}
    if objective is None and len(functions) != 1:
        return Receipt(ended.done, cost, seconds, "", None, None)
    earlier = records_in(state, number - 1)
    peers = [
        name for name, entry in old.entries.items()
        if name in measured or ((objective is None or entry.spec.metric) and function_of(entry.spec) in functions)
    ]  # fmt: skip
    before = _metrics(view, {name: earlier[name] for name in peers})
    after = {name: found for name, found in before.items() if name in dag and name not in affected} | made
    ranking = objective or rankings(dag, after, ended.records).get(min(made))
    if ranking is None or (objective is None and len(ranking.nodes) < 2):
        return Receipt(ended.done, cost, seconds, "", None, None)
    label = f"best {ranking.metric}" if objective else _label(ranking, dag.nodes[min(made)].code.name)
    was = ranking._replace(nodes=frozenset(before)).top(before)
    return Receipt(ended.done, cost, seconds, ranking.metric, was, ranking.top(after), label)


def with_study_scores(found: Comparison, old: RunState, new: RunState) -> Comparison:
    """Add the means that studies have measured to a comparison of two versions, as a sequence has no metrics."""
    told, added = {change.node for change in found.metrics}, []
    for (node, name), means in _means(new).items():
        results = (rec.result if (rec := state.nodes.get(node)) else None for state in (old, new))
        before, after = (means.get(result.sha256) if result else None for result in results)
        if node not in told and before is not None and after is not None and before != after:
            added.append(Change(node, name, before, after))
    return found._replace(metrics=(*added, *found.metrics))


def _is_mean(state: RunState, evidence: Evidence) -> bool:
    return terms_of(state, evidence.study).baseline.count is not None


def _means(state: RunState) -> dict[tuple[str, str], dict[str, float]]:
    """The scores in the evidence of applied proposals, by node and name, and by the hash of the result."""
    means: dict[tuple[str, str], dict[str, float]] = {}
    for version in state.versions:
        proposal = state.proposals.get(version.proposal or "")
        if proposal is None or (evidence := proposal.evidence) is None or not _is_mean(state, evidence):
            continue
        terms, made = terms_of(state, evidence.study), {one.node: one.result for one in proposal.made}
        baseline = state.versions[terms.version - 1].nodes
        scores = {
            terms.holdout_node: (terms.holdout_metric, evidence.holdout_before, evidence.holdout_after),
            terms.objective: (terms.metric, evidence.before, evidence.after),
        }
        if evidence.repeats > 1:  # the means of fresh fits belong to no result
            del scores[terms.holdout_node]
        for node in sorted(scores.keys() & baseline.keys()):
            metric, *both = scores[node]
            name = MEAN_OF + metric if metric else "mean"
            for result, score in zip((baseline[node].result, made.get(node)), both, strict=True):
                if result is not None and score is not None:
                    means.setdefault((node, name), {})[result.sha256] = score
    return means


def _label(ranking: Ranking, function: str) -> str:
    return f"{'lowest' if ranking.best == 'min' else 'highest'} {ranking.metric} of {function.rpartition('.')[2]}"


def _metrics(view: RunView, records: Mapping[str, NodeRecord]) -> dict[str, Mapping[str, float]]:
    return {name: found for name, rec in records.items() if (found := preview_in(view, name, rec).metrics)}


class VersionScore(NamedTuple):
    """The objective of a version: the name of its metric, and its best value, if it has a current one."""

    metric: str
    value: float | None


class VersionScores:
    """The objective of each version of one run. Values that cannot change any more are read once."""

    def __init__(self) -> None:
        self._fixed: dict[int, VersionScore | None] = {}
        self._read: dict[ValueRef | None, Mapping[str, float]] = {}  # most results are in many versions

    def of(self, view: RunView) -> dict[int, VersionScore]:
        """Return the score of each version that has an objective, by its number."""
        found = {version.number: self._score(view, version.number) for version in view.versions}
        return {number: score for number, score in found.items() if score is not None}

    def _score(self, view: RunView, number: int) -> VersionScore | None:
        """The objective's value in version `number`; None without an objective. It is cached once it is final."""
        state = view.state
        if number in self._fixed and number < state.version:
            return self._fixed[number]
        dag = state.versions[number - 1].dag
        objective = objective_in(state, dag, number + 1, records=scored_in(state, number))
        ended = ended_in(state, number, objective.nodes if objective else ())
        results = current_results(dag, records_in(state, number), ended)
        found = {name: self._metrics(view, name, rec) for name, rec in results.items()}
        score = objective and VersionScore(objective.metric, objective.top(found))
        if ended.done and number < state.version:
            self._fixed[number] = score
        return score

    def _metrics(self, view: RunView, name: str, rec: NodeRecord) -> Mapping[str, float]:
        if (kept := rec.preview or rec.result) not in self._read:
            self._read[kept] = preview_in(view, name, rec).metrics
        return self._read[kept]
