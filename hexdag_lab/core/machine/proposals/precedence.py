"""Which of two proposals wins if they conflict, and are due at the same moment."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal


def winner(state: RunState, first: Proposal, due: Sequence[Proposal]) -> Proposal:
    """Return the proposal to apply next: `first`, unless that would make a stronger one conflict.

    Proposals that do not conflict keep their order."""
    for other in sorted(due, key=lambda proposal: _strength(state, proposal), reverse=True):
        if _strength(state, other) > _strength(state, first) and _excludes(state, first, other):
            return winner(state, other, due)
    return first


def _strength(state: RunState, proposal: Proposal) -> tuple[bool, int]:
    """A person's proposal wins over an agent's, and then the higher priority."""
    seat = state.seats.get(proposal.by)
    return seat is not None and seat.human, proposal.priority


def _excludes(state: RunState, first: Proposal, second: Proposal) -> bool:
    if not (first.changes_graph and second.changes_graph):
        return False
    rebased = first.changeset.rebase(state.dag)
    if isinstance(rebased, Conflict) or rebased.target is None:
        return False
    return isinstance(second.changeset.rebase(rebased.target), Conflict)
