"""What is new in a case's group since some event: further messages, and edits of those that the case has read.

A case keeps the value that it has read. An edit of that is only stored beside it, for those who decide its calls.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from itertools import chain

from hexdag_lab.core.proposals.tool_call import EditedField
from hexdag_lab.core.runs.case_fields import edited_fields
from hexdag_lab.core.runs.cases import CaseRecord, NewCase

from .groups import received_messages, waiting_messages
from .state import QueueState


def reader_of(queue: QueueState, message: CaseRecord) -> CaseRecord | None:
    """Return the case that has begun with a message or has received it, as long as that case can still act."""
    reader = queue.cases.get(message.received_by or message.key)
    if reader is None or not (reader.is_in_line and reader.leases):
        return None
    return reader


def edit_of(queue: QueueState, message: CaseRecord, offered: NewCase) -> NewCase | None:
    """Return `offered` with its `edited` fields, if it edits a message that an unfinished case has read."""
    latest = message.edit or message
    if reader_of(queue, message) is None or latest.digest == offered.digest:
        return None
    if latest.text_digest and latest.text_digest == offered.text_digest:  # it has only been through a CSV file
        return None
    fields = edited_fields(latest, offered, queue.terms.ignore)
    return replace(offered, edited=fields) if fields else None


def edits_since(queue: QueueState, case: CaseRecord, seq: int = 0) -> list[EditedField]:
    """Return the fields of the messages that a case has read which were edited after the event `seq`."""
    edits = []
    for message in (case, *received_messages(queue, case)):
        edits += [(message.key, field) for field, edit_seq in message.edited.items() if edit_seq > seq]
    return edits


def has_news(queue: QueueState, case: CaseRecord, seq: int, *, besides: Collection[EditedField]) -> bool:
    """Whether a message of a case's group has come or was edited after the event `seq`, `besides` some edits."""
    messages = chain(waiting_messages(queue, case), received_messages(queue, case))
    if any(message.arrived_in > seq for message in messages):
        return True
    return not set(besides).issuperset(edits_since(queue, case, seq))
