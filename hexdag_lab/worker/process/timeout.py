"""Calls a function, and tries to stop it when its timeout expires or its attempt is withdrawn.

A coroutine is cancelled. For other functions, an exception is raised in their thread, at the next line of Python. That
does not stop a call that stays in C code (a `sleep`, a query, a long computation). Such a thread is called a *stray*.
It is counted and reported, and its process should be restarted.

An attempt awaits only through `RunningCall.result`, and waits for the lab only inside `off_the_loop`.
"""

from __future__ import annotations

import asyncio
import ctypes
import inspect
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from itertools import takewhile
from types import FrameType
from typing import Any

from hexdag_lab.support.stopped import Stopped

from .awaiting import Awaiting, is_nesting
from .shared_loop import LoopCall, NotBegun
from .stacks import frames_of, is_cleaning_up, is_importing

GRACE = 2.0  #: seconds that a call has to end after it was stopped; not shorter, because a stray costs a worker restart
MAX_EXCUSED = 60.0  #: seconds that imports and other attempts can add to a timeout, because they may hang
THREAD_NAME = "hexdag-attempt"
CANCEL_TIME = 0.5  #: seconds after which a coroutine that was cancelled, and does not reach an `await`, is interrupted
MIN_POLL_INTERVAL, MAX_POLL_INTERVAL = 0.01, 0.2  #: seconds between two looks whether a call can be interrupted
#: Modules whose state other attempts share, so that they must not be interrupted halfway.
_SHARED_MODULES = ("hexdag_lab.runtime.", "hexdag_lab.worker.dask.", "hexdag_lab.worker.context", "logging")
_LOOP_MODULES = ("asyncio.", LoopCall.__module__)


class RunningCall:
    """A running call, which another thread can stop. Without `awaiting`, it awaits on a loop of its own."""

    def __init__(self, awaiting: Awaiting | None = None) -> None:
        self._awaiting = awaiting
        self._cancel: Callable[[], object] | None = None  # while it awaits
        self._on_shared_loop: LoopCall | None = None
        self._is_stopped = False
        self._coroutine_frame: FrameType | None = None  # while it awaits one
        self._place: tuple[threading.Thread, FrameType] | None = None  # of `run`, while that is under way
        self._lock = threading.Lock()  # keeps `Stopped` inside `run`, and out of the code that drives a loop

    def run(self, call: Callable[[RunningCall], Any]) -> Any:
        """Make the call on this thread, so that `withdraw` can stop it."""
        try:
            with self._lock:
                self._refuse_if_stopped()
                self._place = threading.current_thread(), sys._getframe()
            return call(self)
        finally:
            with self._lock:
                self._place = None

    def _refuse_if_stopped(self) -> None:
        if self._is_stopped:
            raise Stopped

    def result(self, value: Any, *, of_node: bool = False, of_map: bool = False) -> Any:
        """The result of a function; an awaitable is awaited. `of_node`: the node's own function has returned it.
        `of_map`: it runs the items of a map, which need stand-ins also on a loop of their own.

        While it waits, the attempt shares its slot if the node's function is async: see `SlotClaim.may_share`."""
        if not inspect.isawaitable(value):
            return value
        self._coroutine_frame = getattr(value, "cr_frame", None)
        try:
            return self._awaited(value, of_node, of_map)
        finally:
            self._cancel = self._on_shared_loop = self._coroutine_frame = None
            if inspect.iscoroutine(value) and inspect.getcoroutinestate(value) == inspect.CORO_CREATED:
                value.close()  # it was stopped before its first line, and would warn of that

    def _awaited(self, awaitable: Awaitable[Any], of_node: bool, of_map: bool) -> Any:
        """Runs `awaitable` to its end: on the shared event loop if possible, otherwise on a loop of its own."""
        awaiting = self._awaiting
        if awaiting is not None:
            if of_node:
                awaiting.seat.note_awaitable()
            if awaiting.may_use_shared_loop(awaitable):
                with suppress(NotBegun):
                    return self._await_on_shared_loop(awaitable, LoopCall(awaiting))
            awaiting.note_own_loop()
            if of_map and not is_nesting():
                return self._await_on_shared_loop(awaitable, LoopCall(awaiting, is_private=True))
        return asyncio.run(self._await_on_own_loop(awaitable))

    def _await_on_shared_loop(self, awaitable: Awaitable[Any], call: LoopCall) -> Any:
        with self._lock:
            self._refuse_if_stopped()
            self._cancel, self._on_shared_loop = call.cancel, call
            call.start(awaitable)
        return call.result()

    async def _await_on_own_loop(self, awaitable: Awaitable[Any]) -> Any:
        task = asyncio.current_task()
        assert task is not None
        with self._lock:
            self._refuse_if_stopped()
            self._cancel = partial(task.get_loop().call_soon_threadsafe, task.cancel)
            self._on_shared_loop = None
        return await awaitable

    def is_here(self) -> bool:
        """Whether the caller is this call's own code, and not a thread or a task that it has started."""
        if self._place is None or self._place[0] is not threading.current_thread():
            return False
        frames = [frame for frame, _ in traceback.walk_stack(None)]
        return asyncio._get_running_loop() is None or self._coroutine_frame in frames

    def stalled(self) -> float:
        """The seconds for which other attempts have held up what it awaits."""
        call = self._on_shared_loop
        return 0.0 if call is None else call.stalled()

    def stop(self, thread: threading.Thread) -> None:
        """Stop the call, which runs in `thread`, wherever it is."""
        with self._lock:
            if self._cancel is None and not _is_starting_thread(frames_of(thread)):
                self._is_stopped = True
                _raise_in(thread)
                return
        self.withdraw()

    def withdraw(self) -> None:
        """Stop the call soon, but not in the middle of an import or of its clean-up. Later calls do nothing."""
        with self._lock:
            if self._is_stopped:
                return
            self._is_stopped = True
            if (cancel := self._cancel) is not None:
                with suppress(RuntimeError):  # the loop is closed, so the call has just ended
                    cancel()
        threading.Thread(target=self._interrupt_soon, name="hexdag-stop", daemon=True).start()

    def _interrupt_soon(self) -> None:
        began = time.monotonic()
        while not self._interrupt(waited := time.monotonic() - began):
            time.sleep(min(max(MIN_POLL_INTERVAL, waited / 10), MAX_POLL_INTERVAL))

    def _interrupt(self, waited: float) -> bool:
        """Raise `Stopped` in the call if that is safe now. Returns whether nothing is left to do."""
        with self._lock:
            if self._place is None:
                return True
            thread, entry = self._place
            stack = frames_of(thread)
            if entry not in stack:
                return True
            frames = stack[: stack.index(entry)]
            instruction = stack[0].f_lasti
            if self._cancel is not None and (waited < CANCEL_TIME or not _is_in_coroutine(frames)):
                return False
            if is_importing(frames) or is_cleaning_up(frames) or _is_in(_SHARED_MODULES, frames):
                return False
            if _is_starting_thread(frames):
                return False
            return _raise_if_still_at(thread, stack[0], instruction)


