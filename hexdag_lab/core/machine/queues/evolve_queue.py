"""How events change a run's `QueueState`: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.budget.case_costs import RECENT_CASES, charge_stage, lower_limits
from hexdag_lab.core.machine.execution.replaced_agents import stage_runners
from hexdag_lab.core.machine.model_calls.evolve_calls import receipt_of, reservation_of
from hexdag_lab.core.machine.proposals.evolve_proposals import signature_used
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.cases import NO_VALUE, CaseRecord
from hexdag_lab.core.runs.model_calls import FREE, CallReceipt
from hexdag_lab.core.runs.ratings import FAILED, CheckColumn
from hexdag_lab.core.runs.run import backoff
from hexdag_lab.core.runs.steps import StepPlace

from . import outages
from .archive import cases_archived
from .evolve_facts import after_failure, is_person, question_answered, request_decided, tool_ended, with_test_results
from .evolve_groups import GROUPS, without_silences
from .evolve_polls import poll_requested, poll_started
from .groups import gets_group, with_group
from .state import LoadFailure, QueueState, Walker
from .table import graph_of, queue_of

FIRST_RELOAD, MAX_RELOAD = 1.0, 60.0  #: seconds until a worker tries again to load a version


def _with_cases(state: RunState, cases: Iterable[CaseRecord]) -> RunState:
    return state._replace(queue=queue_of(state).with_cases(cases))


def _cases_added(state: RunState, e: ev.CasesAdded) -> RunState:
    queue = queue_of(state)
    for offered in e.cases if e.regroups else ():
        if gets_group(queue.cases.get(offered.key), offered):
            queue = with_group(queue, queue.cases[offered.key], offered.group)
    rows = []
    new = list[str]()
    latest = dict[str, str]()
    for offered in e.cases:
        case = queue.cases.get(offered.key)
        if case is None:
            case = CaseRecord(offered.key, queue.total + len(new), offered.value, offered.digest, added_at=e.at)
            new.append(offered.key)
            if group := offered.group:
                previous = latest[group] if group in latest else queue.latest.get(group, "")
                case = case._replace(group=group, previous=previous)
                latest[group] = case.key
        elif (case.leases or case.digest == NO_VALUE) and e.by != queue.terms.source:
            case = case._replace(corrected=case.corrected or case.digest)
        case = case._replace(value=offered.value, digest=offered.digest, text_digest=offered.text_digest)
        case = case._replace(field_digests=offered.field_digests)
        if case.group and offered.edited != ():
            case = case._replace(arrived_in=e.seq, edit=None, edited=FrozenDict())
        rows.append(case._replace(state="done", ended_at=e.at) if e.done else case)
    for key in e.changed:
        if key in queue.cases:
            rows.append(queue.cases[key]._replace(has_changed=True))
        else:
            queue = queue._replace(archived=queue.archived.set(key, queue.archived[key]._replace(has_changed=True)))
    queue = queue.with_arrivals(new).with_cases(rows)
    for edit in e.edits:
        message = queue.row(edit.key)
        edited = message.edited.updated(dict.fromkeys(edit.edited or (), e.seq))
        queue = queue.with_row(message._replace(edit=edit, edited=edited))
    if latest:
        queue = queue._replace(latest=queue.latest.update(latest))
    if e.changed:
        queue = queue._replace(changed=queue.changed + len(e.changed), changed_at=e.at)
    return state._replace(queue=queue)


def _terms_set(state: RunState, e: ev.QueueTermsSet) -> RunState:
    queue = queue_of(state)
    state = lower_limits(state, queue.terms.budget, e.terms.budget)
    return state._replace(queue=queue._replace(terms=e.terms))


def _at_next_stage(state: RunState, case: CaseRecord) -> CaseRecord:
    left = (stage for stage in graph_of(state, case.version).stages if stage not in case.results)
    return case._replace(stage=next(left, ""))


def _cases_leased(state: RunState, e: ev.CasesLeased) -> RunState:
    state = state._replace(queue=outages.after_lease(queue_of(state), e.keys))
    rows = []
    for case in map(queue_of(state).cases.__getitem__, e.keys):
        if not case.facts.version:
            case = case._replace(began_at=e.at, facts=case.facts._replace(version=e.version))
        case = case.moved_to("running", e.at)._replace(version=e.version, walker=e.fence, leases=case.leases + 1)
        rows.append(_at_next_stage(state, case._replace(listeners=())))  # its new pass calls `receive` again
    return _with_cases(state, rows)


def _cases_moved(state: RunState, e: ev.CasesMoved) -> RunState:
    cases = [queue_of(state).cases[key].moved_to(e.state, e.at) for key in e.keys]
    if e.state in ("asking", "listening"):
        state = state._replace(queue=outages.after_asking(queue_of(state), e.keys))
        cases = [case._replace(losses=0) for case in cases]  # it has come as far as it can, and has killed no worker
    return _with_cases(state, [case._replace(walker=0) if e.returned else case for case in cases])


def _stage_ended(state: RunState, e: ev.StageEnded) -> RunState:
    case = queue_of(state).cases[e.key]
    # A case that makes progress is no longer suspected of killing workers.
    case = case._replace(results=case.results.updated({e.node: e.result}), losses=0, listeners=())
    if e.result.value is not None and (cost := state.versions[e.version - 1].dag.nodes[e.node].cost):
        case = charge_stage(state, case, e.node, cost)
        state = state._replace(paid=state.paid + cost)
    return _with_cases(state, [_at_next_stage(state, case)])


def _case_ended(state: RunState, e: ev.CaseEnded) -> RunState:
    """Records how a case has ended, and updates the queue's circuit breaker and its recent costs."""
    case = queue_of(state).cases[e.key].moved_to(e.state, e.at)
    case = case._replace(stage=e.stage, failure=e.failure, walker=0, ended_at=e.at, listeners=())
    if e.state == "failed":
        case = case._replace(facts=after_failure(state, case))
    if e.state == "cancelled" and case.facts.version:
        case = case._replace(facts=case.facts._replace(left_as=case.facts.standing))
    queue = outages.after_end(queue_of(state), case)
    if e.state == "failed":
        queue = queue._replace(failed_at=e.at)
    if e.state == "done" and case.unread_messages and not case.has_changed:
        case = case._replace(has_changed=True)
        queue = queue._replace(changed=queue.changed + 1, changed_at=e.at)
    if e.state == "done":
        queue = queue._replace(recent_costs=(*queue.recent_costs, float(case.cost))[-RECENT_CASES:])
    return state._replace(queue=queue.with_cases([case]))


