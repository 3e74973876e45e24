"""Finds the inputs that a planned run has left unread. Its tasks then answer without the data, and nothing fails."""

from __future__ import annotations

from functools import partial

from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.runtime.publish.run_view import RunView, read_input


def unread_input_warnings(view: RunView) -> list[str]:
    """Return a sentence for each input that no node or agent has read, unless the planner has seen all of it."""
    state = view.state
    planners = sorted(seat.id for seat in state.seats.values() if seat.plans)
    if not (state.inputs and state.resting and planners and state.discussion.turns):
        return []
    if not any(is_task(entry.spec) for entry in state.dag.entries.values()):
        return []
    from hexdag_lab.agents.prompts.run_inputs import MAX_SMALL, DescribedInputs  # most runs need nothing of prompts

    inputs = DescribedInputs(state.inputs, partial(read_input, view), loads_large=False)
    unread = sorted(state.inputs.keys() - _read_inputs(state))
    warnings = []
    for name in unread:
        if not inputs[name].is_whole:
            is_checked = state.inputs[name].size <= MAX_SMALL  # a large one is not loaded for a warning
            warnings.append(_warning(name, planners[0], inputs[name].withheld if is_checked else ""))
    return warnings


def _read_inputs(state: RunState) -> set[str]:
    """Return the inputs that a node of any version takes, and those that an agent has in its `reads`."""
    names = {name for seat in state.seats.values() for name in seat.reads}
    for version in reversed(state.versions):
        if names.issuperset(state.inputs):
            break
        names.update(name for entry in version.dag.entries.values() for name in taken(entry, version.inputs))
    return names


def _warning(name: str, planner: str, withheld: str) -> str:
    problem = f"no node or agent has read the input {name!r}"
    if withheld:
        return f"{problem}. A planner cannot give it to a task, because it {withheld}; use it in a tool or an operation"
    request = f"Give the input {name} to the tasks that need it"
    return f"{problem}, so the tasks have worked without it. If they need it, call run.tell({planner!r}, {request!r})"
