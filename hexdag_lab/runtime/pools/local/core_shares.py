"""`CoreShares`: the scheduler's plugin that divides the cores among the nodes that run side by side.

Only the scheduler knows in time that two nodes are about to start: the first of them would find itself alone.
"""

from __future__ import annotations

import asyncio
from typing import Any

from dask.system import CPU_COUNT
from distributed import Scheduler
from distributed.diagnostics.plugin import SchedulerPlugin

from ....worker.dask.board import Board
from ....worker.process.thread_limits import ALL


class CoreShares(SchedulerPlugin):
    """`slots`: how many nodes the cluster runs at once. Workers that are still starting count."""

    name = "hexdag-cores"

    def __init__(self, scheduler: Scheduler, board: Board, slots: int) -> None:
        self._scheduler, self._board, self._slots = scheduler, board, slots
        self._due = False

    def transition(self, key: Any, start: str, finish: str, *_: Any, **__: Any) -> None:
        if not self._due:  # once for a batch of transitions, and before their messages are sent
            self._due = True
            asyncio.get_running_loop().call_soon(self._publish)

    def _publish(self) -> None:
        self._due = False
        ready = len(self._scheduler.queued)
        for worker in self._scheduler.running:
            tasks = len(worker.processing)  # idle workers will take over those that wait, unless they need a resource
            ready += min(tasks, worker.nthreads) if any(worker.used_resources.values()) else tasks
        self._board.set_share(share_of(CPU_COUNT, min(ready, self._slots)))


def share_of(cores: int, nodes: int) -> int:
    """Return the threads for each of some nodes."""
    return ALL if nodes <= 1 else max(1, cores // nodes)
