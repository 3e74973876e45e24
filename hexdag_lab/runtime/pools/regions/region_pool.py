"""The pool of one region in a federation. It runs commands in order, and detects that its region is unreachable.

Each region has its own queue of commands, so an unreachable one does not delay the others. The federation decides which
attempts run where.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from typing import Protocol, runtime_checkable

from hexdag_lab.core.base.errors import PoolUnavailable
from hexdag_lab.core.machine.messages import PoolChanged
from hexdag_lab.core.runs.region import LABEL, Reach, Region
from hexdag_lab.core.runs.worker import Worker, WorkerState
from hexdag_lab.ports import Pool, Put
from hexdag_lab.runtime.thread import cancelled

SILENCE_TIMEOUT = 3.0  #: seconds without an answer after which a region counts as unreachable
MOST_SILENCE = 1.0  #: seconds of silence that one check can add; a process that was blocked has heard nobody
RETRY_INTERVAL = 1.0  #: seconds between two attempts to open a region that was unreachable at the start
_log = logging.getLogger(__name__)


@runtime_checkable
class Distant(Protocol):
    """A pool on other machines, which may become unreachable."""

    answered: float
    """The time of its last answer, on the monotonic clock."""


class RegionPool:
    """The pool of one region. `since`: when it became unreachable (unix seconds), or None if it answers."""

    def __init__(self, name: str, pool: Pool) -> None:
        self.name, self.pool = name, pool
        self.since: float | None = None
        self.offer = PoolChanged(0.0, 0, 0, ())
        self._asked: asyncio.Queue[Callable[[], Awaitable[None]]] = asyncio.Queue()
        self._tasks: list[asyncio.Task[None]] = []
        self._opened, self._answered, self._looked, self._silent = False, 0.0, time.monotonic(), 0.0

    # -- life

    async def open(self, put: Put) -> PoolUnavailable | None:
        """Open the pool. If it is unreachable, the error is returned, and opening it is retried in the background."""
        unavailable = await self._tried(put)
        if unavailable is not None:
            self.since = time.time()
            self._tasks.append(asyncio.create_task(self._try_again(put)))
        self._tasks.append(asyncio.create_task(self._work()))
        return unavailable

    async def _tried(self, put: Put) -> PoolUnavailable | None:
        try:
            await self.pool.open(put)
        except PoolUnavailable as error:
            return error
        self._opened = True
        return None

    async def _try_again(self, put: Put) -> None:
        unavailable: PoolUnavailable | None = PoolUnavailable()
        while unavailable is not None:
            await asyncio.sleep(RETRY_INTERVAL)
            unavailable = await self._tried(put)

    async def close(self) -> None:
        """Close the pool."""
        await cancelled(self._tasks)
        await self.pool.close()

    # -- commands

    def ask(self, work: Callable[[], Awaitable[None]]) -> None:
        """Queue a command, which runs after all earlier ones. Returns immediately."""
        self._asked.put_nowait(work)

    async def _work(self) -> None:
        while True:
            work = await self._asked.get()
            try:
                await work()
            except Exception:  # a pool may raise anything, and the next command must still run
                _log.exception("region %s: a command failed", self.name)

    # -- state

    def look(self) -> bool:
        """Check whether the region answers. Returns whether that has changed."""
        now = time.monotonic()
        passed, self._looked = now - self._looked, now
        answered = self.pool.answered if isinstance(self.pool, Distant) else now
        self._silent = self._silent + min(passed, MOST_SILENCE) if answered == self._answered else 0.0
        self._answered = answered
        away = not self._opened or self._silent > SILENCE_TIMEOUT
        if away == (self.since is not None):
            return False
        self.since = time.time() - self._silent if away else None
        return True

    @property
    def reach(self) -> Reach:
        return Reach(self.name, self.since)

    @property
    def slots(self) -> int:
        """The number of nodes that it can run at the same time; 0 while it is unreachable."""
        return self.offer.slots if self.since is None else 0

    @property
    def capabilities(self) -> tuple[frozenset[str], ...]:
        """The distinct sets of its workers' capabilities, which include the label of the region."""
        return tuple(has | {LABEL + self.name} for has in self.offer.capabilities or ()) if self.slots else ()

    def takes(self, requires: Iterable[str]) -> bool:
        """Whether a node with these requirements can run here now."""
        wanted = frozenset(requires)
        return any(wanted <= has for has in self.capabilities)

    def has_other(self, workers: set[str]) -> bool:
        """Whether it has another active worker than these, which are named "region/name"."""
        return any(row.state.works and self.named(row.id) not in workers for row in self.pool.workers())

    def workers(self) -> list[Worker]:
        """Its workers, with names of the form "region/name"."""
        return [self._named(row) for row in self.pool.workers()]

    def _named(self, row: Worker) -> Worker:
        able = tuple(sorted({*row.capabilities, LABEL + self.name}))
        row = replace(row, id=self.named(row.id), capabilities=able)
        return row if self.since is None else replace(row, state=WorkerState.FAILED, why=str(self.reach))

    def named(self, worker: str) -> str:
        """The name of one of its workers outside the region: "region/name"."""
        return f"{self.name}/{worker}"

    def seen(self, home: bool) -> Region:
        """The state of the region, for users."""
        works = [row for row in self.pool.workers() if row.state.works] if self.since is None else []
        return Region(self.name, home, len(works), self.slots, self.since)


async def opened(members: Iterable[RegionPool], put: Callable[[RegionPool], Put]) -> None:
    """Open the pools of all regions. Raises `PoolUnavailable` if none of them answers."""
    found = await asyncio.gather(*(member.open(put(member)) for member in members))
    failures = [error for error in found if error is not None]
    if failures and len(failures) == len(found):
        raise failures[0]
    for error in failures:
        _log.warning("a region is unreachable, retrying: %s", error)
