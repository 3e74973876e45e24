"""The messages around the call of a case, as its voters read them."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.core.machine.queues.groups import messages_of
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.runs.value import DATA_CODECS

from .cases import MAX_SHOWN, Case, CaseList
from .item_cells import leaves, shown_text

MAX_IN_LINE = 5  #: messages in `str(call)`
MAX_BEGINNING = 200  #: characters of each


class MessageText(NamedTuple):
    """A message without secrets.

    Attributes:
        body: Its longest text, which is what a person has written.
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


def message_text(case: Case, call: ProposedCall, *, reads_pickles: bool = False) -> MessageText:
    """Return a case of a call's group. To read a pickle runs code, so only the user's own process does."""
    queue = queue_of(case._run)
    if call.is_private or case._is_private(queue.terms.source) or case._is_private(case.stages[0]):
        return MessageText(why_hidden="hidden by preview=False")
    try:
        kept = case.row.value
        assert kept is not None
        if not reads_pickles and (kept.codec not in DATA_CODECS or kept.size > MAX_SHOWN):
            return MessageText(why_hidden="too large, or no plain data")
        value = case.value
    except (HexdagError, OSError) as error:
        return MessageText(why_hidden=f"not readable: {error}")
    cells = {".".join(map(str, path)): cell for path, cell in leaves(value) if path != (queue.terms.group,)}
    texts = {name: shown_text(cell, name) for name, cell in cells.items()}
    prose = [name for name, cell in cells.items() if isinstance(cell, str)]
    body = texts.pop(max(prose, key=lambda name: len(texts[name]))) if prose else ""
    return MessageText(body, tuple(texts.items()))


def describe_messages(cases: CaseList, call: ProposedCall) -> str:
    """Return the beginnings of a request's latest messages, in one line; empty if it has none."""
    keys = message_keys(cases, call)
    if not keys:
        return ""
    texts = (message_text(cases[key], call, reads_pickles=True) for key in keys[-MAX_IN_LINE:])
    beginnings = ", ".join(f"[{shortened(str(text), MAX_BEGINNING)}]" for text in texts)
    which = f", the last {MAX_IN_LINE}" if len(keys) > MAX_IN_LINE else ""
    return f"{counted(len(keys), 'unread message')}{which}: {beginnings}"
