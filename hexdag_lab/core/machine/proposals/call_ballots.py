"""The two ballots that only the call of a tool takes: a yes with corrected arguments, and "it was done"."""

from __future__ import annotations

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.corrections import why_unfit
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.tool_call import takes_no_arguments
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Ballots, Verdict

from .apply_proposal import end

_AS_IT_IS = "approve or reject the call as it is"


def why_invalid(state: RunState, proposal: Proposal, m: ms.CastBallot) -> Refused | None:
    """Return why such a ballot may not count; None if it may, or is an ordinary one."""
    if m.arguments and m.choice is not Choice.APPROVE:
        text = f"new arguments only go with an approval, but this vote is {m.choice}"
        return Refused(text, rule="bad-arguments", fix='vote "approve", or leave them out')
    if m.for_all and m.choice is not Choice.WAS_DONE:
        return Refused('only "it was done" can be said for all calls', rule="for-all", fix="vote on each call")
    if m.arguments:
        refused = why_not_editable(state, proposal, m.by)
        if refused or proposal.call is None:
            return refused
        return why_unfit(proposal.call, m.arguments)
    if m.for_all:
        return why_not_for_all(state, proposal, m.by)
    return _why_not_done(proposal) if m.choice is Choice.WAS_DONE else None


def why_not_editable(state: RunState, proposal: Proposal, voter: str) -> Refused | None:
    """Return why a voter cannot correct the arguments of an open proposal; None if they can."""
    call = proposal.call
    if call is None:
        return takes_no_arguments(proposal.id)
    if voter not in state.seats or not state.seats[voter].human:
        return NotAllowed("only a person may edit a call", rule="person", fix=_AS_IT_IS)
    if not _decides_alone(state, proposal, voter, Choice.APPROVE, Verdict.YES):
        text = f"{voter} cannot edit {proposal.id}, because their yes alone does not decide it"
        return NotAllowed(text, rule="not-decider", fix=f"ask for changes, or {_AS_IT_IS}")
    if not call.editable:
        return Refused(f"{proposal.id} has no plain argument that can be edited", rule="not-editable", fix=_AS_IT_IS)
    if not (call.tells_model or call.has_edited):
        text = f"this call of {call.name} cannot be edited, because its caller would not learn of the change"
        fix = "let the tool make its result with hx.tool(edited=lambda result, arguments: …)"
        return Refused(text, rule="needs-edited", fix=fix)
    return None


def why_not_for_all(state: RunState, proposal: Proposal, voter: str) -> Refused | None:
    """Return why a voter cannot say "it was done" for all calls like an open one; None if they can."""
    refused = _why_not_done(proposal)
    if refused or _decides_alone(state, proposal, voter, Choice.WAS_DONE, Verdict.NO):
        return refused
    text = f"{voter} cannot answer for all calls, because their vote alone does not decide them"
    return NotAllowed(text, rule="not-decider", fix="vote on each call")


def _why_not_done(proposal: Proposal) -> Refused | None:
    if proposal.call is not None and proposal.call.earlier is not None:
        return None
    text = f'"it was done" gives a call the result of an earlier call of its tool, and {proposal.id} has none'
    return Refused(text, rule="not-done", fix="approve or reject it")


def _decides_alone(state: RunState, proposal: Proposal, voter: str, choice: Choice, verdict: Verdict) -> bool:
    """Whether the voter's `choice` gives `verdict` both alone and with the other ballots, which may only hinder."""
    # The others have voted on the call as it was shown.
    own = {voter: Ballot(choice, voter=voter, at=state.at)}
    return all(_verdict(state, proposal, ballots) is verdict for ballots in (own, proposal.cast() | own))


def _verdict(state: RunState, proposal: Proposal, ballots: Ballots) -> Verdict:
    electorate = proposal.electorate
    assert electorate is not None
    return opinion_of(state.policy_for(proposal), ballots, electorate, electorate.opened_at).verdict


def settle_as_done(step: Step, m: ms.CastBallot) -> None:
    """End a vote if "it was done" decides it. The call does not run, so it decides where a no would."""
    proposal = step.state.proposals[m.proposal]
    if _verdict(step.state, proposal, proposal.cast()) is not Verdict.NO:
        return
    why = f"{m.by} says that it was done"
    end(step, ev.ProposalSuperseded, proposal.id, why, m.by)
    for other in step.state.open_proposals() if m.for_all else ():
        if _is_covered(step.state, other, proposal, m.by):
            end(step, ev.ProposalSuperseded, other.id, f"{why}, with the vote on {m.proposal}", m.by, other=m.proposal)


def _is_covered(state: RunState, other: Proposal, answered: Proposal, voter: str) -> bool:
    call = other.call
    assert answered.call is not None
    if call is None or (call.node, call.name) != (answered.call.node, answered.call.name):
        return False
    return call.earlier is not None and call.earlier.is_reworded and why_not_for_all(state, other, voter) is None