def _case_retried(state: RunState, e: ev.CaseRetried) -> RunState:
    state = state._replace(queue=queue_of(state)._replace(retried_at=e.at))
    case = queue_of(state).cases[e.key]
    results = FrozenDict({stage: case.results[stage] for stage in e.keeps})
    if case.state != "listening" and is_person(state, e.by):  # to move a listener is no help with that case
        case = case._replace(facts=case.facts._replace(had_person=True))
    if case.state == "listening" and case.version < state.version:
        case = case._replace(facts=case.facts._replace(left_as=case.facts.standing))
    case = case._replace(state="waiting", version=0, stage="", failure=None, ended_at=0.0, losses=0, is_apart=False)
    case = case._replace(cut_off="")
    if case.group and not case.leases:  # a cancelled message is back
        case = case._replace(arrived_in=e.seq)
    if case.receives:
        case = case._replace(walker=0, listeners=(), receives=without_silences(case, e.forgets))
    return _with_cases(state, [case._replace(results=results, replays=e.replays, retries=case.retries + 1)])


def _case_rated(state: RunState, e: ev.CaseRated) -> RunState:
    queue = queue_of(state)
    queue = queue._replace(ratings=queue.ratings.update({e.key: e.rating}))
    if (case := queue.case(e.key)) is not None:
        is_bad = e.rating is not None and e.rating.value == "bad"
        queue = queue.with_facts(case, case.facts._replace(is_rated_bad=is_bad))
    return signature_used(state._replace(queue=queue), e.by, e.proof)


def _checks_set(state: RunState, e: ev.ChecksSet) -> RunState:
    queue = queue_of(state)
    known = {(column.test.name, column.test.digest): column for column in queue.tests}
    new = (CheckColumn(test, done_before=queue.count("done")) for test in e.tests)
    columns = (known.get((column.test.name, column.test.digest), column)._replace(test=column.test) for column in new)
    had_failed = {number for column in queue.tests for number in column.numbers_with(FAILED)}
    return state._replace(queue=with_test_results(queue._replace(tests=tuple(columns)), had_failed))


