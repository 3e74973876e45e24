"""The result that belongs to an agent's answer, as screens may show it."""

from __future__ import annotations

from hexdag_lab.core.machine.explain.answers import proposed_answer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.serialization.preview import NONE, Preview

from .run_view import Read, preview

NO_RESULT = "An input has changed since it was written, so its code runs after a yes."


def proposed_result(state: RunState, proposal: Proposal, read: Read) -> Preview:
    """Return the preview of the result that came with an answer. Its kind is "none" if there is nothing to show."""
    answer = proposed_answer(state, proposal)
    if answer is None or answer.is_hidden:
        return NONE
    trial = state.trials.get(proposal.id)
    tried = None if trial is None else trial.nodes.get(answer.node)
    if tried is None:
        return NONE if proposal.terminal else Preview("none", NO_RESULT)
    return preview(read, answer.node, tried)
