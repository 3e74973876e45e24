"""When the nodes below a node begin to wait for an agent with `holds=`, and when they go on.

A hold begins in the same step as its event, so nothing is submitted in between. It lasts until the agent has seen the
event, and what it has proposed or revised is decided. `execution/holds` says which nodes it covers.
"""

from __future__ import annotations

from hexdag_lab.core.base.wording import span
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.holds import holders, holds_after, may_hold_below
from hexdag_lab.core.machine.queues.table import is_source
from hexdag_lab.core.machine.state import AgentHold, RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.core.votes.agent import ANSWER_SECONDS, FIRST_PLAN, Seat


def begin_holds(step: Step) -> None:
    """Begin a hold for each event of this step that an agent with `holds=` wants to answer.

    A hold makes the nodes below the event's node wait, so that the agent can still propose to change them.
    """
    # A run that rests has no node left to hold, and one that is ending runs only its clean-up.
    if step.state.resting or step.state.ending is not None:
        return
    for seat in holders(step.state):
        for event in list(step.events):  # a copy, because `emit` appends to the list
            node = event.node or ""  # empty for an event that is not about a node
            if is_source(step.state, node):  # a queue's stages do not wait for the node that fetches its cases
                continue
            spec = step.state.dag.nodes.get(node)
            if spec is not None and holds_after(seat, event.kind, spec):
                seconds = seat.seconds or ANSWER_SECONDS
                version = step.state.version
                step.emit(ev.HoldBegan, agent=seat.id, seconds=seconds, node=node, version=version, event=event.seq)


def hold_for_plans(step: Step) -> None:
    """Make a new run's graph wait for the first plan of each planner with `holds=True`."""
    state = step.state
    for turn in state.discussion.open:
        if FIRST_PLAN in state.seats[turn.agent].holds and len(state.dag):
            step.emit(ev.HoldBegan, node="", version=state.version, agent=turn.agent, event=turn.id, seconds=0.0)


def take_back_ahead(step: Step, seat: Seat) -> None:
    """Take back what was submitted ahead before an agent joined: the pool would start it without asking."""
    if not seat.holds or step.state.resting:
        return
    for name in sorted(step.state.nodes):
        rec = step.state.nodes[name]
        if rec.submitted and rec.state not in SETTLED and may_hold_below(seat, step.state.dag.nodes[name]):
            step.take_back_below(name, f"{seat.id} will look at {name} first")


def link_to_holds(step: Step, message: ms.Propose) -> None:
    """Record which holds a new proposal answers. Their nodes then keep waiting until the proposal is decided."""
    for hold in step.state.holds:
        replaces_answer = message.in_reply_to in hold.proposals or message.edits in hold.proposals
        if replaces_answer or _is_awaited_answer(step.state, hold, message):
            step.emit(ev.HoldAnswered, proposal=message.id, **_about(step.state, hold))


def _is_awaited_answer(state: RunState, hold: AgentHold, message: ms.Propose) -> bool:
    """Return whether a proposal is what a hold waits for: its agent's first plan, or its reaction to an event."""
    if message.by != hold.agent:
        return False
    if not hold.node:  # the hold is for a first plan, and `hold.event` is the turn that asked for that plan
        return message.turn == hold.event
    # It is no reaction if it answers a turn instead, or if the agent's `on_event` has already returned.
    if message.turn or state.has_seen(hold):
        return False
    return not message.cause or message.cause == hold.node or hold.event in message.answers


def end_holds(step: Step) -> None:
    """End the holds that have nothing left to wait for."""
    for hold in step.state.holds:
        if why := _why_over(step, hold):
            step.emit(ev.HoldEnded, why=why, **_about(step.state, hold))


def time_holds(step: Step, message: ms.AgentQueued) -> None:
    """Stop the time of an agent's holds while it waits to be called, and start it again with the call."""
    own = [hold for hold in step.state.holds if hold.agent == message.agent]
    if not message.is_waiting and own:
        step.emit(ev.HoldsResumed, agent=message.agent)
    elif any(step.state.due_of(hold) is not None for hold in own):
        step.emit(ev.HoldsPaused, agent=message.agent)


def holds_due(step: Step) -> None:
    """End the holds whose agents have not answered in time."""
    for hold in step.state.holds:
        due = step.state.due_of(hold)
        if due is not None and due <= step.at:
            run_out(step, hold)


def run_out(step: Step, hold: AgentHold) -> None:
    """End a hold whose agent has taken too long."""
    why = f"no answer within {span(hold.seconds)}"
    step.emit(ev.HoldEnded, why=why, ran_out=not hold.proposals, **_about(step.state, hold))


def _about(state: RunState, hold: AgentHold) -> dict[str, str | int]:
    return {"node": hold.node, "version": state.version, "agent": hold.agent, "event": hold.event}


def _why_over(step: Step, hold: AgentHold) -> str:
    """Why a hold ends; empty while it lasts."""
    state = step.state
    if hold.agent not in state.seats:
        return "it was removed"
    if hold.node and hold.node not in state.nodes:
        return f"{hold.node} was removed"
    if not state.seats[hold.agent].holds:
        return "it was added again without holds"
    if state.is_under_review(hold):
        return ""
    if (hold.agent in state.hooks or not hold.node) and not state.has_seen(hold):
        return ""
    if hold.proposals:
        last = state.proposals[hold.proposals[-1]]
        return f"{last.id} is {last.state}"
    if not hold.node:
        return "it has no plan"
    if hold.agent not in state.hooks:
        return "it is no longer called"
    has_failed = any(isinstance(event, ev.HooksSeen) and event.failure for event in step.events)
    return "it has failed" if has_failed else "it proposes nothing"