def _cases_checked(state: RunState, e: ev.CasesChecked) -> RunState:
    queue = queue_of(state)
    columns = [each.with_checks(dict(e.checks)) if each.test.name == e.test else each for each in queue.tests]
    changed = set[int]()
    for old, new in zip(queue.tests, columns, strict=True):
        changed.update(number for number, _ in e.checks if FAILED in (old.mark_of(number), new.mark_of(number)))
        if new.is_judge != old.is_judge:  # it has called a model for the first time
            changed.update(new.numbers_with(FAILED))
    return state._replace(queue=with_test_results(queue._replace(tests=tuple(columns)), changed))


def _walker_changed(state: RunState, e: ev.WalkerChanged) -> RunState:
    queue = queue_of(state)
    walker = queue.walkers.get(str(e.fence)) or Walker(e.fence, e.version, e.at)
    match e.change:
        case "submitted":
            walker = walker._replace(runners=stage_runners(state, e.version))
            queue = queue.with_walker(walker)._replace(last_fence=e.fence)
        case "started":
            queue = queue.with_walker(walker._replace(worker=e.worker))
        case "loaded" | "closing":
            queue = queue.with_walker(walker._replace(at_once=e.at_once, is_closing=e.change == "closing"))
        case _:
            queue = _without_walker(queue, walker, e.at, is_lost=e.change == "lost")
            queue = queue._replace(full_at=e.at if e.change == "no_room" else None)
    return state._replace(queue=_with_load_result(queue, e))


def _without_walker(queue: QueueState, walker: Walker, at: float, *, is_lost: bool = False) -> QueueState:
    rows = []
    for case in map(queue.cases.__getitem__, sorted(walker.cases)):
        if case.state == "running":  # an asking one keeps its request, and cannot have killed the worker
            case = case.moved_to("waiting", at)._replace(losses=case.losses + is_lost, cut_off=case.stage)
        rows.append(case._replace(walker=0))
    return queue._replace(walkers=queue.walkers.without({str(walker.fence)})).with_cases(rows)


def _with_load_result(queue: QueueState, e: ev.WalkerChanged) -> QueueState:
    """Notes that a worker could not load a version, and when to try again; clears that when a retry has loaded it."""
    version = str(e.version)
    known = queue.unloadable.get(version)
    if e.change == "unfit" and e.failure is not None:
        known = known or LoadFailure(e.failure, frozenset(), tries=0, due=None, since=e.at)
        due = e.at + min(MAX_RELOAD, backoff(FIRST_RELOAD, known.tries + 1))
        failed = LoadFailure(e.failure, known.workers | {e.worker}, known.tries + 1, due, known.since)
        return queue._replace(unloadable=queue.unloadable.updated({version: failed}))
    if e.change == "loaded" and known is not None and known.due is None:
        return queue._replace(unloadable=queue.unloadable.without({version}))
    return queue


def _load_due(state: RunState, e: ev.LoadDue) -> RunState:
    queue = queue_of(state)
    due = queue.unloadable[str(e.version)]._replace(due=None, workers=frozenset())
    return state._replace(queue=queue._replace(unloadable=queue.unloadable.updated({str(e.version): due})))


QUEUES: dict[type, Callable[[RunState, Any], RunState]] = {
    **GROUPS,
    ev.QueueTermsSet: _terms_set,
    ev.CasesAdded: _cases_added,
    ev.CasesLeased: _cases_leased,
    ev.CasesMoved: _cases_moved,
    ev.StageEnded: _stage_ended,
    ev.CaseEnded: _case_ended,
    ev.CaseRetried: _case_retried,
    ev.CaseRated: _case_rated,
    ev.ChecksSet: _checks_set,
    ev.CasesChecked: _cases_checked,
    ev.CasesArchived: cases_archived,
    ev.WalkerChanged: _walker_changed,
    ev.LoadDue: _load_due,
    ev.PollStarted: poll_started,
    ev.PollRequested: poll_requested,
    ev.ProbeDue: lambda state, e: state._replace(queue=outages.allow_probe(queue_of(state))),
}


# -- What other events mean for a queue. Each function gets the state before the event, and the state after it.


def _without_walkers(before: RunState, state: RunState, e: ev.Event) -> RunState:
    """Forgets all walkers and load failures, because a new leader has another pool."""
    queue = queue_of(state)
    for walker in queue.walkers.values():
        queue = _without_walker(queue, walker, before.at)  # the time without a leader is no work
    return state._replace(queue=queue._replace(full_at=None, unloadable=FrozenDict()))


