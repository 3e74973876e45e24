"""How turns and the failures of agents change the state: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.machine.case_tests import review as case_review
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.turn import AgentFailure, AgentTurn

from .events import GoalChecked, GoalCheckReopened, TurnBegan, TurnEnded


def _began(state: RunState, e: TurnBegan) -> RunState:
    if e.proof is not None:
        state = state._replace(counters=state.counters.updated({e.by: e.proof.counter}))
    requests = case_review.requests_for(state, state.proposals[e.replaces]) if e.replaces else ()
    turn = AgentTurn(e.seq, e.agent, e.occasion, e.at, e.failed, e.replaces, requests, e.by, e.text)
    turn = turn._replace(briefs_tasks=e.briefs_tasks)
    discussion = state.discussion._replace(turns=(*state.discussion.turns, turn))
    if state.resting:
        discussion = discussion._replace(woken_at=state.version)
    return state._replace(discussion=discussion)


def _ended(state: RunState, e: TurnEnded) -> RunState:

    def after(turn: AgentTurn) -> AgentTurn:
        if turn.id == e.turn:
            return turn._replace(state=e.state, answer=e.answer, proposed=e.proposed, why=e.why, ended_at=e.at)
        if e.proposed not in state.open or not turn.is_open or turn.agent != e.agent:
            return turn
        # What was said while the agent was thinking now applies to its new proposal.
        is_same_thread = bool(turn.proposal) and turn.proposal == state.proposals[e.proposed].in_reply_to
        if is_same_thread or turn.occasion == "message":
            return turn._replace(proposal=e.proposed)
        return turn

    state = state._replace(discussion=state.discussion._replace(turns=tuple(map(after, state.discussion.turns))))
    if e.state == "failed":
        return with_failure(state, e.agent, AgentFailure("propose", e.why))
    if e.state == "answered":
        return without_failure(state, e.agent, "propose")
    return state


def _goal_checked(state: RunState, e: GoalChecked) -> RunState:
    checks = (*state.discussion.checks, (e.seq, e.check))
    return state._replace(discussion=state.discussion._replace(checks=checks))


def _goal_check_reopened(state: RunState, e: GoalCheckReopened) -> RunState:
    discussion = state.discussion
    checks = tuple((seq, check) for seq, check in discussion.checks if check.met is not None)
    # A rest without a verdict does not count, or a flaky check would make each later repair wait for a person.
    return state._replace(discussion=discussion._replace(checks=checks, rested_at=discussion.rested_before))


def with_failure(state: RunState, agent: str, failure: AgentFailure) -> RunState:
    failures = state.discussion.failures.updated({agent: failure})
    return state._replace(discussion=state.discussion._replace(failures=failures))


def without_failure(state: RunState, agent: str, task: str | None = None) -> RunState:
    """Forget an agent's failure at a task, or at any."""
    failures = state.discussion.failures
    if agent not in failures or task not in (None, failures[agent].task):
        return state
    return state._replace(discussion=state.discussion._replace(failures=failures.without([agent])))


TURNS: dict[type, Callable[[RunState, Any], RunState]] = {
    TurnBegan: _began,
    TurnEnded: _ended,
    GoalChecked: _goal_checked,
    GoalCheckReopened: _goal_check_reopened,
}
