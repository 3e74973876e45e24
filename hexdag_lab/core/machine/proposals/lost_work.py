"""Finds the changes that were approved and have never come, so that no run succeeds without them in silence."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.renaming import renamed
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState

from .generated_names import free_names
from .lineage import forerunners, is_refused_by_person

_FAILED = (ProposalState.CONFLICTED, ProposalState.REJECTED, ProposalState.EXPIRED)


def lost_proposals(state: RunState) -> list[Proposal]:
    """Return the approved changes that have failed, and that nobody has made up for, or is working on."""
    approved = (state.proposals[id_] for id_ in state.unapplied)
    failed = [proposal for proposal in approved if proposal.state in _FAILED and _is_recent(state, proposal)]
    lost = [proposal for proposal in failed if not _is_dealt_with(state, proposal) and not _has_come(state, proposal)]
    replaced = {earlier.id for proposal in lost for earlier in forerunners(state, proposal)}
    return [proposal for proposal in lost if proposal.id not in replaced]


def _is_recent(state: RunState, proposal: Proposal) -> bool:
    """A queue never ends, so it names a loss only until its next version."""
    return state.queue is None or state.versions[-1].at <= (proposal.decided_at or 0.0)


def _is_dealt_with(state: RunState, proposal: Proposal) -> bool:
    """Whether a revision is under way or was applied, or people have decided against the work after all."""
    if proposal.state is ProposalState.REJECTED and proposal.broken is None and is_refused_by_person(proposal):
        return True
    if state.discussion.is_revising([proposal.id]):
        return True
    later = (other for other in state.proposals.values() if proposal.id in (other.in_reply_to, other.renews))
    return any(other.state not in _FAILED or _is_dealt_with(state, other) for other in later)


def _has_come(state: RunState, proposal: Proposal) -> bool:
    """Whether later proposals have brought the same work, or have decided about the same nodes again."""
    change = proposal.changeset
    later_versions = [version for version in state.versions if version.at >= (proposal.decided_at or 0.0)]
    later = [state.proposals[version.proposal] for version in later_versions if version.proposal]
    later = [other for other in later if other.at >= (proposal.decided_at or 0.0) and other.id != proposal.other]
    given_names = set(change.touches).difference(change.intent.generated.values())
    if given_names == set(change.touches) and change.touches:
        for other in later:
            is_entitled = other.by == proposal.by or _is_by_person(state, other)
            if is_entitled and given_names.issubset(other.changeset.touches):
                return True
    # Any twin in the graph will do, whoever has added it.
    anybodys = replace(proposal, by="", changeset=change.with_intent(is_requested=False))
    rebased = renamed(change, free_names(state, anybodys)).rebase(state.dag)
    return not isinstance(rebased, Conflict) and rebased.empty


def _is_by_person(state: RunState, proposal: Proposal) -> bool:
    seat = state.seats.get(proposal.by)
    return seat is not None and seat.human
