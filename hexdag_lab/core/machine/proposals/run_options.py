"""Another goal, `done_when=`, budget, policy or `allow=` for a run that exists already, as `lab.live` proposes them."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.proposals.turn import MAX_MESSAGE
from hexdag_lab.core.runs.budget import Budget, begin_day
from hexdag_lab.core.runs.dry_run import DryRun

UNLIMITED = Fraction(10**12)  #: the cost of a proposal that lifts the limit on money


def refusal_of(state: RunState, new: NewRules, by: str) -> Refused | None:
    if not state.seats[by].human:
        text = f"only a person may change the options of a run, not {by}"
        return NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it")
    if new.operations is not None:
        return Refused("only the catalog of a queue can change", rule="queue", fix="start another run with it")
    if new.allow is not None and state.dry_run is None:
        return Refused(f"run {state.run} is a real run, and may reach any host", rule="dry-run", fix="leave out allow=")
    if new.goal is not None and not 0 < len(new.goal) <= MAX_MESSAGE:
        return Refused(f"a goal needs 1 to {MAX_MESSAGE:,} characters", rule="too-long", fix="write it again")
    return None


def with_raises(state: RunState, budget: Budget) -> Budget:
    """Return `budget` plus the approved raises, since the cell that started the run still has its first budget."""
    for proposal in state.proposals.values():
        if proposal.raises is not None and proposal.state is ProposalState.APPLIED:
            increase = proposal.raises
            if budget.per and not increase.per:  # that money was for one day
                increase = replace(increase, cost=None)
            budget = budget.plus(increase)
    return budget


def added_money(state: RunState, new: NewRules) -> Fraction:
    """Return how much more a run may spend under a new budget, for policies that depend on the cost."""
    if new.budget is None or state.budget is None or state.budget.cost is None:
        return Fraction(0)
    limit = with_raises(state, new.budget).cost
    return UNLIMITED if limit is None else max(Fraction(0), limit - state.budget.cost)


def with_options(state: RunState, new: NewRules, at: float) -> RunState:
    """Return the state with the goal, its check, the budget and the hosts of an applied proposal."""
    if new.goal is not None:
        state = state._replace(discussion=state.discussion._replace(goal=new.goal))
    if new.done_when is not None:  # what the earlier function has said no longer counts
        state = state._replace(discussion=state.discussion._replace(done_when=new.done_when, checks=()))
    if new.allow is not None:
        state = state._replace(dry_run=DryRun(new.allow))
    if new.budget is not None:
        budget = with_raises(state, new.budget)
        day = begin_day(budget, at, state.paid)
        if day is not None and state.day is not None and state.budget is not None:  # today's costs and raises count
            day = state.day._replace(cost=day.cost)
            budget = budget.plus(Budget(cost=(state.budget.cost or 0) - state.day.cost))
        state = state._replace(budget=budget, day=day)
    return state


def goal_message(goal: str) -> str:
    return f"The goal has changed. Change the plan so that it reaches the new goal: {goal}"


def tells_of_new_goal(state: RunState, turn: ev.TurnBegan) -> bool:
    """Whether a message only passes on the goal that was just approved. Its sender has signed that proposal."""
    if not state.earlier_rules or state.earlier_rules[-1].at != turn.at:
        return False
    proposal = state.proposals[state.earlier_rules[-1].proposal]
    goal = proposal.new_rules and proposal.new_rules.goal
    return bool(goal) and (turn.by, turn.text) == (proposal.by, goal_message(str(goal)))
