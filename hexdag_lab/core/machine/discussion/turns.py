"""When an agent gets a turn, and when that ends.

A turn begins in the same step as its cause, so the run cannot end in between, and neither can a hold.
"""

from __future__ import annotations

from collections.abc import Mapping

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests import review as case_review
from hexdag_lab.core.machine.proposals import apply_proposal, run_options, signatures
from hexdag_lab.core.machine.proposals import conflicts as proposal_conflicts
from hexdag_lab.core.machine.proposals import proposals as proposal_rules
from hexdag_lab.core.machine.proposals.lineage import (
    came_too_late,
    has_revisions_left,
    may_try_again,
    task_of,
    task_of_turn,
    why_settled,
)
from hexdag_lab.core.machine.proposals.lineage import is_revisable as is_revisable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.turn import MAX_MESSAGE, MAX_REPAIRS, MAX_REVISIONS, AgentTurn
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.votes.agent import Role, Seat


@last_answer
def repliers(seats: Mapping[str, Seat]) -> tuple[str, ...]:
    """The agents that can be given a turn, the planners first."""
    found = [seat for seat in seats.values() if seat.replies is not None]
    return tuple(seat.id for seat in sorted(found, key=lambda seat: (not seat.plans, seat.hooks is None, seat.id)))


def planners(state: RunState) -> list[str]:
    return [name for name in repliers(state.seats) if state.seats[name].plans]


def awaited_replies(state: RunState) -> list[ef.AskReply]:
    return [ef.AskReply(turn.id, turn.agent) for turn in state.discussion.current]


def ask_for_plans(step: Step) -> None:
    for name in planners(step.state):
        step.emit(ev.TurnBegan, agent=name, occasion="plan")


def ask_late_planner(step: Step, seat: Seat) -> None:
    """Ask a planner that joins a run whose goal no planner has seen."""
    state = step.state
    if seat.plans and state.lacks_plan and not state.discussion.turns and state.ending is None:
        step.emit(ev.TurnBegan, agent=seat.id, occasion="plan")


def tell(step: Step, m: ms.TellAgent) -> None:
    refused = _why_not_told(step.state, m) or signatures.why_invalid(step.state, m, step.at)
    if refused is not None:
        return step.reply(refused)
    replaces = _unfinished_proposal(step.state, m.agent)
    said = {"by": m.by, "text": m.text, "via": m.via, "proof": m.proof}
    step.emit(ev.TurnBegan, agent=m.agent, occasion="message", replaces=replaces, briefs_tasks=True, **said)
    return step.reply(step.state.seq)


def tell_of_new_goal(step: Step, before: RunState) -> None:
    """Send the planners a run's goal if a proposal has just changed it."""
    state = step.state
    if state.discussion.goal == before.discussion.goal:
        return
    by = state.proposals[state.earlier_rules[-1].proposal].by
    text = run_options.goal_message(state.discussion.goal)
    for name in planners(state):
        replaces = _unfinished_proposal(state, name)
        step.emit(ev.TurnBegan, agent=name, occasion="message", replaces=replaces, briefs_tasks=True, by=by, text=text)


def may_tell(state: RunState, name: str) -> bool:
    """Whether `name` may send an agent a message. Only people may, because a model takes it as an instruction."""
    seat = state.seats.get(name)
    return seat is not None and seat.human and seat.role is not Role.OBSERVER


def _why_not_told(state: RunState, m: ms.TellAgent) -> Refused | None:
    """Why a person's message to an agent is refused; None if it may be delivered."""
    if not may_tell(state, m.by):
        text = f"only a person who may propose can tell an agent what to do, not {m.by}"
        return NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it")
    if state.finished:
        return proposal_rules.at_rest(state)
    if state.ending is not None:
        return Refused(f"run {state.run} is cleaning up", rule="run-over", fix="send the message when it has ended")
    if m.agent not in (names := repliers(state.seats)):
        problem = "takes no messages" if m.agent in state.seats else f"is not a member of run {state.run}"
        fix = f"choose one of {', '.join(names)}" if names else "add an LLMAgent, or an Agent with a reply function"
        return Refused(f"{m.agent!r} {problem}", rule="no-reply", fix=fix)
    if not m.text.strip():
        return Refused("the message is empty", rule="not-text", fix="say in words what you want")
    if len(m.text) > MAX_MESSAGE:
        text = f"the message has {len(m.text):,} characters; the limit is {MAX_MESSAGE:,}"
        return Refused(text, rule="too-long", fix="shorten it")
    return None


def _unfinished_proposal(state: RunState, agent: str) -> str:
    """An agent's latest proposal, if that is open, or was rejected with requests for changes."""
    own = [p for p in state.proposals.values() if p.by == agent and is_revisable(p)]
    replaced = {p.in_reply_to for p in own}
    candidates = [p for p in own if p.state is ProposalState.OPEN] or [p for p in own if p.id not in replaced]
    latest = max(candidates, key=lambda p: (p.at, p.id), default=None)
    if latest is None or why_settled(latest):
        return ""
    return latest.id if latest.state is ProposalState.OPEN or latest.requests else ""


def replied(step: Step, m: ms.Replied) -> None:
    if step.state.discussion.open_turn(m.turn, m.agent) is not None:
        state = "failed" if m.failure else "answered"
        step.emit(ev.TurnEnded, agent=m.agent, turn=m.turn, state=state, answer=m.text, why=m.failure)


