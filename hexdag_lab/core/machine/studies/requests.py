"""Requests for changes to a study's proposal: how the run passes them on, and what the study answers.

The proposal stays open. A person's request opens the study again, and the study's next proposal replaces this one.
"""

from __future__ import annotations

from math import ceil

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.evidence.digits import rounded_pair
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.studies.terms import RevisionRequest, StudyExtension, StudyTerms, parent_of
from hexdag_lab.core.votes.ballot import Choice

from .evolve_studies import study_of
from .opening import extend_study, extension_checks, extensions_of
from .state import StudyState

FEWEST_EXPERIMENTS = 10  #: that a study has left after a request
LEAST_TIME = 600  #: seconds that it has left, so that a person or a model has time to answer


def proposals_of(state: RunState, study: str) -> list[Proposal]:
    """Return the proposals that a study has made to its run, the latest last."""
    own = [p for p in state.proposals.values() if p.evidence is not None and p.evidence.study == study]
    return sorted(own, key=lambda p: (p.at, len(p.id), p.id))


def requests_of_people(proposal: Proposal) -> tuple[RevisionRequest, ...]:
    """Return the requests that reopen a study. An agent's do not, or two agents could keep it going for ever."""
    seats = () if proposal.electorate is None else proposal.electorate.seats
    people = {seat.id for seat in seats if seat.human}
    ballots = [b for b in proposal.ballots if b.choice is Choice.REQUEST_CHANGES and b.voter in people]
    ballots.sort(key=lambda ballot: ballot.at)
    return tuple(RevisionRequest(proposal.id, b.voter, b.reason, b.nodes, b.at) for b in ballots)


def inform_study(step: Step, id_: str) -> None:
    """Tell a study that its proposal is decided, or that changes are requested. Other proposals are ignored."""
    proposal = step.state.proposals[id_]
    if proposal.evidence is None:
        return
    study = proposal.evidence.study
    if proposal.state in (ProposalState.APPLIED, ProposalState.REJECTED):
        step.act(ef.Send(study, ms.FindingDecided(step.at, id_, proposal.state is ProposalState.APPLIED)))
    elif proposal.state is ProposalState.OPEN and proposal.requests and not proposal.answer:
        _pass_on_requests(step, proposal, study)


def _pass_on_requests(step: Step, proposal: Proposal, study: str) -> None:
    """Sends people's requests for changes to the study that made the proposal, or answers why it cannot revise it."""
    requests = requests_of_people(proposal)
    (baseline,) = extension_checks(step.state, StudyExtension(study))
    if not baseline.ok:
        answer = f"study {study} cannot revise it, because {baseline.message}; {baseline.fix}"
        step.emit(ev.RequestAnswered, proposal=proposal.id, answer=answer)
    elif not requests:
        answer = f"only the request of a person reopens study {study}"
        step.emit(ev.RequestAnswered, proposal=proposal.id, answer=answer)
    else:
        step.act(ef.Send(study, ms.ReviseFinding(step.at, requests, tuple(step.state.seats.values()))))


def catch_up(step: Step, m: ms.CatchUpStudy) -> None:
    """Repeat what a study may have missed while no controller had loaded it. It ignores what it knows already."""
    applied = [p for p in extensions_of(step.state, m.study) if p.state is ProposalState.APPLIED]
    for proposal in applied:
        extend_study(step, proposal)
    for proposal in proposals_of(step.state, m.study):
        was_extended_since = any(extension.approved > proposal.approved > 0 for extension in applied)
        if not was_extended_since:
            inform_study(step, proposal.id)
    step.reply(True)


def record_answer(step: Step, m: ms.AnswerRequest) -> None:
    """Record a study's answer on its proposal, if that still waits."""
    proposal = step.state.proposals.get(m.proposal)
    if proposal is not None and not proposal.terminal and proposal.answer != m.answer:
        step.emit(ev.RequestAnswered, proposal=m.proposal, answer=m.answer)


def room_to_answer(study: StudyState, at: float) -> StudyExtension:
    """Return what a request adds to a study's limits: only what it lacks for ten experiments."""
    experiments_left = study.terms.experiments - study.used
    seconds_left = study.deadline - at if study.ended_at is None else max(0.0, study.deadline - study.ended_at)
    slowest = max(record.seconds for record in study.experiments.values())
    seconds_needed = max(LEAST_TIME, 2 * FEWEST_EXPERIMENTS * slowest)
    return StudyExtension(
        study.terms.id,
        experiments=max(0, FEWEST_EXPERIMENTS - experiments_left),
        seconds=float(max(0, ceil(seconds_needed - seconds_left))),
    )


def how_to_propose(terms: StudyTerms, experiment: str) -> str:
    """Return the call that proposes an experiment; for the study of a file, the command."""
    return terms.subject.how_to_propose(parent_of(terms.id), experiment)


def cannot_read(state: RunState, terms: StudyTerms) -> str:
    """Return a study's agents in words if none of them reads a request, as built-in ones do not; else ""."""
    seats = [state.seats[name] for name in terms.agents if name in state.seats]
    return listed([seat.id for seat in seats]) if all(seat.no_foreign_code for seat in seats) else ""


def answer_of(state: RunState) -> str:
    """Say what a study does about the requests for changes to its latest proposal, or what has come of them."""
    study = study_of(state)
    name = study.terms.id
    if not study.ended or study.proposing:
        limit = study.terms.max_experiments
        room = "" if limit is None else f" for up to {limit - study.used:,} experiments"
        reopened = f"study {name} has reopened{room}, and its next proposal replaces this one"
        agents = cannot_read(state, study.terms)
        return f"{agents} cannot read the request, and will get more time: {reopened}" if agents else reopened
    stands = f"study {name} has ended without a revision, so this proposal stands"
    new = study.in_order()[study.tried_before :]
    scores = {e.id: e.score for e in new if e.score is not None and not e.same_as and e.id not in study.excluded}
    if not scores:
        return f"{stands}: no new experiment has a score"
    best = max(scores, key=lambda id_: study.terms.gain(0.0, scores[id_]))
    proposed = study.experiments[study.proposed[-1][0]]
    before, after = rounded_pair(proposed.score or 0.0, scores[best], None)
    return (
        f"{stands}: the best new experiment, {best}, scores {after}, and this one {before}; "
        f"{how_to_propose(study.terms, best)} proposes it instead"
    )
