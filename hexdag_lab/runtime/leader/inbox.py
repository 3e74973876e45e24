"""The controller's inbox. Any thread can put a message here, and does not wait."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from typing import Any, NamedTuple

from ...core.base.errors import Refused
from ...core.machine.messages import Message
from ...worker.context import Note, Notes
from ..journal.store_schema import LeaderRequest


class Item(NamedTuple):
    """A message for a run ("" for all runs). `reply` gets the answer of a local command; `command` and `offset` are
    the id and the place in the store's inbox of a command that came from another process."""

    run: str
    message: Message | LeaderRequest | Note | Notes | Refused | int  # the last two are answers to a request
    reply: Future[Any] | None = None
    command: str = ""
    offset: int = 0


class Inbox:
    """An unbounded queue that one loop drains."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._items: deque[Item] = deque()
        self._there = asyncio.Event()
        self._woken = False  # since the last time that there was nothing: each wake costs the loop a system call
        self._patient: Callable[[Item], bool] = _none  # which items can wait: while the loop lingers, some

    def put(self, item: Item) -> None:
        """Add an item: from any thread; returns at once."""
        self._items.append(item)
        if not self._woken and not self._patient(item):
            self.wake()

    def put_back(self, items: list[Item]) -> None:
        """Add items before all others; call it on the loop only."""
        self._items.extendleft(reversed(items))
        self.wake()

    def wake(self) -> None:
        """Let `take` return, though there may be nothing; from any thread."""
        self._woken = True
        with suppress(RuntimeError):  # the loop is closed, so nobody takes messages any more
            self._loop.call_soon_threadsafe(self._there.set)

    async def take(self, timeout: float | None) -> list[Item]:
        """All current items, or those that arrive within `timeout` seconds; may be empty."""
        if not self._items:
            self._woken = False  # the order matters: later puts wake the loop, earlier ones are seen below
            self._there.clear()
            if not self._items:
                try:
                    async with asyncio.timeout(timeout):
                        await self._there.wait()
                except TimeoutError:
                    return []
        return self.drain()

    async def linger(self, seconds: float, patient: Callable[[Item], bool]) -> list[Item]:
        """All items that come within `seconds`, or up to the first that cannot wait; only that one wakes the loop."""
        self._patient, self._woken = patient, False
        self._there.clear()
        found = self.drain()
        try:
            if all(map(patient, found)):
                async with asyncio.timeout(seconds):
                    await self._there.wait()
        except TimeoutError:
            pass
        finally:
            self._patient = _none  # the order matters: later puts wake the loop, earlier ones are drained below
        return found + self.drain()

    def drain(self) -> list[Item]:
        """All current items. Call it from any thread."""
        taken = []
        with suppress(IndexError):
            while True:
                taken.append(self._items.popleft())
        return taken


def _none(item: Item) -> bool:
    return False


def settle(reply: Future[Any] | None, value: Any) -> None:
    """Give the answer to a command: a value or a `Refused`; any other exception is raised where it is waited for."""
    if reply is None or reply.done():
        return
    with suppress(InvalidStateError):  # cancelled, or answered on another thread
        if isinstance(value, Exception) and not isinstance(value, Refused):
            reply.set_exception(value)
        else:
            reply.set_result(value)
