"""`ItemPlaces`: limits how many items of a map run at once. An item that waits for people gives up its place."""

from __future__ import annotations

import asyncio
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from hexdag_lab.core.runs.shards import MAX_ASKING
from hexdag_lab.support.step_handles import StepTracker, WaitReason

STUCK_SECONDS = 5.0  #: in which no item takes a step or ends, before one goes on without a place


class ItemPlaces:
    """The places of one attempt, by the positions of its items. Thread-safe; create it on the map's event loop.

    Args:
        on_change: Called when the waits need another look.
        on_asking: Called on the loop when an item has begun to wait for people.
    """

    def __init__(self, count: int, on_change: Callable[[], None], on_asking: Callable[[], None]) -> None:
        self._count, self._on_change, self._on_asking = count, on_change, on_asking
        self._is_one_by_one = count == 1
        self._loop = asyncio.get_running_loop()
        self._started: dict[int, StepTracker | None] = {}  # the items that have not ended, with their passes
        self._holders = set[int]()
        self._waiting: dict[int, WaitReason] = {}
        self._returning = set[int]()  # people have decided, and they come before new items
        self._queue = deque[tuple[int, asyncio.Future[None]]]()
        self._moved_at = time.monotonic()
        self._lock = threading.RLock()

    @property
    def has_items(self) -> bool:
        return bool(self._started)

    @property
    def open_items(self) -> int:
        return len(self._started)

    @property
    def has_waits(self) -> bool:
        return bool(self._waiting)

    @property
    def occupied(self) -> int:
        """How many items may be running."""
        return max(self._count, len(self._holders))

    def aside(self) -> frozenset[int]:
        """Return the items that need no place now."""
        with self._lock:
            queued = (position for position, _ in self._queue)
            return frozenset(self._started).difference(self._holders, self._returning, queued)

    def resize(self, count: int) -> None:
        """Set a shard's share of the places. The items that run keep theirs."""
        with self._lock:
            has_grown = count > self._count
            self._count, self._is_one_by_one = count, False
        if has_grown:
            self.call_soon(self._hand_out)

    def is_idle(self) -> bool:
        with self._lock:
            may_start = bool(self._queue) and self._has_room()
            return 0 < len(self._waiting) == len(self._started) and not self._returning and not may_start

    def _has_room(self) -> bool:
        if len(self._holders) + len(self._returning) >= self._count:
            return False
        asking = len(self._waiting.keys() - self._holders)
        # Those that run may ask too. But a large `concurrency` must not lose its places to that.
        return asking < MAX_ASKING and asking + len(self._holders) < max(MAX_ASKING, 2 * self._count)

    def call_soon(self, function: Callable[[], None]) -> None:
        with suppress(RuntimeError):  # the loop is closed, so the map has ended
            self._loop.call_soon_threadsafe(function)

    # -- on the loop

    async def take(self, position: int) -> None:
        """Wait for a place. `end` has to follow."""
        turn = self._loop.create_future()
        with self._lock:
            self._queue.append((position, turn))
            self._hand_out()
        await turn

    def _hand_out(self) -> None:
        with self._lock:
            while self._queue and self._has_room():
                position, turn = self._queue.popleft()
                if not turn.cancelled():
                    self._started[position] = None
                    self._holders.add(position)
                    turn.set_result(None)

    def watch(self, position: int, tracker: StepTracker) -> None:
        """Starts following the waits of an item that begins a pass."""
        with self._lock:
            self._waiting.pop(position, None)
            self._returning.discard(position)
            self._started[position] = tracker
        tracker.listener = _ItemListener(self, position, tracker)

    def release(self, position: int) -> None:
        """Frees the place of an item whose pass has ended."""
        with self._lock:
            self._started[position] = None
            self._holders.discard(position)
            self._returning.discard(position)
            self._waiting.pop(position, None)
            self._moved_at = time.monotonic()
            self._hand_out()
        self._on_change()

    def end(self, position: int) -> None:
        with self._lock:
            self.release(position)
            del self._started[position]

    # -- on the reporting thread

    def note_wait(self, position: int, tracker: StepTracker, kind: WaitReason) -> None:
        """Notes that an item waits, and for what. One that waits for people lets another item run meanwhile."""
        with self._lock:
            if self._started.get(position) is not tracker:
                return
            self._moved_at = time.monotonic()
            self._returning.discard(position)
            self._holders.add(position)
            self._waiting.pop(position, None)
            if kind:
                self._waiting[position] = kind
            if kind == "people" and not self._is_one_by_one:  # one at a time also means one after the other
                self._holders.discard(position)
        self.call_soon(self._hand_out)
        if kind == "people":
            self.call_soon(self._on_asking)

    def may_go_on(self, position: int) -> bool:
        """Whether an item that has waited may continue, which takes a place. If not, it queues for one."""
        with self._lock:
            if position in self._holders or position not in self._waiting:
                return True
            if len(self._holders) >= self._count and not self._is_stuck():
                self._returning.add(position)
                return False
            self._moved_at = time.monotonic()
            self._returning.discard(position)
            self._holders.add(position)
            return True

    def _is_stuck(self) -> bool:
        """Whether all items with a place seem blocked: by money, or by a lock that a placeless item holds."""
        working = [self._started[position] for position in self._holders if position not in self._waiting]
        if not working:
            return all(self._waiting[position] == "money" for position in self._holders)
        if any(tracker is not None and tracker.handles for tracker in working):
            self._moved_at = time.monotonic()
        return time.monotonic() - self._moved_at >= STUCK_SECONDS


class _ItemListener(NamedTuple):
    places: ItemPlaces
    position: int
    tracker: StepTracker

    def note_wait(self, kind: WaitReason) -> None:
        self.places.note_wait(self.position, self.tracker, kind)

    def may_go_on(self) -> bool:
        return self.places.may_go_on(self.position)
