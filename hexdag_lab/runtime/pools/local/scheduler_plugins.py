"""The plugins of the lab's own scheduler, which guard the memory and divide the cores.

`MemoryGuard`: the scheduler's plugin that finds out which workers were killed for memory.

It also kills a large worker itself just before memory runs out. The system would first stall for minutes, and in a
container it may kill all processes, the notebook's too. It writes to the `Board` before Dask gives the tasks of a dead
worker to the next one, which then does not run the node again.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections import deque
from contextlib import suppress
from typing import Any

import psutil
from dask.system import CPU_COUNT
from dask.utils import format_bytes
from distributed import Scheduler
from distributed.diagnostics.plugin import SchedulerPlugin

from hexdag_lab.worker.dask.board import Board, MemoryKill
from hexdag_lab.worker.process.system_memory import Memory, Room
from hexdag_lab.worker.process.thread_limits import ALL

from .processes import Child

BUSY_INTERVAL, IDLE_INTERVAL = 0.1, 0.5  #: seconds between two checks
RESERVE, MOST_RESERVE = 0.02, 200 * 2**20  #: memory is short if less is free: a share of the limit, at most these bytes
LARGE = 0.1  #: share of the limit that the workers must use; with less, killing one would not help
EXIT_TIME = 10.0  #: seconds from a kill by the system until the worker's connection is closed, at most


class MemoryGuard(SchedulerPlugin):
    """Watches the workers whose files are in `folder`."""

    name = "hexdag-memory"

    def __init__(self, scheduler: Scheduler, board: Board, memory: Memory, folder: str) -> None:
        self._scheduler, self._board, self._memory, self._folder = scheduler, board, memory, folder
        self._sizes: dict[str, int] = {}  # by address, the bytes of a busy worker when it was last seen
        self._stopped: set[str] = set()
        self._was_short = False
        self._counted = memory.kills()
        self._unexplained = deque[float]()  # when the system has killed a process

    async def watch(self) -> None:
        """Check the memory until this is cancelled."""
        while True:
            busy = self.check()
            await asyncio.sleep(BUSY_INTERVAL if busy else IDLE_INTERVAL)

    def check(self) -> bool:
        """Kill the largest busy worker if memory is short for the second time. Returns whether a worker is busy."""
        self._count_kills()
        workers = self._scheduler.workers.values()
        busy = {w.address: w.pid for w in workers if w.processing and w.local_directory.startswith(self._folder)}
        self._sizes = {address: _size(pid) or self._sizes.get(address, 0) for address, pid in busy.items()}
        room = self._memory.room() if busy and not self._stopped and sys.platform == "linux" else None
        short = room is not None and _is_short(room)
        if room is not None and short and self._was_short:  # the workers have had time to free what they keep
            self._sizes = {address: _size(pid, with_children=True) for address, pid in busy.items()}
            if sum(self._sizes.values()) > LARGE * room.limit:
                largest = max(busy, key=self._sizes.__getitem__)
                self._stopped.add(largest)
                Child(busy[largest], 0.0).kill()
        self._was_short = short
        return bool(busy)

    def _count_kills(self) -> None:
        now, count = time.monotonic(), self._memory.kills()
        self._unexplained.extend([now] * (count - self._counted))
        self._counted = count
        while self._unexplained and now - self._unexplained[0] > EXIT_TIME:
            self._unexplained.popleft()

    def log_event(self, topic: str, msg: Any) -> None:
        """If a removed worker was killed for lack of memory, records that, so that its tasks can be told why."""
        if topic != "all" or not isinstance(msg, dict) or msg.get("action") != "remove-worker":
            return
        address, keys = msg["worker"], frozenset(msg["processing-tasks"])
        if killer := self._killer(address):
            size, limit = self._sizes.get(address), format_bytes(self._memory.room().limit)
            used = f" at {format_bytes(size)} or more" if size else ""
            text = f"{killer} killed its worker{used}, and all processes together may use {limit}"
            self._board.add_kill(MemoryKill(address, keys, text))
            for key in keys & self._scheduler.tasks.keys():  # Dask would give up the tasks that only waited there
                self._scheduler.tasks[key].suspicious = 0

    def _killer(self, address: str) -> str:
        """Who has killed a worker for memory; empty if it has ended for another reason."""
        self._count_kills()
        if address in self._stopped:
            self._stopped.remove(address)
            return "the lab"
        if self._unexplained:
            self._unexplained.popleft()
            return "the system"
        return ""


def _is_short(room: Room) -> bool:
    return room.free < min(RESERVE * room.limit, MOST_RESERVE)


def _size(pid: int, *, with_children: bool = False) -> int:
    """The bytes of a process, without the files that it has mapped; 0 if it has ended."""
    size = 0
    with suppress(psutil.Error):
        process = psutil.Process(pid)
        for each in (process, *(process.children(recursive=True) if with_children else ())):
            used = each.memory_info()
            size += used.rss - getattr(used, "shared", 0)
    return size


# -- `CoreShares`: the scheduler's plugin that divides the cores among the nodes that run side by side.
# Only the scheduler knows in time that two nodes are about to start: the first of them would find itself alone.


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
