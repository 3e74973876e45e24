"""How the dollars for one pass of a graph change between two versions or runs. Nothing is guessed."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.diff import EstimatedPassCost, PassCost
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import FREE
from hexdag_lab.core.runs.run import NodeRecord, NodeState

from .work import ended_in


class GraphPass(NamedTuple):
    """A graph, and how its nodes have run. A node that was replaced before it ended has no record."""

    dag: Dag
    records: Mapping[str, NodeRecord]

    def finished_record(self, name: str) -> NodeRecord | None:
        """Return the record of a node if its present code has run to its end here."""
        rec = self.records.get(name)
        if rec is None or rec.state is not NodeState.SUCCEEDED or rec.stale or rec.set_by:
            return None
        return None if rec.reuse.origin and not rec.calls.calls else rec


def versions_cost(state: RunState, old: int, new: int) -> PassCost | None:
    """Return the change between two versions of a run, if both are known."""
    if not state.ledger.totals.calls:
        return None
    dags = ((number, state.versions[number - 1].dag) for number in (old, new))
    return pass_cost(*(GraphPass(dag, ended_in(state, number, dag.nodes).records) for number, dag in dags))


def pass_cost(old: GraphPass, new: GraphPass) -> PassCost | None:
    """Return the dollars of both passes; None if one is not known, or if neither calls a model."""
    if not any(rec.calls.calls for side in (old, new) for rec in side.records.values()):
        return None
    before = _cost_of(old, new)
    after = _cost_of(new, old)
    if before is None or after is None:
        return None
    records = (side.finished_record(name) for side in (old, new) for name in side.dag.nodes)
    if any(rec is not None and rec.calls.estimated for rec in records):
        return EstimatedPassCost(float(before), float(after))
    return PassCost(float(before), float(after))


def _cost_of(side: GraphPass, other: GraphPass) -> Fraction | None:
    """The dollars that the model calls of one pass of `side` cost; None if the cost of any node is unknown."""
    total = FREE
    for name in side.dag.nodes:
        rec = side.finished_record(name)
        if rec is None and _is_free(name, side, other):
            continue
        if rec is None or rec.calls.unpriced:
            return None
        total += rec.calls.cost
    return total


def _is_free(name: str, side: GraphPass, other: GraphPass) -> bool:
    """Whether a node that has not run on one side is known to add nothing to its bill."""
    rec = side.records.get(name)
    twin = other.records.get(name)
    if rec is not None and rec.state is NodeState.SKIPPED:
        return True
    if name not in other.dag or other.dag.nodes[name].code.digest != side.dag.nodes[name].code.digest:
        return False
    if (measured := other.finished_record(name)) is not None:
        return not measured.calls.calls
    return all(each is not None and each.reuse.origin for each in (rec, twin))  # both passes take it from the cache
