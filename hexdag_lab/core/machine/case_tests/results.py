"""Looks up the test of a proposal."""

from __future__ import annotations

from fractions import Fraction

from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.passes import short_digest
from hexdag_lab.core.runs.model_calls import FREE

from .state import PastCaseTest


def test_of(state: RunState, proposal: str) -> PastCaseTest | None:
    """Return the latest test of a proposal. Those of proposals that were decided long ago are forgotten."""
    return state.case_tests.of(proposal)


def summary_of(state: RunState, proposal: str) -> CasesSummary | None:
    if (test := test_of(state, proposal)) is None:
        return None
    cases = tuple(case.to_comparison(test.why) for case in test.cases.values())
    change = state.proposals[proposal]
    touched = tuple(each.tool for each in change.approval_changes)
    return CasesSummary(cases, test.earlier_looks, bool(why_outdated(state, test)), touched, change.edited_actions)


def summary_of_change(state: RunState, proposal: str) -> CasesSummary | None:
    """Return what a test has found so far about a proposal as it is now, against whichever version."""
    test = test_of(state, proposal)
    if test is None or test.change.digest != state.proposals[proposal].changeset.digest:
        return None
    return summary_of(state, proposal)


def why_outdated(state: RunState, test: PastCaseTest) -> str:
    """The version that its own proposal has made does not outdate a test."""
    if state.proposals[test.proposal].changeset.digest != test.change.digest:
        return "the proposal was revised"
    if state.version != test.version and state.versions[test.version].proposal != test.proposal:
        return f"the queue has moved on to v{state.version}"
    return ""


def criteria_of(state: RunState, key: str) -> str:
    """Return a digest of what judges a case. The note is left out, so editing it repeats no run."""
    queue = queue_of(state)
    rating = queue.ratings.get(key)
    expected = rating and (rating.value, rating.expect_json)
    tests = [(column.test.name, column.test.digest) for column in queue.tests]
    return short_digest(repr(expected), repr(tests))


def has_new_criteria(state: RunState, test: PastCaseTest) -> bool:
    """Whether a rating or one of the queue's tests was added or changed after this test started."""
    if any(key not in test.cases for key in queue_of(state).ratings):
        return True
    return any(case.criteria != criteria_of(state, key) for key, case in test.cases.items())


def paid_for_tests(state: RunState) -> Fraction:
    """Return what the tests of a queue have cost; under a daily budget, today."""
    if state.day is not None and state.day.ends_at != state.case_tests.day_ends_at:
        return FREE
    return state.case_tests.paid
