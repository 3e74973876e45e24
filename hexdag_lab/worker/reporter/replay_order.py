"""`ReplayOrder`: hands out recorded results in the order in which they first came.

Code that collects results as they arrive, as with `as_completed`, would otherwise write another prompt after a restart.
A result waits for the one before it. Edited code may never ask for that, so the order yields once the pass is quiet.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from typing import NamedTuple

from hexdag_lab.core.runs.steps import Arrival
from hexdag_lab.support.step_handles import AnyStepHandle, StepHandle, StepTracker

QUIET_SECONDS = 0.5  #: without a result, after which the tasks of a pass are taken to ask for no other
MAX_HOLD = 10.0  #: seconds without a result, after which the order yields although a task may still be at work
MIN_HEAD_START, MAX_HEAD_START = 0.02, 0.4  #: seconds that a task has to use its result before the next one comes


class _HeldResult(NamedTuple):
    handle: AnyStepHandle
    key: str
    arrival: Arrival
    release: Callable[[], None]


class ReplayOrder:
    """The results that wait in one attempt. It works on the reporting thread."""

    def __init__(self) -> None:
        self.held: dict[StepTracker, list[_HeldResult]] = {}

    def deliver(self, handle: AnyStepHandle, key: str, arrival: Arrival | None, release: Callable[[], None]) -> None:
        """Call `release` when it is the turn of a recorded result."""
        tracker = handle.tracker
        tracker.moved_at = time.monotonic()
        if arrival is None:
            tracker.note_arrival(key)
            release()
            return
        held = self.held.setdefault(tracker, [])
        held.append(_HeldResult(handle, key, arrival, release))
        held.sort(key=lambda each: each.arrival.at)

    def deliver_new(self, handle: AnyStepHandle, key: str, release: Callable[[], None]) -> None:
        """A new result comes after the recorded ones, as the journal has it, unless one of them waits for it."""
        held = self.held.get(handle.tracker)
        arrival = None
        if held and all(each.arrival.after != key for each in held):
            arrival = Arrival(held[-1].key, at=math.inf, is_race=True)
        self.deliver(handle, key, arrival, release)

    def release_due(self, *, is_stopping: bool) -> None:
        for tracker, held in list(self.held.items()):
            while held and (due := held[0] if is_stopping else _next_due(tracker, held)):
                held.remove(due)
                tracker.note_arrival(due.key)
                tracker.ordered += due.arrival.is_race
                due.release()
            if not held:
                del self.held[tracker]


def _next_due(tracker: StepTracker, held: list[_HeldResult]) -> _HeldResult | None:
    now = time.monotonic()
    for each in held:
        if (arrived := tracker.arrived.get(each.arrival.after)) is not None:
            return each if now - arrived >= _head_start(tracker, each.arrival) else None
    if now - tracker.moved_at < _patience(tracker, held):
        return None
    tracker.has_left_order = True
    return held[0]


def _head_start(tracker: StepTracker, arrival: Arrival) -> float:
    """The first results take the longest to read, because SDKs build their classes then."""
    if not arrival.is_race:
        return 0.0
    return max(MIN_HEAD_START, MAX_HEAD_START / (tracker.ordered + 1))


def _patience(tracker: StepTracker, held: list[_HeldResult]) -> float:
    """A task may sleep, or work unseen, before its step. So a result waits for as long as it took the first time."""
    if tracker.has_left_order:
        return QUIET_SECONDS
    others = tracker.handles - {each.handle for each in held}
    if any(map(_is_working, others)):
        return MAX_HOLD
    return min(MAX_HOLD, QUIET_SECONDS + held[0].arrival.seconds)


def _is_working(handle: AnyStepHandle) -> bool:
    is_held_back = isinstance(handle, StepHandle) and handle.held_at is not None and not handle.decision.done()
    return not (is_held_back or handle.wait_kind())
