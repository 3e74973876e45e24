"""What warnings and a run's header say of notes that were rejected or have expired."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.proposals import apply_proposal
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import OBJECTIONS

from .notes import excerpt

_LOST = (ProposalState.REJECTED, ProposalState.EXPIRED)


def lost_note_warnings(state: RunState) -> list[str]:
    """Return a sentence for each lost note, unless its node has got the same words since."""
    sentences = []
    for proposal, node in _lost_notes(state):
        later_texts = {text for later in _later_notes(state, proposal, node) for text in _texts(later, node)}
        if not later_texts.issuperset(_texts(proposal, node)):
            sentences.append(_describe(state, proposal, node))
    return sentences


def lost_notes_in_header(state: RunState) -> list[str]:
    """Return a sentence for each lost note whose node has got no other since, the latest first."""
    lost_notes = [(proposal, node) for proposal, node in _lost_notes(state) if not _later_notes(state, proposal, node)]
    return [_describe(state, proposal, node) for proposal, node in reversed(lost_notes)]


def _lost_notes(state: RunState) -> Iterator[tuple[Proposal, str]]:
    if state.queue is not None:  # it takes no notes, and may have very many proposals
        return
    # A note that was approved before it failed is `unapplied`, and is reported as lost work.
    failed = [proposal for proposal in state.proposals.values() if proposal.changeset.notes and proposal.state in _LOST]
    for proposal in sorted(failed, key=lambda proposal: proposal.at):
        if proposal.id not in state.unapplied:
            yield from ((proposal, node) for node in proposal.changeset.noted if node in state.dag)


def _later_notes(state: RunState, lost: Proposal, node: str) -> list[Proposal]:
    """Return the proposals that have given a node a note since `lost` has ended."""
    versions = (version for version in state.versions[lost.base :] if version.at >= (lost.decided_at or lost.at))
    applied = (state.proposals[version.proposal] for version in versions if version.proposal)
    return [proposal for proposal in applied if node in proposal.changeset.noted]


def _texts(proposal: Proposal, node: str) -> list[str]:
    return [note.text for note in proposal.changeset.notes[node].added]


def _describe(state: RunState, proposal: Proposal, node: str) -> str:
    subject = f"the note of {proposal.proposer} for {node}, {excerpt(' '.join(_texts(proposal, node)))},"
    again = f"send it again with run.steer({node!r}, …)"
    objections = [ballot for ballot in proposal.ballots if ballot.choice in OBJECTIONS]
    why, check = apply_proposal.why_and_check(proposal)
    if proposal.state is ProposalState.EXPIRED:
        outcome = f"has expired ({proposal.id}); if you need it, {again}"
    elif check is not None:
        outcome = f"was rejected ({proposal.id}): {why}; {check.fix}"
    elif objections:
        objectors = listed([ballot.voter for ballot in objections])
        reason = next((f": {excerpt(ballot.reason)}" for ballot in objections if ballot.reason), "")
        outcome = f"was rejected by {objectors} ({proposal.id}){reason}; if you need it, {again}"
    else:
        outcome = f"was rejected ({proposal.id}), because the policy was not met: {why}"
        for reader in state.readers_of_note(proposal):
            outcome += f". {reader.id} has no vote on a note for its own node"
    return safe_line(f"{subject} {outcome}")
