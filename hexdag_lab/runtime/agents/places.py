"""`Places`: limits how many agents are called at once. The time that one waits does not count against its holds."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState


class Places:
    """The places of one desk, which all its runs share. `put` sends the leader a message about a run."""

    def __init__(self, count: int, put: Callable[[str, ms.Message], None]) -> None:
        self.free = asyncio.Semaphore(count)
        self._put = put
        self._waiting = Counter[tuple[str, str]]()  # by run and agent: the calls that a hold may wait for
        self._paused = set[tuple[str, str]]()

    @asynccontextmanager
    async def for_holder(self, state: RunState, agent: str) -> AsyncIterator[None]:
        """Take a place for a call that nodes may be waiting for."""
        key = (state.run, agent)
        self._waiting[key] += 1
        try:
            if self.free.locked():
                self.pause_holds(state)
            await self.free.acquire()
        finally:
            self._waiting -= Counter([key])  # unlike `subtract`, this drops a key at zero
        try:
            if key in self._paused:
                self.restart_holds(*key)
            yield
        finally:
            self.free.release()

    def pause_holds(self, state: RunState) -> None:
        """Stop the time of the holds whose agents wait. Each new state needs this, since holds begin at any time."""
        waiting = (hold for hold in state.holds if (state.run, hold.agent) in self._waiting)
        for agent in sorted({hold.agent for hold in waiting if state.due_of(hold) is not None}):
            self._paused.add((state.run, agent))
            self._put(state.run, ms.AgentQueued(time.time(), agent, is_waiting=True))

    def restart_holds(self, run: str, agent: str) -> None:
        """Give an agent the whole time of its holds, for a call that begins now."""
        self._paused.discard((run, agent))
        self._put(run, ms.AgentQueued(time.time(), agent, is_waiting=False))
