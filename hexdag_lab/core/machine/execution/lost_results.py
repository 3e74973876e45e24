"""Results that were only in workers' memory, and were lost with the workers.

Such a result is computed again when a node needs it, or when a person asks for it. Until then it costs nothing.
"""

from __future__ import annotations

from itertools import chain

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.discussion.goal_checks import needs_call, nodes_by_parameter
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState

WHY = "its result was lost with its workers"


def only_in_pool(state: RunState) -> tuple[str, ...]:
    """The nodes whose results are only in workers' memory, sorted."""
    return tuple(sorted(name for name, rec in state.nodes.items() if _in_pool(rec)))


def _in_pool(rec: NodeRecord | None) -> bool:
    return rec is not None and rec.state is NodeState.SUCCEEDED and rec.in_pool


def lost(state: RunState) -> tuple[str, ...]:
    """The nodes whose results are lost, and have not been computed again or replaced."""
    return tuple(name for name, fence in state.lost.items() if _is_lost(state.nodes.get(name), fence))


def _is_lost(rec: NodeRecord | None, fence: int) -> bool:
    return _in_pool(rec) and rec is not None and rec.fence == fence


def needed(state: RunState, gone: tuple[str, ...]) -> tuple[str, ...]:
    """Which of the results that are gone something needs that is about to run, or will be made again."""
    again = set[str]()
    if gone and not state.left and needs_call(state):  # `done_when` is about to read them
        again = set(gone).intersection(chain.from_iterable(nodes_by_parameter(state).values()))
    todo = [name for name in gone if name not in again]
    while found := [name for name in todo if _has_use(state, name, again)]:
        again.update(found)
        todo = [name for name in todo if name not in again]
    return tuple(sorted(again))


def _has_use(state: RunState, name: str, again: set[str]) -> bool:
    return any(down in again or state.nodes[down].state not in SETTLED for down in state.dag.dependents(name))


def recompute(step: Step, names: tuple[str, ...]) -> None:
    """Run nodes again whose results are lost."""
    for name in names:
        step.take_back_below(name, f"upstream {name} runs again")
        step.emit(ev.NodeRetrying, node=name, version=step.state.version, why=WHY)


def want(step: Step, m: ms.Want) -> None:
    """Has the lost results among those that a person asks for computed again."""
    recompute(step, tuple(sorted(set(lost(step.state)).intersection(m.nodes))))
    step.reply(True)
