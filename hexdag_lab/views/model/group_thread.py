"""A group of a queue as one thread: its messages, actions and waits in the order of time."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice, takewhile
from typing import Literal

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import cut_with_count, shortened
from hexdag_lab.core.machine.queues.groups import earlier_cases
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.runtime.publish.call_messages import message_text
from hexdag_lab.runtime.publish.cases import Case, CaseList
from hexdag_lab.runtime.publish.item_cells import shown_text
from hexdag_lab.runtime.publish.run_view import case_view, step_reader
from hexdag_lab.runtime.publish.step_list import RecordedStep, describe_receive

from .item_data import GroupThread, ThreadEntry

MAX_MESSAGES = 50
MAX_STEPS = 100  #: of one case
MAX_BODY = 2000  #: characters of a message
MAX_LINE = 300  #: characters of anything else


def group_thread(cases: CaseList, group: str) -> GroupThread:
    """Return the latest part of a group. Raises `SchemaError` if the queue has no such group."""
    queue = cases._queue
    if not queue.terms.group:
        raise SchemaError(f'queue {cases._run.run} has no groups; name their field, as in lab.queue(…, group="ticket")')
    newest = queue.case(queue.latest.get(group, ""))
    if newest is None:
        raise SchemaError(f"queue {cases._run.run} has no case whose {queue.terms.group} is {brief(group)}")
    rows = [newest, *islice(earlier_cases(queue, newest), MAX_MESSAGES - 1)]
    messages = [cases[row.key] for row in reversed(rows)]
    is_cut = bool(rows[-1].previous)
    since = rows[-1].added_at if is_cut else 0.0

    # The case that receives these messages, or holds them up, may have arrived long before them.
    keys = [case.received_by or case.behind or case.key for case in messages]
    handlers = [cases[key] for key in dict.fromkeys(keys)]
    steps = {case.key: _latest_steps(case, since) for case in handlers}
    receives = {step.intent.message: step for own in steps.values() for step in own if step.intent.message}

    entries = [_message_entry(case, receives.get(case.key)) for case in messages]
    for case in handlers:
        is_cut |= len(steps[case.key]) > MAX_STEPS
        entries += _step_entries(case, steps[case.key][-MAX_STEPS:])
        entries += _present_entries(case)
    # What still goes on comes last, although it may have begun before a message that waits.
    entries.sort(key=lambda entry: (entry["kind"] == "listening", entry["at"]))
    return {"group": safe_line(group), "entries": entries, "is_cut": is_cut}


def _latest_steps(case: Case, since: float) -> list[StepEntry]:
    """Return its steps in all passes, without replays and without tools that only read."""
    entries = (case.run_state.steps.entries[id_] for id_ in reversed(case.row.steps))
    recent = takewhile(lambda entry: entry.at >= since, entries)
    kinds = ("action", "question", "receive")
    real = (entry for entry in recent if entry.intent.kind in kinds and not entry.is_replay)
    shown = (entry for entry in real if entry.state != "dropped")
    return list(islice(shown, MAX_STEPS + 1))[::-1]


def _entry(
    case: Case, kind: Literal["message", "action", "wait", "listening", "end"], at: float, text: str, note: str = ""
) -> ThreadEntry:
    return {
        "kind": kind,
        "at": at,
        "key": safe_line(case.key),
        "position": case._row.number,
        "stage": safe_line(case.stage),
        "text": safe_line(shortened(text, MAX_LINE)),
        "note": safe_line(shortened(note, MAX_LINE)),
        "needs_attention": False,
        "until": None,
    }


def _message_entry(case: Case, receive: StepEntry | None) -> ThreadEntry:
    note = ""
    if case.behind:
        note = "waits for its turn"
    elif receive is not None:
        note = describe_receive(receive)
    elif case.received_by:
        note = "received"
    elif case.state == "waiting":
        note = "waits to begin"
    elif case.state == "cancelled" and not case.row.leases:
        note = "cancelled"
    entry = _entry(case, "message", case.added_at, "", note)
    entry["text"] = safe(cut_with_count(str(message_text(case)), MAX_BODY))
    entry["needs_attention"] = case.behind is not None
    return entry


def _step_entries(case: Case, steps: list[StepEntry]) -> Iterator[ThreadEntry]:
    reader = step_reader(case_view(case))
    for step in steps:
        if step.intent.kind == "receive":
            if step.intent.message or not step.intent.seconds:  # a message has its own entry, and a look is no wait
                continue
            entry = _entry(case, "wait", step.at, describe_receive(step))
        else:
            recorded = reader._step(step)
            entry = _entry(case, "action", step.at, recorded.title, _outcome(recorded))
            entry["needs_attention"] = recorded.state == "waiting"
        entry["stage"] = safe_line(step.node)
        yield entry


def _outcome(step: RecordedStep) -> str:
    if step.state == "waiting":
        return "waits for a decision"
    notes = step.remarks
    if step.kind == "question" and step.result is not None:
        notes.append(shown_text(step.result))
    return " · ".join(notes)


def _present_entries(case: Case) -> Iterator[ThreadEntry]:
    """Yield what a case listens for, or why it has stopped."""
    row = case.row
    for listener in row.listeners:
        entry = _entry(case, "listening", row.receive_at(listener.position).called_at, "listens")
        if listener.due is not None:
            entry["until"] = listener.due / 1000
        yield entry
    if case.state == "failed":
        note = "holds its group until it is retried or cancelled"
        entry = _entry(case, "end", row.ended_at, f"{case.key} has failed: {case.error}", note)
        entry["needs_attention"] = True
        yield entry
    elif case.state == "cancelled" and row.leases:
        yield _entry(case, "end", row.ended_at, f"{case.key} was cancelled")
