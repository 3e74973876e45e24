"""Runs a run's readings, one answer at a time, in a slot that the run's own work leaves free.

Unlike other trials, a reading never wakes its run, counts in no budget, and is shown to no agent. It runs only approved
code, with options that this code lists, so whoever can see a run may ask for one.
"""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.dag.deciding import answer_with
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempts import task_of
from hexdag_lab.core.machine.execution.lost_results import lost
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.attempt_kind import fence_for_trial
from hexdag_lab.core.runs.computation import RUNS_ANSWER
from hexdag_lab.core.runs.run import SETTLED, NodeState, Trial, Tried
from hexdag_lab.core.runs.sandbox import Sandbox

from .readings import can_read, reading_id
from .record import TrialPlan


def ask(step: Step, id_: str, plan: TrialPlan) -> None:
    """Queue a reading. `id_` says what the sender has seen, so that two screens which ask at once get one reading."""
    state = step.state
    trial = reading_id(state, plan)
    is_new = id_ == request_id(state, plan) and trial not in state.readings
    if is_new and plan.nodes and all(can_read(state, name) for name in plan.nodes):
        step.emit(ev.ReadingAsked, trial=trial, plan=TrialPlan(plan.nodes, options=plan.options))
    step.reply(True)


def request_id(state: RunState, plan: TrialPlan) -> str:
    """Return the id of a reading, with the number of the earlier trial that it is to replace."""
    id_ = reading_id(state, plan)
    earlier = state.trials.get(id_)
    return f"{id_}/{0 if earlier is None else earlier.number}"


def follow(step: Step, old_state: RunState, message: ms.Message) -> None:
    """After any message, end the readings that are of no use any more, and let the next answer run."""
    if isinstance(message, ms.Attach):
        for id_ in step.state.readings:
            _cancel(step, id_, "the controller changed")
    elif step.state.nodes is not old_state.nodes or step.state.dag is not old_state.dag:
        for id_ in step.state.readings:
            if id_ != reading_id(step.state, step.state.trial_records[id_].plan):
                _cancel(step, id_, "its code or data have changed")
    if not step.events or not step.state.readings:
        return
    running = next(_in_state(step.state, NodeState.RUNNING), None)
    states = _own_work(step.state)
    has_free_slot = len(states) < max(step.state.slots, 1)
    if running is None and has_free_slot:
        _start_next(step)
    elif running is not None and not has_free_slot and NodeState.READY in states:
        _give_way(step, *running)


def _own_work(state: RunState) -> list[NodeState]:
    """Return the states of the attempts that have a slot, or wait for one."""
    records = state.nodes.values() if state.at_work else ()
    states = [record.state for record in records if record.submitted and record.state is not NodeState.WAITING]
    other_trials = [NodeState.READY] * len(state.open_trials())  # such as a voter's check, for which an answer waits
    return states[: state.at_work] + other_trials  # a node that waits for people has no slot


def _in_state(state: RunState, wanted: NodeState) -> Iterator[tuple[str, str]]:
    """Yield the ids of readings with their nodes. The latest comes first, since somebody is looking at it."""
    for id_ in reversed(state.readings):
        for name in state.trial_records[id_].plan.nodes:
            if state.trials[id_].nodes[name].state is wanted:
                yield id_, name


def _start_next(step: Step) -> None:
    for id_, name in list(_in_state(step.state, NodeState.WAITING)):
        state = step.state
        if why := _missing_input(state, state.trials[id_], name):
            note_reading(step, id_, name, Tried(NodeState.SKIPPED, 0, why))
            continue
        fence = fence_for_trial(state.seq + 1, 0)
        if state.resting:  # the pool keeps no version of such a run
            step.act(ef.Publish(state.version, state.dag))
        step.act(ef.Submit((_task_for(state, id_, name)._replace(fence=fence),)))
        note_reading(step, id_, name, Tried(NodeState.RUNNING, fence))
        return


def _missing_input(state: RunState, trial: Trial, name: str) -> str:
    for up in sorted(state.dag.dependencies(name)):
        if up in trial.nodes and trial.nodes[up].result is None:
            return f"{up} would have no result"
        if up not in trial.nodes and (not state.nodes[up].passed or up in lost(state)):
            return f"the result of {up} is not at hand"
    return ""


def _task_for(state: RunState, id_: str, name: str) -> Task:
    """Return the node's own task, with the reading's options and results. Only its code can run, never its agent."""
    task, tried = task_of(state, name), state.trials[id_].nodes
    assert task.computation is not None
    assert task.computation.answer is not None
    answer = answer_with(task.computation.answer, name, state.trial_records[id_].plan.options.get(name, {}))
    sandbox = None if answer.sandbox is None else Sandbox(**answer.sandbox)
    computation = task.computation._replace(answer=answer, is_answered=True, sandbox=sandbox, refusal="")
    upstreams = state.dag.dependencies(name).intersection(tried)
    inputs = tuple(
        each._replace(fence=tried[each.up].fence, kept=tried[each.up].result) if each.up in upstreams else each
        for each in task.inputs
    )
    task = task._replace(runs=RUNS_ANSWER, computation=computation, inputs=inputs, is_reading=True)
    return task._replace(sees=state.version, saved=None, failure=None, shares=False, priority=0)


def _give_way(step: Step, id_: str, name: str) -> None:
    """Free the slot of a reading for a node that waits. The reading's answer starts again later."""
    step.act(ef.Recall(((name, step.state.trials[id_].nodes[name].fence),)))
    note_reading(step, id_, name, Tried(NodeState.WAITING, 0))


def _cancel(step: Step, id_: str, why: str) -> None:
    for name, tried in step.state.trials[id_].nodes.items():
        if tried.state is NodeState.RUNNING:
            step.act(ef.Recall(((name, tried.fence),)))
        if tried.state not in SETTLED:
            note_reading(step, id_, name, Tried(NodeState.CANCELLED, 0, why))


def note_reading(step: Step, id_: str, name: str, tried: Tried) -> None:
    step.emit(ev.ReadingMoved, trial=id_, node=name, tried=tried)
