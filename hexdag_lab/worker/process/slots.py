"""`Slots`: lets the async attempts of one run share a slot of a worker.

A pool starts an attempt when one of its threads is free. An attempt that awaits lends its thread's place to the pool,
which then starts more attempts than it has slots. So each takes a `SlotClaim` first: one that is async joins the slot
of its run, and any other waits until a whole slot is free.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from contextvars import Context
from dataclasses import dataclass
from typing import NamedTuple

from ...core.dag.node import DIGEST
from ...core.runs.attempt import Task

MAX_SHARING = 64  #: attempts in one slot
POLL_INTERVAL = 0.25  #: seconds between two checks whether an attempt should go on waiting for a slot

# What attempts have shown of their functions, by `function_of`.
_awaiting: set[str] = set()  # it returns an awaitable, although it is no `async def`
_blocking: set[str] = set()


def function_of(task: Task) -> str:
    """Identify the function of a task. For a node that was proposed as text, a parameter does that."""
    return f"{task.code} {task.params.get(DIGEST, '')}"


class CodeHabits(NamedTuple):
    """What a node or one of its helpers does that concerns the other attempts on its event loop.

    Attributes:
        seeds: Whether it seeds the global random generators.
        lists_all_tasks: Whether it has imported the `all_tasks` that lists those of other attempts too.
    """

    seeds: bool = False
    lists_all_tasks: bool = False


@dataclass(eq=False, slots=True)
class SlotClaim:
    """The place of one attempt on a worker.

    Attributes:
        function: Identifies its function: see `function_of`.
        is_async: Whether its function is declared as async: see `ship.is_async`.
        run: Equal for attempts that may share a slot.
        slots: Those of its worker; None outside of a pool.
        lend: Tells the pool that it may start another attempt in place of this one.
        is_freed: Whether it has given up its place.
        habits: Searches its code, once that is loaded.
        warning: What the user is told if it fails, because sharing may be the cause.
    """

    function: str
    is_async: bool = False
    run: Hashable = None
    slots: Slots | None = None
    lend: Callable[[], None] = lambda: None
    is_freed: bool = False
    habits: Callable[[], CodeHabits] = CodeHabits
    warning: str = ""

    @property
    def may_share(self) -> bool:
        """Whether the attempt may share a slot. Only its function decides that, not what else the attempt awaits."""
        return (self.is_async or self.function in _awaiting) and not self.blocks

    @property
    def blocks(self) -> bool:
        """Whether its function has blocked the event loop of this process."""
        return self.function in _blocking

    def note_awaitable(self) -> None:
        """Its function has returned an awaitable."""
        if not self.is_async:
            _awaiting.add(self.function)

    def note_blocking(self) -> None:
        """Its function has blocked the event loop."""
        _blocking.add(self.function)

    def share(self) -> None:
        """Call this when the attempt has begun to wait."""
        if self.may_share and self.slots is not None and self.slots.join(self):
            Context().run(self.lend)  # the attempts that start in its place must not inherit its context


class Slots:
    """The slots of one worker. Thread-safe."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._whole: set[SlotClaim] = set()
        self._shared: dict[Hashable, set[SlotClaim]] = {}  # by run
        self._changed = threading.Condition()

    def take(self, seat: SlotClaim, stops_waiting: Callable[[], bool]) -> None:
        """Wait until there is room for an attempt, or until `stops_waiting`. Call `free` afterwards in either case."""
        while True:
            with self._changed:
                if self._admit(seat):
                    return
            if stops_waiting():
                break
            with self._changed:
                if self._changed.wait_for(lambda: self._admit(seat), POLL_INTERVAL):
                    return
        with self._changed:
            self._whole.add(seat)

    def _admit(self, seat: SlotClaim) -> bool:
        if seat.run in self._shared and seat.may_share and self.join(seat):
            return True
        # Without a shared slot, the pool's own count holds: it knows of nodes that have left theirs to wait for Dask.
        if self._shared and len(self._whole) + len(self._shared) >= self._count:
            return False
        self._whole.add(seat)
        return True

    def join(self, seat: SlotClaim) -> bool:
        """Move an attempt into the slot that its run shares. Returns False if that is full."""
        with self._changed:
            if seat.is_freed:
                return False
            sharing = self._shared.setdefault(seat.run, set())
            if seat not in sharing and len(sharing) >= MAX_SHARING:
                return False
            sharing.add(seat)
            self._whole.discard(seat)
            self._changed.notify_all()
            return True

    def is_shared_by(self, run: Hashable) -> bool:
        """Return whether attempts of this run share a slot now."""
        return run in self._shared

    def free(self, seat: SlotClaim) -> None:
        """Give up the place of an attempt, if it still has one."""
        with self._changed:
            seat.is_freed = True
            self._whole.discard(seat)
            sharing = self._shared.get(seat.run)
            if sharing is not None:
                sharing.discard(seat)
                if not sharing:
                    del self._shared[seat.run]
            self._changed.notify_all()
