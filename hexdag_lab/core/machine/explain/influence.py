"""What one person's vote can do to a proposal. The policy is asked, so this holds for any policy."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product
from typing import Literal

from hexdag_lab.core.machine.proposals.apply_proposal import deciders
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import deadline_of, opinion_of
from hexdag_lab.core.votes.policy import Verdict

from .needed import needed_for

Influence = Literal["decides", "counts", "advice"]
MAX_OTHERS = 3  #: voters whose answers are tried in each combination
_ANSWERS = (None, Choice.APPROVE, Choice.REJECT, Choice.ABSTAIN, Choice.ABSENT)


def may_decide(state: RunState, proposal: Proposal, viewer: str) -> bool:
    """Return whether an open proposal waits for this person's yes, or would be settled by their vote alone."""
    electorate = proposal.electorate
    if electorate is None or proposal.state is not ProposalState.OPEN or not may_vote(state, proposal, viewer):
        return False
    if viewer in needed_for(state, proposal, viewer).names:
        return True
    policy = state.policy_for(proposal)
    if viewer in proposal.cast() or proposal.sealed_to(viewer, policy):
        return False
    for choice in (Choice.APPROVE, Choice.REJECT):  # a veto is needed for no yes
        ballots = proposal.cast() | {viewer: Ballot(choice, voter=viewer, at=state.at)}
        if opinion_of(policy, ballots, electorate, state.at).verdict in (Verdict.YES, Verdict.NO):
            return True
    return False


def influence_of(state: RunState, proposal: Proposal, voter: str) -> Influence:
    """Return "decides" if their yes would approve it now, and "advice" if the others decide whatever they say."""
    electorate = proposal.electorate
    assert electorate is not None
    policy = state.policy_for(proposal)
    if proposal.sealed_to(voter, policy):  # the answer would reveal the ballots
        return "counts"

    def verdict(choices: Mapping[str, Choice | None], at: float) -> Verdict:
        ballots = {name: Ballot(choice, voter=name, at=at) for name, choice in choices.items() if choice}
        return opinion_of(policy, proposal.cast() | ballots, electorate, at).verdict

    if verdict({voter: Choice.APPROVE}, state.at) is Verdict.YES:
        return "decides"
    others = needed_for(state, proposal, voter).names
    if voter in others or not 0 < len(others) <= MAX_OTHERS:
        return "counts"
    moments = {state.at, deadline_of(policy, electorate) or state.at}
    for at, answers in product(moments, product(_ANSWERS, repeat=len(others))):
        choices = dict(zip(others, answers, strict=True))
        if verdict(choices | {voter: Choice.APPROVE}, at) is not verdict(choices | {voter: Choice.REJECT}, at):
            return "counts"
    return "advice"


def deciders_without_advisers(state: RunState, proposal: Proposal) -> str:
    """Return the names after "applied by". Agents are left out if their objection would not have stopped it."""
    everyone = deciders(proposal)
    electorate = proposal.electorate
    if proposal.state is not ProposalState.APPLIED or electorate is None:
        return everyone
    approvers = [ballot.voter for ballot in proposal.ballots if ballot.choice is Choice.APPROVE]
    people = [ballot.voter for ballot in proposal.ballots_of_people if ballot.choice is Choice.APPROVE]
    agents = set(approvers).difference(people)
    if not people or not agents or everyone != ", ".join(approvers):
        return everyone
    at = proposal.decided_at or state.at
    objections = {name: Ballot(Choice.REJECT, voter=name, at=at) for name in agents}
    opinion = opinion_of(state.policy_for(proposal), proposal.cast() | objections, electorate, at)
    return ", ".join(people) if opinion.verdict is Verdict.YES else everyone
