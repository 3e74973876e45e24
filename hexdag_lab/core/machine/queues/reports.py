"""Answers a walker's report. Outcomes always count; only the latest lease of a case may start anything."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.budget.item_limit import failure_before_stage
from hexdag_lab.core.machine.execution.replaced_agents import has_old_agent
from hexdag_lab.core.machine.model_calls import grants
from hexdag_lab.core.machine.model_calls.paced_nodes import decide_pace
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps import waits
from hexdag_lab.core.machine.steps.announced import AGAIN, REPLACED, drop, is_decided
from hexdag_lab.core.machine.steps.repeats import answer_repeats
from hexdag_lab.core.machine.steps.reports import decide_step, record_outcomes
from hexdag_lab.core.runs.attempt_kind import WALKER
from hexdag_lab.core.runs.cases import CaseLeases, CaseRecord, CaseState, StageEnd, WalkerReport
from hexdag_lab.core.runs.model_calls import CallGrant, CallIntent, CallReport, CallSource, Grants
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, Wake

from . import closing, earlier, leases, walkers
from .commands import drop_requests, end_case
from .groups import ready_listeners
from .listening import drop_listeners, wake_listeners
from .state import Walker
from .table import graph_of, leased_case, queue_of, waiting_steps
from .wakes import wake_walker


def on_report(step: Step, m: ms.CallsReported) -> None:
    """Handles a walker's report and answers it. A stage's result is journaled before the next stage's steps."""
    if m.report.of_earlier is not None:
        earlier.answer_request(step, m, m.report.of_earlier)
        return
    submitted = queue_of(step.state).walkers.get(str(m.fence))
    if submitted is not None and not submitted.worker:  # it has overtaken its start
        walkers.start(step, submitted, m.worker)
    of_cases = m.report.of_cases
    record_outcomes(step, m.report.steps)
    _drop_abandoned(step, m.report.steps.dropped)
    if m.report.steps.dropped and (walker := _walker_of(step.state, m)) is not None:
        drop_listeners(step, walker, m.report.steps.dropped)
    grants.record_ends(step, m.report)
    for end in () if of_cases is None else of_cases.ends:
        _end_stage(step, end)
    if m.closing != "stop" and submitted is not None and has_old_agent(step.state, submitted):
        m = replace(m, closing="new_agent")
    if m.closing:
        m = replace(m, closing=closing.reason_to_close(step.state, _walker_of(step.state, m), m.closing))
    repeated = answer_repeats(step, m.report)
    of_models = _decide_calls(step, m, repeated.calls)
    intents = m.report.steps.intents
    of_steps = tuple(repeated.steps.get(intent.id) or _decide_step(step, intent, m) for intent in intents)
    waits.wake_decided(step, m.report.steps.waiting)
    leased = None if of_cases is None else _decide_cases(step, m, of_cases)
    pace = None if m.pace is None else decide_pace(step, replace(m, node=_paced_stage(step.state, m)), m.pace)
    reply = Grants(of_models, of_steps, leased or 0, pace, repeats=repeated.counts)
    step.act(ef.Answer(m.worker, WALKER, m.fence, m.number, reply))


# -- steps


def _drop_abandoned(step: Step, ids: tuple[str, ...]) -> None:
    """Drops the steps whose callers have gone. The requests of a case that has lost its lease stay open."""
    for entry in filter(None, map(step.state.steps.entries.get, ids)):
        is_withdrawn = entry.state == "waiting" and leased_case(step.state, entry.intent.place) is not None
        if is_withdrawn or entry.state in ("running", "unknown"):
            drop(step, entry.node, [entry], "its caller no longer waits for it")
        case = leased_case(step.state, entry.intent.place)
        if case is not None and case.listeners and case.state == "asking":  # it may only listen from now on
            step.emit(ev.CasesMoved, keys=(case.key,), state="waiting")


