"""The event loop that the attempts of a process share. It is never closed, so a client may keep its connections.

The loop has a thread of its own, but the code of an attempt never runs there. A *step* of a task, from one `await` that
waits to the next, is handed to the thread of the attempt that started the task, and the loop waits until it is
back. So one step runs at a time, as on any loop, and yet each attempt keeps what belongs to a thread: the settings of
scikit-learn and OpenMP, a SQLite connection, its Dask task. The loop's thread sees which step takes long, and an
attempt that waits for the lab in the middle of a step can let the loop go on (`off_the_loop`).

A step that blocks may be waiting for another attempt, which holds a lock during an `await`. So the loop *overtakes* it
after a while, and goes on with the others. When its thread next touches the loop, it waits for its turn again.

A step that waits for people or for a lock must not stall the other tasks of its own attempt either. While it keeps its
thread, they run on *stand-ins*: further threads, which only such an attempt ever starts.

The tasks of an MCP connection may serve other attempts. So they neither pause nor end with the one that started them.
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
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from contextvars import Context, ContextVar, copy_context
from functools import partial, wraps
from queue import Empty, SimpleQueue
from typing import Any, NamedTuple, Protocol, Self, TypeVar
from weakref import WeakKeyDictionary, WeakSet

from hexdag_lab.model_calls.recorder import detached
from hexdag_lab.pickling.generators import set_aside_states

from .mcp_connections import McpConnections, current_connection
from .stacks import frames_of, is_importing, is_taking_lock, starved, user_line

POLL_INTERVAL = 0.05  #: seconds between two looks at a step that takes long
MAX_STEP = 1.0 - POLL_INTERVAL  #: seconds after which a step blocks the loop; `time.sleep(1)` must count
MAX_SAMPLE = 0.25  #: seconds that one look can count; after a longer gap, the whole process has stood still
MAX_WAIT = 10.0  #: seconds of one step, after which new attempts no longer wait for the loop
MAX_STEPS = 16  #: in one handover
MAX_UNPOLLED = 0.002  #: seconds for which a call's steps may follow each other before the loop looks at its sockets
OVERTAKE_AFTER = 1.5  #: seconds of blocking; SQLite waits five for a lock
OVERTAKE_NEXT_AFTER = 0.25  #: the same, while an overtaken step is still blocked

T = TypeVar("T")
TaskStep = tuple[asyncio.Task[Any], Callable[[], object]]
_log = logging.getLogger(__name__)
_current: ContextVar[LoopCall | None] = ContextVar("hexdag_lab_loop_call", default=None)
_guest: ContextVar[LoopGuest | None] = ContextVar("hexdag_lab_loop_guest", default=None)


class Caller(Protocol):
    """The attempt that a `LoopCall` works for."""

    def blocks(self) -> bool:
        """Whether its function is known to block the loop."""

    def note_blocking(self, place: str) -> None:
        """Called when one of the caller's steps has blocked the loop, at `place` in the user's code."""

    def note_overtaken(self, place: str) -> None:
        """Called when the loop has gone on without one of the caller's steps, which is blocked at `place`."""

    def seeds(self) -> bool:
        """Whether its code seeds the global random generators."""

    def note_waiting(self) -> None:
        """Called when the caller reaches its first `await` that really waits."""


class NotBegun(Exception):
    """The shared loop has not touched an awaitable, which needs a loop of its own."""


class _Carrier:
    """A thread that runs steps of a call: that of the attempt, or a stand-in."""

    def __init__(self, call: LoopCall, thread: threading.Thread) -> None:
        self.call, self.thread = call, thread
        self.steps = SimpleQueue[deque[TaskStep] | None]()  #: None: there will be no more
        self.turn = SimpleQueue[None]()  #: it may go on with the step that it has left
        self.overtaken_at = ""


