"""The proposals of a lab's inbox, card by card."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.lab.question import QuestionHandle
from hexdag_lab.views.model.tool_calls import card_key


def inbox_groups(inbox: Iterable[ProposalHandle | QuestionHandle]) -> dict[str, tuple[RunState, list[Proposal]]]:
    """Return the proposals of each card with their run, by the id of the first. Calls of one tool share a card."""
    groups: dict[str, tuple[RunState, list[Proposal]]] = {}
    for handle in inbox:
        state = handle.run_state
        proposal = state.proposals.get(handle.id)
        if proposal is not None and not proposal.terminal:  # it may have been decided since
            _, group = groups.setdefault(card_key(state, proposal), (state, []))
            group.append(proposal)
    return {group[0].id: (state, group) for state, group in groups.values()}
