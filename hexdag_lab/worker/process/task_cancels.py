"""`watching_cancels`: lets sync code that waits in the middle of a task's step be cancelled as an `await` would be.

asyncio would keep such a cancellation for the task's next `await`, even after a `timeout` block has handled it. Nothing
can clear that before Python 3.13. So the task does not hear of it, and only its count is kept right.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any


@contextmanager
def watching_cancels() -> Iterator[Callable[[], None]]:
    """Yield a function that raises `CancelledError` once the current task, if there is one, has been cancelled."""
    task = None if asyncio._get_running_loop() is None else asyncio.current_task()
    if task is None:
        yield lambda: None
        return
    messages: list[object] = []

    def cancel(msg: object = None) -> bool:
        if not messages:
            _count_cancels(task, messages)
        messages.append(msg)
        return True

    def raise_if_cancelled() -> None:
        if messages:
            raise asyncio.CancelledError(*filter(None, messages[:1]))  # anyio knows its own by the message

    task.cancel = cancel  # type: ignore[method-assign]
    try:
        yield raise_if_cancelled
    finally:
        del task.cancel


def _count_cancels(task: asyncio.Task[Any], messages: list[object]) -> None:
    own_cancelling, own_uncancel = task.cancelling, task.uncancel

    def cancelling() -> int:
        return own_cancelling() + len(messages)

    def uncancel() -> int:
        if not messages:
            return own_uncancel()
        messages.pop()
        return cancelling()

    task.cancelling, task.uncancel = cancelling, uncancel  # type: ignore[method-assign]
