"""Finds the inputs that a planned run has left unread. Its tasks then answer without the data, and nothing fails."""

from __future__ import annotations

from functools import partial

from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.runtime.publish.run_view import RunView, read_input
lazy from hexdag_lab.core.machine.explain.task_alerts import is_plan, unread_inputs


def unread_input_warnings(view: RunView) -> list[str]:
    """Return a sentence for each input that no node or agent has read, unless the planner has seen all of it."""
    state = view.state
    planners = sorted(seat.id for seat in state.seats.values() if seat.plans)
    if not (state.inputs and state.resting and planners and state.discussion.turns):
        return []
    if not any(is_task(entry.spec) for entry in state.dag.entries.values()) or _has_person_approved_plan(state):
        return []
    from hexdag_lab.agents.prompts.run_inputs import MAX_SMALL, DescribedInputs  # most runs need nothing of prompts

    inputs = DescribedInputs(state.inputs, partial(read_input, view), loads_large=False)
    warnings = []
    for name in unread_inputs(state, state.dag):
        if not inputs[name].is_whole:
            is_checked = state.inputs[name].size <= MAX_SMALL  # a large one is not loaded for a warning
            warnings.append(_warning(name, planners[0], inputs[name].withheld if is_checked else ""))
    return warnings


def _has_person_approved_plan(state: RunState) -> bool:
    """Whether a person has said yes to a plan for the present inputs. Its card has named the unread ones."""
    people = {seat.id for seat in state.seats.values() if seat.human}
    for proposal in state.proposals.values():
        if proposal.state is not ProposalState.APPLIED or not is_plan(state, proposal):
            continue
        approvers = {ballot.voter for ballot in proposal.ballots if ballot.choice is Choice.APPROVE and ballot.present}
        known_inputs = state.versions[proposal.checked - 1].inputs
        if approvers & people and known_inputs.keys() >= state.inputs.keys():
            return True
    return False


def _warning(name: str, planner: str, withheld: str) -> str:
    problem = f"no node or agent has read the input {name!r}"
    if withheld:
        return f"{problem}. A planner cannot give it to a task, because it {withheld}; use it in a tool or an operation"
    request = f"Give the input {name} to the tasks that need it"
    return f"{problem}, so the tasks have worked without it. If they need it, call run.tell({planner!r}, {request!r})"
