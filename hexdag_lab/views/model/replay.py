"""A run at any moment: now, or after one of its past events.

A past state is computed by folding the journal again; nothing is executed. Every few hundred events a state is kept, so
that a late moment of a long run is found as fast as an early one. Kept states share most of their memory.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.hiding import with_later_hidings
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.journal.event_pages import RECENT
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.node_output import Line

MAX_QUEUE_EVENTS = 10_000  #: beyond this, a screen lists only the latest events of a queue, which are in memory
KEEP_EVERY = 250  #: events between two states that are kept


class Moment(NamedTuple):
    """A run at one moment: its state, the events until then, and the lines that nodes had printed, newest last.

    live   whether this is the present;  now   the moment in unix seconds
    """

    state: RunState
    events: Sequence[AnyEvent]
    lines: Sequence[Line]
    live: bool
    now: float

    def lines_of(self, node: str | None) -> list[Line]:
        """The lines of one node."""
        return [line for line in self.lines if line.node == node]


class Replay:
    """Finds the moments of one run."""

    def __init__(self, run: Feed) -> None:
        self._run = run
        self._kept = [RunState()]  # after 0, KEEP_EVERY, 2 * KEEP_EVERY, ... events
        self._lock = threading.Lock()

    def now(self) -> Moment:
        """The present state."""
        run = self._run
        state = run.marked_state
        events: Sequence[AnyEvent] = run.events.first(state.seq)
        if state.queue is not None and state.seq > MAX_QUEUE_EVENTS:
            events = run.events[max(run.events.unread, state.seq - RECENT) : state.seq]
        return Moment(state, events, run.log.lines(), True, time.time())

    def at(self, seq: int) -> Moment:
        """The state after event `seq`, counted from 1; if there are fewer events, the state after the last one."""
        events = self._run.events[: max(1, seq)]
        state = with_later_hidings(self._state(events), self._run.state.hidings)
        lines = [line for line in self._run.log.lines() if line.at <= state.at]
        return Moment(state, events, lines, False, state.at)

    def _state(self, events: Sequence[AnyEvent]) -> RunState:
        with self._lock:
            while len(self._kept) * KEEP_EVERY <= len(events):
                first = (len(self._kept) - 1) * KEEP_EVERY
                self._kept.append(replayed(events[first : first + KEEP_EVERY], self._kept[-1]))
            number = len(events) // KEEP_EVERY
            kept = self._kept[number]
        return replayed(events[number * KEEP_EVERY :], kept)