def _decide_step(step: Step, intent: StepIntent, m: ms.CallsReported) -> StepGrant:
    if intent.id in step.state.steps.running:  # its grant was lost, and a refusal now would leave it running
        return decide_step(step, intent.place.stage, intent, m.worker)
    case = leased_case(step.state, intent.place)
    if case is None or case.stage != intent.place.stage:
        return StepGrant("run") if intent.kind == "read_only" else REPLACED  # an action that finishes may still read
    if closing.has_to_wait(step.state, intent.place, m.closing, is_action=intent.kind == "action"):
        return AGAIN  # until its walker stops that case
    return decide_step(step, case.stage, intent, m.worker)


def _decide_calls(step: Step, m: ms.CallsReported, repeated: dict[str, CallGrant]) -> tuple[CallGrant, ...]:
    """Answers the model calls that a walker announces, in their order. `repeated` has the answers known already."""
    by_stage = defaultdict[str, list[CallIntent]](list)
    granted = dict(repeated)
    for intent in m.report.intents:
        if intent.id in repeated:
            continue
        is_left = closing.has_to_wait(step.state, intent.place, m.closing, is_action=False)
        if (is_left and intent.id not in step.state.ledger.open) or _is_too_late(step.state, intent, m.at):
            granted[intent.id] = CallGrant("wait")  # until its walker stops that case
        else:
            by_stage[_stage_of(step.state, intent)].append(intent)
    for stage, intents in by_stage.items():
        report = CallReport(tuple(intents), routes=m.report.routes)
        source = CallSource(stage, m.fence, worker=m.worker, is_walker=True)
        stage_grants = grants.grant_all(step, report, source, grants.limit_of(step.state, stage))
        if _walker_of(step.state, m) is not None:
            grants.note_refusal(step, replace(m, node=stage, report=report), stage_grants)
        granted.update(zip((intent.id for intent in intents), stage_grants, strict=True))
    return tuple(granted[intent.id] for intent in m.report.intents)


def _is_too_late(state: RunState, intent: CallIntent, sent_at: float) -> bool:
    place = intent.place
    case = queue_of(state).case(place.item) if place and place.stage else None
    if place is None or case is None or intent.agent or intent.id in state.ledger.open:
        return False
    if case.page is not None and sent_at <= case.ended_at:  # a copy of a report, whose call is paid and archived
        return True
    return case.state == "cancelled" and place.scope == place.root  # a running action may finish


def _stage_of(state: RunState, intent: CallIntent) -> str:
    """Calls outside of a case, as while code is loaded, are charged to the first stage."""
    if intent.place is not None and intent.place.stage:
        return intent.place.stage
    return next(iter(graph_of(state).stages), WALKER)


def _paced_stage(state: RunState, m: ms.CallsReported) -> str:
    """Return the stage whose calls wait for the pace, or else one that is shown as paced."""
    queued = () if m.report.pace is None else m.report.pace.queued
    waiting = [call.source.node for call in map(state.ledger.open.get, queued) if call is not None]
    shown = [stage for stage in graph_of(state).stages if state.nodes[stage].items.pace is not None]
    return (*waiting, *shown, WALKER)[0]


# -- cases


def _walker_of(state: RunState, m: ms.CallsReported) -> Walker | None:
    walker = queue_of(state).walkers.get(str(m.fence))
    return walker if walker is not None and walker.worker == m.worker else None


def _end_stage(step: Step, end: StageEnd) -> None:
    """Records a stage's result for a case, or fails the case. A report from an outdated lease is ignored."""
    case = queue_of(step.state).cases.get(end.key)
    if case is None or not case.walker or (case.leases, case.stage) != (end.lease, end.stage):
        return
    if end.result is None:
        end_case(step, case, "failed", failure=end.failure)
        return
    drop_requests(step, case, f"{end.stage} has ended without it")
    result = replace(end.result, value=end.result.value and step.sign(end.result.value))
    step.emit(ev.StageEnded, key=case.key, node=end.stage, version=case.version, result=result)
    _end_if_over(step, case.key)


