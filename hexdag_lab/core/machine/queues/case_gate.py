"""In a queue with ratings or tests, agents alone cannot apply a change that is untested, worse, or breaks a case."""

from __future__ import annotations

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.case_tests.results import has_new_criteria, summary_of, test_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState


def why_person_decides(state: RunState, proposal: Proposal) -> str:
    """Return what keeps agents from applying a change; "" if nothing does. A person's proposal counts as their vote."""
    proposer = state.seats.get(proposal.by)
    if state.queue is None or not proposal.changes_graph or (proposer is not None and proposer.human):
        return ""
    if proposal.changeset.operations:
        return "it changes the catalog"
    test = test_of(state, proposal.id)
    if test is not None and has_new_criteria(state, test):
        return "ratings or tests have changed since it was tested"
    summary = summary_of(state, proposal.id)
    if summary is not None:
        return summary.objection
    if state.queue.ratings or state.queue.tests:
        return "it is not tested on past cases"
    return ""


def refer_change(step: Step, proposal: Proposal) -> None:
    """Record whether a change needs a person now. Ratings, tests and versions come while its vote is open."""
    electorate = proposal.electorate
    if proposal.state is not ProposalState.OPEN or electorate is None or not electorate.changes_queue:
        return
    why = why_person_decides(step.state, proposal)
    if why != electorate.needs_person:
        step.emit(ev.ChangeReferred, proposal=proposal.id, why=why)
