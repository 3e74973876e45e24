"""Alerts on what an agent's plan would let a model read, or do without a vote."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.tasks import taker_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from .alert import Alert

MAX_NAMED = 5  #: nodes or tools in a sentence


def hidden_result_alert(state: RunState, proposal: Proposal) -> Alert | None:
    if proposal.terminal or proposal.electorate is None or not proposal.electorate.exposed:
        return None
    names = listed(proposal.electorate.exposed, most=MAX_NAMED)
    headline = safe_line(f"A language model would get the result of {names}, despite preview=False.")
    details = ["That sends it to the model's server, and the model's answer may show it."]
    return Alert(kind="hidden", tone="warn", headline=headline, details=details)


def unasked_action_alert(state: RunState, proposal: Proposal) -> Alert | None:
    """Name the takers of an agent's tasks whose tools have a function as `approve=`. Such a plan needs no person."""
    proposer = state.seats.get(proposal.by)
    if proposal.terminal or (proposer is not None and proposer.human):
        return None
    names = {taker_of(spec) for spec in proposal.changeset.new_specs.values()}
    takers = [seat for name, seat in sorted(state.seats.items()) if name in names and seat.conditional_tools]
    if not takers:
        return None
    headline = safe_line(f"{listed([seat.id for seat in takers], most=MAX_NAMED)} can act without a vote.")
    details = [
        safe_line(f"A call of {tool} by {seat.id} is put to the vote only if its approve= function says so.")
        for seat in takers
        for tool in seat.conditional_tools
    ]
    return Alert(kind="unasked", tone="warn", headline=headline, details=details[:MAX_NAMED])
