"""The sentences of `run.story` about actions and waits. They name no arguments: `run.steps` has those."""

from __future__ import annotations

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine import events as ev

StepEvent = (
    ev.StepReached
    | ev.StepEnded
    | ev.StepsDropped
    | ev.CallSkipped
    | ev.StepsRepeated
    | ev.ActionsInherited
    | ev.ActionsReleased
    | ev.ActionAdopted
    | ev.CasesMatched
    | ev.ItemsReturned
    | ev.KeysRenamed
    | ev.MatchClosed
    | ev.NodeParked
    | ev.NodeUnparked
    | ev.SlotAwaited
)


def about_step(event: StepEvent) -> str:
    """Return an event in one line; empty for the many that only `run.steps` shows."""
    match event:
        case ev.StepReached() if event.step.kind == "refused":
            return f"the dry run has refused a request of {event.node}"
        case ev.StepReached(state="running") if event.step.correction is not None:
            return f"{event.node} runs {event.step.name} as {event.step.correction.by} has corrected it"
        case ev.StepReached(state="done") if event.step.kind == "action" and event.request:
            return f"{event.node} does not run {event.step.name}: the answer to {event.request} says that it was done"
        case ev.StepReached(state="running") if event.approved_by:
            return f"{event.node} runs {event.step.name}, approved by {', '.join(event.approved_by)}"
        case ev.StepEnded() if event.outcome.state == "unknown":
            return f"{event.node} does not know whether {event.tool} was done: {event.outcome.fault}"
        case ev.StepsDropped():
            return f"{event.node} has withdrawn {counted(len(event.steps), 'step')}: {event.why}"
        case ev.CallSkipped():
            return f"{event.node} does not run {event.tool}, because {event.why}"
        case ev.ActionsReleased():
            return f"{event.by} lets {event.node} act, although it may repeat earlier work"
        case ev.KeysRenamed() if event.by:
            return f"{event.by} says that the new keys of {event.node} are earlier items, renamed"
        case ev.CasesMatched():
            return f"{event.by} says that {event.node} has the same cases, so equal calls are replayed"
    return _about_wait(event)


def _about_wait(event: StepEvent) -> str:
    match event:
        case ev.NodeParked() if event.gave_up:
            return f"{event.node} has given up its attempt, because {event.gave_up}; its requests stay open"
        case ev.NodeParked() if event.in_action:
            return f"{event.node} waits in place inside the action {event.in_action}, and keeps its slot"
        case ev.SlotAwaited() if event.why:
            return f"{event.node} waits for a free worker: {event.why}"
        case ev.NodeParked():
            return f"{event.node} waits in place"
        case ev.NodeUnparked():
            return f"{event.node} goes on"
    return ""
