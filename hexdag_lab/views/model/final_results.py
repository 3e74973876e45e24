"""What a run has made: the results of the nodes that no other node reads."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.publish.run_view import RunView

from .node_panel import shown_as_data

MAX_RESULTS = 3  #: with more, as after a sweep, the pane Results compares them better
MAX_NODES = 200  #: of a larger graph, only the last wave is looked at


def final_results(view: RunView) -> list[dict[str, Any]]:
    """Return them as far as they are there, those of later waves first."""
    dag, nodes = view.dag, view.state.nodes
    if len(dag) <= MAX_NODES:
        ends = [name for wave in reversed(dag.waves) for name in wave if not dag.dependents(name)]
    elif view.state.resting:
        ends = list(dag.waves[-1])
    else:
        return []
    if len(ends) > MAX_RESULTS:
        ends = list(dag.waves[-1])
    if len(ends) > MAX_RESULTS:
        return []

    found = []
    for name in ends:
        result = nodes[name].result
        if nodes[name].state is not NodeState.SUCCEEDED or result is None or result.inline == b"null":
            continue
        preview = view.result_preview(name)
        if preview.kind != "none":
            is_map = dag.nodes[name].each is not None
            stale = outdated(view.state).get(name, "")
            found.append({"node": name, "result": shown_as_data(preview), "is_map": is_map, "stale": stale})
    return found
