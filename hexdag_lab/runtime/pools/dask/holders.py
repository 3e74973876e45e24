"""`Holders`: which worker probably has a stored result in its memory. Dask does not know of these copies."""

from __future__ import annotations

from collections.abc import Sequence

from ....core.runs.attempt import Task
from ....core.runs.value import Kept
from ....worker.results.recent import SMALLEST

MOST = 1000  #: results that are remembered


class Holders:
    """A wrong guess only costs the time to read the result."""

    def __init__(self) -> None:
        self._workers: dict[str, str] = {}  # by the hash of the result, the latest last

    def note(self, kept: Kept, worker: str) -> None:
        """Remember that a worker has made or read a result."""
        if worker and kept.blobs and kept.size >= SMALLEST:
            self._workers.pop(kept.sha256, None)
            self._workers[kept.sha256] = worker
            if len(self._workers) > MOST:
                del self._workers[next(iter(self._workers))]

    @staticmethod
    def largest_input(task: Task) -> Kept | None:
        """Return the input that decides where a task should run; None if it can be left to Dask."""
        if task.confined is not None or any(wanted.from_pool for wanted in task.inputs):
            return None
        stored = [wanted.kept for wanted in task.inputs if wanted.param and wanted.kept and wanted.kept.blobs]
        return max((kept for kept in stored if kept.size >= SMALLEST), key=lambda kept: kept.size, default=None)

    def choose(self, kept: Kept, idle: Sequence[str]) -> str:
        """Return the idle worker that has a result, or else the one that is to read it; empty if none is idle."""
        known = self._workers.get(kept.sha256, "")
        worker = known if known in idle else next(iter(idle), "")
        self.note(kept, worker)
        return worker
