"""`CheckRunner`: has the pool run the code of a voter with `verifies=True`, and waits for it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.vote_checks import VoteCheck, check_ids, check_in
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.checks import awaits_vote
from hexdag_lab.core.machine.trials.record import TrialPlan, VoterCode
from hexdag_lab.core.runs.run import NodeState, RunStatus

POLL_INTERVAL = 0.05  #: seconds
MAX_STARTS = 3  #: of one check whose worker or leader is lost


class CheckFailed(HexdagError):
    """A voter's code could not be run, through no fault of that code. The voter then casts no ballot."""


class CheckRunner:
    """The checks of one call of a vote function. It is used on that function's own event loop."""

    def __init__(
        self, state: Callable[[], RunState], command: Callable[[ms.Message], Future[Any]], proposal: str, voter: str
    ) -> None:
        self._state, self._command = state, command
        self._proposal, self._voter = proposal, voter
        self._is_closed = False

    def close(self) -> None:
        """Nobody waits for the ballot any more. The thread of a vote cannot be killed, so it has to end by itself."""
        self._is_closed = True

    async def run(self, code: str, seconds: float) -> VoteCheck:
        """Run some code for at most `seconds`, and return what it has printed or raised.

        Raises:
            Refused: If the lab does not start it, as when the budget is used up.
            CheckFailed: If the machine cannot run it, or the vote is over.
        """
        for _ in range(MAX_STARTS):
            id_ = await self._start(encodable(code), seconds)
            state = await self._wait_for_end(id_)
            (tried,) = state.trials[id_].nodes.values()
            if tried.state is NodeState.SUCCEEDED:
                return check_in(state, id_)
            if tried.failure is not None and tried.failure.kind != "AttemptLost":
                break
        raise CheckFailed(f"its check could not run: {tried.why}")

    async def _start(self, code: str, seconds: float) -> str:
        state = await self._wait_until(lambda state: state.status is not RunStatus.PAUSED)
        number = len(check_ids(state, self._proposal, self._voter)) + 1
        id_ = f"{self._proposal}/check-{self._voter}-{number}"
        node = state.proposals[self._proposal].answered_node
        plan = TrialPlan((node,), Changeset.on(state.dag), check=VoterCode(self._proposal, code, seconds))
        message = ms.TryOut(time.time(), id_, self._voter, "rule", sample=False, plan=plan)
        reply = await asyncio.wrap_future(self._command(message))
        if isinstance(reply, Exception):
            raise reply
        return id_

    async def _wait_for_end(self, id_: str) -> RunState:
        return await self._wait_until(lambda state: id_ in state.trials and state.trials[id_].over)

    async def _wait_until(self, condition: Callable[[RunState], bool]) -> RunState:
        while True:
            state = self._state()
            if self._is_closed or not awaits_vote(state, state.proposals[self._proposal], self._voter):
                raise CheckFailed("its vote has ended")
            if condition(state):
                return state
            await asyncio.sleep(POLL_INTERVAL)
