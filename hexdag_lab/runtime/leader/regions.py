"""Regions as the labs in them see each other through the store.

The leader writes the state of the regions to the store. Each region's lab reads it, and writes how many events it has
seen, so that others can tell how far it is behind. While the store does not answer, the region counts as cut off, and
nothing can be decided there. The pool decides where attempts run, and the lease decides who leads.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from typing import TypeVar

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import HexdagError, SchemaError, StoreUnavailable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.runs.region import Region, clock
from hexdag_lab.ports import Lease, Store, StoreAway
from hexdag_lab.runtime.journal import store_schema

from .leader_lease import Repetition, say_as_leader
from .store_retry import LOOK_AGAIN, POLL_INTERVAL, StoreRetry, answered

WRITE_EVERY = 2.0  #: seconds between two notes, if nothing new was seen
AT_ONCE = 0.5  #: seconds to wait for an answer to a request that can be repeated later
SILENCE = 3.0  #: seconds without an answer of the store after which a region is held to be cut off
T = TypeVar("T")
_log = logging.getLogger(__name__)

EventCounts = Callable[[], Mapping[str, int]]
"""Run -> how many events of it have been seen, for the active runs."""


@record
class Sighting:
    """The events that the labs of a region have seen, and when they wrote this (unix seconds by their clock)."""

    at: float
    runs: FrozenDict[int]


class RegionReporter:
    """The regions as the leader sees them. `regions`: those of its pool; `heads`: the lengths of the journals."""

    def __init__(self, store: Store, regions: Callable[[], Sequence[Region]], heads: EventCounts) -> None:
        self._store, self._regions, self._heads = store, regions, heads
        self._sightings: dict[str, Sighting] = {}

    def rows(self) -> tuple[Region, ...]:
        """The regions as they are now, and how far their labs were behind when they were heard of last."""
        return tuple(self._with_sighting(row) for row in self._regions())

    def _with_sighting(self, row: Region) -> Region:
        last = self._sightings.get(row.name)
        if last is None:
            return row
        events = sum(max(0, head - last.runs.get(run, 0)) for run, head in self._heads().items())
        return replace(row, events=events, seconds=max(0.0, time.time() - last.at))

    async def keep(self, lease: Callable[[], Lease | None]) -> None:
        """Write the state of the regions to the store, endlessly."""
        note = Repetition(WRITE_EVERY)
        while True:
            try:
                for row in self._regions():
                    if (found := await self._store.get(store_schema.region(row.name))) is not None:
                        self._sightings[row.name] = loads(found.data)
            except HexdagError as error:
                _log.warning("what other regions have seen cannot be read for now: %s", error)
            rows = self.rows()
            still = [replace(row, seconds=None) for row in rows]  # without the values that change all the time
            if rows and note.due(still) and await say_as_leader(self._store, store_schema.REGIONS, rows, lease()):
                note.done(still)
            await asyncio.sleep(POLL_INTERVAL)


class Outlook:
    """What a lab in `region` knows about the regions. `since`: when the store stopped answering (unix seconds)."""

    def __init__(self, store: Store, region: str) -> None:
        self._store, self.region = store, region
        self._reach, self._rows = StoreRetry(store, AT_ONCE), tuple[Region, ...]()
        self.since: float | None = None

    async def keep(self, seen: EventCounts) -> None:
        """Read the state of the other regions, and write what was seen here, endlessly."""
        heard, at, note, timeout = time.monotonic(), time.time(), Repetition(WRITE_EVERY), SILENCE
        while True:
            try:
                found = await answered(self._store.get(store_schema.REGIONS), timeout)
                heard, at, self.since, timeout = time.monotonic(), time.time(), None, SILENCE
                self._rows = self._rows if found is None else loads(found.data)[1]
                if note.due(now := dict(seen())):
                    sighting = dumps(Sighting(time.time(), FrozenDict(now)))
                    await answered(self._store.commit(puts={store_schema.region(self.region): sighting}), timeout)
                    note.done(now)
            except SchemaError as error:  # a newer leader writes another format
                _log.warning("the regions cannot be read: %s", error)
            except (StoreUnavailable, TimeoutError) as error:
                self._reach.lost()
                timeout = LOOK_AGAIN
                if self.since is None and time.monotonic() - heard > SILENCE:
                    self.since = at
                    _log.warning("%s: %s", self.why, error)
            await asyncio.sleep(POLL_INTERVAL)

    async def asked(self, work: Callable[[Store], Awaitable[T]]) -> T:
        """The store's answer to a request that can be repeated later.

        Raises `StoreAway` if it does not answer immediately, and without a request while it is known to be unreachable,
        so that editing a draft never waits for it."""
        try:
            return await self._reach.asked(work)
        except StoreAway as error:
            text = self.why or f"the store does not answer in region {self.region}, retrying"
            raise StoreAway(text) from error

    def regions(self) -> list[Region]:
        """The regions as they were seen last; while this one is cut off it reaches none of the others."""
        away = self.since
        return [row if away is None or row.name == self.region else replace(row, since=away) for row in self._rows]

    @property
    def why(self) -> str | None:
        """Why nothing can be decided here, in a sentence; None if it can."""
        if self.since is None:
            return None
        home = next((row.name for row in self._rows if row.home), self.region)
        if home == self.region:
            return f"region {self.region} has been cut off from the others since {clock(self.since)}"
        return f"cut off from home region {home} since {clock(self.since)}"
