"""A run's budget: what is used, what is reserved, and whether more fits.

This is checked before each submission, so a run stops short of its limit. `budget_requests` then pauses it and asks.
"""

from __future__ import annotations

from fractions import Fraction
from typing import Any

from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.model_calls import estimates
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState, declares_cost
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.run import SETTLED, NodeRecord

from . import case_costs
from .item_costs import remaining_cost


def update_clock(state: RunState, stopped: float, since: float | None) -> RunState:
    """Adds the running time up to `stopped` to the budget's clock, and restarts that at `since`, unless None."""
    ran = state.ran if state.since is None else state.ran + max(0.0, stopped - state.since)
    return state._replace(ran=ran, since=since)


def counts_dollars(state: RunState) -> bool:
    """Whether the run's money is known to be dollars. A node's `cost=` may be in units of the user's own."""
    ledger = state.ledger
    of_calls = ledger.totals.cost + sum(paid for paid, _ in ledger.studies.values())
    return state.paid <= of_calls and not declares_cost(state.dag)


def describe_amount(state: RunState, amount: Budget) -> str:
    """Return a budget, or a part of one, in the units of a run."""
    return amount.describe(in_dollars=counts_dollars(state))


def charge(state: RunState, name: str, rec: NodeRecord) -> dict[str, Any]:
    """The changes of a run's state when it pays for one more attempt of a node."""
    spec = state.dag.entries[name].spec
    cost = spec.cost if spec.each is None else 0  # a map pays as its items start
    changes: dict[str, Any] = {} if rec.started else {"begun": state.begun + 1}
    return {**changes, "paid": state.paid + cost} if cost else changes


class Purse:
    """The money and nodes that a run has left while attempts are being chosen."""

    def __init__(self, state: RunState, limits: Budget) -> None:
        self._limits = limits
        self.promised = Fraction(0)  #: the `cost=` of submitted attempts, which are charged when they start
        self._nodes = state.begun
        for name, rec in state.nodes.items():
            if rec.submitted and not rec.is_under_way:
                self.promised += state.dag.entries[name].spec.cost
                self._nodes += not rec.started
        self._cost = state.paid_of_budget + state.ledger.held + self.promised + case_costs.promised_to_cases(state)

    def takes(self, spec: NodeSpec, rec: NodeRecord) -> bool:
        """Whether another attempt fits in; if so, it is spoken for."""
        cost, nodes = self._cost + spec.cost, self._nodes + (not rec.started)
        if not Budget(None, cost, nodes).beyond(self._limits).empty:
            return False
        self._cost, self._nodes = cost, nodes
        return True

    def affordable(self, cost: Fraction, wanted: int) -> int:
        """How many of the items that a map wants to start fit in, at this cost for each."""
        if not cost or self._limits.cost is None:
            return wanted
        fitting = (self._limits.cost - self._cost) // cost
        return max(0, min(wanted, fitting))


def purse(state: RunState) -> Purse | None:
    """The remaining budget of a run; None if nothing limits its submissions."""
    limits = state.budget
    return None if limits is None or (limits.cost is None and limits.nodes is None) else Purse(state, limits)


def wanted(state: RunState) -> Budget:
    """The money and nodes that the run will have used when all remaining nodes have run once."""
    cost = state.paid_of_budget + estimates.money_for_refused(state) + case_costs.money_for_next_case(state)
    cost += money_for_reviews(state)
    nodes = state.begun
    for name, rec in state.nodes.items():
        if rec.state not in SETTLED and name not in state.cleanups and not is_stage(state, name):
            cost += remaining_cost(state, state.dag.entries[name].spec, rec)
            nodes += not rec.started
    return Budget(None, cost, nodes)


def money_for_reviews(state: RunState) -> Fraction:
    """Return what the reviews of answers need that the budget has refused; 0 if there are none."""
    ballots = (ballot for answer in state.open_answers() for ballot in answer.ballots)
    amounts = [ballot.needed_money for ballot in ballots if ballot.needed_money is not None]
    return sum(amounts, state.ledger.held) if amounts else Fraction(0)


def plus_change(used: Budget, more: Fraction, nodes: int) -> Budget:
    """These amounts, plus what a change adds and minus what it removes."""
    return Budget(used.seconds, max(Fraction(0), (used.cost or 0) + more), max(0, (used.nodes or 0) + nodes))
