"""`Slots`: lets the attempts of one run that await, or wait in place, share a slot of a worker.

A pool starts an attempt when one of its threads is free. An attempt that awaits lends its thread's place to the pool,
which then starts more attempts than it has slots. So each takes a `SlotClaim` first: one that is async joins the slot
of its run, and any other waits until a whole slot is free.

The attempts of a run that wait for people or money keep one slot between them, which that run may use meanwhile.
Another run would change their folder and environment, so they are given up before it gets the slot.

An attempt whose agent computes shares a slot while it waits for its model, but each of its sandboxes needs a whole one.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import Context
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from hexdag_lab.core.dag.node import DIGEST
from hexdag_lab.core.runs.attempt import Task

MAX_SHARING = 64  #: attempts in one slot
POLL_INTERVAL = 0.25  #: seconds between two checks whether an attempt should go on waiting for a slot
NEEDED = "its slot is needed for another run, or for other settings"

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


class Waiter(Protocol):
    """An attempt whose work all waits."""

    def why_keeps_slot(self) -> str:
        """Say why it cannot be given up; empty if it can."""

    def give_up(self, why: str) -> bool:
        """Have it end soon, with its requests open. Return whether it will."""


@dataclass(eq=False, slots=True)
class SlotClaim:
    """The place of one attempt on a worker.

    Attributes:
        function: Identifies its function: see `function_of`.
        is_async: Whether its function is declared as async: see `ship.is_async`.
        run: Equal for attempts that may share a slot.
        slots: Those of its worker; None outside of a pool.
        lend: Tells the pool that it may start another attempt in place of this one.
        leave_pool: The same, whatever that attempt is. `has_left_pool`: the pool no longer counts this one.
        scarce: The counted capabilities that it holds.
        is_freed: Whether it has given up its place.
        habits: Searches its code, once that is loaded.
        warning: What the user is told if it fails, because sharing may be the cause.
    """

    function: str
    is_async: bool = False
    run: Hashable = None
    slots: Slots | None = None
    lend: Callable[[], None] = lambda: None
    leave_pool: Callable[[], None] = lambda: None
    has_left_pool: bool = False
    scarce: frozenset[str] = frozenset()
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
        """Remembers that the attempt's function returns an awaitable, although it is not async."""
        if not self.is_async:
            _awaiting.add(self.function)

    def note_blocking(self) -> None:
        """Remembers that the attempt's function has blocked the event loop."""
        _blocking.add(self.function)

    def share(self) -> None:
        """Call this when the attempt has begun to wait."""
        if self.may_share and self.slots is not None and self.slots.join(self):
            Context().run(self.lend)  # the attempts that start in its place must not inherit its context


def _make_room(idle_runs: list[list[Waiter]]) -> str:
    """Give up the attempts of the first run that can free its slot. Return the reason if none can."""
    why = ""
    for waiters in idle_runs:
        why = max(waiter.why_keeps_slot() for waiter in waiters)
        if not why:
            for waiter in waiters:
                waiter.give_up(NEEDED)
            break
    return why


