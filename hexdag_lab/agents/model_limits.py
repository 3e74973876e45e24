"""`Account`: checks each request to a model against an agent's limits of tokens and cost, and the run's budget.

The journal has an agent's totals, but a snapshot of it lags behind, and several questions may be asked at once. So a
process keeps its own totals too, and reserves the most that a request can take until its answer is booked.
"""

from __future__ import annotations

import threading
from fractions import Fraction
from typing import NamedTuple

from ..core.runs.attempt import Spending
from .model_config import Mind


class TokenAmount(NamedTuple):
    """Tokens, in and out together, and their cost. The cost is None if the price is unknown."""

    tokens: int = 0
    cost: Fraction | None = Fraction(0)


class Account:
    """The totals and reservations of one agent in one run. Safe to use from several threads.

    Attributes:
        last_answer: The tokens of the latest answer.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._tokens, self._cost = 0, Fraction(0)
        self._reserved: list[TokenAmount] = []
        self.last_answer = 0

    def exceeded(self, mind: Mind, journaled: Spending, request: TokenAmount) -> str:
        """Return why a request does not fit into what is left; empty if it fits."""
        with self._lock:
            return self._exceeded(mind, journaled, [request])

    def reserve(self, mind: Mind, journaled: Spending, request: TokenAmount) -> bool:
        """Reserve the amount of a request, if it fits beside the requests that are under way."""
        with self._lock:
            if self._exceeded(mind, journaled, [*self._reserved, request]):
                return False
            self._reserved.append(request)
            return True

    def book(self, reserved: TokenAmount, tokens: tuple[int, int], cost: Fraction) -> None:
        """Replace a reservation by what the request has taken."""
        with self._lock:
            self._reserved.remove(reserved)
            self._tokens += sum(tokens)
            self._cost += cost
            self.last_answer = tokens[1] or self.last_answer

    def _exceeded(self, mind: Mind, journaled: Spending, requests: list[TokenAmount]) -> str:
        if journaled.tokens > self._tokens:  # another process has asked, or this one has restarted
            self._tokens, self.last_answer = journaled.tokens, journaled.last_answer
        self._cost = max(self._cost, journaled.cost)
        tokens, cost = sum(each.tokens for each in requests), sum(each.cost or Fraction(0) for each in requests)
        if mind.tokens is not None and self._tokens + tokens > mind.tokens:
            return f"its limit of {mind.tokens} tokens for this run is reached ({self._tokens} used, {tokens} needed)"
        if mind.cost is not None and self._cost + cost > mind.cost:
            return f"another question could exceed its cost limit of {float(mind.cost):g} for this run"
        if journaled.budget is not None:
            left = journaled.budget - (self._cost - journaled.cost)
            if cost > left or (requests[-1].cost is None and left <= 0):
                return f"the run's budget has {max(float(left), 0):.4g} left, but a question may cost {float(cost):.4g}"
        return ""


_ACCOUNTS: dict[tuple[str, float, str], Account] = {}


def account_of(spending: Spending) -> Account:
    """Return this process's account of an agent in a run; a new one outside of a run."""
    if not spending.run:
        return Account()
    return _ACCOUNTS.setdefault((spending.run, spending.started, spending.agent), Account())
