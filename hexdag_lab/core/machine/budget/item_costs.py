"""What a node is expected to cost. The `cost` of a map is for each item, so its items have to be counted."""

from __future__ import annotations

import json
from fractions import Fraction
from functools import lru_cache

from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.value import ValueRef


def expected_cost(state: RunState, spec: NodeSpec) -> Fraction:
    """Return the cost of running a node once more. A map whose items cannot be counted yet counts with one."""
    cost: Fraction = spec.cost
    if spec.each is None or not cost:
        return cost
    return cost * max(1, _items_to_run(state, spec))


def remaining_cost(state: RunState, spec: NodeSpec, rec: NodeRecord) -> Fraction:
    """Return what an unsettled node has yet to be charged."""
    if not rec.is_under_way:
        return expected_cost(state, spec)
    cost: Fraction = spec.cost
    return cost * rec.items.unstarted


def charged_cost(spec: NodeSpec, rec: NodeRecord) -> Fraction:
    """Return what all attempts of a node were charged, at its present price."""
    cost: Fraction = spec.cost
    if spec.each is None:
        return cost * rec.started
    return cost * rec.items.started


def _items_to_run(state: RunState, spec: NodeSpec) -> int:
    rec = state.nodes.get(spec.name)
    if rec is None or rec.items.total is None:
        return _length_of_source(state, spec)
    continues = rec.state is not NodeState.SUCCEEDED and rec.code == spec.code.digest.hex()
    if continues:
        return rec.items.total - rec.items.done
    return rec.items.total


def _length_of_source(state: RunState, spec: NodeSpec) -> int:
    """Return the number of items in what a map goes over; 0 if the journal does not tell."""
    source = str(spec.each)
    if isinstance(listed := spec.params.get(source), list | tuple | dict):
        return len(listed)
    source = spec.input_for(source)
    if source not in state.nodes:
        return _length_of(state.inputs.get(source))
    for name in sorted(state.dag.dependents(source)):
        total = state.nodes[name].items.total
        other = state.dag.nodes[name]
        if total is not None and other.input_for(other.each) == source:
            return total
    return state.nodes[source].items.total or _length_of(state.nodes[source].result)


@lru_cache(maxsize=64)  # the budget is looked at in each step
def _length_of(ref: ValueRef | None) -> int:
    if ref is None or ref.codec != "json" or ref.inline is None:
        return 0
    try:
        return len(json.loads(ref.inline))
    except ValueError, TypeError, RecursionError:  # a worker can report anything
        return 0
