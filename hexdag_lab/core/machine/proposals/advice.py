"""Who advises on a study's proposal: its reviewers, and its agents that wrote no part of it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code_review import code_change
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.studies.opening import evidence_now, openings
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.studies.reviewers import RULES
from hexdag_lab.core.votes.advice import Advice, Reviewer
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice

from .electorate import agents_of_study

MAX_ADVICE_LENGTH = 4000  #: characters


def with_reviews(state: RunState, proposal: Proposal, reviewers: Sequence[Reviewer]) -> Proposal:
    """Return a new proposal with the advice of the built-in reviewers. The others have to be asked."""
    evidence = evidence_now(state, proposal)
    assert evidence is not None
    change = code_change(state.versions[proposal.base - 1].dag, proposal.changeset)
    advice = []
    for reviewer in reviewers:
        if reviewer.seat is None and reviewer.name in RULES:
            ballot = RULES[reviewer.name](evidence, change)
            advice.append(Advice(reviewer.name, Choice(ballot.choice), ballot.reason, reviewer.trust))
    reviewing = tuple(reviewer for reviewer in reviewers if reviewer.seat is not None)
    return replace(proposal, advice=tuple(advice), reviewing=reviewing)


def reviewer_seats(state: RunState) -> dict[str, Seat]:
    """Return the reviewers of a run's studies that have a function, by the id under which they are called."""
    terms = [opening.opens for opening in openings(state).values() if opening.opens is not None]
    seats = [reviewer.seat for study in terms for reviewer in study.reviewers]
    return {seat.id: seat for seat in seats if seat is not None}


def record_review(step: Step, m: ms.Reviewed) -> None:
    """Record a reviewer's answer, unless it has answered before, or the proposal is decided."""
    proposal = step.state.proposals.get(m.proposal)
    reviewer = None if proposal is None else proposal.awaited_reviewers.get(m.agent)
    if reviewer is not None:
        advice = Advice(reviewer.name, m.choice, shortened(m.reason, MAX_ADVICE_LENGTH), reviewer.trust)
        step.emit(ev.AdviceGiven, proposal=m.proposal, advice=advice)


def may_advise(state: RunState, proposal: Proposal, name: str) -> bool:
    """Whether somebody is an agent of a proposal's study who has no vote, and wrote no part of it."""
    if proposal.evidence is None or proposal.electorate is None or name in proposal.evidence.authors:
        return False
    has_vote = any(seat.id == name for seat in proposal.electorate.seats)
    return not has_vote and name in agents_of_study(state, proposal)


def record_advice(step: Step, proposal: Proposal, ballot: Ballot) -> None:
    """Record the ballot of a study's agent as advice."""
    trust = float(step.state.seats[ballot.voter].weight)
    advice = Advice(ballot.voter, ballot.choice, shortened(ballot.reason, MAX_ADVICE_LENGTH), trust, is_member=True)
    if advice not in proposal.advice:
        step.emit(ev.AdviceGiven, proposal=proposal.id, advice=advice, ballot=ballot)
