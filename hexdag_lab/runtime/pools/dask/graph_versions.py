"""Sends versions of a run's graph to workers on request.

Most nodes never look at their graph. So a version is serialized and sent only when a worker asks for it, and the nodes
of a large graph can start without waiting for that.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from ....core.base.serial import dumps
from ....core.dag.changeset import Changeset
from ....core.dag.dag import Dag
from ....worker.dask.tasks import version_keys
from ....worker.versions import OVER
from .connection import DaskConnection


class GraphVersions:
    """The versions of one lab, which its topic identifies. They are sent through the scheduler's metadata."""

    def __init__(self, topic: str, connection: DaskConnection) -> None:
        self._topic, self._connection = topic, connection
        self._changes: dict[str, dict[int, Dag | Changeset]] = {}
        self._sent: dict[str, set[int]] = {}
        self._lock = asyncio.Lock()  # when several workers ask at once, a large graph is serialized only once

    @property
    def runs(self) -> set[str]:
        """The runs that have not ended."""
        return set(self._changes)

    def add(self, run: str, version: int, change: Dag | Changeset) -> None:
        """Make a version available to workers."""
        self._changes.setdefault(run, {})[version] = change

    async def show(self, run: str, version: int) -> None:
        """Send a version, preceded by all versions that it builds on; or a notice that the run is over."""
        async with self._lock:
            changes, sent = self._changes.get(run, {}), self._sent.setdefault(run, set())
            with suppress(OSError):  # the worker will ask again
                for number in sorted(number for number in changes if number <= version and number not in sent):
                    data = await asyncio.to_thread(dumps, changes[number])
                    if run not in self._changes:  # the run has ended meanwhile, so nobody would remove this data
                        return
                    await self._send(run, number, data)
                    sent.add(number)
                if version not in changes:
                    await self._send(run, version, OVER)
            if run not in self._changes:
                self._sent.pop(run, None)

    async def _send(self, run: str, version: int, data: bytes) -> None:
        await self._connection.publish(version_keys(self._topic, run, version), data)

    def end(self, run: str) -> None:
        """Forget the versions of a run that is over."""
        self._changes.pop(run, None)
        self._sent.pop(run, None)

    def clear(self) -> None:
        """The scheduler is gone, and with it everything that was sent."""
        self._sent.clear()
