"""Lets cases go on that have waited for people or money."""

from __future__ import annotations

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.attempt_kind import WALKER
from hexdag_lab.core.runs.steps import Wake

from .state import Walker
from .table import queue_of


def wake_walker(step: Step, walker: Walker, content: Wake) -> None:
    if walker.worker:
        step.act(ef.Answer(walker.worker, WALKER, walker.fence, number=0, content=content))


def wake_cases(step: Step, content: Wake) -> None:
    """Resumes the cases of the steps in `content`. One that has given up its place first waits for room."""
    for walker in queue_of(step.state).walkers.values() if content.has_resumed else ():
        wake_walker(step, walker, Wake(has_resumed=True))
    for id_ in content.steps:
        queue = queue_of(step.state)
        place = step.state.steps.entries[id_].intent.place
        if not place.stage or (case := queue.cases.get(place.item)) is None:
            continue
        if case.state == "asking":
            step.emit(ev.CasesMoved, keys=(case.key,), state="waiting")
        elif case.state == "running":
            wake_walker(step, queue.walkers[str(case.walker)], Wake((id_,)))
