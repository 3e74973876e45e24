"""Wakes the cases that listen, when a message arrives or a deadline passes.

To wake a case decides nothing. It gets its result when it announces its step again, so a message that has come by then
beats the deadline.
"""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.steps import Wake

from .groups import has_passed, ready_listeners, silent_until
from .state import Walker
from .table import queue_of
from .wakes import wake_walker


def wake_groups(step: Step, groups: Iterable[str]) -> None:
    """Wakes the first case of each group that has got a message, if that case waits for one."""
    queue = queue_of(step.state)
    lines = filter(None, map(queue.lines.get, dict.fromkeys(groups)))
    wake_listeners(step, [queue.cases[line[0]] for line in lines])


def wake_listeners(step: Step, cases: Iterable[CaseRecord]) -> None:
    """Resumes the cases whose `ctx.receive` can return: tells a running one at once, and makes an idle one ready."""
    idle = []
    for case in cases:
        ready = ready_listeners(step.state, case, step.at)
        if ready and case.state == "running":
            walker = queue_of(step.state).walkers[str(case.walker)]
            wake_walker(step, walker, Wake(tuple(listener.step for listener in ready)))
        elif ready and case.state in ("listening", "asking"):
            idle.append(case.key)
    if idle:
        step.emit(ev.CasesMoved, keys=tuple(idle), state="waiting")


def deadlines_due(step: Step) -> None:
    """Let the deadlines pass that can, or start the poll that the first one waits for."""
    state = step.state
    queue = queue_of(state)
    has_source = queue.terms.source in state.dag
    due = queue.next_deadline(has_source=has_source, may_poll=state.status is RunStatus.RUNNING)
    if due is None or due > step.at:
        return
    if not has_passed(state, queue.first_deadline, step.at):
        step.emit(ev.PollStarted, node=queue.terms.source, version=state.version)
        return
    until = silent_until(state, step.at)
    keys, _ = queue.without_deadlines(until)
    step.emit(ev.DeadlinesPassed, until=until)
    wake_listeners(step, [queue.cases[key] for key in keys])


def drop_listeners(step: Step, walker: Walker, ids: Iterable[str]) -> None:
    """Removes the listeners of the abandoned steps `ids` from the cases that `walker` still holds."""
    # The listeners of a case that was given back come again with its next lease.
    gone = set(ids)
    for key in sorted(walker.cases):
        for listener in queue_of(step.state).cases[key].listeners:
            if listener.step in gone:
                step.emit(ev.ListenerLeft, key=key, step=listener.step)
