"""Threads: an event loop in its own thread, so that a busy notebook cell delays neither votes nor nodes, and a thread
for each call of users' code.

All are daemons, so that a node or an agent that never returns does not keep the process alive.
"""

from __future__ import annotations

import asyncio
import ctypes
import os
import sys
import threading
from collections.abc import Callable, Coroutine, Iterable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from typing import Any, TypeVar
from weakref import WeakValueDictionary

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.support.interpreter_settings import YOUNG as YOUNG
from hexdag_lab.support.interpreter_settings import Borrowed, garbage

T = TypeVar("T")

AGAIN = 0.5  #: seconds until a task that does not end is cancelled again


_threads: WeakValueDictionary[int, LoopThread] = WeakValueDictionary()  #: by the `id` of their loops


def submitted[T](work: Coroutine[Any, Any, T], loop: asyncio.AbstractEventLoop) -> Future[T]:
    """Start a coroutine on the loop of another thread; its result comes in the future. Raises `HexdagError` after the
    loop's end."""
    if (thread := _threads.get(id(loop))) is not None:
        return thread.submit(work)
    if not loop.is_closed():
        return asyncio.run_coroutine_threadsafe(work, loop)
    work.close()
    raise HexdagError("this lab is closed")


def result[T](future: Future[T], timeout: float | None = None) -> T:
    """The result of something on the loop of another thread. Raises `HexdagError` if that ends before it."""
    try:
        return future.result(timeout)
    except CancelledError as error:
        raise HexdagError("this lab was closed in the meantime") from error


class LoopThread:
    """`start`, then `run(coroutine)` from any other thread."""

    def __init__(self, name: str) -> None:
        self.loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._main, name=name, daemon=True)
        self._ended, self._lock = False, threading.Lock()
        self._pid = os.getpid()
        _threads[id(self.loop)] = self

    def start(self) -> None:
        turns.take()
        garbage.take()
        self._thread.start()

    def _main(self) -> None:
        asyncio.set_event_loop(self.loop)
        self.loop.run_forever()
        with self._lock:
            self._ended = True
        # A caller may wait for a task that was submitted while the loop ended, so cancel that as well.
        self.loop.create_task(_cancel_all()).add_done_callback(lambda _: self.loop.stop())
        self.loop.call_later(AGAIN, self.loop.stop)
        self.loop.run_forever()
        self.loop.close()

    def submit(self, work: Coroutine[Any, Any, T]) -> Future[T]:
        """Start a coroutine on the loop; its result comes in the future. Raises `HexdagError` after the loop's end."""
        if os.getpid() != self._pid:  # the fork has no such thread, and would wait for ever
            work.close()
            raise HexdagError("a forked process cannot use its parent's lab; pass it the results that it needs")
        with self._lock:
            if not self._ended:
                return asyncio.run_coroutine_threadsafe(work, self.loop)
        work.close()
        raise HexdagError("this lab is closed")

    def run(self, work: Coroutine[Any, Any, T], timeout: float | None = None) -> T:
        """The result of a coroutine that runs on the loop. Raises `HexdagError` if the loop ends before that."""
        return result(self.submit(work), timeout)

    @property
    def here(self) -> bool:
        """Whether this is the loop's own thread, which must not wait for the loop."""
        return threading.current_thread() is self._thread

    def stop(self) -> None:
        """End the loop and the thread. Unfinished tasks are cancelled; those that hang are abandoned after 10
        seconds."""
        if self.loop.is_closed():
            return
        with suppress(TimeoutError):
            self.run(_cancel_all(), 10)
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join(5)
        if not self._thread.is_alive():
            turns.give_back()
            garbage.give_back()


async def _cancel_all() -> None:
    loop = asyncio.get_running_loop()
    await cancelled(task for task in asyncio.all_tasks() if task is not asyncio.current_task())
    await loop.shutdown_asyncgens()
    await loop.shutdown_default_executor()


def started[T](work: Coroutine[Any, Any, T], tasks: set[asyncio.Task[T]]) -> asyncio.Task[T]:
    """Start a task, which is in `tasks` until it ends."""
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)
    return task


async def set_within(event: asyncio.Event, seconds: float | None) -> bool:
    """Wait for an event, and return False if the time is up first."""
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            return await event.wait()
    return False


async def cancelled(tasks: Iterable[asyncio.Task[Any]]) -> None:
    """Cancel tasks and wait until they have ended. Code of others may ignore a cancellation, so it is repeated."""
    left = set(tasks)
    while left:
        for task in left:
            task.cancel()
        ended, left = await asyncio.wait(left, timeout=AGAIN)
        for task in ended:
            if not task.cancelled():
                task.exception()  # retrieve the exception, because nobody else will


async def on_thread[T](call: Callable[[], T], name: str) -> T:
    """The result of a call in its own thread. If this is cancelled, the call continues there.

    Every error of the call is raised as an `Exception`, also SystemExit, which would otherwise end the event loop."""
    loop = asyncio.get_running_loop()
    result: asyncio.Future[T] = loop.create_future()

    def settle(value: Any, error: Exception | None) -> None:
        if result.done():
            return
        if error is not None:
            result.set_exception(error)
        else:
            result.set_result(value)

    def run() -> None:
        value, failed = None, None
        try:
            value = call()
        except Exception as error:  # the call's own: it is raised where the call is waited for
            failed = error
        except BaseException as error:
            failed = RuntimeError(f"{type(error).__name__}: {error}")
            failed.__cause__ = error
        with suppress(RuntimeError):  # the loop is closed, and the caller with it
            loop.call_soon_threadsafe(settle, value, failed)

    threading.Thread(target=run, name=name, daemon=True).start()
    return await result


# -- Tunes thread switching and garbage collection while the controller runs, and returns free memory to the system.
# These settings are shared by the whole process. So they are only changed in one direction, the last loop restores
# them, and a value that other code sets in between stays.


TURN = 0.0005  #: seconds that a thread computes on while others wait; Python's own is ten times that
#: a change waits for other threads half a dozen times until it is dispatched
turns = Borrowed(sys.getswitchinterval, sys.setswitchinterval, lambda seconds: min(TURN, seconds))


def return_free_memory() -> None:
    """glibc keeps the gaps that freed objects leave, so a process that reads run after run would grow. Other C
    libraries do not need this, and have no such function."""
    with suppress(AttributeError, OSError, TypeError):
        ctypes.CDLL(None).malloc_trim(0)
