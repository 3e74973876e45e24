"""Whom the screens call to a vote. People are not called while the agents that are being asked can decide it."""

from __future__ import annotations

from hexdag_lab.core.machine.explain.influence import may_decide
from hexdag_lab.core.machine.explain.needed import Needed, needed_for
from hexdag_lab.core.machine.proposals.apply_proposal import missing_votes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal


def awaited(state: RunState, proposal: Proposal, viewer: str) -> Needed:
    """Return the agents that are being asked if their yes would be enough, and otherwise all missing voters."""
    return _deciding_agents(state, proposal, viewer) or needed_for(state, proposal, viewer)


def is_due(state: RunState, proposal: Proposal, viewer: str) -> bool:
    """Return whether a proposal counts among the decisions that wait for the viewer."""
    if agents := _deciding_agents(state, proposal, viewer):
        return viewer in agents.names
    return may_decide(state, proposal, viewer)


def _deciding_agents(state: RunState, proposal: Proposal, viewer: str) -> Needed | None:
    asked_agents = {ask.agent for ask in missing_votes(proposal)}
    if not asked_agents:  # spares the tally, since thousands of calls may wait
        return None
    missing, passes = needed_for(state, proposal, viewer)
    agents = tuple(name for name in missing if name in asked_agents)
    # A sealed vote has no `passes`, because the answer would reveal its ballots.
    if agents and passes is not None and passes(agents):
        return Needed(agents, passes)
    return None
