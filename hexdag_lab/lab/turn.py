"""`TurnHandle`: a person's message to an agent, and its answer."""

from __future__ import annotations

import time
from collections.abc import Generator
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.notes import how_to_steer
from hexdag_lab.core.machine.explain.turns import activity
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.turn import AgentTurn

from .connection.connection import Connection
from .proposal import ProposalHandle
from .waiting import awaited, wait


def tell(connection: Connection, run_id: str, agent: str, text: str, by: str, via: str) -> TurnHandle:
    """Send a message, and return while the agent thinks."""
    if not isinstance(text, str):
        raise TypeError(f"the message must be text, not {type(text).__name__}")
    try:
        id_ = connection.command(run_id, ms.TellAgent(time.time(), by, agent, text, via))
    except Refused as refused:
        if refused.rule == "no-reply" and (way := how_to_steer(connection.feed(run_id).state, agent)):
            raise Refused(refused.message, rule="no-reply", fix=way) from None
        if refused.rule != "no-leader":
            raise
        # The usual advice is to attach the run, which returns at once if that has ended.
        fix = f"start one with hexdag-lab up, or use: hexdag-lab tell {run_id} {agent} TEXT"
        raise Refused(refused.message, rule="no-leader", fix=fix) from None
    connection.feed(run_id).wait(lambda state: state.seq >= id_, 30)
    return TurnHandle(connection, run_id, id_)


class TurnHandle:
    """A message that `Run.tell` has sent to an agent."""

    def __init__(self, connection: Connection, run_id: str, id_: int) -> None:
        self._connection = connection
        self._run_id = run_id
        self._feed = connection.feed(run_id)
        self._id = id_

    @property
    def turn(self) -> AgentTurn:
        """The message and its answer so far."""
        return self._turn_in(self._feed.state)

    def wait(self, timeout: float | None = None) -> ProposalHandle | str:
        """Wait for the agent's answer. `await` does the same.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            Its proposal, or its words.

        Raises:
            HexdagError: If the agent has failed, or the run was cancelled.
            TimeoutError: After `timeout` seconds.
        """
        wait(self._feed, self._has_ended, timeout, lambda _: "")
        return self._answer()

    def __await__(self) -> Generator[Any, None, ProposalHandle | str]:
        yield from awaited(self._feed, self._has_ended, lambda _: "").__await__()
        return self._answer()

    def __repr__(self) -> str:
        turn = self.turn
        if turn.is_open:
            return f"<{turn.agent} {activity(turn)}; .wait() returns the answer>"
        return safe(f"<{turn.agent} {turn.state}: {turn.proposed or turn.why or turn.answer}>")

    def _turn_in(self, state: RunState) -> AgentTurn:
        return next(turn for turn in state.discussion.turns if turn.id == self._id)

    def _has_ended(self, state: RunState) -> bool:
        return not self._turn_in(state).is_open

    def _answer(self) -> ProposalHandle | str:
        turn = self.turn
        if turn.why:
            raise HexdagError(safe(f"{turn.agent} has not answered: {turn.why}"))
        return ProposalHandle(self._connection, self._run_id, turn.proposed) if turn.proposed else turn.answer


class FollowUpHandle(TurnHandle):
    """A message that has become a task. No model was asked: the answer is the sender's own proposal of that task."""

    def __init__(self, connection: Connection, run_id: str, proposal: str, agent: str, text: str) -> None:
        super().__init__(connection, run_id, connection.feed(run_id).state.seq)
        made = self._feed.state.proposals[proposal]
        turn = AgentTurn(self._id, agent, "message", made.at, by=made.by, text=text)
        self._turn = turn._replace(state="proposed", proposed=proposal, ended_at=made.at)

    def __repr__(self) -> str:
        return safe(f"<a follow-up for {self._turn.agent}, proposed as {self._turn.proposed}>")

    def _turn_in(self, state: RunState) -> AgentTurn:
        return self._turn
