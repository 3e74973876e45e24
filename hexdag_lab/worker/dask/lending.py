"""`Lending`: gives Dask the threads of attempts that await, so that it starts more of them.

Dask fills a free thread with any task, and cannot move that task afterwards. So the last attempt of a shared slot keeps
its thread until the next task on this worker is one that can join it. A node that awaits alone looks like any other.
"""

from __future__ import annotations

import threading
from collections import Counter
from typing import NamedTuple

from distributed import Worker

from . import internals

ASYNC = "_async"  #: ends the name in the key of a task whose function is async


class _SlotHolder(NamedTuple):
    """An attempt that awaits, by the parts of its key: the name of its function, and what all keys of its run have."""

    name: str
    run: str

    def is_joined_by(self, key: object) -> bool:
        name, found, _ = str(key).partition(self.run)
        return bool(found) and (name == self.name or name.endswith(ASYNC))


def run_mark(topic: str, run: str) -> str:
    """Return the part of a task's key that follows the name of its function."""
    return f"-{topic}_{run}_"


class Lending:
    """The threads that the attempts of one lab lend to one worker."""

    def __init__(self, topic: str, worker: Worker) -> None:
        self._topic, self._worker = topic, worker
        self._holders: dict[str, _SlotHolder | None] = {}  # by key, those that Dask still counts; None: to any
        self._lent: set[str] = set()
        self._lock = threading.Lock()

    def offer(self, key: str, run: str) -> None:
        """Offers Dask the thread of the task `key`, whose attempt has begun to wait."""
        if not internals.has(internals.SHARING):
            return
        mark = run_mark(self._topic, run)
        with self._lock:
            self._holders.setdefault(key, _SlotHolder(key.partition(mark)[0], mark))
        self.look_soon()

    def look_soon(self) -> None:
        """Call this when the tasks of the worker have changed."""
        if self._holders:
            self._worker.loop.add_callback(self._look)

    def _look(self) -> None:
        """Lends Dask the threads of waiting attempts, but keeps a run's last one unless a next task may join it."""
        with self._lock:
            counts = Counter(holder.run for holder in self._holders.values() if holder is not None)
            for key, holder in list(self._holders.items()):
                if holder is not None:
                    if counts[holder.run] == 1 and not any(map(holder.is_joined_by, internals.next_keys(self._worker))):
                        continue
                    counts[holder.run] -= 1
                del self._holders[key]
                self._lend(key)

    def lend_to_any(self, key: str) -> None:
        """Lend the thread of a task to any other: its attempt waits for long, or is withdrawn and does not end."""
        if internals.has(internals.SHARING):
            with self._lock:
                self._holders[key] = None
            self.look_soon()

    def _lend(self, key: str) -> None:
        if key not in self._lent:
            self._lent.add(key)
            internals.add_thread(self._worker, key)

    def end(self, key: str) -> None:
        """Call this on the thread of a task when an attempt has ended."""
        with self._lock:
            self._holders.pop(key, None)
            if key in self._lent:
                self._lent.remove(key)
                internals.remove_thread(self._worker)
