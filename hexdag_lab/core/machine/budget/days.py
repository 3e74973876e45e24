"""Renews a daily budget at midnight UTC.

The time of a run never goes back, so a clock that is set back renews nothing twice. Days that are skipped, by a clock
that jumps or while nobody leads the lab, leave no money behind.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.proposals.apply_proposal import end
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.run import RunStatus

from .budget_requests import ASKER
from .limits import counts_dollars


def renew_if_due(step: Step) -> None:
    """Renews a daily budget after midnight, and resumes the run. It pauses again if time or nodes are short too."""
    state = step.state
    if state.day is None or state.budget is None or step.at < state.day.ends_at or state.finished:
        return
    step.emit(ev.BudgetRenewed, budget=replace(state.budget, cost=state.day.cost), in_dollars=counts_dollars(state))
    for request in state.open_proposals():
        if request.by == ASKER and request.raises is not None and request.raises.cost:
            end(step, ev.ProposalWithdrawn, request.id, "a new day has renewed the budget", ASKER)
    if state.status is RunStatus.PAUSED and state.short is not None and state.short.cost:
        step.emit(ev.RunResumed, by=ASKER)
