"""Decides what people ask of a queue: to add, retry or cancel cases."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.proposals import refusal_to_steer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.announced import drop
from hexdag_lab.core.runs.case_fields import edited_fields
from hexdag_lab.core.runs.cases import NO_VALUE, CaseRecord, CaseState, NewCase, QueueTerms
from hexdag_lab.core.runs.run import Failure

from .archive import settled_cases
from .edits import edit_of
from .groups import gets_group
from .listening import wake_groups
from .retries import must_wait_for_group, plan_retry, refusal_to_retry, silences_to_forget, will_start_over
from .state import QueueState
from .table import queue_of, waiting_steps

STALE_GROUP = "stale-group"  #: the rule by which cases are refused whose groups were not read


def refusal_for(state: RunState, by: str, keys: Iterable[str] = ()) -> Refused | None:
    return why_unreachable(state, keys) or refusal_to_steer(state, by)


def why_unreachable(state: RunState, keys: Iterable[str] = ()) -> Refused | None:
    if state.queue is None:
        return Refused(f"{state.run} is a run, not a queue", rule="queue", fix="make one with lab.queue(name, dag)")
    if state.resting:
        return Refused(f"queue {state.run} has ended", rule="run-over", fix="make another with lab.queue(name, dag)")
    for key in keys:
        if state.queue.case(key) is None:
            return Refused(f"queue {state.run} has no case {key!r}", rule="unknown-case", fix="see its .cases")
    return None


def set_terms(step: Step, m: ms.SetQueueTerms) -> None:
    if (refused := refusal_for(step.state, m.by)) is not None:
        return step.reply(refused)
    terms = queue_of(step.state).terms
    if m.terms.source != terms.source:
        text = f"the cases of queue {step.state.run} come from {terms.source!r}, and that cannot change"
        return step.reply(Refused(text, rule="queue", fix="keep that name, or make another queue"))
    if (refused := refusal_of_group(terms, m.terms.group)) is not None:
        return step.reply(refused)
    new_terms = replace(m.terms, group=m.terms.group or terms.group)
    if new_terms != terms:
        step.emit(ev.QueueTermsSet, terms=new_terms, by=m.by)
    if new_terms.group != terms.group:
        _restart_poll(step)
    return step.reply(True)


def refusal_of_group(terms: QueueTerms, group: str) -> Refused | None:
    if not group or terms.group in ("", group):
        return None
    text = f"the cases of this queue are grouped by {terms.group!r}, and that cannot change"
    return Refused(text, rule="queue", fix="keep that field, or make a queue with another name")


def _restart_poll(step: Step) -> None:
    """Withdraws a running poll so that it starts again, since it would return its cases without their groups."""
    source = queue_of(step.state).terms.source
    rec = step.state.nodes.get(source)
    if rec is not None and rec.submitted:
        step.recall([source])
        step.emit(ev.AttemptsWithdrawn, nodes=(source,), why="the queue has got groups")


def add(step: Step, m: ms.AddCases) -> None:
    if (refused := refusal_for(step.state, m.by)) is not None:
        return step.reply(refused)
    if m.group != queue_of(step.state).terms.group:
        text = f"queue {step.state.run} has got groups while these cases were sent"
        return step.reply(Refused(text, rule=STALE_GROUP, fix="add them again"))
    return step.reply(add_cases(step, m.cases, m.by, done=m.done))


def add_cases(step: Step, offered: Iterable[NewCase], by: str, *, done: bool = False) -> list[str]:
    """Journal what is new about some cases, in one event. Return the new keys."""
    queue = queue_of(step.state)
    new = []
    taken = []
    changed = []
    edits = []
    for key, case in {case.key: case for case in offered}.items():
        known = queue.case(key)
        if known is None:
            new.append(key)
            taken.append(case)
        elif case.digest == NO_VALUE:  # it must not replace a value that can run
            if known.digest != NO_VALUE and not known.has_changed:
                changed.append(key)
        elif known.state == "waiting" and not known.leases:
            if done or known.digest != case.digest:
                taken.append(_with_edited_fields(queue, known, case))
        elif done:  # a flag says that a value was not handled, and this one was
            continue
        elif known.digest != case.digest and will_start_over(step.state, known):
            taken.append(case)
        else:
            if (edit := edit_of(queue, known, case)) is not None:
                edits.append(edit)
            if not known.has_changed and _is_other_value(queue, known, case):
                changed.append(key)
    regroups = any(gets_group(queue.cases.get(case.key), case) for case in taken)
    if taken or changed or edits:
        step.emit(
            ev.CasesAdded,
            cases=tuple(taken),
            by=by,
            changed=tuple(changed),
            done=done,
            edits=tuple(edits),
            regroups=regroups,
        )
    for case in taken:
        if case.failure is not None and queue.case(case.key) is None:
            end_case(step, queue_of(step.state).cases[case.key], "failed", failure=case.failure)
    if queue.terms.group:
        wake_groups(step, (case.group for case in taken))
    return new


def _with_edited_fields(queue: QueueState, waiting: CaseRecord, offered: NewCase) -> NewCase:
    if not waiting.group:
        return offered
    return replace(offered, edited=edited_fields(waiting, offered, queue.terms.ignore))


def _is_other_value(queue: QueueState, known: CaseRecord, offered: NewCase) -> bool:
    if known.digest == offered.digest or known.is_same_record(offered):
        return False
    return bool(edited_fields(known, offered, queue.terms.ignore))


def retry(step: Step, m: ms.RetryCases) -> None:
    if (refused := refusal_for(step.state, m.by, m.keys or ())) is not None:
        return step.reply(refused)
    queue = queue_of(step.state)
    if m.keys is None:
        cases = [case for case in queue.cases.values() if case.state == "failed" and case.digest != NO_VALUE]
        cases = [case for case in cases if not must_wait_for_group(queue, case)]
    else:
        cases = list(filter(None, map(queue.case, set(m.keys))))
    cases.sort(key=lambda case: case.number)
    for case in cases:
        if (refused := refusal_to_retry(step.state, case)) is not None:
            return step.reply(refused)
    retried = []
    for case in cases:
        if must_wait_for_group(queue_of(step.state), case):  # for one that was retried just now
            continue
        retried.append(case.key)
        keeps, replays = plan_retry(step.state, case)
        forgets = silences_to_forget(step.state, case, keeps)
        step.emit(ev.CaseRetried, key=case.key, by=m.by, keeps=keeps, replays=replays, forgets=forgets)
    wake_groups(step, (case.group for case in cases))  # a cancelled message is back
    return step.reply(retried)


def cancel(step: Step, m: ms.CancelCases) -> None:
    if (refused := refusal_for(step.state, m.by, m.keys)) is not None:
        return step.reply(refused)
    cases = filter(None, map(queue_of(step.state).cases.get, dict.fromkeys(m.keys)))
    unfinished = [case for case in cases if case.is_open or case.state == "failed"]
    for case in unfinished:
        end_case(step, case, "cancelled", failure=case.failure, by=m.by)
    return step.reply([case.key for case in unfinished])


def archive(step: Step, m: ms.ArchiveCases) -> None:
    """Archives cases, unless they have changed since their page was written. Replies whether it has."""
    state = step.state
    if state.queue is None or state.resting:
        return step.reply(False)
    cases = list(settled_cases(state, filter(None, map(queue_of(state).cases.get, m.keys))))
    calls = filter(None, (state.ledger.entries.get(id_) for case in cases for id_ in case.calls))
    is_current = len(cases) == len(m.keys) and all(call.seq <= m.seq for call in calls)
    if is_current:
        step.emit(ev.CasesArchived, keys=m.keys, page=m.page)
    return step.reply(is_current)


def end_case(step: Step, case: CaseRecord, state: CaseState, *, failure: Failure | None = None, by: str = "") -> None:
    """End a case, and withdraw its requests. Its walker lets a running action finish, and starts no further step."""
    drop_requests(step, case, f"{by} has cancelled its case" if by else "its case has ended without it")
    step.emit(ev.CaseEnded, key=case.key, version=case.version, state=state, stage=case.stage, failure=failure, by=by)


def drop_requests(step: Step, case: CaseRecord, why: str) -> None:
    drop(step, case.stage, waiting_steps(step.state, case), why)
