"""What wakes the controller: its inbox, where any thread can put a message without waiting, and its timers."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Mapping
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from math import inf
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.messages import Message
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.runtime.journal.store_schema import LeaderRequest
from hexdag_lab.runtime.thread import set_within
from hexdag_lab.worker.context import Note, Notes


class InboxItem(NamedTuple):
    """A message for a run ("" for all runs). `reply` gets the answer of a local command; `command` and `offset` are
    the id and the place in the store's inbox of a command that came from another process."""

    run: str
    message: Message | LeaderRequest | Note | Notes | RunNotice | Refused | int  # the last two answer a request
    reply: Future[Any] | None = None
    command: str = ""
    offset: int = 0


class Inbox:
    """An unbounded queue that one loop drains."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._items: deque[InboxItem] = deque()
        self._wakeup = asyncio.Event()
        self._woken = False  # since the last time that there was nothing: each wake costs the loop a system call
        self._patient: Callable[[InboxItem], bool] = _none  # which items can wait: while the loop lingers, some

    def put(self, item: InboxItem) -> None:
        """Add an item: from any thread; returns at once."""
        self._items.append(item)
        if not self._woken and not self._patient(item):
            self.wake()

    def put_back(self, items: list[InboxItem]) -> None:
        """Add items before all others; call it on the loop only."""
        self._items.extendleft(reversed(items))
        self.wake()

    def wake(self) -> None:
        """Make a waiting `take` return, even without items. Any thread may call this."""
        self._woken = True  # further calls of `put` need not wake the loop again
        # Unlike `get_running_loop`, this returns None on a thread without a loop, and does not raise.
        if asyncio._get_running_loop() is self._loop:  # on the loop's own thread, which needs no system call to wake
            self._loop.call_soon(self._wakeup.set)  # not at once, or a `take` that begins now would clear the event
            return
        with suppress(RuntimeError):  # the loop is closed, so nobody takes messages any more
            self._loop.call_soon_threadsafe(self._wakeup.set)

    async def take(self, timeout: float | None) -> list[InboxItem]:
        """Remove and return all items. If there is none, wait up to `timeout` seconds for some, or for `wake`."""
        if not self._items:
            # Other threads call `put`, which wakes the loop only if `_woken` is False. So reset that flag first, and
            # look again: an item that came before is seen below, and one that comes later wakes the loop.
            self._woken = False
            self._wakeup.clear()
            if not self._items and not await set_within(self._wakeup, timeout):
                return []  # the time is up
        return self.drain()

    async def linger(self, seconds: float, patient: Callable[[InboxItem], bool]) -> list[InboxItem]:
        """All items that come within `seconds`, or up to the first that cannot wait; only that one wakes the loop."""
        self._patient, self._woken = patient, False
        self._wakeup.clear()
        found = self.drain()
        try:
            if all(map(patient, found)):
                await set_within(self._wakeup, seconds)
        finally:
            self._patient = _none  # the order matters: later puts wake the loop, earlier ones are drained below
        return found + self.drain()

    def drain(self) -> list[InboxItem]:
        """All current items. Call it from any thread."""
        taken = []
        with suppress(IndexError):
            while True:
                taken.append(self._items.popleft())
        return taken


def _none(item: InboxItem) -> bool:
    return False


def settle(reply: Future[Any] | None, value: Any) -> None:
    """Answer a command with a value or a `Refused`. Any other exception is raised in the caller that waits."""
    if reply is None or reply.done():
        return
    with suppress(InvalidStateError):  # cancelled, or answered on another thread
        if isinstance(value, Exception) and not isinstance(value, Refused):
            reply.set_exception(value)
        else:
            reply.set_result(value)


# -- Timers: when runs need a tick, for a retry, the deadline of a vote, a budget of time, or a move.
# The state of a run has the due times, so nothing is lost when another process continues it. Here they are only
# compared with the clock, which the core does not have. Repeated ticks for the same run are spaced out.
# The time of a run never goes back. If somebody sets the clock back, it continues from the run's last event. Otherwise
# a retry or a deadline would wait until the clock is there again.


TICK_EVERY = 0.05  #: seconds between ticks of one run, at least
MAX_WAIT = 5.0  #: seconds between two looks at the clock, which jumps when it is set or when a laptop wakes


class Timers:
    """The ticks of one controller's runs."""

    def __init__(self) -> None:
        self._last_ticks: dict[str, float] = {}  # monotonic times
        self._due_times: dict[str, tuple[RunState, float | None]] = {}  # with the state that it was computed from
        self._ahead: dict[str, tuple[float, float]] = {}  # the last event's time, and since when it is future

    def until_due(self, led: Mapping[str, RunState]) -> float | None:
        """Seconds until the next tick may be due; None: no run waits for one."""
        first = min((self._seconds_to_tick(run, state) for run, state in led.items()), default=inf)
        return None if first == inf else min(max(0.0, first), MAX_WAIT)

    def ticks(self, states: Mapping[str, RunState]) -> list[InboxItem]:
        """Return a `Tick` for each run that has something due by now, such as a retry, and reset its timer."""
        due_runs = [run for run, state in states.items() if self._seconds_to_tick(run, state) <= 0]
        self._last_ticks |= dict.fromkeys(due_runs, time.monotonic())
        ticks = []
        for run in due_runs:
            state = states[run]
            now = self._run_time(run, state)
            # Set the timer to the first deadline after `now`. If this tick leaves the run's state unchanged, the passed
            # deadline would otherwise be due again and again.
            self._due_times[run] = state, state.next_due(now)
            ticks.append(InboxItem(run, ms.Tick(now)))
        return ticks

    def earliest_time(self, run: str, state: RunState) -> float:
        """Return the earliest time that a run's next event may have; 0.0 unless the run is ahead of the clock.

        A run is ahead after the clock was set back, or after a leader whose clock was fast. Its time then goes on from
        its last event by the monotonic clock, so that its deadlines still pass.
        """
        if state.at <= time.time():  # `state.at` is the time of the run's last event
            self._ahead.pop(run, None)
            return 0.0
        now = time.monotonic()
        event_time, first_seen = self._ahead.get(run, (0.0, now))
        if event_time != state.at:  # the run has a newer event, so count from that one
            event_time, first_seen = self._ahead[run] = state.at, now
        return event_time + now - first_seen

    def _run_time(self, run: str, state: RunState) -> float:
        """Return the current time of a run: that of the clock, unless the run is ahead of the clock."""
        return max(time.time(), self.earliest_time(run, state))

    def end(self, run: str) -> None:
        """Forgets the timers of a run."""
        for known in (self._last_ticks, self._due_times, self._ahead):
            known.pop(run, None)

    def _seconds_to_tick(self, run: str, state: RunState) -> float:
        """Return the seconds until a run needs its next tick, which is at least `TICK_EVERY` after the last one."""
        # The due time is cached for as long as the run has the same state.
        cached_state, due_time = self._due_times.get(run, (None, None))
        if cached_state is not state:
            due_time = state.next_due()
            self._due_times[run] = state, due_time
        if due_time is None:
            return inf
        seconds_until_allowed = self._last_ticks.get(run, -inf) + TICK_EVERY - time.monotonic()
        seconds_until_due = due_time - self._run_time(run, state)
        return max(seconds_until_due, seconds_until_allowed)
