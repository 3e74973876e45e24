"""Finds the process that leads a lab."""

import asyncio

from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.stores import store_of


def leader(url: str) -> int:
    """The process id of whoever leads; 0 if nobody does."""

    async def look() -> str | None:
        store = store_of(url)
        await store.open()
        holder = await store.holder(store_schema.LEADER)
        await store.close()
        return holder

    return int((asyncio.run(look()) or ":0").split(":")[1])
