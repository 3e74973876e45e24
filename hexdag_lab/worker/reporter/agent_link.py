"""`AgentLink`: how an `LLMAgent` reserves money in its run's ledger, and stores the text of its calls.

An agent whose calls are replayed has an `AgentCallHandle` for each of them instead.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.model_calls import CallGrant, CallIntent, CallReceipt, CallText, GrantKind, Models
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls import listener as call_listener
from hexdag_lab.model_calls.exchange import wait_async
from hexdag_lab.model_calls.recorder import CallEnd, current_recorder
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.texts import CallTexts, encode_batch

from .attempt_calls import POLL_INTERVAL, AttemptCallHandle, CallScope, NeedsRoom

_log = logging.getLogger(__name__)


class AgentLink(NamedTuple):
    """The link of one agent.

    Attributes:
        ask: Announces a call once. The future gets its grant, only the `kind` and the `why` of that, or an error.
        store: Writes a batch of texts.
        item: In a map, the position or key of the item that the agent runs.
        case: In a queue, the pass of that case. If the money is out, it ends, and the stage starts again later.
    """

    agent: str
    ask: Callable[[CallIntent], Future[Any]]
    store: Callable[[bytes], ValueRef]
    item: Any = None
    case: CallScope | None = None

    @classmethod
    def in_node(cls, agent: str) -> AgentLink | None:
        """Return the link of an agent that runs the current node; None if no lab listens."""
        scope = current_recorder()
        if not isinstance(scope, CallScope):
            return None
        case = scope if scope.place is not None and scope.place.stage else None
        return cls(agent, scope.attempt.reserve_for_agent, scope.attempt.link.store, scope.item, case)

    async def reserve(self, intent: CallIntent) -> str:
        """Wait until a call has its money. Return why it gets none; empty if it has.

        Raises:
            HexdagError: If the lab does not answer.
            NeedsRoom: If the call is to ask for more.
        """
        if self.case is not None:
            if self.case.refusal:  # a shorter answer might fit, but would fail the case if it were cut off
                return self.case.refusal
            intent = replace(intent, place=self.case.place)
        while True:
            answer = await wait_async(self.ask(replace(intent, agent=self.agent, item=self.item)))
            if isinstance(answer, Exception):
                raise answer
            grant = _grant_of(answer)
            if grant.kind == "grow":
                raise NeedsRoom
            if grant.kind == "refuse" and self.case is not None:
                self.case.refusal = grant.why
            if grant.kind != "wait":
                return grant.why
            await asyncio.sleep(POLL_INTERVAL)

    def keep(self, heard: call_listener.HeardCall) -> CallText | None:
        """Store a request with its response; None if that fails."""
        try:
            return CallText(self.store(encode_batch([CallTexts.of(heard.request, heard.end.response)])))
        except (HexdagError, OSError) as error:
            _log.warning("%s: the text of a call could not be stored: %s", self.agent, error)
            return None


class AgentCallHandle(AttemptCallHandle):
    """A request of an `LLMAgent` as a step of its node. The agent knows its figures, and sends it by itself.

    Args:
        figures: Those of its intent.
        first_model: The model under whose name it is replayed, whichever one is asked.

    Attributes:
        receipt: The agent sets it before it calls `end`.
    """

    has_route = False

    def __init__(self, scope: CallScope, request: ModelRequest, figures: CallIntent, first_model: str) -> None:
        super().__init__(scope, request)
        self.paced = None  # the agent waits out rate limits by itself
        self.speaker = figures.payer
        self.receipt = CallReceipt(self.id, figures.model)
        self._figures, self._first_model = figures, first_model

    def digest(self) -> str:
        return replace(self.request, body={**self.request.body, "model": self._first_model}).unordered_digest()

    def first_intent(self, models: Models) -> CallIntent:
        return replace(self._figures, id=self.id)

    def receipt_after(self, end: CallEnd, models: Models, seconds: float) -> CallReceipt:
        return replace(self.receipt, seconds=seconds)


def _grant_of(answer: CallGrant | tuple[GrantKind, str]) -> CallGrant:
    """A node gets the grant itself. Other agents ask by a command, whose reply is a pair."""
    if isinstance(answer, CallGrant):
        return answer
    kind, why = answer
    return CallGrant(kind, why=why)
