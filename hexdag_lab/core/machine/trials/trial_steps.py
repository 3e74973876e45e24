"""Answers a trial's report of its steps, and writes them into the trial's own record."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.maps import failure_of_wrong_key
from hexdag_lab.core.machine.model_calls import grants
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.machine.steps.replies import reply_to_report
from hexdag_lab.core.machine.steps.tool_calls import decide_in_trial
from hexdag_lab.core.runs.items import MAX_DENIED
from hexdag_lab.core.runs.model_calls import CallGrant
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, StepOutcome

from .evolve_record import trial_of
from .rewind import RewoundPass, is_outermost
from .trials import fail

ENDED = "its trial has ended"
NOT_RUN = StepOutcome("rejected", error="a trial runs no action")


def on_report(step: Step, m: ms.CallsReported) -> None:
    grants.record_ends(step, m.report)
    if (id_ := _running_trial(step, m)) is not None:
        _record_ends(step, id_, m)
    of_steps = [_decide(step, m, intent) for intent in m.report.steps.intents]
    reply_to_report(step, m, _decide_calls(step, m), of_steps, _decide_items(step, m))


def _decide_items(step: Step, m: ms.CallsReported) -> int:
    """Records the progress of a map in a trial. Returns the answer on how many items may start; 0 stops the map."""
    if m.report.of_map is None:
        return 1
    if (id_ := _running_trial(step, m)) is None:
        return 0
    number, items = m.report.of_map.number, m.report.of_map.items
    record = step.state.trial_records[id_]
    if record.reports.get(m.node) != number or items.total is not None:
        step.emit(ev.TrialProgressed, trial=id_, node=m.node, version=record.version, items=items, number=number)
    known = step.state.trial_records[id_].items[m.node]
    if known.denied >= MAX_DENIED and not known.done and items.unstarted:
        failure = failure_of_wrong_key(known)
        fail(step, id_, m.node, failure.kind, failure.message)
        return 0
    if items.stops:
        fail(step, id_, m.node, "OverBudget", "the run's budget has no room for its calls; run.raise_budget(…) first")
    return items.full_answer


def _running_trial(step: Step, m: ms.CallsReported) -> str | None:
    id_ = trial_of(step.state, m.node, m.fence)
    if id_ is None or id_ in step.state.readings:  # a reading gets no model and no tool
        return None
    return id_ if step.state.trials[id_].nodes[m.node].state is NodeState.RUNNING else None


def _record_ends(step: Step, id_: str, m: ms.CallsReported) -> None:
    for end in m.report.steps.ends:
        entry = step.state.trial_records[id_].steps.entries.get(end.id)
        if entry is not None and entry.state == "running":
            ended = replace(entry, state=end.outcome.state, outcome=end.outcome)
            step.emit(ev.TrialProgressed, trial=id_, node=m.node, version=entry.version, step=ended)


def _decide_calls(step: Step, m: ms.CallsReported) -> list[CallGrant]:
    """Answers the model calls of a trial. Refuses all if it has ended, or departs from the pass that it rewinds."""
    refusals = [CallGrant("refuse", why=ENDED)] * len(m.report.intents)
    id_ = _running_trial(step, m)
    if id_ is None:
        return refusals
    for intent in m.report.intents:
        rewound = RewoundPass.of(step.state, m.node, m.fence, intent.id)
        if rewound is not None and (why := rewound.why_no_call(intent)):
            fail(step, id_, m.node, "Diverged", why)
            return refusals
    return grants.decide_report(step, m)


def _decide(step: Step, m: ms.CallsReported, intent: StepIntent) -> StepGrant:
    """Decides a tool call or question in a trial. A rewound pass replays its steps, and fails if it diverges."""
    id_ = _running_trial(step, m)
    if id_ is None:
        return StepGrant("refuse", why=ENDED)
    rewound = RewoundPass.of(step.state, m.node, m.fence, intent.id)
    if rewound is not None and intent.is_unreadable:
        return StepGrant("refuse", why="its recorded result cannot be read")
    if rewound is not None and (recorded := rewound.recorded(intent)) is not None:
        return _record(step, id_, m.node, intent, rewound.grant_for(recorded), recorded.id)
    if rewound is not None and rewound.calls_left and is_outermost(intent.place):
        instead = "asks another question" if intent.ask else f"makes another call of {intent.name}"
        fail(step, id_, m.node, "Diverged", rewound.why_diverged(instead))
        return StepGrant("refuse", why=ENDED)
    if intent.ask is not None:
        return StepGrant("refuse", why=intent.ask.why or "a trial waits for nobody; rewind to it, and give result=")
    is_afresh = rewound is not None and intent.kind == "read_only"
    grant = StepGrant("run") if is_afresh else decide_in_trial(step.state, m.node, intent)
    equal = step.state.steps.scope(m.node, intent.place.scope).tools.get(intent.key, "")
    return _record(step, id_, m.node, intent, grant, equal if grant.kind == "replay" else intent.id)


def _record(step: Step, id_: str, node: str, intent: StepIntent, grant: StepGrant, origin: str) -> StepGrant:
    """Journals a step of a trial once, in the state that `grant` implies, and returns `grant`."""
    version = step.state.trial_records[id_].version
    entry = StepEntry(node, intent, intent.key or intent.id, "running", origin, version=version, at=step.at)
    if grant.question is not None:
        entry = replace(entry, state="done", request=grant.question.id)
    elif grant.outcome is not None:
        entry = replace(entry, state=grant.outcome.state, outcome=grant.outcome)
    elif grant.kind != "run":
        entry = replace(entry, state="dropped", outcome=NOT_RUN)
    if intent.id not in step.state.trial_records[id_].steps.entries:
        step.emit(ev.TrialProgressed, trial=id_, node=node, version=version, step=entry)
    return grant
