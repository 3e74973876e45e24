"""How events change a `TrialRecord`: a part of `evolve`."""

from __future__ import annotations

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import ScopeRecord
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.items import NO_ITEMS
from hexdag_lab.core.runs.model_calls import CallReservation
from hexdag_lab.core.runs.steps import StepPlace

from .record import TrialRecord


def trial_of(state: RunState, node: str, fence: int) -> str | None:
    """Return the id of the trial that an attempt belongs to."""
    if AttemptKind.of(node, fence) is not AttemptKind.TRIAL:
        return None
    found = (id_ for id_, trial in state.trials.items() if node in trial.nodes and trial.nodes[node].fence == fence)
    return next(found, None)


def with_record(state: RunState, id_: str, record: TrialRecord) -> RunState:
    return state._replace(trial_records=state.trial_records.updated({id_: record}))


def trial_progressed(state: RunState, e: ev.TrialProgressed) -> RunState:
    record = state.trial_records[e.trial]
    if e.items is not None:
        items = record.items.get(e.node, NO_ITEMS).after(e.items, e.items.starts)
        record = record._replace(items=record.items.updated({e.node: items}))
        record = record._replace(reports=record.reports.updated({e.node: e.number}))
    if (entry := e.step) is not None:
        if entry.id not in record.steps.entries:
            record = _with_step(record, e.node, entry.intent.place, entry.id, entry.origin)
        record = record._replace(steps=record.steps.with_entry(entry))
    return with_record(state, e.trial, record)


def note_call_in_trial(state: RunState, call: CallReservation) -> RunState:
    """Return the state with a model call that has ended among the steps of its trial, if it has one."""
    id_ = trial_of(state, call.source.node, call.source.fence)
    if id_ is None or call.place is None:
        return state
    record = _with_step(state.trial_records[id_], call.source.node, call.place, call.id, call.replays)
    return with_record(state, id_, record)


def _with_step(record: TrialRecord, node: str, place: StepPlace, id_: str, replays: str) -> TrialRecord:
    scope = record.steps.scope(node, place.scope)
    pass_id = 0, 0, place.number
    if scope.pass_id < pass_id:
        scope = ScopeRecord(place.item, pass_id=pass_id)
    scope = scope._replace(progress=scope.progress._replace(steps=(*scope.progress.steps, id_)))
    if record.plan.rewind is not None and replays in record.plan.rewind.steps:
        record = record._replace(rewound=record.rewound.updated({id_: replays}))
    return record._replace(steps=record.steps.with_scope(node, place.scope, scope))
