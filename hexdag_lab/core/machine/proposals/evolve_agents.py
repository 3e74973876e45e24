"""How the events about agents change the state: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.discussion.evolve_turns import with_failure, without_failure
from hexdag_lab.core.machine.execution.concurrency import requeued
from hexdag_lab.core.machine.execution.holds import with_new_time
from hexdag_lab.core.machine.model_calls.evolve_calls import book_agent_call
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies import evolve_studies
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.turn import AgentFailure
from hexdag_lab.core.runs.agent_calls import Usage
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice

BY_THE_DESK = "rule"  #: via: a ballot that an agent's function has answered


def seated(state: RunState, seat: Seat, seen: int) -> RunState:
    """Adds or updates a member of the run. Hooks that are new get the events after number `seen`."""
    hooks = {name: upto for name, upto in state.hooks.items() if name != seat.id}
    if seat.hooks is not None:
        hooks[seat.id] = state.hooks.get(seat.id, seen)
    return state._replace(seats=FrozenDict({**state.seats, seat.id: seat}), hooks=FrozenDict(hooks))


def _seat_taken(state: RunState, e: ev.SeatTaken) -> RunState:
    """An agent that is added again starts without earlier failures."""
    after = _without_failures(seated(state, e.seat, state.seq), e.seat.id)
    after = without_failure(after, e.seat.id)
    was_serial = e.seat.id in state.seats and state.seats[e.seat.id].serial
    return after if e.seat.serial == was_serial else requeued(after, e.seat.id)


def _seat_left(state: RunState, e: ev.SeatLeft) -> RunState:
    after = evolve_studies.without_agent(_without_failures(state, e.agent), e.agent)
    after = without_failure(after, e.agent)
    after = after._replace(seats=state.seats.without([e.agent]), hooks=state.hooks.without([e.agent]))
    return requeued(after, e.agent) if e.agent in state.seats and state.seats[e.agent].serial else after


def _hooks_seen(state: RunState, e: ev.HooksSeen) -> RunState:
    if e.agent not in state.hooks:
        return state
    state = state._replace(hooks=FrozenDict({**state.hooks, e.agent: e.upto}))
    state = with_new_time(state, e.at, e.agent)
    if e.broke:
        state = with_failure(state, e.agent, AgentFailure("propose", e.failure))
    elif e.answered:
        state = without_failure(state, e.agent, "propose")
    is_refusal = bool(e.failure) and not e.broke
    return state if e.overlaps or is_refusal else _counted(state, e.agent, e.broke)


def voted(state: RunState, e: ev.BallotCast) -> RunState:
    """Count the answers of agents that were asked. A vote that a person casts by hand is not such an answer."""
    ballot, proposal = e.ballot, state.proposals[e.proposal]
    failed = ballot.choice is Choice.ABSENT
    if failed:
        # Everybody reads the header, and the error may quote the arguments of a tool.
        why = "the card of the call has its error" if proposal.call is not None else ballot.reason
        state = with_failure(state, ballot.voter, AgentFailure("vote", why))
    else:
        state = without_failure(state, ballot.voter, "vote")
        state = _with_reason(state, proposal, ballot)
    if e.overlaps:
        return state
    return _counted(state, ballot.voter, failed) if failed or ballot.via == BY_THE_DESK else state


def _with_reason(state: RunState, proposal: Proposal, ballot: Ballot) -> RunState:
    """Keep a person's reason for the proposer, because a new vote would take it away with the ballot."""
    seat = state.seats.get(ballot.voter)
    if seat is None or not (seat.human and ballot.present and ballot.reason and proposal.changes_graph):
        return state
    reasons = state.discussion.reasons
    reasons = reasons.updated({proposal.id: (*reasons.get(proposal.id, ()), ballot)})
    return state._replace(discussion=state.discussion._replace(reasons=reasons))


def _counted(state: RunState, agent: str, failed: bool) -> RunState:
    if agent in state.suspended:
        return state
    if failed:
        return state._replace(failing=state.failing.updated({agent: state.failing.get(agent, 0) + 1}))
    return _without_failures(state, agent) if agent in state.failing else state


def _agent_called(state: RunState, e: ev.AgentCalled) -> RunState:
    usage = state.calls.get(e.agent, Usage()).plus(e.call)
    return book_agent_call(state._replace(calls=FrozenDict({**state.calls, e.agent: usage})), e)


def _agent_suspended(state: RunState, e: ev.AgentSuspended) -> RunState:
    return state._replace(hooks=state.hooks.without([e.agent]), suspended=state.suspended.updated({e.agent: e.why}))


def _without_failures(state: RunState, agent: str) -> RunState:
    return state._replace(failing=state.failing.without([agent]), suspended=state.suspended.without([agent]))


AGENTS: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.SeatTaken: _seat_taken,
    ev.SeatLeft: _seat_left,
    ev.HooksSeen: _hooks_seen,
    ev.AgentCalled: _agent_called,
    ev.AgentSuspended: _agent_suspended,
}
