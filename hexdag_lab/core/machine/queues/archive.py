"""Takes ended cases out of a run's state, and puts one back for a reader.

The leader stores their whole records as a *page*, which is a blob, and then journals `CasesArchived`. From then on the
state has only a small row for each. No decision ever reads a page.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.persistent.packed import PackedMap, pack
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.model_calls.ledger import CallEntry, RecordedAnswer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import ScopeRecord, StepEntry, StepRecord
from hexdag_lab.core.runs.case_fields import digests_of
from hexdag_lab.core.runs.cases import NO_FACTS, CaseRecord
from hexdag_lab.core.runs.model_calls import CallReceipt
from hexdag_lab.core.runs.value import ValueRef

from .edits import reader_of
from .state import QueueState
from .table import queue_of

_NO_COSTS: FrozenDict[Fraction] = FrozenDict()  #: shared by all small rows
_NO_EDITS: FrozenDict[int] = FrozenDict()


class WholeCase(NamedTuple):
    """All that a run has recorded of one case. The proposals and questions that its steps name stay in the run.

    Attributes:
        row: Has its value and its results.
        steps: Its tool calls and questions in all passes. `calls` has its model calls.
        answers: Its part of `CallLedger.answers`.
        scopes: The stage, the name and the record of each of its scopes.
    """

    row: CaseRecord
    steps: tuple[StepEntry, ...]
    calls: tuple[CallEntry, ...]
    answers: FrozenDict[RecordedAnswer]
    scopes: tuple[tuple[str, str, ScopeRecord], ...]


PageEntry = dict[str, str]


def page_entry(case: WholeCase) -> PageEntry:
    case = case._replace(row=case.row._replace(facts=NO_FACTS, edit=None))  # the small row has these, and they change
    return {name: dumps(part).decode() for name, part in case._asdict().items()}


def gather_case(state: RunState, key: str) -> WholeCase:
    """Return the record of a case that is not archived."""
    row = queue_of(state).cases[key]
    steps = tuple(state.steps.entries[id_] for id_ in row.steps)
    calls = tuple(filter(None, map(state.ledger.entries.get, row.calls)))
    answers = {}
    for call in calls:
        answer = state.ledger.answers.get(call.key)
        if answer is not None and answer.call == call.receipt.id:
            answers[call.key] = answer
    scopes = []
    for stage, name in row.scopes:
        if (scope := state.steps.of_node(stage).scopes.get(name)) is not None:
            scopes.append((stage, name, scope))
    return WholeCase(row, steps, calls, FrozenDict(answers), tuple(scopes))


def settled_cases(state: RunState, cases: Iterable[CaseRecord]) -> Iterator[CaseRecord]:
    """Yield the done or cancelled cases that nothing can change any more. A lost worker may report days later."""
    calling = {call.source.item for call in state.ledger.open.values() if isinstance(call.source.item, str)}
    for case in cases:
        if case.state not in ("done", "cancelled") or case.key in calling:
            continue
        if any(_is_needed(state, state.steps.entries[id_]) for id_ in case.steps):
            continue
        if not any(call.lost for call in filter(None, map(state.ledger.entries.get, case.calls))):
            yield case


def _is_needed(state: RunState, step: StepEntry) -> bool:
    if step.state in ("waiting", "running", "unknown"):
        return True
    vote = state.proposals.get(step.request)
    return vote is not None and vote.call is not None and vote.call.earlier is not None  # its card shows that step


def cases_archived(state: RunState, e: ev.CasesArchived) -> RunState:
    """Drops the calls and steps of archived cases from the state, and keeps only a small row for each case."""
    queue = queue_of(state)
    ledger = state.ledger
    cases = [gather_case(state, key) for key in e.keys]
    archived = queue.archived
    for case in cases:
        archived = archived.set(case.row.key, _with_comparison(queue, case.row, _small_row(case, e.page)))
    calls = [call.receipt for case in cases for call in case.calls]
    queue = queue._replace(
        cases=queue.cases.update(dict.fromkeys(e.keys)),
        archived=archived,
        archived_count=queue.archived_count + len(cases),
        archived_cost=queue.archived_cost + sum(call.cost or 0 for call in calls),
    )
    ledger = ledger._replace(
        entries=ledger.entries.delete(*(call.id for call in calls)),
        answers=ledger.answers.delete(*(key for case in cases for key in case.answers)),
        unbilled=ledger.unbilled.delete(*(call.response for call in calls if _is_unbilled(state, call))),
    )
    # A late vote or a judgement needs its request, so those are only compressed.
    requests = [id_ for case in cases for step in case.steps for id_ in _requests_of(state, step)]
    state = state._replace(proposals=pack(state.proposals, requests), questions=pack(state.questions, requests))
    return state._replace(queue=queue, ledger=ledger, steps=_without_steps(state.steps, cases))


def _requests_of(state: RunState, step: StepEntry) -> Iterator[str]:
    """Yield its request, and those that messages have replaced."""
    id_ = step.request
    while id_:
        yield id_
        vote = state.proposals.get(id_)
        id_ = "" if vote is None or vote.call is None else vote.call.replaces


def _is_unbilled(state: RunState, call: CallReceipt) -> bool:
    return bool(call.response) and state.ledger.unbilled.get(call.response) == call.id


def _small_row(case: WholeCase, page: ValueRef) -> CaseRecord:
    row = case.row
    values = [row.value, *(result.value for result in row.results.values())]
    values += [step.outcome.value for step in case.steps if step.outcome is not None]
    large = tuple(kept._replace(mac="", fields=b"") for kept in values if kept is not None and kept.blobs)
    row = row._replace(value=None, results=FrozenDict(), failure=None, steps=(), calls=(), scopes=(), replays=())
    return row._replace(receives=(), page=page, large_values=large, declared=_NO_COSTS)


def _with_comparison(queue: QueueState, whole: CaseRecord, small: CaseRecord) -> CaseRecord:
    """Keeps what tells an edit from an ignored difference, but only where that matters: small rows stay in memory."""
    if reader_of(queue, whole) is not None:
        return small._replace(field_digests=digests_of(whole))
    digests = digests_of(whole) if queue.terms.ignore else ()
    return small._replace(field_digests=digests, edit=None, edited=_NO_EDITS)


def _without_steps(record: StepRecord, cases: Sequence[WholeCase]) -> StepRecord:
    """Returns `record` without the steps and scopes of `cases`."""
    steps = {step.id: step for case in cases for step in case.steps}
    keys = (f"{step.node} {step.key}" for step in steps.values())
    by_key = record.by_key.update({key: None for key in keys if record.by_key.get(key) in steps})
    flagged = record.flagged.update({call: None for call, id_ in record.flagged.items() if id_ in steps})
    record = record._replace(entries=record.entries.update(dict.fromkeys(steps)), by_key=by_key, flagged=flagged)
    scopes: dict[str, list[str]] = {}
    for case in cases:
        for stage, name, _ in case.scopes:
            scopes.setdefault(stage, []).append(name)
    for stage, names in scopes.items():
        own = record.of_node(stage)
        record = record.with_node(stage, scopes=own.scopes.delete(*names), acted=own.acted.update(dict.fromkeys(names)))
    return record


def with_only(state: RunState, case: WholeCase) -> RunState:
    """Return a state for readers, in which the steps and calls are those of one case."""
    nodes = {name: own._replace(scopes=PackedMap()) for name, own in state.steps.nodes.items()}
    steps = StepRecord(nodes=LayeredMap(nodes), actors=state.steps.actors)
    for step in case.steps:
        steps = steps.with_entry(step)
    for stage, name, scope in case.scopes:
        steps = steps.with_scope(stage, name, scope)
    ledger = state.ledger._replace(
        entries=PackedMap(old=LayeredMap({call.receipt.id: call for call in case.calls})),
        answers=PackedMap(old=LayeredMap(dict(case.answers))),
    )
    queue = queue_of(state)
    return state._replace(
        steps=steps, ledger=ledger, queue=queue._replace(cases=queue.cases.set(case.row.key, case.row))
    )