class Slots:
    """The slots of one worker. Thread-safe."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._whole: set[SlotClaim] = set()
        self._shared: dict[Hashable, set[SlotClaim]] = {}  # by run
        self._waiting: dict[Hashable, dict[SlotClaim, Waiter]] = {}  # by run, the oldest first
        self._uncounted: set[SlotClaim] = set()  # those that have left the pool
        self._sandboxes: set[Hashable] = set()  # the slots in which one runs: a claim, or the run that shares it
        self._why_closing = ""
        self._changed = threading.Condition()

    def take(
        self, seat: SlotClaim, stops_waiting: Callable[[], bool], explain: Callable[[str], None] = lambda why: None
    ) -> None:
        """Wait until there is room for an attempt, or until `stops_waiting`. Call `free` afterwards in either case.

        `explain` gets the reason if the wait may take days, and an empty one when that is over."""
        with self._changed:
            if seat.has_left_pool:
                self._uncounted.add(seat)
            if self._admit(seat):
                return
        explained = ""
        while not stops_waiting():
            with self._changed:
                if self._admit(seat):
                    return
                idle = [list(self._waiting[run].values()) for run in self._idle_runs()]
            why = _make_room(idle)  # without the lock, which a withdrawal takes while it holds its own
            with self._changed:
                if why != explained:
                    explained = why
                    explain(why)
                    self._leave_pool(seat)  # the run that keeps the slot must still be able to use it
                if self._changed.wait_for(lambda: self._admit(seat), POLL_INTERVAL):
                    return
        with self._changed:
            self._whole.add(seat)

    def _admit(self, seat: SlotClaim) -> bool:
        if seat.run in self._shared and seat.may_share and self.join(seat):
            return True
        # Otherwise the pool's own count holds: it knows of nodes that have left their slots to wait for Dask.
        if (self._shared or self._uncounted) and not self._has_room(seat.run):
            return False
        self._whole.add(seat)
        return True

    def _has_room(self, run: Hashable) -> bool:
        idle = self._idle_runs()
        return run in idle or len(self._whole) + len(self._shared) + len(idle) < self._count

    def _idle_runs(self) -> list[Hashable]:
        """Return the runs that have a slot in which nothing works."""
        working = {seat.run for seat in self._whole}.union(self._shared)
        return [run for run in self._waiting if run not in working]

    @contextmanager
    def for_sandbox(self, seat: SlotClaim, stops_waiting: Callable[[], bool]) -> Iterator[None]:
        """Wait for a slot in which an attempt can run a sandbox, or until `stops_waiting`, and keep it meanwhile.

        That is the attempt's own slot, or a free one if another sandbox runs there. So a sandbox only ever waits for
        other sandboxes, which end by themselves, and never for an attempt that might be waiting for it.
        """
        extra = SlotClaim(seat.function, run=seat.run)
        slot = None
        try:
            while slot is None and not stops_waiting():
                with self._changed:
                    slot = self._changed.wait_for(lambda: self._admit_sandbox(seat, extra), POLL_INTERVAL)
            yield
        finally:
            with self._changed:
                self._sandboxes.discard(slot)
                self.free(extra)

    def _admit_sandbox(self, seat: SlotClaim, extra: SlotClaim) -> Hashable:
        """Return the slot that a sandbox has got; None if there is no room."""
        if len(self._sandboxes) >= self._count:  # there may be more attempts than slots: see `note_busy`
            return None
        slot: Hashable = (seat.run,) if seat in self._shared.get(seat.run, ()) else seat
        if slot in self._sandboxes:
            if not self._has_room(seat.run):
                return None
            slot = extra
            self._whole.add(extra)
            self._uncounted.add(extra)
        self._sandboxes.add(slot)
        return slot

    def only_seems_free(self, run: Hashable) -> bool:
        """Return whether a run has no room here, because of attempts that the pool no longer counts."""
        with self._changed:
            return bool(self._uncounted) and not self._has_room(run)

    def _leave_pool(self, seat: SlotClaim) -> None:
        seat.has_left_pool = True
        self._uncounted.add(seat)
        Context().run(seat.leave_pool)

    def note_idle(self, seat: SlotClaim, waiter: Waiter) -> None:
        """Lets other attempts of the run use this one's slot, because all its work waits."""
        with self._changed:
            if seat.is_freed:
                return
            self._remove(seat)
            self._waiting.setdefault(seat.run, {})[seat] = waiter
            self._leave_pool(seat)
        if self._why_closing:
            waiter.give_up(self._why_closing)

    def note_busy(self, seat: SlotClaim) -> None:
        """Gives a waiting attempt its slot back at once, even beside a borrower, which may need one of its locks."""
        with self._changed:
            if seat.is_freed:
                return
            self._remove(seat)
            if not (seat.may_share and self.join(seat)):
                self._whole.add(seat)

    def waiters(self) -> dict[SlotClaim, Waiter]:
        with self._changed:
            return {seat: waiter for of_run in self._waiting.values() for seat, waiter in of_run.items()}

    def close(self, why: str) -> None:
        """Give up the attempts that wait, now and from now on."""
        self._why_closing = self._why_closing or why
        for waiter in self.waiters().values():
            waiter.give_up(self._why_closing)

    def join(self, seat: SlotClaim) -> bool:
        """Move an attempt into the slot that its run shares. Returns False if that is full."""
        with self._changed:
            if seat.is_freed or seat in self._waiting.get(seat.run, ()):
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
            self._uncounted.discard(seat)
            self._remove(seat)

    def _remove(self, seat: SlotClaim) -> None:
        self._whole.discard(seat)
        if (sharing := self._shared.get(seat.run)) is not None:
            sharing.discard(seat)
            if not sharing:
                del self._shared[seat.run]
        if (waiting := self._waiting.get(seat.run)) is not None:
            waiting.pop(seat, None)
            if not waiting:
                del self._waiting[seat.run]
        self._changed.notify_all()