def _run_ended(before: RunState, state: RunState, e: ev.Event) -> RunState:
    state = _without_walkers(before, state, e)
    unfinished = [case for case in queue_of(state).cases.values() if case.is_open]
    return _with_cases(state, [case._replace(state="cancelled", ended_at=e.at, listeners=()) for case in unfinished])


def _pool_changed(before: RunState, state: RunState, e: ev.Event) -> RunState:
    return state._replace(queue=queue_of(state)._replace(full_at=None))


def _pool_offered(before: RunState, state: RunState, e: ev.PoolOffered) -> RunState:
    queue = queue_of(state)._replace(full_at=None, pool_adapts=e.adapts)
    if before.slots and not e.slots:
        queue = queue._replace(workers_left_at=e.at)
    return state._replace(queue=queue)


def _repaired(before: RunState, state: RunState, e: ev.Event) -> RunState:
    return state._replace(queue=outages.after_repair(queue_of(state)))


def _version_committed(before: RunState, state: RunState, e: ev.Event) -> RunState:
    return state._replace(
        queue=outages.after_repair(queue_of(state))._replace(max_reserved=FREE, tool_errors=FrozenDict())
    )


def _with_row(state: RunState, case: CaseRecord) -> RunState:
    return state._replace(queue=queue_of(state).with_row(case))


def _step_reached(before: RunState, state: RunState, e: ev.StepReached) -> RunState:
    if not e.step.place.stage or e.step.id in before.steps.entries:  # a step that has waited is reached twice
        return state
    case = _with_scope(queue_of(state).cases[e.step.place.item], e.step.place)
    return _with_row(state, case._replace(steps=(*case.steps, e.step.id)))


def _with_scope(case: CaseRecord, place: StepPlace) -> CaseRecord:
    """Notes a step's scope in its case, so that the archive finds it. Only workers can derive it from a key."""
    scope = place.stage, place.scope
    return case if scope in case.scopes else case._replace(scopes=(*case.scopes, scope))


def _follow_calls(before: RunState, state: RunState, ids: Iterable[str]) -> RunState:
    """A call that seemed lost may be charged anew, or not at all."""
    for id_ in ids:
        old = before.ledger.entries.get(id_)
        new = state.ledger.entries.get(id_)
        entry = new or old
        if entry is None or not (entry.source.is_walker or entry.source.agent):
            continue
        if (case := queue_of(state).cases.get(entry.source.item)) is None:
            continue
        calls = case.calls
        if old is not None:
            case = _with_cost(case, old.receipt, -1)
            calls = tuple(call for call in calls if call != id_)
        if new is not None:
            case = _with_cost(case, new.receipt, 1)
            calls = (*calls, id_)
        if old is None or not old.receipt.response:  # a late bill moves no call
            case = case._replace(calls=calls)
        if (reservation := reservation_of(before, id_)) is not None and reservation.place is not None:
            case = _with_scope(case, reservation.place)
            if reservation.amount and reservation.amount > queue_of(state).max_reserved:
                state = state._replace(queue=queue_of(state)._replace(max_reserved=reservation.amount))
        state = _with_row(state, case)
    return state


def _with_cost(case: CaseRecord, receipt: CallReceipt, times: int) -> CaseRecord:
    cost = case.cost + times * (receipt.cost or 0)
    return case._replace(cost=cost, estimated=case.estimated + times * receipt.has_estimated_cost)


QUEUE_FOLLOW_UPS: dict[type, Callable[[RunState, RunState, Any], RunState]] = {
    ev.RunAttached: _without_walkers,
    ev.VersionCommitted: _version_committed,
    ev.CaseRetried: _repaired,
    ev.RunEnding: _run_ended,
    ev.RunFinished: _run_ended,
    ev.PoolOffered: _pool_offered,
    ev.WorkerChanged: _pool_changed,
    ev.StepReached: _step_reached,
    ev.StepEnded: tool_ended,
    ev.ProposalApplied: request_decided,
    ev.ProposalRejected: request_decided,
    ev.ProposalExpired: request_decided,
    ev.ProposalWithdrawn: request_decided,
    ev.ProposalSuperseded: request_decided,
    ev.QuestionAnswered: question_answered,
    ev.ModelCalled: lambda before, state, e: _follow_calls(before, state, [e.call.id]),
    ev.AgentCalled: lambda before, state, e: _follow_calls(before, state, [receipt_of(e).id]),
    ev.CallsReserved: lambda before, state, e: _follow_calls(before, state, e.released),
}
