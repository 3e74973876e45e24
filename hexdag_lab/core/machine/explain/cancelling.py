"""What inboxes and cards say while the owner's proposal to cancel a run is open."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.steer import End

from .alert import Alert


def is_owners_cancel(state: RunState, proposal_id: str) -> bool:
    """Return whether an id is that of the owner's open proposal to end the run. Inboxes list it first."""
    proposal = state.proposals.get(proposal_id)
    if proposal is None or proposal.terminal:
        return False
    return isinstance(proposal.steers, End) and proposal.by == state.owner


def cancel_warning(state: RunState, proposal: Proposal) -> str:
    """Return what the card of an open call says of the owner's cancel; empty if there is nothing to say."""
    if proposal.call is None or proposal.terminal:
        return ""
    for proposal_id in state.open:
        if is_owners_cancel(state, proposal_id):
            return safe_line(f"{state.owner}, the owner, wants to cancel this run; decide that first ({proposal_id})")
    return ""


def cancel_alert(state: RunState, proposal: Proposal) -> Alert | None:
    warning = cancel_warning(state, proposal)
    if not warning:
        return None
    return Alert(kind="cancel", tone="warn", headline=f"{warning}.", details=["If you approve this call, it runs."])
