"""What a test may spend, and how a person gives it more."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.base.wording import dollars
from hexdag_lab.core.machine.proposals.electorate import electorate_of_increase
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Verdict

from .state import PastCaseTest


def may_fund(state: RunState, proposal: str, by: str, amount: Fraction) -> bool:
    """Whether a member could raise the queue's budget by this much without anybody else's vote."""
    electorate = electorate_of_increase(state, replace(state.proposals[proposal], by=by), amount)
    return opinion_of(state.policy, {}, electorate, state.at).verdict in (Verdict.YES, Verdict.NONE)


def allowance(state: RunState, proposal: str, by: str, budget: Fraction | None) -> Fraction | None:
    """Return what the queue's budget leaves for a test; None if it has none, or if the test's `budget` funds it.

    Together, the tests may use half of what the real cases have left, so that those can go on."""
    if state.budget is None or state.budget.cost is None:
        return None
    if budget is not None and may_fund(state, proposal, by, budget):
        return None
    paid_for_cases = state.paid_of_budget - state.tests_of_budget
    return (state.budget.cost - paid_for_cases) / 2 - state.tests_of_budget


def money_left(state: RunState, test: PastCaseTest) -> tuple[Fraction, str]:
    """Return the amount, and the limit that sets it with its fix."""
    own = test.limit - test.paid
    left = allowance(state, test.proposal, test.by, test.budget)
    if left is None or own <= left:
        return own, f"the test's limit of {dollars(test.limit)}; test again with a higher budget= or --budget"
    fix = f"call lab.queue({state.run!r}).raise_budget(cost=DOLLARS), and test again"
    if may_fund(state, test.proposal, test.by, test.limit):
        fix = "test again with budget=DOLLARS or --budget DOLLARS"
    return left, f"what the queue's budget leaves for tests; {fix}"
