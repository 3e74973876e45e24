"""The event loop that the attempts of a process share. It is never closed, so a client may keep its connections.

The loop has a thread of its own, but the code of an attempt never runs there. A *step* of a task, from one `await` that
waits to the next, is handed to the thread of the attempt that started the task, and the loop waits until it is
back. So one step runs at a time, as on any loop, and yet each attempt keeps what belongs to a thread: the settings of
scikit-learn and OpenMP, a SQLite connection, its Dask task. The loop's thread sees which step takes long, and an
attempt that waits for the lab in the middle of a step can let the loop go on (`off_the_loop`).
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import os
import sys
import threading
import time
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from contextvars import Context, ContextVar, copy_context
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, NamedTuple, Protocol
from weakref import WeakSet

from .stacks import frames_of, is_importing, starved, user_line

POLL_INTERVAL = 0.05  #: seconds between two looks at a step that takes long
MAX_STEP = 1.0 - POLL_INTERVAL  #: seconds after which a step blocks the loop; `time.sleep(1)` must count
MAX_SAMPLE = 0.25  #: seconds that one look can count; after a longer gap, the whole process has stood still
MAX_WAIT = 10.0  #: seconds of one step, after which new attempts no longer wait for the loop
MAX_STEPS = 16  #: in one handover

TaskStep = Callable[[], object]
_log = logging.getLogger(__name__)
_current: ContextVar[LoopCall | None] = ContextVar("hexdag_lab_loop_call", default=None)


class Caller(Protocol):
    """The attempt that a `LoopCall` works for."""

    def blocks(self) -> bool:
        """Whether its function is known to block the loop."""

    def note_blocking(self, place: str) -> None:
        """One of its steps has blocked the loop, at this place in the user's code."""

    def note_waiting(self) -> None:
        """It has reached its first `await` that waits."""


class NotBegun(Exception):
    """The shared loop has not touched an awaitable, which needs a loop of its own."""


class _Handover(NamedTuple):
    """Steps of one call that wait in the loop's queue, as one entry."""

    call: LoopCall
    steps: list[TaskStep]
    handle: asyncio.Handle

    def takes_more(self, queue: deque[asyncio.Handle]) -> bool:
        """Whether another step can join without overtaking anything."""
        return len(self.steps) < MAX_STEPS and bool(queue) and queue[-1] is self.handle


