"""`EventPages`: a list of events that moves the older ones of calls, steps and items to a temporary file.

A large map has hundreds of thousands of them, and mostly nobody reads them again. The journal has them too, but cannot
be read on the controller's thread, or after the lab is closed.
"""

from __future__ import annotations

import pickle
import tempfile
import weakref
import zlib
from collections.abc import Iterable
from contextlib import suppress
from typing import IO, NamedTuple, cast

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.steps import replies

RECENT = 2048  #: events that always stay in memory
PAGE = 256  #: events that are moved together
MAX_RECENT_CASES = 16  #: an event that adds more is moved at once

#: a queue also has these without end, from its polls, walkers and votes
_OF_QUEUES = (
    ev.PollStarted, ev.AttemptsSubmitted, ev.NodeStarted, ev.NodeSucceeded, ev.NodeKept, ev.NodePreviewed,
    ev.CaseJobChanged, ev.CaseTestCharged, ev.CaseTested,
    ev.WalkerChanged, ev.CasesArchived, ev.HooksSeen, ev.AgentCalled, ev.QuestionAsked, ev.QuestionAnswered,
    ev.ProposalOpened, ev.BallotCast, ev.CallReferred, ev.ProposalApproved, ev.ProposalApplied, ev.ProposalRejected,
    ev.ProposalExpired, ev.ProposalWithdrawn, ev.StepsDropped, ev.NodeFailed, ev.RequestReplaced, ev.ProposalSuperseded,
)  # fmt: skip


class _EventPage(NamedTuple):
    """Stands in the list for each event that is at this place in the file."""

    offset: int
    size: int


class EventPages:
    """Not thread-safe. An event that is read again stays in memory, because screens read the same ones repeatedly."""

    def __init__(self) -> None:
        self._events: list[AnyEvent | _EventPage] = []
        self._passed = 0  # how many have had their turn to be moved
        self._file: IO[bytes] | None = None
        self._size = 0
        self._is_of_queue = False

    def __len__(self) -> int:
        return len(self._events)

    def extend(self, events: Iterable[AnyEvent]) -> None:
        """Appends events, and moves a page of older ones to the file when enough have piled up."""
        for position, event in enumerate(events, len(self._events)):
            self._events.append(event)
            if isinstance(event, (ev.CasesAdded, ev.CasesLeased, ev.PollStarted)):
                self._is_of_queue = True
                if isinstance(event, ev.CasesAdded) and len(event.cases) > MAX_RECENT_CASES:
                    with suppress(OSError):
                        self._move_out(range(position, position + 1))
        # One page at a time, so that a long journal opens without this work.
        if len(self._events) - self._passed >= RECENT + PAGE:
            with suppress(OSError):  # without room on the disk, they stay in memory
                self._move_out(range(self._passed, self._passed + PAGE))
            self._passed += PAGE

    def read(self, start: int, stop: int) -> list[AnyEvent]:
        for position in range(start, min(stop, len(self))) if self._size else ():
            if isinstance(page := self._events[position], _EventPage):
                self._move_in(page)
        return cast("list[AnyEvent]", self._events[start:stop])

    def _may_move(self, event: AnyEvent | _EventPage) -> bool:
        if not self._is_of_queue:
            return isinstance(event, replies.ROUTINE)
        if isinstance(event, ev.ProposalMade):
            return event.proposal.call is not None  # a change has functions, which may not be picklable
        return isinstance(event, (replies.ROUTINE, _OF_QUEUES))

    def _move_out(self, positions: range) -> None:
        """Compresses the movable events at `positions` into the file, and keeps only their place in memory."""
        events = {at: self._events[at] for at in positions if self._may_move(self._events[at])}
        if not events:
            return
        if self._file is None:
            self._file = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 (it lives as long as this list)
            weakref.finalize(self, self._file.close).atexit = False
        data = zlib.compress(pickle.dumps(events), 1)
        self._file.seek(self._size)
        if self._file.write(data) < len(data):
            raise OSError("the disk is full")
        page = _EventPage(self._size, len(data))
        self._size += page.size
        for position in events:
            self._events[position] = page

    def _move_in(self, page: _EventPage) -> None:
        assert self._file is not None
        self._file.seek(page.offset)
        for position, event in pickle.loads(zlib.decompress(self._file.read(page.size))).items():
            self._events[position] = event