def _raise_if_still_at(thread: threading.Thread, frame: FrameType, instruction: int) -> bool:
    """Raise `Stopped` unless the thread has moved on, perhaps into a `finally`. Return whether it was raised."""
    set_exception = ctypes.pythonapi.PyThreadState_SetAsyncExc
    target = ctypes.c_ulong(thread.ident or 0)
    exception = ctypes.py_object(Stopped)
    # Python switches threads at calls, so none may come between reading `f_lasti` and setting the exception.
    if frames_of(thread)[:1] != [frame] or frame.f_lasti != instruction:
        return False
    set_exception(target, exception)
    return True


def _raise_in(thread: threading.Thread) -> None:
    if thread.ident is not None:
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(Stopped))


def _is_starting_thread(frames: list[FrameType]) -> bool:
    """Whether the stack is in `Thread.start`. In 3.11 the new thread has its parent's id, and would get `Stopped`."""
    # That lasts until the thread runs, and `Stopped` would keep it from ever starting.
    return any(frame.f_code.co_qualname == "Thread.start" for frame in frames)


def _is_in(modules: tuple[str, ...], frames: list[FrameType]) -> bool:
    return any(str(frame.f_globals.get("__name__")).startswith(modules) for frame in frames)


def _is_in_coroutine(frames: list[FrameType]) -> bool:
    """Whether a stack is in a coroutine's own code, or in what that calls, and not in that of its loop."""
    flags = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
    called = list(takewhile(lambda frame: not frame.f_code.co_flags & flags, frames))
    return len(called) < len(frames) and not _is_in(_LOOP_MODULES, frames[: len(called) + 1])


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
    running: RunningCall | None = None,
    waited: Callable[[], float] = float,
) -> Any:
    """The result of a call. Raises TimeoutError after `seconds`, without those that it has spent `importing`, has
    `waited` for people or money, or in which other attempts have blocked the event loop.

    `stray` is called if the thread has not stopped `GRACE` seconds later. It returns a sentence for the error."""
    results: list[tuple[bool, Any]] = []
    running = running or RunningCall()

    def run() -> None:
        with suppress(Stopped):
            try:
                results.append((True, call(running)))
            except BaseException as error:
                results.append((False, error))

    with helper(run) as thread:
        thread.start()
        _join(thread, seconds, lambda: importing() + running.stalled(), waited)
        if thread.is_alive():
            raise TimeoutError(f"no result after {seconds:g} s; {_stop(thread, running, stray)}")
    ok, value = results.pop()  # an error's traceback leads to this list, and that cycle would keep the inputs
    if not ok:
        raise value
    return value


def _join(
    thread: threading.Thread, seconds: float, excused: Callable[[], float], waited: Callable[[], float] = float
) -> None:
    """Wait for a thread for some seconds, and for as many more as `excused` and `waited` grow meanwhile."""
    end = time.monotonic() + seconds - waited()
    before = excused()
    while thread.is_alive():
        left = end + waited() + min(max(0.0, excused() - before), MAX_EXCUSED) - time.monotonic()
        if left <= 0:
            return
        thread.join(min(left, threading.TIMEOUT_MAX))


def _stop(thread: threading.Thread, running: RunningCall, stray: Callable[[], str]) -> str:
    """Stop a call after its timeout. Returns a sentence for the error."""
    running.stop(thread)
    _join(thread, GRACE, running.stalled)
    if not thread.is_alive():
        return "it was stopped"
    with _strays_lock:
        _strays.append(thread)
    count = strays()
    return f"its thread does not stop ({count} such thread{'s' * (count != 1)} in this process): {stray()}"
