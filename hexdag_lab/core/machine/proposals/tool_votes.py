"""Puts a call of a tool to the vote. It may run once its proposal is APPLIED, and after no other end."""

from __future__ import annotations

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.tool_call import ProposedCall, call_id
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import HumanApproval, OwnerDecides
from hexdag_lab.core.votes.policies.presets import pair, solo

from .apply_proposal import MOVED
from .proposals import open_vote


def open_tool_vote(step: Step, call: ProposedCall) -> str:
    """Open the vote on a call, and return the id of its proposal."""
    proposal = proposal_for(step, call)
    open_vote(step, proposal)
    return proposal.id


def proposal_for(step: Step, call: ProposedCall) -> Proposal:
    """Builds the proposal that asks to approve a tool call, under the next free id. It changes no graph."""
    state = step.state
    number = state.tools.opened + 1
    while (id_ := call_id(state.run, number)) in state.proposals:
        number += 1
    return Proposal(
        id=id_,
        by=MOVED,
        changeset=Changeset(state.dag.digest),
        base=state.version,
        at=step.at,
        checked=state.version,
        notebook="",
        node=call.node,
        call=call,
    )


def set_tool_policy(step: Step, m: ms.SetToolPolicy) -> None:
    """Let the owner share a decision that they can take alone, or take it back. No stricter vote can be dropped so."""
    state = step.state
    by_one_person = (OwnerDecides(), HumanApproval(), solo(), pair())
    may_change = m.by == state.owner and state.tool_policy in by_one_person and m.tool_policy in by_one_person
    # Once a queue's rules have been voted on, a cell that runs again must not bring its own back.
    is_voted_on = state.queue is not None and bool(state.earlier_rules)
    if may_change and not is_voted_on and not state.finished and m.tool_policy != state.tool_policy:
        step.emit(ev.ToolPolicySet, tool_policy=m.tool_policy, by=m.by)
    step.reply(step.state.tool_policy == m.tool_policy)


def approvers(proposal: Proposal) -> tuple[str, ...]:
    """Return the voters who have said yes. Under `EarnedTrust`, agents only advise on what a person decides."""
    if proposal.correction is not None:  # the others have approved other arguments
        return (proposal.correction.by,)
    ballots = proposal.ballots
    if proposal.electorate is not None and proposal.electorate.credit_key:
        ballots = proposal.ballots_of_people or ballots
    return tuple(ballot.voter for ballot in ballots if ballot.choice is Choice.APPROVE)


def objections_to(proposal: Proposal) -> list[Ballot]:
    """Return the ballots against a call, without those that came after the decision."""
    objections = []
    for ballot in proposal.ballots:
        is_late = proposal.decided_at is not None and ballot.at > proposal.decided_at
        if ballot.present and not is_late and ballot.choice in _OBJECTIONS:
            objections.append(ballot)
    return objections


def describe_objections(proposal: Proposal) -> str:
    """Return "dana said no: ask for a photo first"; empty if nobody has objected."""
    reasons = []
    for ballot in objections_to(proposal):
        objection = f"{ballot.voter} {_OBJECTIONS[ballot.choice]}"
        reasons.append(f"{objection}: {ballot.reason}" if ballot.reason else objection)
    return "; ".join(reasons)


def rejection_text(proposal: Proposal) -> str:
    """Return what the model is told instead of the tool's result, with the voters' reasons."""
    outcome = "did not run"
    if proposal.call is not None and proposal.call.repeat is not None and proposal.call.repeat.is_done:
        outcome = "did not run again. It has run before, and that was not undone"
    return f"This call was rejected, and {outcome}. {describe_objections(proposal) or proposal.why}"


_OBJECTIONS = {Choice.REJECT: "said no", Choice.REQUEST_CHANGES: "asks for changes"}
