"""Timers: when runs need a tick, for a retry, the deadline of a vote, a budget of time, or a move.

The state of a run has the due times, so nothing is lost when another process continues it. Here they are only compared
with the clock, which the core does not have. Repeated ticks for the same run are spaced out.

The time of a run never goes back. If somebody sets the clock back, it continues from the run's last event. Otherwise a
retry or a deadline would wait until the clock is there again.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from math import inf

from ...core.machine import messages as ms
from ...core.machine.state import RunState
from .inbox import Item

TICK_EVERY = 0.05  #: seconds between ticks of one run, at least


class Timers:
    """The ticks of one controller's runs."""

    def __init__(self) -> None:
        self._ticked: dict[str, float] = {}  # monotonic times
        self._known: dict[str, tuple[RunState, float | None]] = {}  # with the state that it was computed from
        self._ahead: dict[str, tuple[float, float]] = {}  # the last event's time, and since when it is future

    def until_due(self, led: Mapping[str, RunState]) -> float | None:
        """Seconds until the next tick; None: no run waits for one."""
        first = min((self._wait(run, state) for run, state in led.items()), default=inf)
        return None if first == inf else max(0.0, first)

    def ticks(self, led: Mapping[str, RunState]) -> list[Item]:
        """The ticks that are due now."""
        late = [run for run, state in led.items() if self._wait(run, state) <= 0]
        self._ticked |= dict.fromkeys(late, time.monotonic())
        return [Item(run, ms.Tick(max(time.time(), self.least(run, led[run])))) for run in late]

    def least(self, run: str, state: RunState) -> float:
        """The time of a run whose last event is in the future by the clock; 0.0 for others."""
        if state.at <= time.time():
            self._ahead.pop(run, None)
            return 0.0
        now = time.monotonic()
        at, since = self._ahead.get(run, (0.0, now))
        if at != state.at:
            at, since = self._ahead[run] = state.at, now
        return at + now - since

    def end(self, run: str) -> None:
        """This run wants no more."""
        for known in (self._ticked, self._known, self._ahead):
            known.pop(run, None)

    def _wait(self, run: str, state: RunState) -> float:
        """Seconds until a run wants its next tick: not sooner than a moment after the last one."""
        known, due = self._known.get(run, (None, None))
        if known is not state:
            due = state.next_due()
            self._known[run] = state, due
        if due is None:
            return inf
        pause = self._ticked.get(run, -inf) + TICK_EVERY - time.monotonic()
        return max(due - max(time.time(), self.least(run, state)), pause)
