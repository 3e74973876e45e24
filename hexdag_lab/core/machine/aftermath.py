"""What the end of one proposal means for the others: they are rebased, resume their vote, or end too.

All of this happens in the same step as that end. So nobody votes on a proposal that can never apply, and nodes that are
held for an agent do not start before that agent is asked to try again.
"""

from __future__ import annotations

from hexdag_lab.core.proposals.proposal import Proposal

from . import events as ev
from .discussion import turns
from .proposals import answers
from .proposals.apply_proposal import MOVED, end, rebase_proposal
from .proposals.proposals import settle
from .step import Step

_ENDS = (
    ev.ProposalApplied,
    ev.ProposalConflicted,
    ev.ProposalExpired,
    ev.ProposalRejected,
    ev.ProposalSuperseded,
    ev.ProposalWithdrawn,
)


def follow_proposals(step: Step) -> None:
    """Update the other proposals after this step has made a new version, or has revised or ended a proposal."""
    for event in step.events:  # the events that this loop emits are visited too
        if isinstance(event, ev.VersionCommitted):
            # Two agents' plans for the same task are alternatives, so the one that is applied ends the others.
            turns.end_rivals(step, event.proposal)
            follow_answers(step)  # first, because an answer must not be rebased on another question
            _rebase_open_changes(step)
        elif isinstance(event, ev.ProposalRevised):
            # Ask the policy at once, because it may need no new ballot, for example if the owner is the proposer.
            settle(step, event.proposal)
        elif isinstance(event, _ENDS):
            proposal = step.state.proposals[event.proposal]
            _end_suspension(step, edit=proposal)  # does nothing unless it was a person's edit of another proposal
            # An agent may try again if its proposal has ended in a conflict, or has failed a check after the vote.
            turns.ask_again(step, proposal)


def follow_answers(step: Step) -> None:
    """Bring the open answers and memos up to date with their nodes."""
    if any(seat.runs for seat in step.state.seats.values()):
        answers.follow_nodes(step)


def _rebase_open_changes(step: Step) -> None:
    """Rebase each open change of the graph on the latest version. A change that conflicts with it ends."""
    for id_ in step.state.open:
        proposal = step.state.proposals[id_]
        if proposal.changes_graph and not proposal.terminal and not step.state.is_suspended(proposal):
            rebase_proposal(step, proposal, MOVED)


def _end_suspension(step: Step, edit: Proposal) -> None:
    """Supersede or resume the original proposal after a person's edit of it has ended.

    The vote on the original is suspended while an edit is open. If the graph now has the edit, the original ends.
    Otherwise its vote goes on, on the latest version, unless another edit still suspends it.
    """
    original = step.state.proposals.get(edit.edits)  # None if the ended proposal is no edit
    if original is None or original.terminal:
        return
    if step.state.has_prevailed(edit.id):
        why = f"{edit.by} has edited it, and {edit.id} takes its place"
        end(step, ev.ProposalSuperseded, original.id, why, edit.by, other=edit.id)
    elif not step.state.is_suspended(original):
        rebase_proposal(step, original, MOVED)  # the graph may have moved on meanwhile
        settle(step, original.id)  # the ballots so far may already decide it
