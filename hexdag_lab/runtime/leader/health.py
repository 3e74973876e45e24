"""How the workers of a lab are, as its other processes see it: a record in the store, which counts while its leader
leads."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from ...core.runs.worker import Worker
from ...ports import Lease, Store
from ..journal import store_schema
from .leader_lease import Repetition, said_by_leader, say_as_leader

POLL_INTERVAL = 1.0  #: seconds between two writes of changes
WRITE_EVERY = 5.0  #: seconds between two records, if nothing but memory and heartbeats has changed


async def keep_health(store: Store, workers: Callable[[], Sequence[Worker]], lease: Callable[[], Lease | None]) -> None:
    """Write the state of the workers to the store for other processes, endlessly."""
    note = Repetition(WRITE_EVERY)
    while True:
        rows = tuple(replace(row, heartbeat=row.heartbeat or time.time()) for row in workers())
        states = [(row.id, row.state, row.nodes, row.why) for row in rows]
        if note.due(states) and await tell_health(store, rows, lease()):
            note.done(states)
        await asyncio.sleep(POLL_INTERVAL)


async def tell_health(store: Store, rows: Sequence[Worker], lease: Lease | None) -> bool:
    """Write down how the workers are now; whether that was possible."""
    return await say_as_leader(store, store_schema.WORKERS, rows, lease)


async def health(store: Store) -> list[Worker]:
    """The workers of the leader; none if there is no leader, or a new one has not written them yet."""
    return await said_by_leader(store, store_schema.WORKERS)
