"""A person's answers to the question of a live cell, whether a node may spend so much. Waiting for it is a yes."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls.cost_guard import open_holds
from hexdag_lab.core.machine.proposals import proposals as proposal_rules
from hexdag_lab.core.machine.state import RunState

from .connection.connection import Connection

Condition = Callable[[RunState], bool]


class SpendingAnswers:
    """Speaks for the lab's owner about one run. With `node`, a wait answers only for that and the nodes above it."""

    def __init__(self, connection: Connection, run_id: str, node: str | None = None) -> None:
        self._connection, self._run_id, self._node = connection, run_id, node
        self._by = connection.owner.id

    def allow(self, nodes: Collection[str]) -> None:
        self._connection.command(self._run_id, ms.AllowSpending(time.time(), self._by, tuple(sorted(nodes))))

    def stop(self, node: str) -> None:
        self._connection.command(self._run_id, ms.StopNode(time.time(), self._by, node))

    def wait(
        self, wait: Callable[[Condition, float | None], RunState], met: Condition, timeout: float | None
    ) -> RunState:
        """Wait for a condition, and say yes to each question that comes up meanwhile."""
        give_up = None if timeout is None else time.monotonic() + timeout
        while asking := self._asking(state := wait(self._or_asking(met), timeout)):
            self.allow(asking)
            timeout = None if give_up is None else max(0.0, round(give_up - time.monotonic(), 1))
        return state

    async def awaited(self, wait: Callable[[Condition], Awaitable[RunState]], met: Condition) -> RunState:
        while asking := self._asking(state := await wait(self._or_asking(met))):
            await asyncio.to_thread(self.allow, asking)
        return state

    def _or_asking(self, met: Condition) -> Condition:
        return lambda state: met(state) or bool(self._asking(state))

    def _asking(self, state: RunState) -> list[str]:
        asking = [name for name, hold in open_holds(state).items() if not hold.stopped_by]
        if not asking or proposal_rules.refusal_to_steer(state, self._by) is not None:
            return []
        return [name for name in asking if self._node in (None, name) or self._node in state.dag.below(name)]
