"""Tells whether a proposal fixes or breaks a past case, or whether that is chance.

An unchanged agent "fixes" a quarter of its failures when it is asked again. So the two sides are compared with each
other, and a difference only counts if it shows in each of four pairs of runs.

Neither side is ever compared with the recording, and rated cases stay out of the verdict. After a change, run
`tests/queues/test_case_rule.py` and `tests/queues/test_tested_proposals.py`, and measure
`tests/benchmarks/case_verdicts.py` again.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from math import sqrt
from statistics import NormalDist
from typing import Literal, NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.case_runs import CaseRun, CaseSide, ComparedCase
from hexdag_lab.core.runs.sandbox import Measure

from .figures import HoldoutVerdict
from .verdict_rule import MeasuredChange, Ruling, confidence_of, rule_on

MAX_RUNS = 4  #: of a case on one side

CaseStatus = Literal["running", "same", "fixed", "broken", "varies", "not_checked"]


class CaseTally(NamedTuple):
    """What the runs of a case show. `current` and `proposed` say for each run whether it was right."""

    status: CaseStatus
    current: tuple[bool, ...] = ()
    proposed: tuple[bool, ...] = ()
    why: str = ""

    @property
    def text(self) -> str:
        runs = counted(len(self.current), "run")
        return f"right in {sum(self.current)} of {runs} now, and in {sum(self.proposed)} as proposed"


def runs_needed(case: ComparedCase) -> tuple[CaseSide, ...]:
    """Return the sides on which a case needs its next run; none once it is settled."""
    if tally_case(case).status != "running":
        return ()
    if len(case.proposed) == len(case.current):
        return ("proposed", "current")
    if len(case.proposed) < len(case.current):
        return ("proposed",)
    return ("current",)


def tally_case(case: ComparedCase) -> CaseTally:
    """Return what the runs of a case show. A test without an answer may hide a fix, but never a break."""
    tally = _tally_runs(case)
    if tally.status != "not_checked" or not case.proposed:
        return tally
    answered = _without_open_tests(case)
    if is_right(answered, answered.proposed[0]):
        return tally
    by_others = _tally_runs(answered)
    return by_others if by_others.status in ("running", "broken") else tally


def _without_open_tests(case: ComparedCase) -> ComparedCase:
    """Return the case without the tests that have given no answer in one of its runs."""
    runs = (*case.current, *case.proposed)
    open_tests = {name for run in runs for name, has_passed in run.tests.items() if has_passed is None}

    def without(run: CaseRun) -> CaseRun:
        if run.outcome != "done":
            return run
        tests = FrozenDict({name: has_passed for name, has_passed in run.tests.items() if name not in open_tests})
        if run.meets_rating is False:
            return replace(run, tests=tests)
        reasons = (f"{name}: {why}" for name, why in run.failures.items())
        return replace(run, tests=tests, why=next(reasons, ""))

    return replace(case, current=tuple(map(without, case.current)), proposed=tuple(map(without, case.proposed)))


def _tally_runs(case: ComparedCase) -> CaseTally:
    """Read the runs of a case pair by pair, until they settle it."""
    current: tuple[bool, ...] = ()
    proposed: tuple[bool, ...] = ()
    for old, new in zip(case.current, case.proposed, strict=False):
        if why := _why_not_checked(case, old) or _why_not_checked(case, new):
            return CaseTally("not_checked", current, proposed, why)
        if not current and old.outcome == new.outcome == "failed":
            return CaseTally("not_checked", why=f"it fails on both sides: {new.why}")
        # A crash counts against the proposal, also in a case that was wrong before.
        is_about_crash = case.proposed[0].outcome == "failed" and not is_right(case, case.current[0])
        current += (old.outcome == "done" if is_about_crash else is_right(case, old),)
        proposed += (new.outcome == "done" if is_about_crash else is_right(case, new),)
        status = _status_of(current, proposed)
        if status != "running":
            return CaseTally(status, current, proposed, new.why)
    # The other side's run would be paid for in vain.
    unpaired = (_why_not_checked(case, run) for run in case.proposed[len(proposed) :])
    why = next(unpaired, "") or case.why_not
    return CaseTally("not_checked" if why else "running", current, proposed, why)


def _status_of(current: Sequence[bool], proposed: Sequence[bool]) -> CaseStatus:
    if current[0] == proposed[0]:
        return "same"
    if len(set(current)) > 1 or len(set(proposed)) > 1:
        return "varies"
    if len(current) < MAX_RUNS:
        return "running"
    return "fixed" if proposed[0] else "broken"


def _why_not_checked(case: ComparedCase, run: CaseRun) -> str:
    if run.outcome == "not_checked":
        return run.why or "it could not run"
    if run.outcome == "failed" or run.meets_rating is False:
        return ""
    for name in _deciding_tests(case):
        if run.tests.get(name) is None:
            return run.why or f"the test {name} has raised an error"
    return ""


def is_right(case: ComparedCase, run: CaseRun) -> bool:
    """Return whether a run has ended, meets the case's rating, and passes the tests that decide about the case."""
    if run.outcome != "done" or run.meets_rating is False:
        return False
    return all(run.tests.get(name) for name in _deciding_tests(case))


