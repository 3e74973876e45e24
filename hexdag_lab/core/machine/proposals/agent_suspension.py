"""Records agents' calls of models, and suspends an agent after three failures in a row.

A failure is a missing answer: an error or a timeout. Calls that ran at the same time count as one, or a single outage
would be enough. A suspended agent counts as absent in every vote, and gets no events. Adding it again ends that.
"""

from __future__ import annotations

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.step import Step

from .advice import reviewer_seats
from .holding import follow_hooks

MOST_FAILURES = 3  #: in a row


def called(step: Step, m: ms.Called) -> None:
    """Record an agent's call of a model."""
    if m.agent in step.state.seats or m.agent in reviewer_seats(step.state):
        step.emit(ev.AgentCalled, agent=m.agent, call=m.call)


def hooks_returned(step: Step, m: ms.HooksReturned) -> None:
    upto = step.state.hooks.get(m.agent)
    if upto is None or m.upto <= upto or step.state.resting:
        return
    step.emit(
        ev.HooksSeen,
        agent=m.agent,
        upto=m.upto,
        failure=m.failure,
        broke=m.broke,
        overlaps=m.overlaps,
        answered=m.answered,
    )
    follow_hooks(step, m, upto)
    suspend(step, m.agent, m.failure)


def suspend(step: Step, agent: str, why: str) -> None:
    """Ask an agent no more, if it has failed too often in a row; `why` is its last error."""
    if step.state.failing.get(agent, 0) < MOST_FAILURES or agent in step.state.suspended:
        return
    step.emit(ev.AgentSuspended, agent=agent, why=f"it failed {MOST_FAILURES} times in a row, the last time: {why}")
