"""`Awaiting`: how an attempt awaits. That is on the shared loop, unless its function needs a loop of its own."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from .slots import SlotClaim

#: Code with one of these names takes the loop for its own: it would cancel, await or run the tasks of other attempts.
_OWNS_THE_LOOP = frozenset({"all_tasks", "nest_asyncio", "nest_asyncio2", "run_until_complete", "set_default_executor"})
_FIX = "use an async client, or `await asyncio.to_thread(…)`"


def is_nesting() -> bool:
    """Whether nest_asyncio is active, with which any library may run the loop again from inside a step."""
    return hasattr(asyncio, "_nest_patched")


class Awaiting:
    """The `Caller` of the shared loop for one attempt. `log` adds a line to the node's log."""

    def __init__(self, seat: SlotClaim, function: str, log: Callable[[str], None]) -> None:
        self.seat, self._function, self._log = seat, function, log
        self._has_lent = self._is_named = False
        self._names: tuple[str, ...] = ()  # in the awaited code, which a node made of text has only by now

    def close(self) -> None:
        """Let go of the node's log, which leads to its inputs. The loop's objects may refer to this one for long."""
        self._log = lambda _: None

    def may_use_shared_loop(self, awaitable: Awaitable[object]) -> bool:
        """Return whether an awaitable can run beside those of other attempts."""
        code = getattr(awaitable, "cr_code", None)
        self._names = () if code is None else code.co_names
        if not _OWNS_THE_LOOP.isdisjoint(self._names) or self.seat.habits().lists_all_tasks:
            return False
        return not self.blocks()

    def blocks(self) -> bool:
        return self.seat.blocks or is_nesting()

    def note_blocking(self, place: str) -> None:
        self.seat.note_blocking()
        where = f" in {place}" if place else ""
        self._name(f"blocked the event loop for a second{where}, so other async nodes had to wait")

    def note_overtaken(self, place: str) -> None:
        self.seat.note_blocking()
        if self.seat.warning:
            return
        where = f" in {place}" if place else ""
        self.seat.warning = (
            f"{self._function} was blocked{where}, so other async nodes went on beside it. If they queue for a lock or "
            "a transaction that is held during an `await`, end that before the `await`, or set concurrency=1"
        )
        self._log(self.seat.warning)

    def seeds(self) -> bool:
        return {"random", "seed"}.issubset(self._names) or self.seat.habits().seeds

    def note_own_loop(self) -> None:
        """Notes why the attempt gets an event loop of its own, if it has blocked the shared one before."""
        if self.seat.blocks:
            self._name("has blocked the event loop before")

    def note_waiting(self) -> None:
        if not self._has_lent and self.seat.may_share:
            self._has_lent = True
            self.seat.share()

    def _name(self, fault: str) -> None:
        if not self._is_named:
            self._is_named = True
            self._log(f"{self._function} {fault}. Each further attempt takes a whole slot; to share one, {_FIX}")
