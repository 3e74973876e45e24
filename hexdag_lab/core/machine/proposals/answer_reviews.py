"""What the vote on an answer has come to: the facts for screens, and what the answer's task is told."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import OBJECTIONS, Ballot, Choice
from hexdag_lab.core.votes.policies.for_answers import WhyOwner, is_asked, policy_for_answer


class AnswerReview(NamedTuple):
    """The vote on an answer so far."""

    approvers: tuple[str, ...]
    objections: tuple[Ballot, ...]  #: each no, and each request for changes
    is_unreviewed: bool  #: it has passed without anybody's yes, so screens say "not reviewed"
    is_sent_back: bool  #: its agent was given the objections, to answer again
    why_owner: WhyOwner  #: why the owner decides or has decided; `WHY_OWNER` has the words


def answer_in(proposal: Proposal) -> CodeAnswer:
    """Return the answer that a proposal with `is_answer` gives to its node."""
    answer = proposal.changeset.new_specs[proposal.answered_node].answer
    assert answer is not None
    return answer


def review_of(state: RunState, proposal: Proposal, viewer: str | None = None) -> AnswerReview:
    """Return the state of an answer's vote, as far as `viewer` may know it. None sees sealed ballots too."""
    vote = policy_for_answer(state.rules_under(proposal).policy, proposal.cast())
    ballots = [ballot for ballot in proposal.seen_by(viewer, vote) if ballot.present]
    approvers = tuple(ballot.voter for ballot in ballots if ballot.choice is Choice.APPROVE)
    why_owner: WhyOwner = ""
    if proposal.electorate is not None:
        why_owner = vote.ruling(proposal.cast(), proposal.electorate, proposal.decided_at or state.at).why_owner
    return AnswerReview(
        approvers=approvers,
        objections=tuple(ballot for ballot in ballots if ballot.choice in OBJECTIONS),
        is_unreviewed=proposal.state is ProposalState.APPLIED and not approvers,
        is_sent_back=bool(objections_to(proposal)),
        why_owner=why_owner,
    )


def failed_reviewers(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """Return the agents that have failed to review an open answer, and can be asked again."""
    if proposal.terminal:
        return ()
    voters = (ballot.voter for ballot in proposal.ballots if ballot.is_missed_review and ballot.needed_money is None)
    return tuple(voter for voter in voters if voter in state.seats and is_asked(state.seats[voter]))


def unpaid_reviewers(proposal: Proposal) -> tuple[str, ...]:
    """Return the agents for whose reviews of an answer the budget has had too little money."""
    return tuple(ballot.voter for ballot in proposal.ballots if ballot.needed_money is not None)


def approved_answer(state: RunState, name: str) -> Proposal | None:
    """Return the latest answer of a node that was applied; None if it has none, or has it from another run."""
    proposals = (state.proposals.get(version.proposal or "") for version in reversed(state.versions))
    answers = (proposal for proposal in proposals if proposal is not None and proposal.is_answer)
    present = state.dag.nodes[name].answer
    return next((proposal for proposal in answers if proposal.node == name and _is_origin(proposal, present)), None)


def approvers_of(state: RunState, name: str) -> tuple[str, ...] | None:
    """Return who has approved a node's answer, also before a fork; None if it has not come from a vote."""
    if (proposal := approved_answer(state, name)) is not None:
        return review_of(state, proposal).approvers
    answer = state.dag.nodes[name].answer
    return None if answer is None else answer.approved_by


def _is_origin(proposal: Proposal, answer: CodeAnswer | None) -> bool:
    """A revert may have brought an earlier answer back, and a person may have edited the code since."""
    # The same code and words may have been proposed for other data, and have had another vote.
    return (
        answer is not None and answer_in(proposal).without_changes().identity() == answer.without_changes().identity()
    )


def earlier_answer(state: RunState, proposal: Proposal) -> Proposal | None:
    """Return the answer of the same node that was sent back before this one; None for a first answer."""
    if answer_in(proposal).number == 1:
        return None
    answers = [other for other in state.proposals.values() if other.is_answer and other.node == proposal.node]
    earlier = [other for other in answers if state.arrivals[other.id] < state.arrivals[proposal.id]]
    return max(earlier, key=lambda other: state.arrivals[other.id], default=None)


def objections_to(proposal: Proposal) -> str:
    """Return the reasons with which an answer was sent back, a line each; empty if it was not sent back."""
    if proposal.state is not ProposalState.REJECTED or proposal.broken is not None or _rejections(proposal):
        return ""
    ballots = [ballot for ballot in proposal.ballots if ballot.present and ballot.choice in OBJECTIONS]
    return "\n".join(f"{ballot.voter}: {ballot.reason.strip() or 'gave no reason'}" for ballot in ballots)


def refusal_among(proposals: list[Proposal], question: str, notes: Sequence[str]) -> str:
    """Return why one of a task's decided answers fails it; empty if none does. A later note asks for a new answer."""
    refusals = (_why_task_fails(proposal) for proposal in proposals if answer_in(proposal).is_for(question, notes))
    return next(filter(None, refusals), "")


def _why_task_fails(proposal: Proposal) -> str:
    if proposal.state is ProposalState.WITHDRAWN:
        return f"its answer was withdrawn: {proposal.why}"
    if proposal.state is not ProposalState.REJECTED or objections_to(proposal):
        return ""
    sentences = []
    for ballot in _rejections(proposal):
        reason = f": {ballot.reason}" if ballot.reason.strip() else ""
        sentences.append(f"{ballot.voter} has rejected its answer{reason}")
    return "; ".join(sentences) or f"its answer was rejected: {proposal.why}"


def _rejections(proposal: Proposal) -> list[Ballot]:
    """Return people's rejections. There are none if a person asks for changes, because that always goes back."""
    ballots = proposal.ballots_of_people
    if any(ballot.choice is Choice.REQUEST_CHANGES for ballot in ballots):
        return []
    return [ballot for ballot in ballots if ballot.choice is Choice.REJECT]


def hidden_nodes(state: RunState, name: str) -> tuple[str, ...]:
    """Return the nodes with `preview=False` among a node and all above it."""
    return tuple(node for node in (name, *sorted(state.dag.above(name))) if state.dag.nodes[node].hides_result)
