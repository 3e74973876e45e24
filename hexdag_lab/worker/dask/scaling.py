"""`Scaling`: makes a scheduler that is not the lab's own ask for workers for queues, and retire workers gently.

Dask sees one long task on each worker of a queue, whatever its backlog. And it removes a retired worker at once, with
the tasks that run there.
"""

from __future__ import annotations

import asyncio
import pickle
import time
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

from distributed import Scheduler
from distributed.diagnostics.plugin import SchedulerPlugin

from hexdag_lab.worker.process.running_actions import STOP_TIMEOUT

from . import internals
from .lab_worker import finish_actions

ADAPTS_SECONDS = 120.0  #: after its last question, for which a cluster counts as adaptive
RETIRE_TIMEOUT = STOP_TIMEOUT + 5.0  #: seconds for a worker to answer that its actions have ended


class Scaling(SchedulerPlugin):
    """All labs of a scheduler share one."""

    name = "hexdag-scaling"
    idempotent = True

    async def start(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._wanted: dict[str, int] = {}  # by client
        self._adapted_at = -inf
        scheduler.handlers["hexdag_want_workers"] = self._want_workers
        scheduler.handlers["adaptive_target"] = self._adaptive_target
        internals.before_retirement(scheduler, self._finish_actions)

    def remove_client(self, scheduler: Scheduler, client: str) -> None:
        self._wanted.pop(client, None)

    def _want_workers(self, client: str, count: int) -> bool:
        """Notes how many workers a lab can use. Returns whether the cluster adapts."""
        if client in self._scheduler.clients:
            self._wanted[client] = count
        return time.monotonic() < self._adapted_at + ADAPTS_SECONDS

    def _adaptive_target(self, target_duration: Any = None) -> int:
        self._adapted_at = time.monotonic()
        return max(int(self._scheduler.adaptive_target(target_duration)), sum(self._wanted.values()))

    async def _finish_actions(self, worker: Any) -> None:
        if not any(internals.MARK in str(task.key) for task in worker.processing):
            return
        run = {"op": "run", "function": pickle.dumps(finish_actions), "args": pickle.dumps(()), "wait": True}
        ask = partial(self._scheduler.broadcast, msg=run, workers=[worker.address], on_error="ignore")
        with suppress(TimeoutError):
            await asyncio.wait_for(ask(), RETIRE_TIMEOUT)
