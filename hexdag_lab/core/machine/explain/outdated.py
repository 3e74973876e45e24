"""Which results are outdated: those of stale nodes, and of all nodes below them."""

from __future__ import annotations

from collections.abc import Mapping

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.proposals.other_results import stale
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeRecord, NodeState


def outdated(state: RunState, behind: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return the outdated nodes with the cause of each. `behind` has further causes that the run does not know."""
    known = {name: why for name, why in (behind or {}).items() if name in state.dag}
    return _flowing_down(state.dag, stale(state) | known)


def why_outdated(state: RunState, name: str, behind: Mapping[str, str]) -> str:
    """Return the cause for one node, or "". This only looks at the nodes above it."""
    if name not in state.dag:
        return ""
    causes = {up: why for up in (name, *state.dag.above(name)) if (why := behind.get(up) or _stale(state.nodes[up]))}
    return _flowing_down(state.dag, causes).get(name, "")


def _stale(rec: NodeRecord) -> str:
    return rec.why_stale if rec.state is NodeState.SUCCEEDED else ""


def _flowing_down(dag: Dag, causes: dict[str, str]) -> dict[str, str]:
    found, roots = dict(causes), {name: name for name in causes}
    for name in sorted(dag.below(*causes) - causes.keys(), key=dag.level):
        root = roots[name] = min(roots[up] for up in dag.dependencies(name) if up in roots)
        found[name] = f"{root} is stale: {causes[root]}"
    return found
