"""Safe points: where a running attempt saves its state, so that it can be stopped and continued on another worker.

At a safe point, an attempt sends its state and waits until the lab has journaled it. The lab answers whether to
continue. If the node has been moved, this attempt ends. An attempt that was unreachable for a while also learns this at
its next safe point, but until then its side effects happen twice. To avoid that, put a safe point without a state right
before each side effect, which only checks that the attempt is still valid, and one with the new state right after it.
"""

from __future__ import annotations

import inspect
import threading
import time
from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import aclosing, closing
from typing import Any, Protocol

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.messages import Checkpointed
from hexdag_lab.core.runs.attempt import BEFORE_EFFECTS, AttemptId, Task
from hexdag_lab.core.runs.model_calls import Grants
from hexdag_lab.core.runs.run import Bookmark
from hexdag_lab.core.runs.steps import Wake
from hexdag_lab.core.runs.value import ValueRef

RETRY_INTERVAL = 0.5  #: seconds without an answer after which a safe point is reported again
TIMEOUT = 300.0  #: seconds without an answer after which the attempt fails; long, because the store may be unreachable


LeaderAnswer = bool | Grants | Wake
"""The content of an answer: see `Answer`."""


class AttemptMoved(BaseException):
    """Ends an attempt whose node was moved. A BaseException, so that `except Exception` does not catch it."""


class Answers:
    """The lab's answers to the attempts of this process at their safe points; thread-safe."""

    def __init__(self) -> None:
        self._waiting: dict[tuple[AttemptId, type, int], list[LeaderAnswer]] = {}
        self.listeners: dict[AttemptId, Callable[[Wake], None]] = {}  #: of the attempts that run
        self._changed = threading.Condition()
        self._ended = False

    def give(self, attempt: AttemptId, number: int, content: LeaderAnswer) -> None:
        """Answer an attempt at a safe point. Ignored if it does not wait there."""
        if isinstance(content, Wake):
            if (listener := self.listeners.get(attempt)) is not None:
                listener(content)
            return
        kind = Grants if isinstance(content, Grants) else bool
        with self._changed:
            answer = self._waiting.get((attempt, kind, number))
            if answer is not None:
                answer.append(content)
                self._changed.notify_all()

    def ask(self, attempt: AttemptId, number: int, say: Callable[[], None], kind: type = bool) -> LeaderAnswer:
        """Report repeatedly until there is an answer of this kind, and return that; False if there will be none."""
        key, deadline = (attempt, kind, number), time.monotonic() + TIMEOUT
        with self._changed:
            answer = self._waiting[key] = []
        try:
            while time.monotonic() < deadline:
                say()
                with self._changed:
                    if self._changed.wait_for(lambda: bool(answer) or self._ended, RETRY_INTERVAL):
                        return bool(answer) and answer[0]
        finally:
            with self._changed:
                del self._waiting[key]
        what = "its report" if kind is Grants else f"safe point {number}"
        text = f"{attempt[1]}: the lab has not journaled {what} within {TIMEOUT:g} s"
        raise HexdagError(f"{text}; check that it is still running")

    def end(self) -> None:
        """Stops all attempts that wait, because there will be no more answers."""
        with self._changed:
            self._ended = True
            self._changed.notify_all()


class SafePoints:
    """The safe points of one attempt. `answers`: None if there is no lab, as in tests of a single attempt."""

    def __init__(self, task: Task, worker: str, say: Callable[[Any], None], answers: Answers | None) -> None:
        self._task, self._worker, self._say, self._answers = task, worker, say, answers
        self._number = -1
        self.saved = task.saved  #: the latest state, as it was when it was saved

    def reach(self, saved: ValueRef | None, bookmark: Bookmark | None = None) -> None:
        """Save a state at the next safe point and wait for the answer; None: no new state. Raises `AttemptMoved` and
        `HexdagError`."""
        self.saved = saved or self.saved
        self._wait_at(self.take_number(), saved, bookmark)

    def wait_for_recorded_start(self) -> None:
        """Wait until the journal has this attempt's start. After a crash, the lab then knows that it may have acted."""
        self._wait_at(BEFORE_EFFECTS, None, None)

    def _wait_at(self, number: int, saved: ValueRef | None, bookmark: Bookmark | None) -> None:
        task = self._task

        def say() -> None:
            self._say(Checkpointed(time.time(), task.node, task.fence, number, saved, self._worker, bookmark))

        if self._answers is not None and not self._answers.ask(task.id, number, say):
            raise AttemptMoved

    def take_number(self) -> int:
        """Return the number of the next safe point."""
        self._number += 1
        return self._number


def _generates(fn: Callable[..., Any]) -> bool:
    return inspect.isgeneratorfunction(fn) or inspect.isasyncgenfunction(fn)


class Yielding(Protocol):
    """The part of `RunContext` that a generator's yields need."""

    @property
    def goes_on(self) -> bool: ...
    @property
    def restored(self) -> Any: ...
    def checkpoint(self, state: Any, /) -> None: ...


class _Yielded:
    """The items that a generator has yielded, with a safe point at each.

    If a generator reads `restored`, it continues from the last item: each item is its whole state, and the last one is
    its result. Any other generator starts again from the beginning, and its result is the list of all items."""

    def __init__(self, ctx: Yielding) -> None:
        self._ctx, self._items = ctx, list[Any]()

    def add(self, item: Any) -> None:
        if self._ctx.goes_on:
            self._items.clear()
        self._items.append(item)
        self._ctx.checkpoint(item)

    @property
    def result(self) -> Any:
        if self._ctx.goes_on:  # if it was moved after its last item, it yields no more
            return self._items[-1] if self._items else self._ctx.restored
        only_safe_points = self._items and all(item is None for item in self._items)
        return None if only_safe_points else self._items


def driven(fn: Callable[..., Any], value: Any, ctx: Yielding) -> Any:
    """The result of a call. A generator is run to its end, with a safe point at each `yield`."""
    if inspect.isgenerator(value) and _generates(inspect.unwrap(fn)):
        return _exhaust(value, _Yielded(ctx))
    if inspect.isasyncgen(value) and _generates(inspect.unwrap(fn)):
        return _exhaust_async(value, _Yielded(ctx))
    return value


def _exhaust(generator: Generator[Any, Any, Any], yielded: _Yielded) -> Any:
    """The result of a generator: its return value, or else the items that it yielded."""
    with closing(generator):
        while True:
            try:
                item = next(generator)
            except StopIteration as end:
                return yielded.result if end.value is None else end.value
            yielded.add(item)


async def _exhaust_async(generator: AsyncGenerator[Any, Any], yielded: _Yielded) -> Any:
    """The result of an async generator: the items that it yielded."""
    async with aclosing(generator):
        async for item in generator:
            yielded.add(item)
    return yielded.result
