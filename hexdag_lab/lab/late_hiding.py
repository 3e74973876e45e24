"""Warns if `preview=False` is all that is new in a node. That option enters no digest, so the run sees no change."""

from __future__ import annotations

import warnings
from collections.abc import Iterable

from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.result_metrics import is_hidden
from hexdag_lab.core.runs.run import NodeState, is_set_by_hand


def warn_of_late_hiding(state: RunState, specs: Iterable[NodeSpec]) -> None:
    """Name each node that now has `preview=False`, and whose result the run goes on showing."""
    for spec in specs:
        if spec.hides_result and _stays_visible(state, spec):
            problem = f"{spec.name} now has preview=False, but that alone does not change the run {state.run}"
            risk = "so screens and models can still get its result"
            fix = "Also give it a new version=, and let it run again; earlier versions keep what they have shown"
            warnings.warn_explicit(f"{problem}, {risk}. {fix}", UserWarning, f"the node {spec.name}", 0)


def _stays_visible(state: RunState, spec: NodeSpec) -> bool:
    stored = state.dag.nodes.get(spec.name)
    if stored is None or stored.hides_result or not same_node(stored, spec):
        return False
    # Release 0.10 has not journaled the option, so only a result that the node has computed tells if it lacks it.
    record = state.nodes[spec.name]
    return record.state is NodeState.SUCCEEDED and not is_set_by_hand(record) and not is_hidden(record)
