"""Answers `ctx.earlier`, for a real case and for one in a test. It follows `previous`, so other groups cost nothing."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.record import StepEntry, actions_that_ran
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.core.runs.earlier import MAX_EARLIER, ActionRecord, CaseContent, EarlierRecord, EarlierRequest
from hexdag_lab.core.runs.model_calls import Grants

from .groups import earlier_cases

MAX_LISTED_SIZE = 8192  #: bytes of a case that come with the list, which saves most chats a request for each message


def answer_request(step: Step, m: ms.CallsReported, request: EarlierRequest) -> None:
    records = _records_for(step.state, request)
    step.act(ef.Answer(m.worker, m.node, m.fence, m.number, Grants(earlier=records)))


def _records_for(state: RunState, request: EarlierRequest) -> tuple[EarlierRecord, ...]:
    """Return the one case that a request asks for in full, or else a short record of each earlier case."""
    if state.queue is None or (case := state.queue.case(request.only or request.case)) is None:
        return ()
    if request.only:
        return (_whole(state, case),)
    latest = list(islice(earlier_cases(state.queue, case), MAX_EARLIER))
    return tuple(_listed(state, row) for row in reversed(latest))


def _whole(state: RunState, row: CaseRecord) -> EarlierRecord:
    record = EarlierRecord(row.key, row.state, row.received_by)
    if row.page is not None:
        return record._replace(small_row=row)
    return record._replace(content=content_of(row, (state.steps.entries[id_] for id_ in row.steps)))


def _listed(state: RunState, row: CaseRecord) -> EarlierRecord:
    record = _whole(state, row)
    if record.content is not None and _size_of(record.content) <= MAX_LISTED_SIZE:
        return record
    return EarlierRecord(row.key, row.state, row.received_by)


def _size_of(content: CaseContent) -> int:
    of_values = sum(len(kept.inline or b"") for kept in content.values)
    return of_values + sum(len(action.arguments) for action in content.actions)


def content_of(row: CaseRecord, steps: Iterable[StepEntry]) -> CaseContent:
    results = {stage: result.value for stage, result in row.results.items() if result.value is not None}
    actions = (
        ActionRecord(step.node, step.intent.name, step.arguments, step.state, step.outcome, step.approved_by)
        for step in actions_that_ran(steps)
    )
    return CaseContent(row.value, FrozenDict(results), tuple(actions))
