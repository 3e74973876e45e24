"""Calls a function with a timeout, and tries to stop it when that expires.

A coroutine is cancelled. For other functions, an exception is raised in their thread, at the next line of Python. That
does not stop a call that stays in C code (a `sleep`, a query, a long computation). Such a thread is called a *stray*.
It is counted and reported, and its process should be restarted.
"""

from __future__ import annotations

import asyncio
import ctypes
import inspect
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any

GRACE = 2.0  #: seconds that a call has to end after it was stopped; not shorter, because a stray costs a worker restart
MOST_IMPORTING = 60.0  #: seconds that imports can add to a timeout, because an import may hang
THREAD_NAME = "hexdag-attempt"


class Stopped(BaseException):
    """Raised in a call whose timeout has expired. A BaseException, so that `except Exception` does not catch it."""


class RunningCall:
    """A running call, which another thread can stop."""

    def __init__(self) -> None:
        self._task: asyncio.Task[Any] | None = None

    def result(self, value: Any) -> Any:
        """The result of a function; an awaitable is awaited."""
        return asyncio.run(self._awaited(value)) if inspect.isawaitable(value) else value

    async def _awaited(self, value: Any) -> Any:
        self._task = asyncio.current_task()
        return await value

    def stop(self, thread: threading.Thread) -> None:
        """Stop the call, which runs in `thread`."""
        if self._task is not None:
            with suppress(RuntimeError):  # the loop is closed, so the call has just ended
                self._task.get_loop().call_soon_threadsafe(self._task.cancel)
        elif thread.ident is not None:
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(Stopped))


_strays: list[threading.Thread] = []
_strays_lock = threading.Lock()


def strays() -> int:
    """How many threads of this process still run calls whose timeout has expired."""
    with _strays_lock:
        _strays[:] = [thread for thread in _strays if thread.is_alive()]
        return len(_strays)


Helper = Callable[[Callable[[], None]], AbstractContextManager[threading.Thread]]
"""Makes a thread for a function. The calling thread waits for it inside the context."""


def plain_thread(run: Callable[[], None]) -> AbstractContextManager[threading.Thread]:
    """The default `Helper`."""
    return nullcontext(threading.Thread(target=run, name=THREAD_NAME, daemon=True))


def call_with_timeout(
    seconds: float,
    call: Callable[[RunningCall], Any],
    stray: Callable[[], str],
    importing: Callable[[], float] = float,
    *,
    helper: Helper = plain_thread,
) -> Any:
    """The result of a call. Raises TimeoutError after `seconds`, without those that it has spent `importing`.

    `stray` is called if the thread has not stopped `GRACE` seconds later. It returns a sentence for the error."""
    results: list[tuple[bool, Any]] = []
    running = RunningCall()

    def run() -> None:
        with suppress(Stopped):
            try:
                results.append((True, call(running)))
            except BaseException as error:
                results.append((False, error))

    end = time.monotonic() + seconds - importing()
    with helper(run) as thread:
        thread.start()
        while thread.is_alive() and (left := end + min(importing(), MOST_IMPORTING) - time.monotonic()) > 0:
            thread.join(min(left, threading.TIMEOUT_MAX))
        if thread.is_alive():
            raise TimeoutError(f"no result after {seconds:g} s; {_stop(thread, running, stray)}")
    ok, value = results[0]
    if not ok:
        raise value
    return value


def _stop(thread: threading.Thread, running: RunningCall, stray: Callable[[], str]) -> str:
    """Stop a call after its timeout. Returns a sentence for the error."""
    running.stop(thread)
    thread.join(GRACE)
    if not thread.is_alive():
        return "it was stopped"
    with _strays_lock:
        _strays.append(thread)
    count = strays()
    return f"its thread does not stop ({count} such thread{'s' * (count != 1)} in this process): {stray()}"
