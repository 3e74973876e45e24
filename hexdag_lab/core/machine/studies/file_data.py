"""Pruning the data of a file's study. They are copies of the owner's table, and its evidence does not need them."""

from __future__ import annotations

from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution import pruning
from hexdag_lab.core.machine.execution.old_inputs import prunable_old_inputs
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import RunStatus

from .opening import opened, openings, runs_after_approval, terms_of


def prune(step: Step, m: ms.Prune) -> None:
    """Give up a run's old results, or else old inputs, or else its ended study's data. Answer with their number."""
    if (refused := pruning.may_drop(step.state, m.by, "prune")) is not None:
        return step.reply(refused)
    values = pruning.prunable(step.state, max(1, m.keep), pruning.MOST_BLOBS)
    is_data = are_inputs = False
    if m.inputs and not values.results:
        values = prunable_old_inputs(step.state, max(1, m.keep), pruning.MOST_BLOBS)
        are_inputs = bool(values.results)
    if m.study_data and not values.results:
        values = prunable_data(step.state, pruning.MOST_BLOBS)
        is_data = True
    if values.results:
        step.emit(
            ev.ResultsPruned,
            by=m.by,
            keep=m.keep,
            results=values.results,
            blobs=values.blobs,
            is_data=is_data,
            are_inputs=are_inputs,
        )
    return step.reply(len(values.results))


def prunable_data(state: RunState, limit: int | None = None) -> pruning.Prunable:
    """Return the data that a file's run, or its study, no longer needs. A run does not know if its study has ended."""
    if state.study is not None:
        is_done = state.resting and state.study.terms.plan is not None
    elif not openings(state):  # its start has failed, or was interrupted
        is_done = has_regions(state.dag.nodes.get(CELLS)) and state.status in (RunStatus.FAILED, RunStatus.CANCELLED)
    else:
        is_of_file = any(terms_of(state, study).plan is not None for study in opened(state))
        is_waiting = any(_needs_data(state, proposal) for proposal in state.open_proposals())
        is_done = is_of_file and not state.left and not is_waiting
    return pruning.prunable_inputs(state, limit) if is_done else pruning.NOTHING_PRUNABLE


def _needs_data(state: RunState, proposal: Proposal) -> bool:
    is_being_revised = bool(proposal.requests) and not proposal.answer
    return is_being_revised or runs_after_approval(state, proposal)
