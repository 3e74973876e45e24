"""`RefusedCalls`: tells whether an agent has failed only because the run's budget had too little money for it."""

from __future__ import annotations

from concurrent.futures import Future
from fractions import Fraction
from typing import Any

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.core.runs.model_calls import CallIntent
from hexdag_lab.worker.reporter.agent_link import AgentLink

CENT = Fraction(1, 100)  #: a call without a price is refused only by an empty budget, so any amount helps


class RefusedCalls:
    """Listens to the reservations that an agent makes through `link`."""

    def __init__(self, link: AgentLink) -> None:
        self._reserve = link.ask
        self._reservations: list[tuple[CallIntent, Future[Any]]] = []
        self.link = link._replace(ask=self._ask)

    def _ask(self, intent: CallIntent) -> Future[Any]:
        reply = self._reserve(intent)
        self._reservations.append((intent, reply))
        return reply

    def needed_money(self, error: Exception, state: RunState) -> Fraction | None:
        """Return the money with which the agent would not have raised `error`; None if more money would not help."""
        # An agent with little money asks for a shorter answer, which may be cut off.
        if getattr(error, "outcome", None) not in (CallOutcome.OVER_LIMIT, CallOutcome.TRUNCATED):
            return None
        refused_intents = [intent for intent, reply in self._reservations if _is_refusal(reply)]
        if not refused_intents:
            return None
        intent = refused_intents[-1]  # the cheapest
        own_spending = state.spending(intent.agent)._replace(budget=None)
        if own_spending.why_over(intent.limits, intent.tokens, intent.amount):
            return None
        return intent.amount or CENT


def _is_refusal(reply: Future[Any]) -> bool:
    """The reply to a reservation is the kind of its grant and a reason, or an error."""
    if not reply.done() or reply.cancelled() or reply.exception() is not None:
        return False
    grant = reply.result()
    return not isinstance(grant, Exception) and grant[0] == "refuse"
