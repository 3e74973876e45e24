"""The test of a proposal as agents get it: as the basis of a vote, and as a review for its proposer."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.machine.queues.watches import cases_gone_wrong
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState, Request

from .results import summary_of, test_of

REVIEWER = "the test"


def ended_test(state: RunState, proposal: str) -> CasesSummary | None:
    """Return what a proposal's test has found; None unless it has ended, and still holds."""
    test = test_of(state, proposal)
    summary = summary_of(state, proposal)
    if test is None or summary is None or test.is_running or summary.is_outdated:
        return None
    return summary


def without_agents_votes(state: RunState, id_: str) -> RunState:
    """Take back what agents have said before a test ended, so that they are asked again. People's votes stay."""
    proposal = state.proposals[id_]
    if proposal.state is not ProposalState.OPEN or proposal.electorate is None or ended_test(state, id_) is None:
        return state
    people = {seat.id for seat in proposal.electorate.seats if seat.human}
    kept = tuple(ballot for ballot in proposal.ballots if ballot.voter in people)
    voided = tuple(ballot.voter for ballot in proposal.ballots if ballot.present and ballot not in kept)
    proposal = replace(proposal, ballots=kept, voided=proposal.voided + voided, tests_ended=proposal.tests_ended + 1)
    return state._replace(proposals=state.proposals.set(id_, proposal))


def requests_for(state: RunState, proposal: Proposal) -> tuple[Request, ...]:
    """Return the voters' requests for changes, and the test's if it has found a flaw. An outage is not a flaw."""
    test = ended_test(state, proposal.id)
    if test is None:
        return proposal.requests
    if test.still_bad or test.broken or test.unused_tools or test.verdict == "worse":
        return (*proposal.requests, Request(REVIEWER, test.headline, ()))
    return proposal.requests


def cases_shown_to(state: RunState, agent: str) -> tuple[str, ...]:
    """Return the cases that an agent may have fitted its next proposal to, which therefore prove nothing about it."""
    if state.queue is None or state.seats[agent].human:
        return ()
    keys = {*state.queue.ratings, *cases_gone_wrong(state)}
    for outcome in state.queue.outcomes.values():
        keys.update(outcome.wrong_cases if outcome.verdict == "worse" else ())
    for proposal in state.proposals.values():
        if proposal.by == agent:
            keys.update(proposal.shown_cases)
        if proposal.changes_graph and (test := summary_of(state, proposal.id)) is not None:
            keys.update(test.broken)  # also as a voter
    return tuple(sorted(keys))
