"""`HeldRuns`: the runs that a process has started or attached."""

from __future__ import annotations

import time
from collections.abc import Callable

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.runtime.publish.feed import Feed, Pin

KEPT_FOR = 60.0  #: seconds that a finished run stays in memory, so that its last notice is sent


class HeldRuns:
    """Keeps runs in memory until they are finished. They are listed in the order in which they were added."""

    def __init__(self, feed: Callable[[str], Feed]) -> None:
        self._feed = feed
        self._pins: dict[str, Pin | None] = {}  # None: finished, so not kept in memory
        self._finished: dict[str, float] = {}  # when a run was first seen to be finished (monotonic)

    def add(self, run_id: str) -> None:
        """Hold a run, and release those that finished a while ago."""
        now = time.monotonic()  # not the time of the run, which is in the future if a clock was set back
        for run, state in self.states().items():
            if state.finished and now - self._finished.setdefault(run, now) > KEPT_FOR:
                self._pins[run] = None
                del self._finished[run]
        self._pins[run_id] = self._feed(run_id).pin()

    def remove(self, run_id: str) -> None:
        """Stop holding a deleted run and its studies."""
        for run in [run for run in self._pins if parent_of(run) == run_id]:
            del self._pins[run]
            self._finished.pop(run, None)

    def ids(self) -> set[str]:
        """Return all runs that were ever added."""
        return set(self._pins)

    def states(self) -> dict[str, RunState]:
        """Return the current state of each run that is in memory."""
        return {run: self._feed(run).state for run, pin in list(self._pins.items()) if pin is not None}

    def unfinished(self) -> tuple[str, ...]:
        """Return the runs that can still change, without those of studies."""
        return tuple(
            run
            for run, state in self.states().items()
            if not (state.finished or is_study(run) or self._feed(run).deleted)
        )

    def active(self) -> tuple[str, ...]:
        """Return the runs that do not rest, and the open studies."""
        return tuple(run for run, state in self.states().items() if state.started and not state.resting)
