"""What a fork does not take along, in words."""

from __future__ import annotations

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.state import RunState

MAX_NAMED = 5  #: proposals, and holds


def left_behind(state: RunState, fork: str) -> str:
    """Return a warning about the open changes and the holds of a state that was forked; empty if it has none."""
    proposals = [
        f"{proposal.id} by {proposal.proposer}" for proposal in state.open_proposals() if proposal.changes_graph
    ]
    holds = sorted({f"{hold.agent} below {hold.node}" if hold.node else hold.agent for hold in state.holds})
    parts = []
    if proposals:
        noun = "proposal" if len(proposals) == 1 else "proposals"
        parts.append(f"the open {noun} {listed(proposals, most=MAX_NAMED)}")
    if holds:
        noun = "hold" if len(holds) == 1 else "holds"
        parts.append(f"the {noun} of {listed(holds, most=MAX_NAMED)}")
    if not parts:
        return ""
    text = f"the fork {fork} leaves behind {', and '.join(parts)}, so its nodes do not wait for them"
    return f"{text}; to have their work in a fork, fork {state.run} once they have ended"


def inputs_without_effect(state: RunState, given: list[str], *, changed: list[str]) -> str:
    """Return the warning for a fork whose new inputs make no node run again."""
    if changed:
        why = f"no node gets {listed(sorted(changed), most=MAX_NAMED)}"
    else:
        why = f"{state.run} already has the same value for {listed(sorted(given), most=MAX_NAMED)}"
    return f"the new inputs make no node of this fork run again, because {why}"