def _end_if_over(step: Step, key: str) -> None:
    case = queue_of(step.state).cases[key]
    if not case.stage:
        end_case(step, case, "done")
    elif (failure := failure_before_stage(step.state, case)) is not None:
        end_case(step, case, "failed", failure=failure)


def _decide_cases(step: Step, m: ms.CallsReported, report: WalkerReport) -> CaseLeases | None:
    """Return None if the walker has to end."""
    if (walker := _walker_of(step.state, m)) is None:
        return None
    if m.closing:
        report = closing.closing_report(step.state, m, report)
    if report.is_closing != walker.is_closing or not walker.at_once:
        walkers.note_change(step, walker, "closing" if report.is_closing else "loaded", at_once=max(1, report.at_once))
    _follow_waits(step, walker, report)
    _lease(step, queue_of(step.state).walkers[str(m.fence)])
    queue = queue_of(step.state)
    walker = queue.walkers[str(m.fence)]
    if not walker.cases and walker.is_closing:  # it stays in the table, or its successor would take the worker first
        return None
    if not walker.cases and walker.version not in leases.waiting_versions(step.state):
        walkers.note_change(step, walker, "ended")
        return None
    held = map(queue.cases.__getitem__, walker.running)
    new = sorted((case for case in held if report.held.get(case.key) != case.leases), key=lambda case: case.number)
    gone = report.held.keys() - walker.cases.difference(case.key for case in new)
    return CaseLeases(tuple(new), tuple(sorted(gone)))


def _follow_waits(step: Step, walker: Walker, report: WalkerReport) -> None:
    """Updates which cases run or wait. Each report lists all asking ones, so a late one does no lasting harm."""
    asking = frozenset(report.asking)
    changed = (walker.running & asking) | (walker.cases - walker.running - asking)
    moves = defaultdict[tuple[CaseState, bool], list[str]](list)
    for key in sorted(changed | walker.cases.intersection(report.returned)):
        case = queue_of(step.state).cases[key]
        if report.held.get(key) != case.leases:
            continue
        is_returned = key in report.returned
        if key in asking and case.state != "waiting" and (idle := _idle_state(step, case)) is not None:
            moves[idle, is_returned].append(key)
        elif is_returned:
            moves["waiting", True].append(key)
        elif case.state != "running":
            moves["running", False].append(key)
        else:  # a `Wake` can be lost, and no reminder names a listener
            wake_listeners(step, [case])
    for (state, is_returned), keys in moves.items():
        step.emit(ev.CasesMoved, keys=tuple(keys), state=state, returned=is_returned)


def _idle_state(step: Step, case: CaseRecord) -> CaseState | None:
    """Return the state of a case whose steps all wait; None if one of them can go on by now."""
    state = step.state
    own = [entry for entry in waiting_steps(state, case) if entry.intent.place.lease == case.leases]
    if any(is_decided(state, entry.request) for entry in own) or ready_listeners(state, case, step.at):
        return None
    if own:
        return "asking"
    return "listening" if case.listeners else None


def _lease(step: Step, walker: Walker) -> None:
    """Hands a walker the cases that it may run now: wakes those that it still holds, and leases it new ones."""
    cases = leases.cases_for(step.state, walker, step.at)
    if in_place := [case for case in cases if case.walker]:
        step.emit(ev.CasesMoved, keys=tuple(case.key for case in in_place), state="running")
        steps = tuple(entry.id for case in in_place for entry in waiting_steps(step.state, case))
        steps += tuple(listener.step for case in in_place for listener in case.listeners)
        wake_walker(step, walker, Wake(steps))
    if keys := tuple(case.key for case in cases if not case.walker):
        step.emit(ev.CasesLeased, keys=keys, fence=walker.fence, version=walker.version)
        for key in keys:  # after a retry, the only stage that it had left may be gone
            _end_if_over(step, key)
