"""When the nodes below a node begin to wait for an agent with `holds=`, and when they go on.

A hold begins in the same step as its event, so nothing is submitted in between. It lasts until the agent has seen the
event, and what it has proposed or revised is decided. If the agent fails, the owner is asked whether the nodes go on.
`execution/holds` says which nodes a hold covers.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import listed, shortened, span
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.holds import holders, holds_after, may_hold_below
from hexdag_lab.core.machine.execution.run_control import end_run
from hexdag_lab.core.machine.proposals.lineage import why_settled
from hexdag_lab.core.machine.questions.questions import open_question
from hexdag_lab.core.machine.queues.table import is_source, is_stage
from hexdag_lab.core.machine.state import AgentHold, RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.run import SETTLED, RunStatus
from hexdag_lab.core.votes.agent import ANSWER_SECONDS, FIRST_PLAN, Seat

#: the owner's options after an agent has failed
ASK_AGAIN, GO_ON, CANCEL = "ask again", "go on", "cancel the run"
MAX_NAMED = 3  #: waiting nodes in that question
MAX_ERROR = 200  #: and characters of the agent's error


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
            if _is_about_failure(step.state, event):  # otherwise each failure would begin another hold
                continue
            spec = step.state.dag.nodes.get(node)
            if spec is not None and holds_after(seat, event.kind, spec):
                seconds = seat.seconds or ANSWER_SECONDS
                version = step.state.version
                step.emit(ev.HoldBegan, agent=seat.id, seconds=seconds, node=node, version=version, event=event.seq)


def _is_about_failure(state: RunState, event: ev.AnyEvent) -> bool:
    if not isinstance(event, ev.QuestionAsked | ev.QuestionAnswered | ev.AnswerMissing):
        return False
    return bool(state.questions[event.question].ask.watcher)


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
    if message.turn and hold.question and _failed_turn(state, hold):  # a person has told it to try again
        return True
    if not hold.node:  # the hold is for a first plan, and `hold.event` is the turn that asked for that plan
        return message.turn == hold.event
    # It is no reaction if it answers a turn instead, or if the agent's `on_event` has already returned.
    if message.turn or state.has_seen(hold):
        return False
    return not message.cause or message.cause == hold.node or hold.event in message.answers


def end_holds(step: Step) -> None:
    """End the holds that have nothing left to wait for, and ask the owner about those whose agents cannot answer."""
    for hold in step.state.holds:
        if why := _why_over(step.state, hold):
            step.emit(ev.HoldEnded, why=why, **_about(step.state, hold))
    state = step.state
    for hold in state.holds:
        if _has_lost_question(state, hold):
            _fail(step, hold.agent, "it has failed", partial(_has_lost_question, state))
        elif not hold.question and (turn := _failed_turn(state, hold)):
            _fail(step, hold.agent, turn.why, partial(_awaited_turn, state, turn))
        elif hold.node and hold.agent not in state.hooks:
            _fail(step, hold.agent, state.suspended.get(hold.agent, "it is no longer called"), _is_awaited)


def _failed_turn(state: RunState, hold: AgentHold) -> AgentTurn | None:
    """Return the turn for the first plan or the revision that a hold needs, if the agent has failed in that turn."""
    if state.is_under_review(hold) or not (hold.node or _lacks_first_plan(state)):
        return None
    if not hold.proposals:
        turns = [turn for turn in state.discussion.turns if not hold.node and turn.id == hold.event]
    elif why_settled(state.proposals[hold.proposals[-1]]):
        return None
    else:
        turns = state.discussion.revisions_of(hold.proposals[-1])
    return turns[-1] if turns and turns[-1].state == "failed" else None


def _lacks_first_plan(state: RunState) -> bool:
    """Planners' first plans are alternatives, so one that is applied makes up for another planner's failure."""
    plans = (turn.proposed for turn in state.discussion.turns if turn.occasion == "plan" and turn.proposed)
    return not any(map(state.has_prevailed, plans))


def _awaited_turn(state: RunState, turn: AgentTurn, hold: AgentHold) -> bool:
    return not hold.question and _failed_turn(state, hold) == turn


def _has_lost_question(state: RunState, hold: AgentHold) -> bool:
    """Holds share a question, which screens show at the first one's node. That node may have been removed since."""
    return bool(hold.question) and state.questions[hold.question].node not in state.nodes


