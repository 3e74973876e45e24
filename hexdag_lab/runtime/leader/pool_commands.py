"""Commands of other processes to the leader's pool that do not concern a run's state, such as draining a worker."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from ...core.base.errors import Refused
from ...core.dag.code.packages import not_installed
from ...ports import NOT_CONFINING, Confining, Pool, Searching
from ...worker.sandbox.confine import obstacle
from ..artifacts.results import Results
from ..journal import store_schema
from .inbox import Item


async def serve(
    item: Item, pool: Pool, results: Results, put: Callable[[Item], None], tell: Callable[[], Awaitable[Any]]
) -> None:
    """Execute the command, and put its answer into the inbox, after the events to journal.

    `tell` writes the current state of the workers for other processes."""
    answer: bool | Refused = True
    match item.message:
        case store_schema.Fetch(node, fence):  # a result that only the pool has
            kept = await results.keep(item.run, node, fence)
            if isinstance(kept, Refused):
                answer = kept
            else:
                put(Item(item.run, kept))
        case store_schema.Drain(worker):
            try:
                await drained(pool, worker)
                await tell()  # whoever gets the answer must no longer see the worker
            except Refused as refused:
                answer = refused
        case store_schema.NeedPackages(names):
            found = await pool.lacking(names) if isinstance(pool, Searching) else None
            if lacking := not_installed(names) if found is None else found:
                text = f"no worker has the package {', '.join(lacking)}"
                answer = Refused(text, rule="package", fix="use what is installed, or ask the owner to install it")
        case store_schema.NeedSandbox():
            if why := await _cannot_confine(pool):
                answer = Refused(why, rule="sandbox")
    put(item._replace(message=answer))


async def _cannot_confine(pool: Pool) -> str:
    """Without a worker that answers, this machine answers for the pool."""
    said = await pool.cannot_confine() if isinstance(pool, Confining) else NOT_CONFINING
    return await asyncio.to_thread(obstacle) if said is None else said


async def drained(pool: Pool, worker: str) -> None:
    """Wait until a worker has stopped. Raises a `Refused` with the reason if it cannot stop, or if this is not
    certain."""
    try:
        await pool.drain(worker)
    except OSError as error:  # the scheduler or the worker went away; TimeoutError is one
        text = f"could not confirm that worker {worker} stopped: {str(error) or type(error).__name__}"
        raise Refused(text, rule="not-left", fix="if lab.workers() still has it, drain it again") from error
