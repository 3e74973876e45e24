"""The messages of a case's group, as the row of its waiting call shows them."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe, safe_line, visible
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import cut_with_count
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.runtime.publish.call_messages import (
    MessageText,
    doubted_call,
    earlier_keys,
    edited_messages,
    headline_of,
    message_keys,
    message_text,
)
from hexdag_lab.runtime.publish.cases import Case
from hexdag_lab.runtime.publish.run_view import Read, RunView, reader_of
from hexdag_lab.serialization import values

from .tool_data import CallGroup, CallMessage, FieldData, ToolCallRow
from .wording import clean

MAX_UNREAD = 10
MAX_EARLIER = 3
MAX_BODY = 2000  #: characters
MAX_EARLIER_BODY = 300
MAX_FIELDS = 12
MAX_FIELD = 300
MAX_NAME = 60


def read_inline(node: str, fence: int, ref: ValueRef) -> Any:
    """Read a value for a screen that has only the state of a run."""
    if ref.inline is None or ref.codec not in DATA_CODECS:
        raise HexdagError("read it with hexdag-lab inbox")
    return values.decode(ref, ref.inline)


def group_data(state: RunState, call: ProposedCall, read: Read) -> CallGroup | None:
    """Return None unless the call is that of a case in a group, and the viewer may read it."""
    if state.queue is None or not state.queue.terms.group or not call.arguments:
        return None
    case = queue_of(state).cases.get(call.item)
    if case is None or not case.group:
        return None
    cases = RunView(state, read).cases
    keys = message_keys(cases, call)
    edits = edited_messages(cases, call)
    unread = [_message_data(cases[key], message_text(cases[key], call), MAX_BODY) for key in keys[-MAX_UNREAD:]]
    unread += [_message_data(cases[key], edits[key], MAX_BODY, MAX_BODY) for key in list(edits)[-MAX_UNREAD:]]
    earlier = map(cases.__getitem__, earlier_keys(cases, call, MAX_EARLIER))
    return {
        "headline": headline_of(len(keys), len(edits)),
        "count": len(keys) + len(edits),
        "unread": unread,
        "earlier": [_message_data(message, message_text(message, call), MAX_EARLIER_BODY) for message in earlier],
        "polled_at": queue_of(state).polls.read_at,
    }


def load_messages(row: ToolCallRow, view: RunView) -> None:
    """Complete a row that was made with `read_inline`, which cannot read a large message or a pickle."""
    group = row["group"]
    if group is None or not any(message["why_hidden"] for message in (*group["unread"], *group["earlier"])):
        return
    proposal = view.state.proposals.get(row["id"])
    if proposal is not None and proposal.call is not None:
        row["group"] = group_data(view.state, proposal.call, reader_of(view))


def message_notes(state: RunState, question: Question, read: Read) -> list[str]:
    """Return the lines that show the unread and edited messages on the card of "was it done?"."""
    call = doubted_call(state, question)
    group = None if call is None else group_data(state, call, read)
    if group is None or not group["count"]:
        return []
    lines = (f"“{safe_line(message_line(message))}”" for message in group["unread"])
    return [f"{group['headline']}:", *lines]


def _message_data(case: Case, text: MessageText, max_body: int, max_field: int = MAX_FIELD) -> CallMessage:
    fields = [
        FieldData(name=clean(masked_text(name), MAX_NAME), text=safe(cut_with_count(field, max_field)))
        for name, field in text.fields[:MAX_FIELDS]
    ]
    if len(text.fields) > MAX_FIELDS:
        fields.append(FieldData(name="…", text="and more fields"))
    return {
        "key": clean(case.key, MAX_NAME),
        "at": case.added_at,
        "body": safe(cut_with_count(text.body, max_body)),
        "fields": fields,
        "why_hidden": visible(cut_with_count(text.why_hidden, MAX_FIELD)),
    }


def message_line(message: CallMessage) -> str:
    """Return a message for a terminal or a picture."""
    fields = ", ".join(f"{field['name']}: {field['text']}" for field in message["fields"])
    return message["why_hidden"] or " · ".join(filter(None, [message["body"], fields]))
