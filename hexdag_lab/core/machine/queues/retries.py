"""What a failed case takes along to the newest version: everything through its last action."""

from __future__ import annotations

from ...runs.cases import Case
from ..state import RunState
from ..steps.record import StepEntry
from .table import graph_of


def actions_of(state: RunState, case: Case) -> list[StepEntry]:
    entries = map(state.steps.entries.__getitem__, case.steps)
    return [entry for entry in entries if entry.may_have_acted]


def plan_retry(state: RunState, case: Case) -> tuple[tuple[str, ...], tuple[tuple[str, str], ...]]:
    """Return the `keeps` and the `replays` of a `CaseRetried`."""
    stages, nodes = graph_of(state, case.version).stages, state.versions[case.version - 1].dag.nodes
    acted = {entry.node for entry in actions_of(state, case)}
    ran = [stage for stage, result in case.results.items() if result.value is not None]
    acted.update(stage for stage in (*ran, case.stage) if stage in nodes and nodes[stage].effects)
    last = max((place for place, stage in enumerate(stages) if stage in acted), default=-1)
    keeps = tuple(stage for stage in case.results if stage not in stages[last + 1 :])
    return keeps, ()
