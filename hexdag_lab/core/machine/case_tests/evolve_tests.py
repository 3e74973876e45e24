"""How events change a run's `PastCaseTests`: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.machine.proposals.evolve_proposals import signature_used
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.attempt_kind import fence_for_test
from hexdag_lab.core.runs.model_calls import FREE

from . import events as ev
from .results import paid_for_tests, why_outdated
from .review import without_agents_votes
from .state import CaseJob, PastCase, PastCaseTest, StoredRun

MAX_KEPT = 10  #: tests, besides those of open proposals


def _with_test(state: RunState, test: PastCaseTest) -> RunState:
    recent = tuple(test if old.number == test.number else old for old in state.case_tests.recent)
    return state._replace(case_tests=state.case_tests._replace(recent=recent))


def _start_test(state: RunState, e: ev.CaseTestStarted) -> RunState:
    """Starts a test of a proposal on past cases, or adds the cases to its earlier test if that is still valid."""
    tests = state.case_tests
    test = tests.of(e.proposal)
    if test is None or why_outdated(state, test):
        test = PastCaseTest(e.seq, e.proposal, state.version, state.proposals[e.proposal].changeset)
    if any(role == "drawn" and key not in test.cases for key, role, _ in e.chosen):
        looks = (old.earlier_looks + 1 for old in tests.recent if old.version == state.version)
        test = test._replace(earlier_looks=max(looks, default=0))
    cases = test.cases.updated({key: PastCase(key, role, criteria) for key, role, criteria in e.chosen})
    test = test._replace(by=e.by, cases=cases, limit=test.paid + e.limit, budget=e.budget, is_running=True, why="")

    recent = [*(old for old in tests.recent if old.number != test.number), test]
    needed = (old for old in recent[:-MAX_KEPT] if _is_needed(state, old))
    state = state._replace(case_tests=tests._replace(recent=(*needed, *recent[-MAX_KEPT:])))
    return signature_used(state, e.by, e.proof)


def _is_needed(state: RunState, test: PastCaseTest) -> bool:
    return test.is_running or (test.proposal in state.open and state.case_tests.of(test.proposal) is test)


def _job_changed(state: RunState, e: ev.CaseJobChanged) -> RunState:
    """Records that a test's job was submitted, has started or has ended. A lost job counts against its cases."""
    test = state.case_tests.latest(e.test)
    if e.change == "submitted":
        fence = fence_for_test(state.fence, e.seq)
        return _with_test(state, test._replace(job=CaseJob(e.task, fence, e.side, e.keys)))
    assert test.job is not None
    job = test.job
    match e.change:
        case "started":
            return _with_test(state, test._replace(job=job._replace(worker=e.worker)))
        case "made":
            test = test._replace(shared=test.shared.updated({job.node: e.result}))
        case "lost":
            lost = {key: test.cases[key]._replace(losses=test.cases[key].losses + 1) for key in job.keys}
            test = test._replace(cases=test.cases.updated(lost))
    return _with_test(state, test._replace(job=None))


def _charge_test(state: RunState, e: ev.CaseTestCharged) -> RunState:
    """Books the costs and the new reservations of the model calls of a test's job."""
    test = state.case_tests.latest(e.test)
    assert test.job is not None
    cost = sum(e.costs.values(), FREE)
    reserved = test.job.reserved.without(e.costs).updated(e.reserved)
    job = test.job._replace(reserved=reserved, charged=test.job.charged.union(e.costs))
    day_ends_at = None if state.day is None else state.day.ends_at
    tests = state.case_tests._replace(
        paid=paid_for_tests(state) + cost,
        day_ends_at=day_ends_at,
        total=state.case_tests.total + cost,
        of_budget=state.tests_of_budget + (cost if e.is_of_budget else FREE),
    )
    estimates = test.estimates.without(e.costs).updated(e.estimates)
    test = test._replace(job=job, paid=test.paid + cost, estimates=estimates)
    return _with_test(state._replace(case_tests=tests), test)


def _case_tested(state: RunState, e: ev.CaseTested) -> RunState:
    test = state.case_tests.latest(e.test)
    add_run = _with_proposed_run if e.side == "proposed" else _with_current_run
    case = add_run(test.cases[e.key], e.stored)._replace(losses=0)
    if test.job is not None:
        test = test._replace(job=test.job._replace(keys=tuple(key for key in test.job.keys if key != e.key)))
    return _with_test(state, test._replace(cases=test.cases.updated({e.key: case})))


def _with_proposed_run(case: PastCase, stored: StoredRun) -> PastCase:
    """The first run shows from where both sides are asked afresh."""
    if not (case.proposed or case.current):
        case = case._replace(parting=stored.parting if stored.is_fresh else replace(stored.parting, answers=None))
    return case._replace(proposed=(*case.proposed, stored))


def _with_current_run(case: PastCase, stored: StoredRun) -> PastCase:
    """If an older version has recorded a case, the current side may be the first to need a fresh answer.

    The proposed side then starts over, or it alone would keep the answer that got the case rated. So it does if
    it has got a message for which it waits less than the current side."""
    only_proposed = set(case.proposed[0].parting.answers or ()).difference(stored.parting.answers or ())
    parting = case.parting
    if not case.current and stored.is_fresh and only_proposed:
        parting = replace(parting, answers=stored.parting.answers)
    if not case.current and (impatient := _impatient_calls(case.proposed[0], stored)):
        parting = replace(parting, impatient=impatient)
    if parting is not case.parting:
        paid = stored.run.paid + case.proposed[0].run.paid
        stored = replace(stored, run=replace(stored.run, paid=paid))
        case = case._replace(parting=parting, proposed=())
    return case._replace(current=(*case.current, stored))


def _impatient_calls(proposed: StoredRun, current: StoredRun) -> tuple[int, ...]:
    running = {wait.position: wait for wait in current.short_waits}
    positions = []
    for wait in proposed.short_waits:
        then = running.get(wait.position)
        if then is None or (wait.seconds < then.seconds and not (wait.is_same_date and then.is_same_date)):
            positions.append(wait.position)
    return tuple(positions)


def _end_test(state: RunState, e: ev.CaseTestEnded) -> RunState:
    state = _with_test(state, state.case_tests.latest(e.proposal)._replace(is_running=False, why=e.why))
    return without_agents_votes(state, e.proposal)


CASE_TESTS: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.CaseTestStarted: _start_test,
    ev.CaseJobChanged: _job_changed,
    ev.CaseTestCharged: _charge_test,
    ev.CaseTested: _case_tested,
    ev.CaseTestEnded: _end_test,
}
