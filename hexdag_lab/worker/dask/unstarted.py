"""The attempts that Dask has handed to this process, and that may be cancelled or paused before they start.

Attempts are submitted ahead of time, and Dask cannot cancel a part of a bundle. So each attempt checks here before it
starts, and reports to the lab whether it has started.
"""

from __future__ import annotations

import threading
from collections.abc import Collection, Hashable, Iterable

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.runs.attempt import AttemptId

REMEMBERED = 20_000  #: attempts that must not start; most never arrive in this process, so the set needs a limit


@record
class Rerun:
    """Dask has started a bundle again, because its worker died. Nothing of it runs this time. The lab resubmits the
    attempts that had not ended."""

    key: str


class PendingAttempts:
    """The attempts of bundles that wait in this process. Thread-safe."""

    def __init__(self) -> None:
        self._pending: set[AttemptId] = set()
        self._taken = Remembered()
        self._lock = threading.Lock()

    def arrive(self, attempts: Iterable[AttemptId]) -> None:
        """Add the attempts of a bundle that is about to run."""
        with self._lock:
            self._pending.update(attempts)

    def begins(self, attempt: AttemptId) -> bool:
        """Whether an attempt may start. After this call it cannot be cancelled."""
        with self._lock:
            self._pending.discard(attempt)
            return not self._taken.take(attempt)

    def take_back(self, attempts: Collection[AttemptId]) -> list[AttemptId]:
        """Cancel attempts, including those that arrive later. Returns the ones that were waiting here."""
        with self._lock:
            waiting = [attempt for attempt in attempts if attempt in self._pending]
            self._pending.difference_update(waiting)
            self._taken.add(attempts)
            return waiting


def take_back(attempts: list[AttemptId]) -> list[AttemptId]:
    """Called on a worker: see `PendingAttempts.take_back`."""
    return pending.take_back([tuple(attempt) for attempt in attempts])  # type: ignore[misc]  # it has the parts of an AttemptId


class Remembered:
    """A set of limited size that drops its oldest items. Thread-safe."""

    def __init__(self) -> None:
        self._items: dict[Hashable, None] = {}
        self._lock = threading.Lock()

    def add(self, items: Iterable[Hashable]) -> None:
        with self._lock:
            self._items |= dict.fromkeys(items)
            while len(self._items) > REMEMBERED:
                del self._items[next(iter(self._items))]

    def take(self, item: Hashable) -> bool:
        """Remove an item. Returns whether it was in the set."""
        with self._lock:
            found = item in self._items
            self._items.pop(item, None)
            return found


#: The attempts of paused runs that must not start in this process, as (topic of the lab, run, node, fence).
held = Remembered()


def hold(topic: str, attempts: Iterable[tuple[str, str, int]]) -> None:
    """Called on a worker: prevent attempts from starting here. Running ones continue."""
    held.add((topic, run, node, fence) for run, node, fence in attempts)


pending = PendingAttempts()
