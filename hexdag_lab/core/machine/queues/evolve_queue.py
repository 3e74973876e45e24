"""How events change a run's `QueueState`: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from ...base.frozen import FrozenDict
from ...runs.cases import Case
from ...runs.run import backoff
from .. import events as ev
from ..state import RunState
from .state import LoadFailure, QueueState, Walker
from .table import graph_of, queue_of

FIRST_RELOAD, MAX_RELOAD = 1.0, 60.0  #: seconds until a worker tries again to load a version


def _with_cases(state: RunState, cases: Iterable[Case]) -> RunState:
    return state._replace(queue=queue_of(state).with_cases(cases))


def _cases_added(state: RunState, e: ev.CasesAdded) -> RunState:
    queue = queue_of(state)
    rows, new = [], list[str]()
    for offered in e.cases:
        case = queue.cases.get(offered.key)
        if case is None:
            case = Case(offered.key, queue.total + len(new), offered.value, offered.digest, added_at=e.at)
            new.append(offered.key)
        else:
            case = case._replace(value=offered.value, digest=offered.digest)
        rows.append(case._replace(state="done", ended_at=e.at) if e.done else case)
    for key in e.changed:
        if key in queue.cases:
            rows.append(queue.cases[key]._replace(has_changed=True))
        else:
            queue = queue._replace(archived=queue.archived.set(key, queue.archived[key]._replace(has_changed=True)))
    queue = queue.with_arrivals(new).with_cases(rows)
    return state._replace(queue=queue._replace(changed=queue.changed + len(e.changed)))


def _at_next_stage(state: RunState, case: Case) -> Case:
    left = (stage for stage in graph_of(state, case.version).stages if stage not in case.results)
    return case._replace(stage=next(left, ""))


def _cases_leased(state: RunState, e: ev.CasesLeased) -> RunState:
    rows = []
    for case in map(queue_of(state).cases.__getitem__, e.keys):
        case = case._replace(
            state="running", version=e.version, walker=e.fence, leases=case.leases + 1, began_at=case.began_at or e.at
        )
        rows.append(_at_next_stage(state, case))
    return _with_cases(state, rows)


def _cases_moved(state: RunState, e: ev.CasesMoved) -> RunState:
    cases = map(queue_of(state).cases.__getitem__, e.keys)
    return _with_cases(state, [case._replace(state=e.state, walker=0 if e.returned else case.walker) for case in cases])


def _stage_ended(state: RunState, e: ev.StageEnded) -> RunState:
    case = queue_of(state).cases[e.key]
    case = case._replace(results=case.results.updated({e.node: e.result}), losses=0)
    if e.result.value is not None and (cost := state.versions[e.version - 1].dag.nodes[e.node].cost):
        case = case._replace(cost=case.cost + cost)
        state = state._replace(paid=state.paid + cost)
    return _with_cases(state, [_at_next_stage(state, case)])


def _case_ended(state: RunState, e: ev.CaseEnded) -> RunState:
    case = queue_of(state).cases[e.key]
    case = case._replace(state=e.state, stage=e.stage, failure=e.failure, walker=0, ended_at=e.at)
    return _with_cases(state, [case])


def _case_retried(state: RunState, e: ev.CaseRetried) -> RunState:
    case = queue_of(state).cases[e.key]
    results = FrozenDict({stage: case.results[stage] for stage in e.keeps})
    case = case._replace(state="waiting", version=0, stage="", failure=None, ended_at=0.0, losses=0)
    return _with_cases(state, [case._replace(results=results, replays=e.replays, retries=case.retries + 1)])


def _walker_changed(state: RunState, e: ev.WalkerChanged) -> RunState:
    queue = queue_of(state)
    walker = queue.walkers.get(str(e.fence)) or Walker(e.fence, e.version, e.at)
    match e.change:
        case "submitted":
            queue = queue.with_walker(walker)._replace(last_fence=e.fence)
        case "started":
            queue = queue.with_walker(walker._replace(worker=e.worker))
        case "loaded":
            queue = queue.with_walker(walker._replace(at_once=e.at_once))
        case "closing":
            queue = queue.with_walker(walker._replace(is_closing=True))
        case _:
            queue = _without_walker(queue, walker, e)
    return state._replace(queue=_with_load_result(queue, e))


def _without_walker(queue: QueueState, walker: Walker, e: ev.WalkerChanged) -> QueueState:
    rows = []
    for case in map(queue.cases.__getitem__, sorted(walker.cases)):
        if case.state == "running":
            case = case._replace(state="waiting", losses=case.losses + (e.change == "lost"))
        rows.append(case._replace(walker=0))
    full_at = e.at if e.change == "no_room" else None
    return queue._replace(walkers=queue.walkers.without({str(e.fence)}), full_at=full_at).with_cases(rows)


def _with_load_result(queue: QueueState, e: ev.WalkerChanged) -> QueueState:
    version = str(e.version)
    known = queue.unloadable.get(version)
    if e.change == "unfit" and e.failure is not None:
        known = known or LoadFailure(e.failure, frozenset(), 0, None)
        due = e.at + min(MAX_RELOAD, backoff(FIRST_RELOAD, known.tries + 1))
        failed = LoadFailure(e.failure, known.workers | {e.worker}, known.tries + 1, due)
        return queue._replace(unloadable=queue.unloadable.updated({version: failed}))
    if e.change == "loaded" and known is not None and known.due is None:
        return queue._replace(unloadable=queue.unloadable.without({version}))
    return queue


def _load_due(state: RunState, e: ev.LoadDue) -> RunState:
    queue = queue_of(state)
    due = queue.unloadable[str(e.version)]._replace(due=None, workers=frozenset())
    return state._replace(queue=queue._replace(unloadable=queue.unloadable.updated({str(e.version): due})))


QUEUES: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.QueueTermsSet: lambda state, e: state._replace(queue=queue_of(state)._replace(terms=e.terms)),
    ev.CasesAdded: _cases_added,
    ev.CasesLeased: _cases_leased,
    ev.CasesMoved: _cases_moved,
    ev.StageEnded: _stage_ended,
    ev.CaseEnded: _case_ended,
    ev.CaseRetried: _case_retried,
    ev.WalkerChanged: _walker_changed,
    ev.LoadDue: _load_due,
}
