"""A lab's inbox: its proposals card by card, and those that one person can decide."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.machine.questions.questions import may_answer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.lab.question import QuestionHandle
from hexdag_lab.views.model.due_votes import is_due
from hexdag_lab.views.model.tool_calls import card_key


class OwnDecisions:
    """Tells what waits for a viewer. Without a viewer, as on a screen that all share, that is everything."""

    def __init__(self, viewer: str) -> None:
        self._viewer = viewer
        self._known: dict[str, tuple[object, bool]] = {}  # each answer takes a tally, and thousands may wait

    def among(self, inbox: Iterable[ProposalHandle | QuestionHandle]) -> set[str]:
        """Return the ids of the viewer's proposals and questions."""
        self._known = {handle.id: self._answer(handle.run_state, handle.id) for handle in inbox}
        return {id_ for id_, (_, is_own) in self._known.items() if is_own or not self._viewer}

    def _answer(self, state: RunState, id_: str) -> tuple[object, bool]:
        """Return what the answer depends on, and the answer."""
        proposal = state.proposals.get(id_)
        if proposal is None:
            return None, id_ in state.questions and self._viewer in may_answer(state, state.questions[id_])
        basis = (proposal, state.policy_for(proposal), state.seats)
        known = self._known.get(id_)
        if known is not None and known[0] == basis:
            return known
        return basis, is_due(state, proposal, self._viewer)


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
