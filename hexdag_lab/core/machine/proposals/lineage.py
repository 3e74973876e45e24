"""How proposals follow from each other: as revisions, as a person's edits, and as rival answers to one task."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.turn import MAX_REVISIONS, AgentTurn
from hexdag_lab.core.runs.plan import only_gets_inputs
from hexdag_lab.core.votes.ballot import Choice

PlanningTask = tuple[str, str]  #: the occasion and the node of a first plan or a repair

_ACCEPTED = (ProposalState.APPROVED, ProposalState.APPLIED)


def forerunners(state: RunState, proposal: Proposal) -> Iterator[Proposal]:
    """Yield the proposals that one replaces or edits, directly or through others, the latest first."""
    while earlier := proposal.in_reply_to or proposal.edits:
        proposal = state.proposals[earlier]
        yield proposal


def first_of(state: RunState, proposal: Proposal) -> Proposal:
    """Return the proposal with which a thread of revisions and edits began."""
    return [proposal, *forerunners(state, proposal)][-1]


def turn_of(state: RunState, proposal: Proposal) -> AgentTurn | None:
    """Return the turn that a proposal answers, if any."""
    return next((turn for turn in state.discussion.turns if turn.proposed == proposal.id), None)


def task_of(state: RunState, proposal: Proposal, turn: AgentTurn | None = None) -> PlanningTask | None:
    """Return the task of a first plan or a repair, or of its revision; None for other proposals.

    `turn` is the one that a new proposal answers, which the state does not know yet."""
    first = first_of(state, proposal)
    if turn is None or first is not proposal:
        turn = turn_of(state, first)
    if turn is None:
        return None
    is_first_plan = turn.occasion == "plan" and not len(state.versions[first.base - 1].dag)
    return task_of_turn(turn) if is_first_plan or turn.occasion in ("repair", "unmet") else None


def task_of_turn(turn: AgentTurn) -> PlanningTask:
    """The answer to an unmet goal is a repair of no particular node."""
    return ("repair", "") if turn.occasion == "unmet" else (turn.occasion, turn.node)


def is_revisable(proposal: Proposal) -> bool:
    """Whether its proposer has written it as a change of the graph. Nodes and studies answer requests themselves."""
    return proposal.changes_graph and not proposal.node and proposal.evidence is None and proposal.fix is None


def count_revisions(state: RunState, proposal: Proposal) -> int:
    """How often an agent was asked to revise a proposal and its forerunners, since a person's message."""
    told = {turn.proposed for turn in state.discussion.turns if turn.occasion == "message"}
    count = len(state.discussion.revisions_of(proposal.id))
    while proposal.in_reply_to and proposal.id not in told:
        proposal = state.proposals[proposal.in_reply_to]
        count += len(state.discussion.revisions_of(proposal.id))
    return count


def is_refused_by_person(proposal: Proposal) -> bool:
    """Whether a person has rejected or edited a proposal, even if the others have outvoted that person."""
    return bool(proposal.edited_by) or any(ballot.choice is Choice.REJECT for ballot in proposal.ballots_of_people)


def came_too_late(proposal: Proposal | None) -> bool:
    """Whether an approved input was rejected because its node had begun its first run. A revision may restart that."""
    if proposal is None or proposal.broken is None or proposal.broken.rule != "frozen-input":
        return False
    return only_gets_inputs(proposal.changeset, proposal.broken.node)


def may_try_again(state: RunState, proposal: Proposal, rival: Proposal | None = None) -> bool:
    """Whether the proposer gets a turn when the graph or the run has moved on, and its proposal no longer fits.

    `rival` has won a conflict with it. Once the proposal has ended, it names that rival itself."""
    seat = state.seats.get(proposal.by)
    if seat is None or seat.replies is None or state.ending is not None:
        return False
    rival = rival or state.proposals.get(proposal.other)
    if rival is not None and _is_persons_own(state, rival) and not _is_awaited(state, proposal):
        return False  # the person has decided what that node is to be
    return is_revisable(proposal) and not is_refused_by_person(proposal)


def _is_persons_own(state: RunState, proposal: Proposal) -> bool:
    seat = state.seats.get(proposal.by)
    return seat is not None and seat.human and proposal.evidence is None and proposal.fix is None


def _has_approval(proposal: Proposal) -> bool:
    if proposal.approved or proposal.voided:  # a new vote has taken those ballots away, and they may have said yes
        return True
    return any(ballot.choice is Choice.APPROVE for ballot in proposal.ballots)


def _is_awaited(state: RunState, proposal: Proposal) -> bool:
    """Whether somebody has approved a proposal or one that it revises, or nodes are held for its proposer's answer."""
    if any(map(_has_approval, (proposal, *forerunners(state, proposal)))):
        return True
    for hold in state.holds:
        # A proposal that conflicts as it arrives is linked to its hold only afterwards.
        if hold.agent == proposal.by and (proposal.id in hold.proposals or not state.has_seen(hold)):
            return True
    return False


def has_revisions_left(state: RunState, proposal: Proposal) -> bool:
    return count_revisions(state, proposal) < MAX_REVISIONS


def why_settled(proposal: Proposal) -> str:
    """Why a proposal needs no revision, whatever was requested; empty if it may."""
    if proposal.state in (*_ACCEPTED, ProposalState.WITHDRAWN, ProposalState.SUPERSEDED):
        return f"its proposal is {proposal.state.lower()}"
    if proposal.edited_by:
        return "a person has edited its proposal"
    choices = {ballot.choice for ballot in proposal.ballots_of_people}
    if proposal.terminal and Choice.REJECT in choices and Choice.REQUEST_CHANGES not in choices:
        return "a person has rejected its proposal"
    return ""