class _Handover(NamedTuple):
    """Steps of one call that wait in the loop's queue, as one entry."""

    call: LoopCall
    steps: deque[TaskStep]
    handle: asyncio.Handle

    def takes_more(self, queue: deque[asyncio.Handle]) -> bool:
        """Whether another step can join without overtaking anything."""
        return len(self.steps) < MAX_STEPS and bool(queue) and queue[-1] is self.handle


class _Timer:
    """A callback that the active task of a call has scheduled for later."""

    def __init__(self, call: LoopCall, callback: Callable[[], object]) -> None:
        self.call, self.task, self.callback = call, call.active_task, callback
        self.handle: asyncio.TimerHandle | None = None  #: by which it can be cancelled, until it has fired


class _Loop(asyncio.SelectorEventLoop):
    _ready: deque[asyncio.Handle]
    _debug: bool
    _scheduled: list[asyncio.TimerHandle]

    def __init__(self) -> None:
        self.overtaken: dict[int | None, _Carrier] = {}  #: by the id of their thread
        self.calls: set[LoopCall] = set()  #: those that have begun, and not ended
        self.seeded_by: LoopCall | None = None  #: whose states the global random generators have
        self.guests: set[LoopGuest] = set()
        self.connections = McpConnections(self._users)
        self._hash = id(self)  # an HTTP request asks for it 70 times
        super().__init__()
        self.set_debug(False)  # it would refuse the calls from the attempts' threads
        self.stalled = 0.0  #: seconds in long steps so far
        self.step_seconds = 0.0  #: of the current step, if that is a long one
        self._last: _Handover | None = None
        self._is_ending = False
        with detached():
            threading.Thread(target=self._run, name="hexdag-loop", daemon=True).start()

    def _users(self) -> list[LoopCall | LoopGuest]:
        return [*self.guests.copy(), *(call for call in self.calls.copy() if not call.is_ending)]

    def end(self) -> None:
        """Close a private loop soon; from any thread."""

        def stop() -> None:
            self._is_ending = True
            self.stop()

        self.call_soon_threadsafe(stop)

    def _run(self) -> None:
        while not self._is_ending:  # a node may stop the loop, or leave a callback that raises SystemExit
            try:
                self.run_forever()
            except BaseException as error:
                _log.warning("a callback on the event loop of the nodes raised %r", error)
        self.close()

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        """Log no signal that ends an attempt on purpose, which a framework may report as the crash of a task."""
        error = context.get("exception")
        is_signal = not isinstance(error, Exception) and type(error).__module__.startswith("hexdag_lab.")
        if not is_signal:
            super().default_exception_handler(context)

    def wait_for_turn(self) -> None:
        """If the step of this thread has been overtaken, wait until it is the only one that runs again."""
        if self.overtaken and (carrier := self.overtaken.get(threading.get_ident())) is not None:
            carrier.call.catch_up(carrier)

    def __hash__(self) -> int:
        if self.overtaken:
            self.wait_for_turn()  # asyncio looks up the current task by its loop, also at the end of each step
        return self._hash

    def get_debug(self) -> bool:
        if self.overtaken:
            self.wait_for_turn()  # each new future, task and callback asks this
        return self._debug

    def call_first(self, callback: Callable[[], object]) -> None:
        """Like `call_soon_threadsafe`, but ahead of all that waits."""
        self._ready.appendleft(asyncio.Handle(callback, (), self))
        self.call_soon_threadsafe(lambda: None)  # wakes the loop

    def call_at(  # type: ignore[override]  # as below
        self, when: float, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> asyncio.TimerHandle:
        self.wait_for_turn()
        if (call := _current.get()) is None:
            return super().call_at(when, callback, *args, context=context)
        timer = _Timer(call, partial(callback, *args))
        timer.handle = super().call_at(when, self._fire, timer, context=context)
        return timer.handle

    def _fire(self, timer: _Timer) -> None:
        # A timeout that fires in the middle of its task's step would cancel an `await` after its block.
        if timer.call.is_overtaken(timer.task):
            super().call_at(self.time() + POLL_INTERVAL, self._fire, timer)
            return
        handle, timer.handle = timer.handle, None  # or that cycle would keep the attempt's context, with its inputs
        if handle is not None and not handle.cancelled():
            timer.call.active_task = timer.task  # it may set the next timer
            timer.callback()

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        user, connection = _current.get() or _guest.get(), self.connections.of_session(coro)
        if user is None or connection is None:
            return super().create_task(coro, **options)
        context = options["context"] = options.get("context") or copy_context()
        context.run(current_connection.set, connection)
        session = super().create_task(coro, **options)
        connection.sessions.add(session)
        connection.openers.add(user)
        return session

    def call_soon(  # type: ignore[override]  # the same arguments, without their variadic type
        self, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> asyncio.Handle:
        self.wait_for_turn()
        # Each step of a task is scheduled here, as a method of the task and with its context.
        task = getattr(callback, "__self__", None)
        if context is None or not isinstance(task, asyncio.Task):
            return super().call_soon(callback, *args, context=context)
        call = context.get(_current)
        if (owner := context.get(current_connection) or call) is not None:
            owner.tasks.add(task)
        if call is None:
            return super().call_soon(callback, *args, context=context)
        step = task, partial(context.run, callback, *args)
        # A handover costs more than a short step, so steps of one call that follow each other share one.
        last = self._last
        if last is not None and last.call is call and last.takes_more(self._ready):
            last.steps.append(step)
            return last.handle
        steps = deque[TaskStep]([step])
        self._last = _Handover(call, steps, super().call_soon(self._hand_over, call, steps))
        return self._last.handle

    def take_next_turn(self, call: LoopCall, steps: deque[TaskStep], end: float) -> bool:
        """Add to a running handover the steps of the next one, if nothing else is due. Return whether it has.

        HTTP clients yield a dozen times in a request, and each turn of the loop would change threads twice."""
        last = self._last
        if last is None or last.call is not call or not last.steps or len(self._ready) != 1:
            return False
        now = self.time()
        if now >= end or (self._scheduled and self._scheduled[0].when() <= now):
            return False
        steps.extend(last.steps)
        last.steps.clear()
        return True

    def _hand_over(self, call: LoopCall, steps: deque[TaskStep]) -> None:
        if self._last is not None and self._last.steps is steps:
            self._last = None
        call.hand_over(steps)

    def run_in_executor(  # type: ignore[override]  # as above
        self, executor: Any, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        # The few default threads of one loop would make the attempts wait for each other in `asyncio.to_thread`.
        if executor is None and (call := _current.get()) is not None:
            executor = call.executor()
        return super().run_in_executor(executor, func, *args)


_loops: dict[int, _Loop] = {}  # by process id, because a fork does not inherit the loop's thread
_loops_lock = threading.Lock()


@wraps(asyncio.tasks.all_tasks)
def _all_tasks(loop: asyncio.AbstractEventLoop | None = None) -> set[asyncio.Task[Any]]:
    # Helpers cancel or await all tasks. In an attempt, those must be its own, as on a loop of its own.
    call = _current.get()
    if call is None or not isinstance(loop or asyncio.get_running_loop(), _Loop):
        return asyncio.tasks.all_tasks(loop)
    return {task for task in list(call.tasks) if not task.done()}


_all_tasks.__module__ = asyncio.__name__  # where pickle finds it


def _shared_loop() -> _Loop:
    with _loops_lock:
        if os.getpid() not in _loops:
            _loops[os.getpid()] = _Loop()
            asyncio.all_tasks = _all_tasks
        return _loops[os.getpid()]


def is_on_shared_loop() -> bool:
    return asyncio.get_running_loop() is _loops.get(os.getpid())


class LoopGuest:
    """An attempt on another loop, which uses the MCP connections of the shared loop while it is entered."""

    def __init__(self) -> None:
        self._loop = _shared_loop()

    async def __aenter__(self) -> Self:
        self._loop.guests.add(self)
        return self

    async def __aexit__(self, *_: object) -> None:
        self._loop.guests.discard(self)
        await asyncio.shield(self.run(self._loop.connections.close_unused()))

    async def run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Await a coroutine on the shared loop. It runs on the thread of that loop, and must not block."""
        context = copy_context()
        context.run(_current.set, None)
        context.run(_guest.set, self)
        return await asyncio.wrap_future(context.run(asyncio.run_coroutine_threadsafe, coroutine, self._loop))


class LoopCall:
    """Awaits one awaitable on the shared loop, and cleans up after it as `asyncio.run` does. Create and run it on the
    attempt's thread. `is_private`: on a loop of its own instead, which is closed afterwards."""

    def __init__(self, caller: Caller, *, is_private: bool = False) -> None:
        self._caller, self._is_private = caller, is_private
        self._loop = _Loop() if is_private else _shared_loop()
        self._own = _Carrier(self, threading.current_thread())
        self.carriers = {self._own.thread: self._own}
        self._homes = WeakKeyDictionary[asyncio.Task[Any], _Carrier]()  # a task keeps to its thread while it can
        self._away = set[_Carrier]()  # those that the loop has left in the middle of a step
        self._pausing = set[_Carrier]()  # those of them for which the other tasks wait
        self._overtaken: dict[_Carrier, int] = {}  # and those that block, with their `active_task`
        self.active_task = 0  #: the id of the task whose step or timer runs
        self.tasks: WeakSet[asyncio.Task[Any]] = WeakSet()
        self.is_ending = False  #: its awaitable is done, and it only cleans up
        self._generators: WeakSet[AsyncGenerator[Any, Any]] = WeakSet()
        self._dropped: list[AsyncGenerator[Any, Any]] = []  # unfinished ones that nothing refers to any more
        self._closing: set[asyncio.Task[None]] = set()  # the tasks that close those
        self._executor: ThreadPoolExecutor | None = None
        self._main: asyncio.Task[Any] | None = None
        self._value: Any = None  # not the task's result: the loop may hold a task a little longer than the call lasts
        self._context: Context | None = None
        self._exit: BaseException | None = None  # what a step has raised past its task, such as SystemExit
        self._returned = SimpleQueue[None]()  # to the loop's thread: it may go on
        self._postponed: list[deque[TaskStep]] = []
        self._first_step = threading.Lock()  # taken by the thread that decides whether the call begins
        self._has_begun = self._is_over = self._has_left_a_step = False
        self._overtaking = threading.RLock()  # held while the loop decides that
        self._seeds = caller.seeds()
        self._random_states: list[Callable[[], object]] = []  # see `set_aside_states`
        self._stalled_before, self._stalled_itself = self._loop.stalled, 0.0

    def cancel(self) -> None:
        """Cancel the call; from any thread."""
        self._loop.call_soon_threadsafe(self._cancel)

    def stalled(self) -> float:
        """Return the seconds for which other attempts have held up the loop since this call was made."""
        return self._loop.stalled - self._stalled_before - self._stalled_itself

    def is_overtaken(self, task: int) -> bool:
        """Whether the task with this id has to wait for a step that blocks."""
        return any(task == own or carrier in self._pausing for carrier, own in self._overtaken.items())

    def _needs_own_loop(self) -> bool:
        return not self._is_private and self._caller.blocks()

    def executor(self) -> ThreadPoolExecutor | None:
        """Return the threads of this call; None once it has ended."""
        if self._is_over:
            return None
        self._executor = self._executor or ThreadPoolExecutor(thread_name_prefix="asyncio")
        return self._executor

    # -- on the attempt's thread, or on a stand-in

    def start(self, awaitable: Awaitable[Any]) -> None:
        """Ask the loop to begin. `result` must follow."""
        self._context = copy_context()
        self._context.run(_current.set, self)
        self._loop.call_soon_threadsafe(self._create_main, awaitable, context=self._context)

    def result(self) -> Any:
        """Run the steps of the call, and return its result. Raises `NotBegun`."""
        first = self._wait_for_first_step()
        with _keeping_default_loop(), self._as_the_loops_thread():
            self._run_steps(first)
            if not (self._is_over or self._is_private):
                self._caller.note_waiting()
            self._carry(self._own)
        if self._executor is not None:
            self._executor.shutdown()
        if self._is_private:
            self._loop.end()
        main, value = self._main, self._value
        self._main = self._value = self._context = None  # connections refer to this call, and must not keep its result
        assert main is not None
        if self._exit is None:
            main.result()  # raises what the awaitable has raised
            return value
        if not main.cancelled():
            main.exception()  # or asyncio would log it
        raise self._exit

    def _wait_for_first_step(self) -> deque[TaskStep]:
        while True:
            with suppress(Empty):
                step = self._own.steps.get(timeout=POLL_INTERVAL)
                if step is None:
                    raise NotBegun
                return step
            gives_up = self._needs_own_loop() or self._loop.step_seconds > MAX_WAIT
            if gives_up and self._first_step.acquire(blocking=False):
                raise NotBegun

    @contextmanager
    def _as_the_loops_thread(self) -> Iterator[None]:
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(self._note_generator, self._close_soon)
        asyncio._set_running_loop(self._loop)
        try:
            yield
        finally:
            asyncio._set_running_loop(None)
            sys.set_asyncgen_hooks(*hooks)

    def _note_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        if current_connection.get() is None:  # the tasks of a connection close their own
            self._generators.add(generator)

    def _stand_in(self) -> None:
        with self._as_the_loops_thread():
            self._carry(self.carriers[threading.current_thread()])

    def _carry(self, carrier: _Carrier) -> None:
        for steps in iter(carrier.steps.get, None):
            self._run_steps(steps)

    def _run_steps(self, steps: deque[TaskStep]) -> None:
        """Runs task steps on this thread for as long as it may, then hands control back to the shared loop."""
        end = self._loop.time() + MAX_UNPOLLED
        self._run_in_order(steps)
        while self._may_go_on() and self._loop.take_next_turn(self, steps, end):
            self._run_in_order(steps)
        if self._main is not None and self._main.done():
            self._is_over = True
            self._loop.calls.discard(self)
            for carrier in self.carriers.values():
                carrier.steps.put(None)
        self._returned.put(None)

    def _may_go_on(self) -> bool:
        """Whether this thread has all steps of the call, which is so until the loop leaves one in its middle."""
        return not self._has_left_a_step and self._main is not None and not self._main.done()

    def _run_in_order(self, steps: deque[TaskStep]) -> None:
        """Run the steps of one handover. If the loop leaves one of them, it takes the rest."""
        while steps:
            task, step = steps.popleft()
            self.active_task = id(task)
            try:
                self._take_generators()
                step()
            except BaseException as error:  # it would end a loop of its own, so it ends this call
                if self._exit is None and self._main is not None:
                    self._exit = error
                    self._main.cancel()
            self._loop.wait_for_turn()

    def _take_generators(self) -> None:
        """Let this call draw its own seed's numbers. Nothing changes while it is alone, as its threads may draw too."""
        last = self._loop.seeded_by
        if last is self:
            return
        self._loop.seeded_by = self if self._seeds else None
        if last is not None and not last._is_over:
            last._random_states = set_aside_states()
        while self._random_states:
            self._random_states.pop()()

    def catch_up(self, carrier: _Carrier) -> None:
        """Wait until the loop takes up an overtaken step again."""
        with self._overtaking:
            if self._loop.overtaken.pop(carrier.thread.ident, None) is None:
                return
        # What the step has just read of a queue or a lock must stay true.
        self._loop.call_first(partial(self._come_back, carrier))
        carrier.turn.get()
        self.active_task = self._overtaken.pop(carrier)
        self._take_generators()

    @contextmanager
    def away(self, *, pauses_tasks: bool) -> Iterator[None]:
        """Interrupt the current step, and let the loop go on."""
        self._loop.wait_for_turn()
        carrier = self.carriers[threading.current_thread()]
        task = asyncio.current_task()
        assert task is not None
        asyncio._leave_task(self._loop, task)
        asyncio._set_running_loop(None)
        self._leave(carrier, pauses_tasks=pauses_tasks)
        self._returned.put(None)
        try:
            yield
        finally:
            self._loop.call_soon_threadsafe(self._come_back, carrier)
            carrier.turn.get()
            self.active_task = id(task)
            asyncio._set_running_loop(self._loop)
            asyncio._enter_task(self._loop, task)
            self._take_generators()

    def _leave(self, carrier: _Carrier, *, pauses_tasks: bool) -> None:
        self._has_left_a_step = True
        self._away.add(carrier)
        if pauses_tasks:
            self._pausing.add(carrier)

    # -- as tasks

    async def _await(self, awaitable: Awaitable[Any]) -> None:
        if not self._has_begun:
            return
        try:
            self._value = await awaitable
        finally:
            self.is_ending = True
            try:
                await self._clean_up()
            finally:
                await self._loop.connections.close_unused()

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

    def hand_over(self, steps: deque[TaskStep]) -> None:
        """Have the attempt's threads run some steps, and wait for them."""
        if not self._has_begun and not self._is_over:
            self._decide()
        while steps:
            if self._is_over or threading.current_thread() in self.carriers:  # the latter in a loop inside a step
                self._run_in_order(steps)
            elif self._pausing:
                self._postpone(steps)
                return
            elif self._away or len(self.carriers) > 1:
                task, step = steps.popleft()
                self._run_on(self._carrier_for(task), deque([(task, step)]))
            else:
                self._run_on(self._own, steps)

    def _postpone(self, steps: deque[TaskStep]) -> None:
        """Put off the steps of the attempt's own tasks. Those of a connection go on, on stand-ins."""
        of_connections = [(task, step) for task, step in steps if task not in self.tasks]
        self._postponed.append(deque((task, step) for task, step in steps if task in self.tasks))
        for task, step in of_connections:
            self._run_on(self._carrier_for(task), deque([(task, step)]))

    def _run_on(self, carrier: _Carrier, steps: deque[TaskStep]) -> None:
        carrier.steps.put(steps)
        self._wait_for_step(carrier)

    def _carrier_for(self, task: asyncio.Task[Any]) -> _Carrier:
        home = self._homes.get(task, self._own)
        if home not in self._away:
            return home
        free = (carrier for carrier in self.carriers.values() if carrier not in self._away)
        self._homes[task] = next(free, None) or self._start_stand_in()
        return self._homes[task]

    def _start_stand_in(self) -> _Carrier:
        thread = threading.Thread(target=self._stand_in, name="hexdag-stand-in", daemon=True)
        carrier = self.carriers[thread] = _Carrier(self, thread)
        Context().run(thread.start)  # it works for all items
        return carrier

    def _decide(self) -> None:
        self._has_begun = self._first_step.acquire(blocking=False) and not self._needs_own_loop()
        if self._has_begun:
            self._loop.calls.add(self)
        else:
            self._is_over = True
            self._own.steps.put(None)

    def _come_back(self, carrier: _Carrier) -> None:
        postponed, self._postponed = self._postponed, []
        self._away.discard(carrier)
        self._pausing.discard(carrier)
        carrier.turn.put(None)
        self._wait_for_step(carrier)
        for steps in postponed:
            self.hand_over(steps)

    def _is_back(self) -> bool:
        try:
            self._returned.get(timeout=POLL_INTERVAL)
        except Empty:
            return False
        return True

    def _wait_for_step(self, carrier: _Carrier) -> None:
        if not self._is_back():
            self._watch_long_step(carrier)

    def _watch_long_step(self, carrier: _Carrier) -> None:
        """Wait for a step, and tell the caller if it blocks. Imports and a busy machine are not its fault."""
        blocked, is_told, is_back = POLL_INTERVAL, self._is_private, False
        self._count_stall(POLL_INTERVAL)
        while not is_back:
            frames = frames_of(carrier.thread)
            began = time.monotonic()
            starved_before = starved(carrier.thread)
            place = user_line(frames)
            is_back = self._is_back()
            seconds = time.monotonic() - began
            self._count_stall(seconds)
            if not is_importing(frames):
                blocked += min(seconds, MAX_SAMPLE) - (starved(carrier.thread) - starved_before)
            if blocked >= MAX_STEP and not is_told:
                is_told = True
                with suppress(Exception):  # as on a worker that shuts down; the loop must go on waiting
                    self._caller.note_blocking(place)
            if not is_back and blocked >= self._patience(place) and self._overtake(carrier, place):
                with suppress(Exception):
                    self._caller.note_overtaken(place)
                break
        self._loop.step_seconds = 0.0

    def _patience(self, place: str) -> float:
        """Return the seconds for which a step may block. Many may queue for one lock, and its holder behind them."""
        places = {carrier.overtaken_at for carrier in self._loop.overtaken.copy().values()}
        if not places:
            return OVERTAKE_AFTER
        return 0.0 if place and place in places else OVERTAKE_NEXT_AFTER

    def _overtake(self, carrier: _Carrier, place: str) -> bool:
        """Stop waiting for the current step, if that is safe and helps another one. Returns whether it has."""
        # Code that is merely slow may rely on it that the other tasks of its attempt stand still.
        may_need_own_tasks = bool(self._away) or is_taking_lock(frames_of(carrier.thread))
        if len(self._loop.calls) == 1 and not may_need_own_tasks:
            return False
        with self._overtaking:
            # In this order: the thread either meets the mark, or is seen in the code of the loop.
            self._loop.overtaken[carrier.thread.ident] = carrier
            if not _is_outside_the_loops_code(carrier.thread):
                del self._loop.overtaken[carrier.thread.ident]
                return False
            self._overtaken[carrier] = self.active_task
            carrier.overtaken_at = place
            self._leave(carrier, pauses_tasks=not may_need_own_tasks)
        return True

    def _count_stall(self, seconds: float) -> None:
        self._stalled_itself += seconds
        self._loop.stalled += seconds
        self._loop.step_seconds += seconds


def _is_outside_the_loops_code(thread: threading.Thread) -> bool:
    """Whether a thread is in a coroutine, or in what that calls, and not in a call of asyncio or of this module."""
    for frame in frames_of(thread):
        if frame.f_code.co_filename.startswith((__file__, *asyncio.__path__)):
            return False
        if frame.f_code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR):
            return True
    return False


@contextmanager
def _keeping_default_loop() -> Iterator[None]:
    """Undo a `set_event_loop`, as LangGraph calls it. The thread's next node could not run the shared loop."""

    def default_loop() -> asyncio.AbstractEventLoop | None:
        policy = getattr(asyncio.events, "_event_loop_policy", None)  # `get_event_loop` might create a loop
        return getattr(getattr(policy, "_local", None), "_loop", None)

    before = default_loop()
    try:
        yield
    finally:
        if default_loop() is not before:
            asyncio.set_event_loop(before)


async def _all_of(tasks: Iterable[asyncio.Task[Any]]) -> None:
    if unfinished := [task for task in tasks if not task.done()]:
        await asyncio.gather(*unfinished, return_exceptions=True)


@contextmanager
def off_the_loop(*, pauses_tasks: bool = True) -> Iterator[None]:
    """Wait for something without `await`, and yet stall no other attempt. The attempt's own tasks pause, as they
    would on a loop of its own, or else go on on stand-ins. Outside of a step, this does nothing."""
    call = _current.get()
    if call is None or threading.current_thread() not in call.carriers or asyncio._get_running_loop() is None:
        yield
        return
    with call.away(pauses_tasks=pauses_tasks):
        yield
