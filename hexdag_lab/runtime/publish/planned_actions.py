"""Lists the actions that a dry run would have run for the results that it has now."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.run import NodeState

from .run_view import RunView, step_reader
from .step_list import RecordedStep
from .step_reader import StepReader
from .version_actions import VersionActions


def planned_actions(view: RunView) -> list[RecordedStep]:
    """Return them by node and item."""
    state = view.state
    if state.dry_run is None:
        return []
    reader = step_reader(view, previews=False)
    nodes = (node for wave in state.dag.waves for node in sorted(wave) if state.steps.of_node(node).marked)
    return [step for node in nodes for step in _steps_of(view, reader, node) if step.is_planned]


def _steps_of(view: RunView, reader: StepReader, node: str) -> Iterator[RecordedStep]:
    """Yields the recorded steps behind a node's present result, or those so far if it has none."""
    rec = view.state.nodes[node]
    if rec.state is not NodeState.SUCCEEDED:
        if rec.is_under_way or rec.declined or rec.state in (NodeState.FAILED, NodeState.SUSPENDED):
            yield from reader.steps(node)
        return
    # An undone edit brings back the results of a pass that is not the latest.
    actions = VersionActions(view, view.state.version, node)
    try:
        items = actions.items
    except HexdagError, OSError:
        if not (rec.set_by or actions.is_of_other_run):
            yield from reader.steps(node)
        return
    for item in items.values():
        if item.why_unknown:
            yield from reader.steps(node, item.key)
        else:
            yield from (replace(step, item=item.key) for step in reader.of_pass(item.steps))
