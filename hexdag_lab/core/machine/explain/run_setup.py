"""What a graph needs from its run, once it stands in a file: inputs, agents, the check of the goal, and notes."""

from __future__ import annotations

from functools import partial

from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.machine.answers import takes_all_inputs
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import EXECUTOR

from .answers import exported_answer

_AGENTS, _PLANS, _CHECK, _NOTE = "First add these agents", "Add no agent with plans=True", "Its check", "The note of"
SETUP_LINES = (_AGENTS, _PLANS, _CHECK, _NOTE)  #: how these lines of a header begin, so that a pull can replace them


def needed_inputs(state: RunState, version: Version) -> dict[str, ValueRef]:
    """Return the inputs that some node gets, sorted. `lab.start` would refuse the others."""
    entries = _exported_entries(version)
    if any(takes_all_inputs(state, entry) for entry in entries):
        return dict(sorted(version.inputs.items()))
    names = {name for entry in entries for name in taken(entry, version.inputs)}
    return {name: version.inputs[name] for name in sorted(names)}


def needed_agents(version: Version) -> list[str]:
    """Return the agents that run nodes. An answer leaves the lab as a function, so it needs none."""
    agents = (entry.spec.agent for entry in _exported_entries(version))
    return sorted({agent for agent in agents if agent is not None and agent != EXECUTOR})


def setup_lines(state: RunState, version: Version) -> list[str]:
    """Return the lines of a file's header that say what its command needs, and what it leaves out."""
    lines = []
    if agents := needed_agents(version):
        computing = {seat.id for seat in state.seats.values() if seat.computes}
        names = [f"{agent} (python=True)" if agent in computing else agent for agent in agents]
        lines.append(f"{_AGENTS} with lab.add_agent: {', '.join(names)}.")
    if state.discussion.goal and any(seat.plans for seat in state.seats.values()):
        lines.append(f"{_PLANS}, unless you want further nodes.")
    if (check := state.discussion.done_when) is not None:
        lines.append(f"{_CHECK} was {check.name}({', '.join(check.parameters)}). Pass that function as done_when=.")
    is_latest = version.number >= state.version
    records = state.nodes if is_latest else version.nodes
    for entry in _exported_entries(version):
        name = entry.spec.name
        for index, note in enumerate(records[name].notes.given if name in records else ()):
            # Programs rely on it that a note's words are not in the code, so the header says where they are.
            words = f"lab.open_run({state.run!r}).state.nodes[{name!r}].notes.texts[{index}]"
            advice = f" To give it again: run.steer({name!r}, {words})" if entry.spec.agent and is_latest else ""
            lines.append(f"{_NOTE} {note.by} for {name} is not a part of the graph.{advice}")
    return lines


def _exported_entries(version: Version) -> list[Entry]:
    as_function = partial(exported_answer, version.dag, version.inputs, is_taken=lambda *_: False)
    return [as_function(name) or entry for name, entry in sorted(version.dag.entries.items())]