def follow_hooks(step: Step, message: ms.HooksReturned, seen_before: int) -> None:
    """Settle the holds whose events an agent has just returned from without a proposal."""

    def has_returned(hold: AgentHold) -> bool:
        return hold.agent == message.agent and seen_before < hold.event <= message.upto

    if message.failure:
        _fail(step, message.agent, message.failure, lambda hold: _is_awaited(hold) and has_returned(hold))
        return
    for hold in step.state.holds:
        if hold.question and has_returned(hold):  # its answer was only late
            step.emit(ev.HoldEnded, why="it proposes nothing", **_about(step.state, hold))


def _is_awaited(hold: AgentHold) -> bool:
    """Whether a hold is after a node, and has neither an answer nor a failure yet."""
    return bool(hold.node) and not (hold.proposals or hold.question)


def _fail(step: Step, agent: str, why: str, has_failed: Callable[[AgentHold], bool]) -> None:
    """Ask the owner, in one question, whether the nodes of an agent's failed holds go on without its answer."""
    state = step.state
    failed_holds = []
    for hold in state.holds:
        if hold.agent != agent or not has_failed(hold):
            continue
        if _waiting_nodes(state, hold):
            failed_holds.append(hold)
        else:
            step.emit(ev.HoldEnded, why="it has failed", **_about(state, hold))
    if not failed_holds:
        return
    first = failed_holds[0]
    node = first.node or min(_waiting_nodes(state, first))  # screens show each question at a node
    turn = _failed_turn(state, first)
    id_ = f"{state.run}/{node}.{agent}-{turn.id if turn else first.event}"
    text = _question_text(state, failed_holds)
    error = safe_line(shortened(masked_text(why), MAX_ERROR))
    ask = Ask(text, (ASK_AGAIN, GO_ON, CANCEL), to=(state.owner,), watcher=agent, error=error)
    open_question(step, node, id_, ask)
    for hold in failed_holds:
        step.emit(ev.HoldFailed, question=id_, **_about(state, hold))


def _question_text(state: RunState, holds: list[AgentHold]) -> str:
    watched_nodes = listed(sorted({hold.node for hold in holds}), most=MAX_NAMED)
    waiting_nodes = listed(sorted({name for hold in holds for name in _waiting_nodes(state, hold)}), most=MAX_NAMED)
    if not holds[0].node:
        return f"{holds[0].agent} could not make a plan. Should {waiting_nodes} run without one?"
    if holds[0].proposals:
        return f"{holds[0].agent} could not revise {holds[0].proposals[-1]}. Should {waiting_nodes} go on without it?"
    return f"{holds[0].agent} could not check {watched_nodes}. Should {waiting_nodes} go on unchecked?"


def _waiting_nodes(state: RunState, hold: AgentHold) -> list[str]:
    names = state.nodes_held_by(hold)
    return [name for name in names if not is_stage(state, name)]  # a queue's stages wait for no agent


def follow_answer(step: Step, id_: str) -> None:
    """Carry out the owner's answer, if it is to the question whether held nodes go on."""
    holds = [hold for hold in step.state.holds if hold.question and hold.question == id_]
    if not holds or (value := step.state.questions[id_].value) is None:
        return
    option, owner, agent = json.loads(value), step.state.owner, holds[0].agent
    if option == ASK_AGAIN:
        ask_again(step, agent)
    elif option == CANCEL:
        end_run(step, owner, RunStatus.CANCELLED, f"{agent} has failed")
    else:
        for hold in holds:
            step.emit(ev.HoldEnded, why=f"{owner} lets them go on unchecked", **_about(step.state, hold))


