"""Faulty versions of the core, to test that the simulated world detects them: `World(seed, apply=no_fence)`.

Another fault, to act before the journal is written, is in the controller. The world has an argument for it:
`effects_first=True`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from hexdag_lab.core.machine import decide
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls import grants
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.model_calls import CallSource
from hexdag_lab.core.runs.run import NodeState

Decided = tuple[RunState, list[Any], list[ef.Effect]]


def no_fence(state: RunState, message: ms.Message) -> Decided:
    """Accepts the report of an earlier attempt for the current one."""
    if isinstance(message, ms.Succeeded):
        rec = state.nodes.get(message.node)
        if rec is not None and rec.submitted:
            message = replace(message, fence=rec.fence)
    return decide.apply(state, message)


def no_result_guard(state: RunState, message: ms.Message) -> Decided:
    """Accepts a second result for a node."""
    if isinstance(message, ms.Succeeded):
        rec = state.nodes.get(message.node)
        if rec is not None and rec.state is NodeState.SUCCEEDED and rec.fence == message.fence:
            again = state.nodes.set(message.node, rec._replace(submitted=True))
            state = state._replace(nodes=again, outstanding=state.outstanding + 1)
    return decide.apply(state, message)


def no_dry_run(state: RunState, message: ms.Message) -> Decided:
    """Does not tell the job of a test that its actions are only planned."""

    def as_real(task: Task) -> Task:
        return task._replace(dry_run=None, stages=tuple(each._replace(task=as_real(each.task)) for each in task.stages))

    state, events, effects = decide.apply(state, message)
    for place, effect in enumerate(effects):
        if isinstance(effect, ef.Submit):
            effects[place] = ef.Submit(tuple(map(as_real, effect.tasks)))
    return state, events, effects


def one_purse(state: RunState, message: ms.Message) -> Decided:
    """Reserves the model calls of a test in the queue's own ledger too."""
    state, events, effects = decide.apply(state, message)
    if not isinstance(message, ms.CallsReported) or not AttemptKind.of(message.node, message.fence).is_test:
        return state, events, effects
    step = Step(state, message.at)
    grants.grant_all(step, message.report, CallSource("solve", message.fence), None)
    return step.state, [*events, *step.events], effects
