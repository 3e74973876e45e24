"""`Measurements`: what only further runs can tell of a file: whether a fix works, and what a mistake is worth."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding, not_run
from hexdag_lab.judge.plain_files.facts.result import CheckOutcome, FixHint
from hexdag_lab.judge.plain_files.facts.variant import Suspicion, Variant
from hexdag_lab.judge.plain_files.fixes.fixed_file import FixedFile, write_fixes

from .reruns import Reruns

MAX_PARALLEL_RUNS = 2  #: each has the user's data in memory
#: A transformer that has seen other rows moves a few predictions either way. Less than this is no leak, but chance.
MIN_STANDARD_ERRORS = 1.0
MIN_SHARE_WITHOUT_INTERVAL = 0.05


class Measurements:
    """The findings of a first run, and the runs that complete them. No variant runs twice."""

    def __init__(self, result: CheckOutcome, reruns: Reruns) -> None:
        self._first = result
        self._reruns = reruns
        self._file = reruns.recorded.request.file
        self._runs: dict[object, CheckOutcome | Refused] = {}
        self._useless: set[frozenset[Finding]] = set()
        self._measured: dict[Finding, Finding] = {}

    def updated(self, finding: Finding) -> Finding:
        """Return a finding of the first run with what has been measured since."""
        return self._measured.get(finding, finding)

    @cached_property
    def _hints(self) -> list[FixHint]:
        """Those whose fix can be written, also for a suspicion."""
        suspected = (_seed_hint(suspicion) for suspicion in self._first.suspicions if suspicion.sites)
        return [hint for hint in (*self._first.hints, *suspected) if self._write([hint])]

    def _write(self, hints: Iterable[FixHint]) -> FixedFile | None:
        return write_fixes(self._file, self._reruns.recorded.module_texts, hints)

    def hints_for(self, findings: Collection[Finding]) -> list[FixHint]:
        """Return the hints for some findings as they are now, if these are problems."""
        problems = [finding for finding in findings if finding.is_problem]
        hints = (hint for hint in self._hints if self.updated(hint.finding) in problems)
        return [hint for hint in hints if frozenset([hint.finding]) not in self._useless]

    @contextmanager
    def measuring(self, wanted: Collection[Finding]) -> Iterator[None]:
        """Beside this block, settle the suspicions among some findings, and find what the failed ones are worth."""
        suspicions = [suspicion for suspicion in self._first.suspicions if self.updated(suspicion.pending) in wanted]
        by_check: dict[str, list[FixHint]] = {}
        for hint in self.hints_for(wanted):
            if hint.finding.state == "failed" and hint.finding.honest_value is None:
                by_check.setdefault(hint.finding.check, []).append(hint)
        pool = ThreadPoolExecutor(MAX_PARALLEL_RUNS)
        try:
            jobs = [pool.submit(self._find_worth, hints) for hints in by_check.values()]
            jobs += [pool.submit(self._settle, suspicion) for suspicion in suspicions]
            yield
            for job in jobs:
                job.result()
        finally:  # also at an interrupt
            pool.shutdown(wait=False, cancel_futures=True)
            self._reruns.stop()

    def _find_worth(self, hints: list[FixHint]) -> None:
        fixed = None if self._reruns.obstacle else self._verify(hints)
        if fixed is not None and fixed.after is not None:
            for finding in fixed.findings:
                self._measured[finding] = replace(finding, honest_value=fixed.after.value)

    def _settle(self, suspicion: Suspicion) -> None:
        """Run the variant that tests a suspicion, and store the finding that confirms or clears it."""
        pending = suspicion.pending
        original = self._first.score
        result = self._run(pending, self._variant_for(suspicion))
        if isinstance(result, Refused):
            text = f"{pending.text}. Only a further run can tell what that does to the score, but {result.message}"
            self._measured[pending] = replace(pending, state="not_run", text=text, advice=result.fix or pending.advice)
        elif original is None or result.score is None:
            self._measured[pending] = not_run(pending.check, "There is no score to compare")
        elif suspicion.variant is None or suspicion.variant.seed is not None:
            self._measured[pending] = _with_other_seed(
                suspicion, original.value, result.score.value, bool(result.findings)
            )
        else:
            finding = suspicion.confirmed if _is_inflated(original, result.score.value) else suspicion.cleared
            self._measured[pending] = replace(finding, honest_value=result.score.value)

    def _variant_for(self, suspicion: Suspicion) -> Variant:
        if suspicion.variant is not None:
            return suspicion.variant
        # Only the model gets another seed, so that a split without one keeps its rows.
        seeded = self._write([_seed_hint(suspicion)])
        if seeded is None:
            return Variant(seed=1, purpose="score")
        return self._as_variant(seeded)._replace(purpose="score")

    def _as_variant(self, fixed: FixedFile) -> Variant:
        cells = {**self._file.texts, **{number: change.new for number, change in fixed.cells.items()}}
        return Variant(cells, {path: change.new for path, change in fixed.modules.items()}, purpose="fix")

    def _run(self, key: object, variant: Variant) -> CheckOutcome | Refused:
        if key not in self._runs:
            try:
                self._runs[key] = self._reruns.run(variant)
            except Refused as refused:
                if refused.rule == "sandbox":  # the user may yet agree
                    return refused
                self._runs[key] = refused
        return self._runs[key]

    def fix(self, hints: Sequence[FixHint]) -> FixedFile | None:
        """Return the user's file with as many of some fixes as work. Raises `Refused` if it may not run."""
        fixed = self._verify(hints)
        if fixed is None and len(hints) > 1:
            working: list[FixHint] = []
            for check in dict.fromkeys(hint.finding.check for hint in hints):
                more = [*working, *(hint for hint in hints if hint.finding.check == check)]
                if better := self._verify(more):
                    fixed, working = better, more
        if fixed is None:
            return None
        return fixed._replace(findings=tuple(map(self.updated, fixed.findings)))

    def _verify(self, hints: Sequence[FixHint]) -> FixedFile | None:
        """Write these fixes and run the result. Return the fixed file if their findings are gone."""
        fixed = self._write(hints)
        if fixed is None:
            return None
        result = self._run(frozenset(fixed.findings), self._as_variant(fixed))
        if isinstance(result, Refused) and result.rule == "sandbox":
            raise result
        if isinstance(result, Refused) or not are_gone(fixed.findings, self._first, result):
            self._useless.add(frozenset(fixed.findings))
            return None
        return fixed._replace(before=self._first.score, after=result.score)


