"""`Recent`: the large stored results that a worker has made or read last, so that the next reader need not fetch them.

They are only copies. A thread drops them when memory gets short or nobody uses them, and seals the others, so that
readers can map them.
"""

from __future__ import annotations

import threading
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass

from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization.original import Original
from hexdag_lab.worker.process.system_memory import Memory, control_groups

SHARE = 1 / 8  #: of a worker's memory that they may take
RESERVE = 1 / 4  #: of the machine's memory; if less is free, they are dropped
SMALLEST = 2**20  #: bytes; smaller results are fetched fast enough
MOST = 64  #: results; each holds a file descriptor
IDLE_SECONDS = 3600.0  #: after which an unused one is dropped
POLL_INTERVAL = 0.1  #: seconds between two looks at the free memory


def headroom() -> float:
    """Return the free bytes beyond the reserve, on this machine or in its container. Negative if memory is short."""
    return min(room.free - RESERVE * room.limit for room in Memory(control_groups()).rooms())


def _key(ref: ValueRef) -> tuple[str, ...]:
    return ref.codec, *ref.blobs


@dataclass(slots=True)
class _Entry:
    original: Original
    size: int
    used: float
    settled: bool = False  #: it is sealed, or stays as it is


class Recent:
    """Holds at most `limit` bytes. Any thread may use it."""

    def __init__(self, limit: float, room: Callable[[], float] = headroom) -> None:
        self._limit, self._room = limit, room
        self._entries: OrderedDict[tuple[str, ...], _Entry] = OrderedDict()  # the latest last
        self._lock = threading.Lock()
        self._tended = False

    def get(self, ref: ValueRef) -> Original | None:
        """Return a result if it is here. Use it only through `copy`."""
        with self._lock:
            entry = self._entries.get(_key(ref))
            if entry is None:
                return None
            self._entries.move_to_end(_key(ref))
            entry.used = time.monotonic()
            return entry.original

    def add(self, ref: ValueRef, original: Original) -> bool:
        """Keep a result if it is large and there is room. Returns whether it is kept, and so must not be changed."""
        size = original.size
        if not ref.blobs or not SMALLEST <= size <= self._limit or self._room() < 0:
            return False
        with self._lock:
            self._entries.setdefault(_key(ref), _Entry(original, size, time.monotonic()))
            self._entries.move_to_end(_key(ref))
            while len(self._entries) > MOST or sum(entry.size for entry in self._entries.values()) > self._limit:
                self._entries.popitem(last=False)
            if not self._tended:
                self._tended = True
                threading.Thread(target=self._keep_tending, name="hexdag-recent", daemon=True).start()
        return True

    def tend(self) -> None:
        """Drop the results that must go, the oldest first. Then seal the latest that is not sealed yet."""
        room, expired = self._room(), time.monotonic() - IDLE_SECONDS
        with self._lock:
            while self._entries and (room < 0 or next(iter(self._entries.values())).used < expired):
                room += self._entries.popitem(last=False)[1].size
            waiting = (one for one in reversed(self._entries.values()) if not one.settled and one.size < room)
            entry = next(waiting, None)
        if entry is not None:
            entry.original, entry.settled = entry.original.sealed(), True

    def _keep_tending(self) -> None:
        while True:
            self.tend()
            with self._lock:
                if not self._entries:
                    self._tended = False
                    return
            time.sleep(POLL_INTERVAL)