def ask_again(step: Step, agent: str) -> None:
    """Give an agent each event or turn again at which it has failed, and for which nodes still wait."""
    state, seat = step.state, step.state.seats[agent]
    failed_holds = [hold for hold in state.holds if hold.agent == agent and hold.question]
    if failed_holds and seat.hooks is not None and agent not in state.hooks:  # it is suspended, and would not be called
        step.emit(ev.SeatTaken, seat=seat)
    for hold in failed_holds:
        if turn := _failed_turn(state, hold):
            _repeat_turn(step, hold, turn)
        elif seat.hooks is not None:
            step.emit(ev.HoldRenewed, **_about(step.state, hold))


def _repeat_turn(step: Step, hold: AgentHold, turn: AgentTurn) -> None:
    if not step.state.is_under_review(hold):  # holds may share a proposal, and so its revision
        step.emit(ev.TurnBegan, agent=turn.agent, occasion=turn.occasion, replaces=turn.proposal, text=turn.text)
    about = _about(step.state, hold)
    if turn.proposal:
        step.emit(ev.HoldAnswered, proposal=turn.proposal, **about)
    else:  # the hold for a first plan is known by its turn
        step.emit(ev.HoldBegan, **about | {"event": step.state.seq}, seconds=hold.seconds)
        step.emit(ev.HoldEnded, why="it is asked again", **about)


def time_holds(step: Step, message: ms.AgentQueued) -> None:
    """Stop the time of an agent's holds while it waits to be called, and start it again with the call."""
    own = [hold for hold in step.state.holds if hold.agent == message.agent]
    if not message.is_waiting and own:
        step.emit(ev.HoldsResumed, agent=message.agent)
    elif any(step.state.due_of(hold) is not None for hold in own):
        step.emit(ev.HoldsPaused, agent=message.agent)


def holds_due(step: Step) -> None:
    """Deal with the holds whose agents have not answered in time."""
    state = step.state
    late_holds = [hold for hold in state.holds if (due := state.due_of(hold)) is not None and due <= step.at]
    for hold in late_holds:
        why = f"no answer within {span(hold.seconds)}"
        if hold.proposals:  # these are decided, so the agent has had its say
            step.emit(ev.HoldEnded, why=why, **_about(state, hold))
        else:
            _fail(step, hold.agent, why, lambda each: _is_awaited(each) and each in late_holds)


def _about(state: RunState, hold: AgentHold) -> dict[str, str | int]:
    return {"node": hold.node, "version": state.version, "agent": hold.agent, "event": hold.event}


def _why_over(state: RunState, hold: AgentHold) -> str:
    """Why a hold ends; empty while it lasts."""
    if hold.agent not in state.seats:
        return "it was removed"
    if hold.node and hold.node not in state.nodes:
        return f"{hold.node} was removed"
    if not state.seats[hold.agent].holds:
        return "it was added again without holds"
    if state.is_under_review(hold):
        return ""
    if hold.question:
        return _why_needless(state, hold)
    if _failed_turn(state, hold):
        return ""
    is_called = hold.agent in state.hooks or not hold.node
    if is_called and not state.has_seen(hold):
        return ""
    if hold.proposals:
        last = state.proposals[hold.proposals[-1]]
        return f"{last.id} is {last.state}"
    if not hold.node:
        return "it has no plan"
    return "it proposes nothing" if is_called else ""


def _why_needless(state: RunState, hold: AgentHold) -> str:
    """Why the owner need no longer decide on a failed hold; empty while they do."""
    if not _waiting_nodes(state, hold):
        return "none is left to run"
    if not hold.node and not _lacks_first_plan(state):
        return "another plan was chosen"
    own_holds = (other for other in state.holds if (other.agent, other.node) == (hold.agent, hold.node))
    if any(other.event > hold.event for other in own_holds):
        return f"it gets newer news of {hold.node}"
    return ""