def _deciding_tests(case: ComparedCase) -> list[str]:
    first_runs = (*case.current[:1], *case.proposed[:1])
    judges = judges_in([case])
    if case.is_rated:  # a person's rating outranks a test that the case fails anyway
        names = {name for run in case.current[:1] for name, has_passed in run.tests.items() if has_passed}
    else:
        names = {name for run in first_runs for name in run.tests}
    return sorted(names - judges)


def judges_in(cases: Collection[ComparedCase]) -> set[str]:
    """Return the tests that have called a model in any run."""
    return {name for case in cases for run in (*case.current, *case.proposed) for name in run.judges}


def rule_on_cases(cases: Collection[ComparedCase], earlier_looks: int) -> Ruling:
    """Return the verdict on "passes all tests", from the first runs of the drawn cases of a test that has ended."""
    drawn = [case for case in cases if case.role == "drawn"]
    if not drawn:
        return Ruling("unchecked", "A verdict needs done cases that are not rated, and that the proposer has not seen.")
    # Of the cases with an open test, only the broken ones have a tally, so they would tilt the verdict.
    checked = [case for case in drawn if _tally_runs(case).current]
    if not checked:
        return Ruling("unchecked", "None of the drawn cases could be checked in full.")
    tests = {name for case in checked for name in _deciding_tests(case)} - judges_in(cases)
    if not tests:
        return Ruling("unchecked", "A verdict needs a test that calls no model: pass tests=[…] to lab.queue.")

    gains = [_passes(case.proposed[0], tests) - _passes(case.current[0], tests) for case in checked]
    verdict = _verdict_on(gains, earlier_looks)
    why = f"Of {counted(len(gains), 'drawn case')}, {gains.count(1)} passed all tests only as proposed, "
    why += f"and {gains.count(-1)} only as it is now."
    missing = len(drawn) - len(checked)
    # The proposal may be the reason that they are missing, so a gain must hold even if it has lost them all.
    if verdict == "better" and _verdict_on(gains + [-1] * missing, earlier_looks) != "better":
        return Ruling("unclear", f"{why} The {counted(missing, 'case')} that could not be checked may outweigh that.")
    if verdict == "unclear" and _verdict_on(gains, 0) != "unclear":
        why += f" After {counted(earlier_looks, 'earlier test')}, that may be chance."
    elif verdict == "unclear" and any(gains):
        why += " That may be chance."
    return Ruling(verdict, why)


def _passes(run: CaseRun, tests: Collection[str]) -> bool:
    return run.outcome == "done" and all(run.tests.get(name) for name in tests)


def _verdict_on(gains: Sequence[int], earlier_looks: int) -> HoldoutVerdict:
    """The verdict on the cases' gains, with the margin of McNemar's test: by chance, each difference is a coin toss."""
    count = len(gains)
    differing = count - gains.count(0)
    mean = sum(gains) / count
    # Asking again must make a gain harder to show, but must not hide a loss.
    confidence = confidence_of(earlier_looks if mean > 0 else 0)
    margin = NormalDist().inv_cdf((1 + confidence) / 2) * sqrt(differing) / count
    change = Measure(mean, interval=(mean - margin, mean + margin), differing=differing)
    return rule_on(MeasuredChange("max", Measure(0.0, count), change, is_of_file=False)).verdict