def follow_up(step: Step, before: RunState) -> None:
    """Begin and drop turns after the events of a step, and call the agents whose turn has come."""
    if not repliers(step.state.seats) and not step.state.discussion.turns:
        return
    if not step.state.resting and step.state.ending is None:
        for event in list(step.events):
            if isinstance(event, ev.NodeFailed):
                _ask_for_repairs(step, event.node)
            elif isinstance(event, ev.BallotCast | ev.ProposalRejected | ev.CaseTestEnded):
                _ask_for_revision(step, step.state.proposals[event.proposal])
    drop_needless_turns(step)
    if step.state.discussion.turns is not before.discussion.turns:
        asked = awaited_replies(before)
        step.effects += [ask for ask in awaited_replies(step.state) if ask not in asked]


def _ask_for_repairs(step: Step, node: str) -> None:
    """Gives each planning agent a turn to repair the failed `node`, up to `MAX_REPAIRS` times."""
    if not _has_failed(step.state, node):
        return
    for name in planners(step.state):
        repairs = _repairs_since_message(step.state, name)
        if repairs and repairs[-1].state == "over limit":  # a hundred nodes may fail at once
            continue
        step.emit(ev.TurnBegan, agent=name, occasion="repair", failed=node, text=step.state.nodes[node].why)
        if len(repairs) >= MAX_REPAIRS:
            _end_over_limit(step, name, f"it was asked for {MAX_REPAIRS} repairs already")


def _repairs_since_message(state: RunState, agent: str) -> list[AgentTurn]:
    own = [turn for turn in state.discussion.turns if turn.agent == agent]
    told = max((turn.id for turn in own if turn.occasion == "message"), default=0)
    return [turn for turn in own if turn.occasion == "repair" and turn.id > told]


def _has_failed(state: RunState, node: str) -> bool:
    rec = state.nodes.get(node)
    return rec is not None and rec.state is NodeState.FAILED and not rec.excused


def _ask_for_revision(step: Step, proposal: Proposal) -> None:
    """Gives the author of a proposal a turn to revise it, once all votes are in and a request is unanswered."""
    state = step.state
    if proposal.by not in repliers(state.seats) or not is_revisable(proposal) or why_settled(proposal):
        return
    if apply_proposal.missing_votes(proposal):  # one revision answers all reviewers
        return
    earlier = state.discussion.revisions_of(proposal.id)
    heard = {request for turn in earlier for request in turn.requests}
    if heard.issuperset(case_review.requests_for(state, proposal)):
        return
    _begin_revision(step, proposal)


def ask_again(step: Step, proposal: Proposal) -> None:
    """Give an agent a turn if its proposal has ended in a conflict, or was rejected by a check since the vote."""
    state = step.state
    if proposal.conflict is not None:
        cause = proposal_conflicts.cause_of(proposal, proposal.conflict, state.proposals.get(proposal.other))
    elif proposal.broken is not None and came_too_late(proposal):
        node = proposal.broken.node
        cause = f"it was approved, but {node} runs by now. If you propose it again, {node} starts again with that input"
    elif proposal.broken is not None:
        cause = f"it was approved, but since the vote, {proposal.broken.message}"
    else:
        return
    is_revising = any(turn.is_open for turn in state.discussion.revisions_of(proposal.id))
    if may_try_again(state, proposal) and not is_revising:
        _begin_revision(step, proposal, cause)


def _begin_revision(step: Step, proposal: Proposal, cause: str = "") -> None:
    is_within_limit = has_revisions_left(step.state, proposal)
    step.emit(ev.TurnBegan, agent=proposal.by, occasion="revision", replaces=proposal.id, text=cause)
    if not is_within_limit:
        _end_over_limit(step, proposal.by, f"it was asked for {MAX_REVISIONS} revisions already")


def _end_over_limit(step: Step, agent: str, why: str) -> None:
    """End the turn that has just begun. It is recorded, so that people see why nobody answers."""
    step.emit(ev.TurnEnded, agent=agent, turn=step.state.seq, state="over limit", why=why)


def drop_needless_turns(step: Step) -> None:
    """End the turns that nobody needs any more."""
    for turn in step.state.discussion.open:
        if why := _why_needless(step.state, turn):
            step.emit(ev.TurnEnded, agent=turn.agent, turn=turn.id, state="dropped", why=why)


def end_rivals(step: Step, applied: str) -> None:
    """After a plan or a repair is applied, ends the other planners' proposals and turns for the same task."""
    # Two planners' first plans are alternatives, as are their repairs of a node. The run waits for only one.
    state = step.state
    task = task_of(state, state.proposals[applied])
    if task is None:
        return
    winner = state.proposals[applied].by
    why = f"the {task[0]} of {winner} was chosen"
    for id_ in state.open:
        rival = state.proposals[id_]
        if task_of(state, rival) == task and not state.is_suspended(rival):  # that ends with its edit
            apply_proposal.end(step, ev.ProposalSuperseded, id_, why, winner, other=applied)
    for turn in state.discussion.open:
        is_revision = turn.occasion == "revision"
        own = task_of(state, state.proposals[turn.proposal]) if is_revision else task_of_turn(turn)
        if own == task and turn.agent != winner:
            step.emit(ev.TurnEnded, agent=turn.agent, turn=turn.id, state="dropped", why=why)


def _why_needless(state: RunState, turn: AgentTurn) -> str:
    if turn.agent not in repliers(state.seats):
        return "it was removed"
    if turn.occasion == "repair" and not _has_failed(state, turn.node):
        return f"{turn.node} no longer needs a repair"
    check = state.discussion.goal_check
    if turn.occasion == "unmet" and check is not None and check.version != state.version:
        return "the graph has changed since the check"
    if turn.occasion == "revision":
        return why_settled(state.proposals[turn.proposal])
    return ""
