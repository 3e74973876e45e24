"""Pauses a run at the limit of its budget, and asks for more.

The request is a proposal under the run's own policy. Running nodes finish. If it is approved, the budget is raised and
the run resumes. If it is rejected, the run stays paused and shows the reason, and anybody who may propose can ask
again. A run with clean-up does not stay paused: it ends, and cleans up.
"""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from math import ceil

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import dollars
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import rule_checks
from hexdag_lab.core.machine.execution.cleanup import to_clean_up
from hexdag_lab.core.machine.execution.run_control import end_run, pause
from hexdag_lab.core.machine.model_calls import estimates
from hexdag_lab.core.machine.proposals import apply_proposal, missed_reviews
from hexdag_lab.core.machine.proposals import proposals as proposal_rules
from hexdag_lab.core.machine.state import RunState, declares_cost
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.budget import OVER_BUDGET, Budget
from hexdag_lab.core.runs.estimate import Draws, Pace, draws_for, makespans, spread
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.model_calls import ASSUMED_RATES, advise_price
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.votes.agent import LAB

from . import case_costs
from .limits import counts_dollars, describe_amount, money_for_reviews, wanted

ASKER = LAB  #: the proposer of such requests: the run itself
_CALLS_COUNT = (
    "Calls of models count too, in dollars. If your cost= is in other units or covers them, "
    'start the run in hx.Lab(models=hx.Models(prices={"": (0, 0)})).'
)


def watch(step: Step) -> None:
    """Pause and ask if the run is at a limit; resume if the remaining work fits again, for example after nodes were
    removed."""
    state = step.state
    budget = state.budget
    if budget is None or state.resting or state.ending:
        return
    if state.status is RunStatus.PAUSED and state.short is not None:
        is_refused = not any(state.proposals[id_].raises is not None for id_ in state.open)
        if is_refused and not state.rulebook.checks.keys().isdisjoint(state.ledger.refused):
            rule_checks.abandon_checks(step, Failure(OVER_BUDGET, "the budget was not raised"))
            state = step.state
        if _fits(state, budget, step.at):
            apply_proposal.relieve(step, ASKER, "the remaining work fits into the budget")
            missed_reviews.ask_unpaid_reviewers(step)
        elif to_clean_up(state) and is_refused:
            end_run(step, ASKER, RunStatus.FAILED, "the budget was not raised")
        return
    if state.status is not RunStatus.RUNNING or not state.limited:
        return
    is_short = step.exceeds_budget or _has_refused_calls(state) or case_costs.lacks_money_to_begin(state)
    lacks = _lacks(state, budget, step.at, is_short)
    if lacks.empty:
        missed_reviews.ask_unpaid_reviewers(step)
        return
    pause(step, ASKER, lacks)
    if not any(state.proposals[id_].raises is not None for id_ in state.open):
        _ask(step, budget, lacks)


def _has_refused_calls(state: RunState) -> bool:
    return bool(state.ledger.refused or money_for_reviews(state))


def _fits(state: RunState, limits: Budget, at: float) -> bool:
    """Whether all that is left is within the limits."""
    timely = limits.seconds is None or (state.used(at).seconds or 0.0) < limits.seconds
    return not state.limited or (timely and wanted(state).beyond(limits).empty)


def _lacks(state: RunState, limits: Budget, at: float, short: bool) -> Budget:
    """What the budget lacks for the remaining work; empty while the run is not at a limit."""
    seconds = None
    if limits.seconds is not None and (state.used(at).seconds or 0.0) >= limits.seconds:
        draws = Draws(Pace(state.dag, state.nodes.items()), state.run, draws_for(state.left))
        left = spread(makespans(state.dag, state.nodes.get, (), max(1, state.slots), at, draws))
        seconds = max(1.0, float(round(left.p90)))
    lacks = wanted(state).beyond(limits) if short else Budget()
    cost = lacks.cost
    if cost and state.queue is not None and limits.cost is not None:
        cost = _round_up(
            case_costs.increase_for_queue(state, cost + estimates.money_for_remaining_items(state), limits.cost)
        )
    elif cost and _has_refused_calls(state):
        cost = _round_up(cost + estimates.money_for_remaining_items(state))
    return Budget(seconds, cost, lacks.nodes)


def _round_up(cost: Fraction) -> Fraction:
    return Fraction(ceil(100 * cost), 100)


def _ask(step: Step, limits: Budget, lacks: Budget) -> None:
    """Opens a vote on raising the budget `limits` by the amount `lacks`."""
    state = step.state
    number = 1 + sum(p.raises is not None and p.by == ASKER for p in state.proposals.values())
    while f"{state.run}/budget-{number}" in state.proposals:
        number += 1
    budget = describe_amount(state, limits)
    more = describe_amount(state, lacks)
    reason = f"the budget of {budget} leaves no room for what is left: raise it by {more}?"
    if lacks.cost and limits.per:
        reason = f"{reason} The money is for today only; without it, the work goes on at midnight UTC."
    if state.ledger.refused:
        reason = f"{reason} {_explain_reservation(state)}"
    if amount := money_for_reviews(state):
        reason = f"{reason} An answer waits for its review, which may cost {dollars(amount)}."
    if lacks.cost and declares_cost(state.dag) and (state.ledger.refused or state.ledger.totals.cost):
        reason = f"{reason} {_CALLS_COUNT}"
    proposal = Proposal(
        f"{state.run}/budget-{number}", ASKER, Changeset(state.dag.digest), state.version, reason, 100, "now", step.at,
        ProposalState.CHECKING, raises=lacks, checked=state.version, notebook="", node="",
        in_dollars=counts_dollars(state),
    )  # fmt: skip
    proposal_rules.open_vote(step, proposal)


def _explain_reservation(state: RunState) -> str:
    """Much of the budget may be left, because a call needs room for its longest answer."""
    most = dollars(max(state.ledger.refused.values()))
    text = f"A call reserves the most that it can cost, here {most}; a lower max_tokens makes that less."
    if not (model := state.ledger.unpriced):
        return text
    rates = " and ".join(f"${rate}" for rate in ASSUMED_RATES)
    return f"{text} {model} has no known price, so a million tokens count as {rates}. Set it: {advise_price(model)}"


def paused(state: RunState, fixes: Mapping[str, str] = FrozenDict()) -> str:
    """Why a run is paused, in one sentence. `fixes`: advice by rule, for a reader who cannot call Python."""
    if state.short is None or state.budget is None:
        return "the run is paused"
    asked = [p for p in state.proposals.values() if p.raises is not None]
    budget = describe_amount(state, state.budget)
    short = describe_amount(state, state.short)
    text = f"the run is paused: its budget of {budget} lacks {short}"
    if state.short.cost and state.budget.per:
        text = f"{text}, and is renewed at midnight UTC"
    if not asked:
        return text
    last = max(asked, key=lambda p: (p.at, p.id))
    if not last.terminal:
        return f"{text}; {last.id} asks for {last.increase}"
    fix = fixes.get("budget-refused", "run.raise_budget(…) asks again")
    return f"{text}; {last.id} is {last.state} ({last.why}): {fix}"
