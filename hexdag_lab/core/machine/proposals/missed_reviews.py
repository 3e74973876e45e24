"""Asks agents again for a review of an answer that they have missed.

After a failure, a person decides whether to do that. After a lack of money, the lab does it once the budget has room.
"""

from __future__ import annotations

from hexdag_lab.core.base.errors import AlreadyDecided, Refused
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.agent import LAB

from .answer_reviews import failed_reviewers, unpaid_reviewers
from .proposals import refusal_to_steer


def ask_again(step: Step, message: ms.AskAgain) -> None:
    """Handle a person's request to ask the agents that have failed to review an answer."""
    state = step.state
    if (refusal := refusal_to_steer(state, message.by) or _refusal(state, message.proposal)) is not None:
        return step.reply(refusal)
    proposal = state.proposals[message.proposal]
    agents = failed_reviewers(state, proposal)
    for agent in agents:
        if agent in state.suspended:  # otherwise it would count as absent without being called
            step.emit(ev.SeatTaken, seat=state.seats[agent])
    _ask(step, proposal, agents, message.by)
    return step.reply(True)


def ask_unpaid_reviewers(step: Step) -> None:
    """Ask the agents whose reviews have waited for money. Call it only if the budget has room for them."""
    for proposal in step.state.open_answers():
        if agents := unpaid_reviewers(proposal):
            _ask(step, proposal, agents, LAB)


def _ask(step: Step, proposal: Proposal, agents: tuple[str, ...], by: str) -> None:
    step.emit(ev.VotersAskedAgain, proposal=proposal.id, agents=agents, by=by)
    step.effects += [ef.AskVote(proposal.id, agent) for agent in agents]


def _refusal(state: RunState, id_: str) -> Refused | None:
    proposal = state.proposals.get(id_)
    if proposal is None or not proposal.is_answer:
        return Refused(f"{id_} is no answer of an agent that computes", rule="no-answer", fix="see lab.inbox()")
    if proposal.terminal:
        fix = f"to get a new answer and its review, send {proposal.node} a note"
        return AlreadyDecided(f"the answer {id_} is {proposal.state}", rule="decided", fix=fix)
    if failed_reviewers(state, proposal):
        return None
    if unpaid_reviewers(proposal):
        return Refused(f"the review of {id_} waits for money", rule="budget", fix="run.raise_budget(cost=…)")
    return Refused(f"{id_} has no failed reviewer to ask", rule="no-failure", fix="wait for the votes, or vote on it")
