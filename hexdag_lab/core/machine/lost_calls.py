"""Finds the model calls that nobody will report, because their attempt, their worker or their leader is gone."""

from __future__ import annotations

from hexdag_lab.core.runs.model_calls import CallReservation
from hexdag_lab.core.runs.worker import WorkerState

from . import messages as ms
from .attempt_rules import RULES
from .model_calls.grants import record_lost
from .step import Step


def charge_lost(step: Step, m: ms.Message) -> None:
    """Charge the reservations of lost calls, so that no other call waits for them."""
    for reservation in step.state.ledger.open.values():
        if _is_lost(step, reservation, m):
            record_lost(step, reservation)


def _is_lost(step: Step, reservation: CallReservation, m: ms.Message) -> bool:
    """Whether, after the message `m`, nobody is left to report the end of this reserved model call."""
    state, source = step.state, reservation.source
    if isinstance(m, ms.Attach):
        return True
    if not source.node:
        return step.at >= reservation.due
    if isinstance(m, ms.WorkerSeen) and m.worker == source.worker:
        return m.state in (WorkerState.FAILED, WorkerState.GONE)
    if state.study is not None:
        is_repeat = isinstance(m, ms.Started) and m.fence == source.fence
        return is_repeat or str(source.fence) not in state.study.running
    return RULES[source.kind].has_ended(state, source)
