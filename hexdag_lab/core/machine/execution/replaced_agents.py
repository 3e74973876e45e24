"""Finds the attempts that use an earlier version of an agent, after that agent was added again.

An attempt takes its agent's `run` function along when it is submitted. One that has not begun is taken back, and is
submitted again with the new function. One that has begun ends with the old function, and the lab warns of it.
"""

from __future__ import annotations

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.queues.state import Walker
from hexdag_lab.core.machine.state import RunState


def runner_of(state: RunState, agent: str | None) -> str:
    """Return what identifies the `run` function of an agent; empty if it has none."""
    seat = None if agent is None else state.seats.get(agent)
    if seat is None:
        return ""
    return seat.runs_by or seat.runs or ""  # release 0.10 and earlier have only the stored code


def nodes_with_old_agent(state: RunState, agent: str) -> list[str]:
    """Return the nodes that were submitted with another `run` function than their agent has now, and have not ended."""
    runner = runner_of(state, agent)
    names = []
    for name, record in state.nodes.items():
        if not record.submitted or name in state.held:  # a held node has reported its result
            continue
        if record.runner != runner and state.dag.nodes[name].agent == agent:
            names.append(name)
    return sorted(names)


def queued_with_old_agent(state: RunState, agent: str) -> list[str]:
    """Return the nodes that wait in the pool with an agent's old `run` function, and can be taken back."""
    names = []
    for name in nodes_with_old_agent(state, agent):
        record = state.nodes[name]
        # A node with side effects may have begun without a report so far, and must not begin twice.
        if not record.begun and not record.is_under_way and not state.dag.nodes[name].effects:
            names.append(name)
    return names


def stage_runners(state: RunState, version: int) -> FrozenDict[str]:
    """Return what identifies the `run` functions in a version of a queue, by agent."""
    specs = state.versions[version - 1].dag.nodes.values()
    return FrozenDict({spec.agent: runner_of(state, spec.agent) for spec in specs if spec.agent is not None})


def has_old_agent(state: RunState, walker: Walker) -> bool:
    """Return whether a queue's walker was submitted before one of its agents was replaced."""
    return any(runner != runner_of(state, agent) for agent, runner in walker.runners.items())


def cases_with_old_agent(state: RunState, agent: str) -> list[str]:
    """Return the keys of the cases that a walker with an agent's old `run` function holds."""
    keys: list[str] = []
    for walker in () if state.queue is None else state.queue.walkers.values():
        if walker.runners.get(agent) not in (None, runner_of(state, agent)):
            keys += walker.cases
    return sorted(keys)
