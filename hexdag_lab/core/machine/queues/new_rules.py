"""Hands the open votes of a queue to those who decide under its new rules.

A request keeps its id, so links and handles stay good. Its ballots do not count again: some were only advice.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.proposals.apply_proposal import MOVED, end, missing_votes
from hexdag_lab.core.machine.proposals.kinds import rules_for
from hexdag_lab.core.machine.proposals.proposals import settle
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState


def hand_over_votes(step: Step) -> None:
    """Call this after a decision that has changed the rules. A vote that it settles may change them once more."""
    handled = 0
    while handled < len(step.state.earlier_rules):
        handled = len(step.state.earlier_rules)
        for id_ in [proposal.id for proposal in step.state.open_proposals()]:
            if _has_other_rules(step.state, step.state.proposals[id_]):
                _hand_over(step, step.state.proposals[id_])


def _has_other_rules(state: RunState, proposal: Proposal) -> bool:
    if proposal.state is not ProposalState.OPEN:
        return False
    then = state.rules_under(proposal)
    if proposal.call is not None:
        return then.tool_policy != state.tool_policy
    if proposal.new_rules is not None:  # those who decide calls have a say in it
        return then != state.rules
    if then.policy != state.policy:
        return True
    assert proposal.electorate is not None
    return rules_for(proposal).electorate(state).risky != proposal.electorate.risky  # the catalog sets the risk


def _hand_over(step: Step, proposal: Proposal) -> None:
    old = proposal.electorate
    assert old is not None
    kind = rules_for(proposal)
    if proposal.new_rules is not None and kind.check(step.state) is None:
        end(step, ev.ProposalSuperseded, proposal.id, "already applied", MOVED)
        return
    # A deadline starts again, or the new deciders might get no time at all.
    electorate = replace(kind.electorate(step.state), opened_at=step.at, wakes=old.wakes)
    if old.needs_person and not electorate.needs_person:  # new rules are no way around a spot check
        electorate = replace(electorate, needs_person=old.needs_person, is_trusted=False)
    step.emit(ev.VoteHandedOver, proposal=proposal.id, electorate=electorate)
    settle(step, proposal.id)
    step.effects += missing_votes(step.state.proposals[proposal.id])
