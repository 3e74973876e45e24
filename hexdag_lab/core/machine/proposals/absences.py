"""Whether a proposal has failed only because voters were absent. Its agent may then make it again."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import OBJECTIONS, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Verdict

MAX_REPEATS = 3  #: of one change; without a limit, an agent could ask for ever while a voter is down


def failed_for_absence(state: RunState, proposal: Proposal) -> bool:
    """Whether nobody opposed a rejected proposal, and the yes of its absent voters would have kept it alive."""
    if proposal.state is not ProposalState.REJECTED or proposal.electorate is None:
        return False
    absent = [ballot for ballot in proposal.ballots if ballot.choice is Choice.ABSENT]
    if not absent or any(ballot.choice in OBJECTIONS for ballot in proposal.ballots):
        return False
    ballots = proposal.cast() | {ballot.voter: replace(ballot, choice=Choice.APPROVE) for ballot in absent}
    opinion = opinion_of(state.policy_for(proposal), ballots, proposal.electorate, proposal.electorate.opened_at)
    return opinion.verdict is not Verdict.NO