def _seed_hint(suspicion: Suspicion) -> FixHint:
    return FixHint(suspicion.pending, "random_state", suspicion.sites)


def are_gone(findings: Iterable[Finding], before: CheckOutcome, after: CheckOutcome) -> bool:
    """Return whether a fix has removed some findings, and added no failed one. It moves lines, so they are counted."""
    removed = Counter(finding.check for finding in findings)
    left = _open_questions(before) - removed
    if any(_open_questions(after)[check] > left[check] for check in removed):
        return False
    added = _count(after, "failed") - _count(before, "failed")
    return set(added) <= set(_count(before, "not_run"))  # a fix may let a check run


def _count(result: CheckOutcome, *states: str) -> Counter[str]:
    return Counter(finding.check for finding in result.findings if finding.state in states)


def _open_questions(result: CheckOutcome) -> Counter[str]:
    """Count the findings that have failed, warned or not run. A check that did not run has cleared nothing."""
    return _count(result, "failed", "warned", "not_run")


def _with_other_seed(suspicion: Suspicion, original: float, other: float, has_other_classes: bool) -> Finding:
    printed = rounded_as_printed(original), rounded_as_printed(other)
    if printed[0] == printed[1]:
        return suspicion.confirmed if has_other_classes else suspicion.cleared
    text = f"{suspicion.confirmed.text}: one run gave {printed[0]}, and another {printed[1]}"
    return replace(suspicion.confirmed, text=text)


def _is_inflated(original: MainScore, honest: float) -> bool:
    margin = MIN_SHARE_WITHOUT_INTERVAL * abs(original.value)
    if original.interval is not None:
        low, high = original.interval
        margin = MIN_STANDARD_ERRORS * (high - low) / 4  # a 95 % interval is about four of them wide
    if original.best is None:
        return abs(original.value - honest) > margin
    gain = original.value - honest if original.best == "max" else honest - original.value
    return gain > margin
