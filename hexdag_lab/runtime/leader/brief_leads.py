"""Brief leads: a process holds the lead for a few commits, without a controller, as for a webhook during a deploy.

Brief leads take turns. A process that wants to lead for good waits for the present one, and holds the lease
`NEXT_LEADER` meanwhile, so that a stream of further ones cannot keep it out.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from hexdag_lab.core.base.errors import StoreUnavailable, error_with_fix
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema

from .leader_lease import SERVICE_SECONDS, LeaderLease, holding, last_term, lasting_leader, new_lead_name

MAX_WAIT = 60.0  #: seconds for which anybody waits while the lead changes hands
MAX_PAUSE = 0.05  #: seconds between two tries to take it


@asynccontextmanager
async def briefly(store: Store) -> AsyncIterator[LeaderLease | None]:
    """Hold the lead during the block, after other brief leads. Gives None if a process leads for good."""
    term = await last_term(store)
    # The name passes on that a service is expected back, so that no notebook takes its place.
    label = store_schema.SERVICE if term is not None and term.awaits_service else ""
    lead = LeaderLease(store, new_lead_name(label + store_schema.BRIEF))

    async def take_if_unwanted() -> bool:
        return await store.holder(store_schema.NEXT_LEADER) is None and await lead.take()

    if not await _take_in_turn(store, take_if_unwanted):
        yield None
        return
    keeping = asyncio.create_task(lead.keep())
    try:
        yield lead
    finally:
        keeping.cancel()
        await lead.give_back()


async def take_for_good(store: Store, lead: LeaderLease) -> bool:
    """Take the lead, after a brief one if need be. Returns False if another process leads for good."""
    if await lead.take():
        return True
    async with holding(store, store_schema.NEXT_LEADER, lead.owner, SERVICE_SECONDS):
        return await _take_in_turn(store, lead.take)


async def _take_in_turn(store: Store, take: Callable[[], Awaitable[bool]]) -> bool:
    give_up = time.monotonic() + MAX_WAIT
    while not await take():
        if await lasting_leader(store) is not None:
            return False
        if time.monotonic() > give_up:
            text = f"other commands have kept this lab's store busy for {MAX_WAIT:g} s, so nothing was written"
            raise error_with_fix(StoreUnavailable, text, rule="busy", fix="try again when they have ended")
        await asyncio.sleep(random.SystemRandom().uniform(0, MAX_PAUSE))  # or those that wait would stay in step
    return True
