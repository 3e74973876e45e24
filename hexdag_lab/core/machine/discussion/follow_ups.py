"""A person's message to an agent that computes is a *follow-up*: a further task, which that person proposes."""

from __future__ import annotations

from hexdag_lab.core.dag.dag import Entry
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, problem_with, task, task_name, title_for
from hexdag_lab.core.machine.answers import run_inputs_for, upstreams_for
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED, NodeState

from .turns import may_tell


def is_follow_up(state: RunState, agent: str, text: object, by: str) -> bool:
    """Whether a message becomes a task. Any other is delivered as a message, or refused as one.

    An agent that also plans gets the message: that is the only way to make it change its plan, and it can add a task.
    """
    seat = state.seats.get(agent)
    if seat is None or not seat.computes or seat.plans or state.queue is not None:
        return False
    return may_tell(state, by) and not problem_with(text)


def follow_up_task(state: RunState, agent: str, text: str) -> NodeSpec:
    """Return the task for a follow-up. It names the agent's latest answer, and also gets that answer's data."""
    name = task_name(title_for(None, text), taken={*state.dag, *state.gone, *state.inputs})
    earlier = _latest_answer(state, agent) or _first_unfinished(state, agent)
    if earlier is None:
        return task(agent, text, name=name)  # it gets all inputs of the run
    inputs = {ESCAPED_INPUTS.get(param, param): key for param, key in run_inputs_for(state, earlier).items()}
    data_nodes = _data_nodes(state.dag.entries[earlier])
    return task(agent, text, name=name, inputs=inputs, input_order=(earlier,)).after(earlier, *data_nodes)


def _data_nodes(entry: Entry) -> list[str]:
    """Return the nodes that a node computes with. If it is a follow-up itself, the answer that it follows is none."""
    upstreams = upstreams_for(entry)
    followed = set(entry.spec.input_order) - entry.spec.inputs.keys()
    return [up for param, up in upstreams.items() if param not in followed]


def _latest_answer(state: RunState, agent: str) -> str | None:
    """Return the node that an agent has answered last. Below a failed one, a task would never run."""
    names = [name for name in _nodes_of(state, agent) if _has_usable_answer(state, name)]
    # In a fork, all answers have the first version. A follow-up is then still below the answer that it has followed.
    return max(names, key=lambda name: (version_of_answer(state, name), state.dag.level(name), name), default=None)


def _has_usable_answer(state: RunState, name: str) -> bool:
    node_state = state.nodes[name].state
    runs_again = state.dag.nodes[name].answer is not None and node_state not in SETTLED
    return node_state is NodeState.SUCCEEDED or runs_again


def version_of_answer(state: RunState, name: str) -> int:
    """Return the version in which a node has got its present words."""
    answer = state.dag.nodes[name].answer
    if answer is None:  # its words are its result
        return state.nodes[name].version
    number = state.version
    for version in reversed(state.versions):
        spec = version.dag.nodes.get(name)
        if spec is None or spec.answer is None or spec.answer.without_changes() != answer.without_changes():
            break
        number = version.number
    return number


def _first_unfinished(state: RunState, agent: str) -> str | None:
    names = [name for name in _nodes_of(state, agent) if state.nodes[name].state not in SETTLED]
    return min(names, key=lambda name: (state.dag.level(name), name), default=None)


def _nodes_of(state: RunState, agent: str) -> list[str]:
    return [name for name, spec in state.dag.nodes.items() if spec.agent == agent]
