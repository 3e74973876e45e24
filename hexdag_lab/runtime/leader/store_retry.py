"""Access to a store that may be unreachable, for requests that can be repeated later, such as an edit of a draft.

After one missing answer, further requests fail immediately, until a check in the background gets an answer. Requests
that must not be postponed use the store itself, with its own timeout.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.ports import Store, StoreAway
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.thread import cancelled

POLL_INTERVAL = 0.5  #: seconds between two checks of the store
LOOK_AGAIN = 1.0  #: seconds to wait for an answer in such a check
PARTS = 4  #: the number of parts that a timeout is waited in
AWAY = "the store does not answer, retrying"
T = TypeVar("T")

Asked = Callable[[Callable[[Store], Awaitable[Any]]], Awaitable[Any]]
"""`StoreRetry.asked`."""


class StoreRetry:
    """For use in one event loop. `timeout`: seconds to wait for an answer; None: as long as the store itself
    retries."""

    def __init__(self, store: Store, timeout: float | None = None) -> None:
        self._store, self._timeout = store, timeout
        self._looking: asyncio.Task[None] | None = None

    async def asked(self, work: Callable[[Store], Awaitable[T]]) -> T:
        """The store's answer. Raises `StoreAway` if there is none, and without a request while it is known to be
        unreachable."""
        if self._looking is not None:
            raise StoreAway(AWAY)
        try:
            return await answered(work(self._store), self._timeout)
        except StoreAway:
            self.lost()
            raise
        except TimeoutError as error:
            self.lost()
            raise StoreAway(AWAY) from error

    def lost(self) -> None:
        """Starts polling the store after it has failed to answer, unless that is under way."""
        if self._looking is None:
            self._looking = asyncio.create_task(self._look())

    async def _look(self) -> None:
        """Polls the store until it answers again."""
        found = False
        while not found:
            await asyncio.sleep(POLL_INTERVAL)
            try:
                await answered(self._store.get(store_schema.REGIONS), LOOK_AGAIN)  # any key does
                found = True
            except StoreUnavailable, TimeoutError:
                pass
        self._looking = None


async def answered[T](question: Awaitable[T], timeout: float | None) -> T:
    """The answer. Raises TimeoutError if there is none within `timeout` seconds.

    The time is waited in parts. If this process was suspended, only one part has passed, because no answer could
    arrive."""
    if timeout is None:
        return await question
    asked = asyncio.ensure_future(question)
    try:
        for _ in range(PARTS):
            if (await asyncio.wait([asked], timeout=timeout / PARTS))[0]:
                return asked.result()
        raise TimeoutError(f"no answer within {timeout:g} s")
    finally:
        if not asked.done():
            await cancelled([asked])
