"""`Threads`: runs blocking calls for a map's event loop.

Unlike those of an executor, its threads do not delay the end of the process.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any, TypeVar

from hexdag_lab.model_calls.recorder import detached

T = TypeVar("T")
_QueuedCall = tuple[Callable[[], Any], Future[tuple[Any, BaseException | None]]]


class Threads:
    """As many threads as there are calls at once."""

    def __init__(self) -> None:
        self._idle: list[_Thread] = []

    async def call(self, fn: Callable[[], T]) -> T:
        """Return the result of a function. If this is cancelled, its thread ends when the function does."""
        thread = self._idle.pop() if self._idle else _Thread()
        done = Future[tuple[T, BaseException | None]]()
        thread.calls.put((partial(copy_context().run, fn), done))
        try:
            value, error = await asyncio.wrap_future(done)
        except asyncio.CancelledError:
            thread.calls.put(None)
            raise
        self._idle.append(thread)
        if error is not None:
            raise error
        return value

    def close(self) -> None:
        """End the idle threads."""
        for thread in self._idle:
            thread.calls.put(None)


class _Thread(threading.Thread):
    def __init__(self) -> None:
        super().__init__(name="hexdag-item", daemon=True)
        self.calls = SimpleQueue[_QueuedCall | None]()
        with detached():
            self.start()

    def run(self) -> None:
        for fn, done in iter(self.calls.get, None):
            if done.set_running_or_notify_cancel():
                done.set_result(_caught(fn))


def _caught(fn: Callable[[], Any]) -> tuple[Any, BaseException | None]:
    """An error travels as a value, since asyncio refuses `StopIteration` and replaces some others by its own."""
    try:
        return fn(), None
    except BaseException as error:
        return None, error
