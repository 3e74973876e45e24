"""The messages around the call of a case, as its voters read them."""

from __future__ import annotations

from itertools import islice
from typing import Any, NamedTuple

from hexdag_lab.core.base.wording import counted, shortened, size
from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.core.machine.queues.groups import earlier_cases, messages_of
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.serialization.shown_fields import read_fields

from .cases import Case, CaseList
from .item_cells import leaves, shown_text

MAX_SIZE = 2_000_000  #: bytes of a message that is loaded for a voter
MAX_IN_LINE = 5  #: messages in `str(call)`
MAX_BEGINNING = 200  #: characters of each
BODY_NAMES = ("text", "body", "message", "content")


class MessageText(NamedTuple):
    """A message without secrets.

    Attributes:
        body: What a person has written: a text with a usual name for that, or else the longest.
        fields: The names and texts of its other fields, without that of the group.
        why_hidden: Why there is neither.
    """

    body: str = ""
    fields: tuple[tuple[str, str], ...] = ()
    why_hidden: str = ""

    def __str__(self) -> str:
        fields = ", ".join(f"{name}: {text}" for name, text in self.fields)
        return self.why_hidden or " · ".join(filter(None, [self.body, fields]))


def message_keys(cases: CaseList, call: ProposedCall) -> list[str]:
    """Return those of the messages that a request shows, the oldest first."""
    return [row.key for row in messages_of(cases._queue, call)]


def earlier_keys(cases: CaseList, call: ProposedCall, most: int) -> list[str]:
    """Return the latest cases of its group that a call's case comes after, or had received when it asked."""
    queue = cases._queue
    case = queue.cases[call.item]
    earlier = [row.key for row in islice(earlier_cases(queue, case), most)]
    unread = set(message_keys(cases, call))
    received = [each.message for each in case.receives if each.message and each.message not in unread]
    return [*reversed(earlier), *received][-most:]


def message_text(case: Case, call: ProposedCall | None = None) -> MessageText:
    """Return a case of a group, as far as the table of cases would show it. A private `call` hides it too."""
    terms = queue_of(case._run).terms
    is_call_private = call is not None and call.is_private
    if is_call_private or case._is_private(terms.source) or case._is_private(case.stages[0]):
        return MessageText(why_hidden="hidden by preview=False")
    try:
        kept = case.row.value
        if kept is not None and kept.size > MAX_SIZE:
            where = "case.value" if call is None else "call.messages"
            return MessageText(why_hidden=f"too large to show ({size(kept.size)}); {where} has it")
        fields = None if kept is None else read_fields(kept)
        value = fields.data if fields is not None and fields.is_whole else case.value  # a yes covers all of it
    except Exception as error:  # loading runs the code of any class, which this process may lack
        return MessageText(why_hidden=f"not readable here: {shown_text(str(error))}")
    return split_message(value, terms.group)


def split_message(value: Any, group: str) -> MessageText:
    """Return the body of a value and its other fields. `group` names the field that is left out."""
    cells = {".".join(map(str, path)): cell for path, cell in leaves(value) if path != (group,)}
    texts = {name: shown_text(cell, name) for name, cell in cells.items()}
    prose = [name for name, cell in cells.items() if isinstance(cell, str)]
    prose.sort(key=lambda name: (name.rpartition(".")[2].lower() in BODY_NAMES, len(texts[name])))
    body = texts.pop(prose[-1]) if prose else ""
    return MessageText(body, tuple(texts.items()))


def headline_of(count: int) -> str:
    subject = "A message has" if count == 1 else f"{count:,} messages have"
    return f"{subject} come since, which the case has not read"


def _beginnings(cases: CaseList, call: ProposedCall, keys: list[str]) -> list[str]:
    return [shortened(str(message_text(cases[key], call)), MAX_BEGINNING) for key in keys[-MAX_IN_LINE:]]


def describe_messages(cases: CaseList, call: ProposedCall) -> str:
    """Return the beginnings of a request's latest messages, in one line; empty if it has none."""
    keys = message_keys(cases, call)
    if not keys:
        return ""
    beginnings = ", ".join(f"[{text}]" for text in _beginnings(cases, call, keys))
    which = f", the last {MAX_IN_LINE}" if len(keys) > MAX_IN_LINE else ""
    return f"{counted(len(keys), 'unread message')}{which}: {beginnings}"


def message_alerts(cases: CaseList, call: ProposedCall) -> list[Alert]:
    """Return the same for the head of a text, as one alert or none."""
    keys = message_keys(cases, call)
    if not keys:
        return []
    details = _beginnings(cases, call, keys)
    return [Alert(kind="messages", tone="warn", headline=headline_of(len(keys)), details=details)]