class _Loop(asyncio.SelectorEventLoop):
    _ready: deque[asyncio.Handle]

    def __init__(self) -> None:
        super().__init__()
        self.set_debug(False)  # it would refuse the calls from the attempts' threads
        self.stalled = 0.0  #: seconds in long steps so far
        self.step_seconds = 0.0  #: of the current step, if that is a long one
        self._last: _Handover | None = None
        threading.Thread(target=self._run, name="hexdag-loop", daemon=True).start()

    def _run(self) -> None:
        while True:  # a node may stop the loop, or leave a callback that raises SystemExit
            try:
                self.run_forever()
            except BaseException as error:
                _log.warning("a callback on the event loop of the nodes raised %r", error)

    def call_soon(  # type: ignore[override]  # the same arguments, without their variadic type
        self, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> asyncio.Handle:
        # Each step of a task is scheduled here, as a method of the task and with its context.
        task = getattr(callback, "__self__", None)
        if context is None or not isinstance(task, asyncio.Task) or (call := context.get(_current)) is None:
            return super().call_soon(callback, *args, context=context)
        call.tasks.add(task)
        step = partial(context.run, callback, *args)
        # A handover costs more than a short step, so steps of one call that follow each other share one.
        last = self._last
        if last is not None and last.call is call and last.takes_more(self._ready):
            last.steps.append(step)
            return last.handle
        steps: list[TaskStep] = [step]
        self._last = _Handover(call, steps, super().call_soon(self._hand_over, call, steps))
        return self._last.handle

    def _hand_over(self, call: LoopCall, steps: list[TaskStep]) -> None:
        if self._last is not None and self._last.steps is steps:
            self._last = None
        call.hand_over(partial(call.run_in_order, steps))

    def run_in_executor(  # type: ignore[override]  # as above
        self, executor: Any, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        # The few default threads of one loop would make the attempts wait for each other in `asyncio.to_thread`.
        if executor is None and (call := _current.get()) is not None:
            executor = call.executor()
        return super().run_in_executor(executor, func, *args)


_loops: dict[int, _Loop] = {}  # by process id, because a fork does not inherit the loop's thread
_loops_lock = threading.Lock()


def _shared_loop() -> _Loop:
    with _loops_lock:
        if os.getpid() not in _loops:
            _loops[os.getpid()] = _Loop()
        return _loops[os.getpid()]


class LoopCall:
    """Awaits one awaitable on the shared loop, and cleans up after it as `asyncio.run` does. Create and run it on the
    attempt's thread."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._loop = _shared_loop()
        self.thread = threading.current_thread()
        self.tasks: WeakSet[asyncio.Task[Any]] = WeakSet()
        self._generators: WeakSet[AsyncGenerator[Any, Any]] = WeakSet()
        self._dropped: list[AsyncGenerator[Any, Any]] = []  # unfinished ones that nothing refers to any more
        self._closing: set[asyncio.Task[None]] = set()  # the tasks that close those
        self._executor: ThreadPoolExecutor | None = None
        self._main: asyncio.Task[Any] | None = None
        self._value: Any = None  # not the task's result: the loop may hold a task a little longer than the call lasts
        self._context: Context | None = None
        self._exit: BaseException | None = None  # what a step has raised past its task, such as SystemExit
        self._steps = SimpleQueue[TaskStep | None]()  # to the attempt's thread; None: it needs a loop of its own
        self._returned = SimpleQueue[None]()  # to the loop's thread: it may go on
        self._postponed: list[TaskStep] | None = None  # while the attempt's thread is off the loop
        self._first_step = threading.Lock()  # taken by the thread that decides whether the call begins
        self._has_begun = self._is_over = False
        self._stalled_before, self._stalled_itself = self._loop.stalled, 0.0

    def cancel(self) -> None:
        """Cancel the call; from any thread."""
        self._loop.call_soon_threadsafe(self._cancel)

    def stalled(self) -> float:
        """Return the seconds for which other attempts have held up the loop since this call was made."""
        return self._loop.stalled - self._stalled_before - self._stalled_itself

    def executor(self) -> ThreadPoolExecutor | None:
        """Return the threads of this call; None once it has ended."""
        if self._is_over:
            return None
        self._executor = self._executor or ThreadPoolExecutor(thread_name_prefix="asyncio")
        return self._executor

    # -- on the attempt's thread

    def start(self, awaitable: Awaitable[Any]) -> None:
        """Ask the loop to begin. `result` must follow."""
        self._context = copy_context()
        self._context.run(_current.set, self)
        self._loop.call_soon_threadsafe(self._create_main, awaitable, context=self._context)

    def result(self) -> Any:
        """Run the steps of the call, and return its result. Raises `NotBegun`."""
        first = self._wait_for_first_step()
        with self._as_the_loops_thread():
            self._run_step(first)
            if not self._is_over:
                self._caller.note_waiting()
            while not self._is_over:
                self._run_step(self._steps.get())
        if self._executor is not None:
            self._executor.shutdown()
        main, value = self._main, self._value
        self._main = self._value = self._context = None  # connections refer to this call, and must not keep its result
        assert main is not None
        if self._exit is None:
            main.result()  # raises what the awaitable has raised
            return value
        if not main.cancelled():
            main.exception()  # or asyncio would log it
        raise self._exit

    def _wait_for_first_step(self) -> TaskStep:
        while True:
            with suppress(Empty):
                step = self._steps.get(timeout=POLL_INTERVAL)
                if step is None:
                    raise NotBegun
                return step
            gives_up = self._caller.blocks() or self._loop.step_seconds > MAX_WAIT
            if gives_up and self._first_step.acquire(blocking=False):
                raise NotBegun

    @contextmanager
    def _as_the_loops_thread(self) -> Iterator[None]:
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(self._generators.add, self._close_soon)
        asyncio._set_running_loop(self._loop)
        try:
            yield
        finally:
            asyncio._set_running_loop(None)
            sys.set_asyncgen_hooks(*hooks)

    def _run_step(self, step: TaskStep | None) -> None:
        assert step is not None
        assert self._main is not None
        step()
        self._is_over = self._main.done()
        self._returned.put(None)

    def run_in_order(self, steps: list[TaskStep]) -> None:
        """Run the steps of one handover."""
        for step in steps:
            try:
                step()
            except BaseException as error:  # it would end a loop of its own, so it ends this call
                if self._exit is None and self._main is not None:
                    self._exit = error
                    self._main.cancel()

    @contextmanager
    def away(self) -> Iterator[None]:
        """Interrupt the current step, and let the loop run the tasks of other attempts."""
        task = asyncio.current_task()
        assert task is not None
        asyncio._leave_task(self._loop, task)
        asyncio._set_running_loop(None)
        self._postponed = []
        self._returned.put(None)
        try:
            yield
        finally:
            self._loop.call_soon_threadsafe(self._come_back)
            self._steps.get()
            asyncio._set_running_loop(self._loop)
            asyncio._enter_task(self._loop, task)

    # -- as tasks

    async def _await(self, awaitable: Awaitable[Any]) -> None:
        if not self._has_begun:
            return
        try:
            self._value = await awaitable
        finally:
            await self._clean_up()

    async def _clean_up(self) -> None:
        left = [task for task in self.tasks - self._closing if task is not self._main and not task.done()]
        for task in left:
            task.cancel()
        await _all_of(left)
        self._dropped += self._generators
        while self._dropped or self._closing:
            self._close_dropped()
            closing, self._closing = self._closing, set()
            await _all_of(closing)

    def _close_soon(self, generator: AsyncGenerator[Any, Any]) -> None:
        self._dropped.append(generator)
        self._loop.call_soon_threadsafe(self._close_dropped, context=self._context)  # any thread may drop it

    def _close_dropped(self) -> None:
        while self._dropped:
            generator = self._dropped.pop()
            if inspect.isasyncgen(generator) and generator.ag_frame is not None:
                task = self._loop.create_task(generator.aclose())
                self._closing.add(task)
                task.add_done_callback(self._closing.discard)

    # -- on the loop's thread

    def _create_main(self, awaitable: Awaitable[Any]) -> None:
        self._main = self._loop.create_task(self._await(awaitable))

    def _cancel(self) -> None:
        if self._main is not None:
            self._main.cancel()

    def hand_over(self, step: TaskStep) -> None:
        """Have the attempt's thread run a step, and wait for it."""
        if not self._has_begun and not self._is_over:
            self._decide()
        if self._is_over or threading.current_thread() is self.thread:  # the latter in a loop inside a step
            step()
        elif self._postponed is not None:
            self._postponed.append(step)
        else:
            self._steps.put(step)
            self._wait_for_step()

    def _decide(self) -> None:
        self._has_begun = self._first_step.acquire(blocking=False) and not self._caller.blocks()
        if not self._has_begun:
            self._is_over = True
            self._steps.put(None)

    def _come_back(self) -> None:
        postponed, self._postponed = self._postponed or [], None
        self._steps.put(None)
        self._wait_for_step()
        for step in postponed:
            self.hand_over(step)

    def _is_back(self) -> bool:
        try:
            self._returned.get(timeout=POLL_INTERVAL)
        except Empty:
            return False
        return True

    def _wait_for_step(self) -> None:
        if not self._is_back():
            self._watch_long_step()

    def _watch_long_step(self) -> None:
        """Wait for a step, and tell the caller if it blocks. Imports and a busy machine are not its fault."""
        blocked, is_told, is_back = POLL_INTERVAL, False, False
        self._count_stall(POLL_INTERVAL)
        while not is_back:
            frames = frames_of(self.thread)
            began = time.monotonic()
            starved_before = starved(self.thread)
            place = user_line(frames)
            is_back = self._is_back()
            seconds = time.monotonic() - began
            self._count_stall(seconds)
            if not is_importing(frames):
                blocked += min(seconds, MAX_SAMPLE) - (starved(self.thread) - starved_before)
            if blocked >= MAX_STEP and not is_told:
                is_told = True
                with suppress(Exception):  # as on a worker that shuts down; the loop must go on waiting
                    self._caller.note_blocking(place)
        self._loop.step_seconds = 0.0

    def _count_stall(self, seconds: float) -> None:
        self._stalled_itself += seconds
        self._loop.stalled += seconds
        self._loop.step_seconds += seconds


async def _all_of(tasks: Iterable[asyncio.Task[Any]]) -> None:
    if unfinished := [task for task in tasks if not task.done()]:
        await asyncio.gather(*unfinished, return_exceptions=True)


@contextmanager
def off_the_loop() -> Iterator[None]:
    """Wait for something without `await`, and yet stall no other attempt. The attempt's own tasks pause, as they
    would on a loop of its own. Outside of a step, this does nothing."""
    call = _current.get()
    if call is None or call.thread is not threading.current_thread() or asyncio._get_running_loop() is None:
        yield
        return
    with call.away():
        yield
