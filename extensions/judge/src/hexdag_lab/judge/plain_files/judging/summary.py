"""Turns a file that has run into the plain record that reports show and histories keep."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.core.evidence.finding import Finding, worst_first

from .first_stage import CheckedFile


def summarize(checked: CheckedFile) -> FileCheck:
    """Return what is known of a file so far, without a comparison."""
    findings = worst_first(once_for_each_place(worst_first(checked.findings)))
    passed = (finding for finding in findings if finding.state == "passed")
    of_user_code = checked.result.findings  # the other remarks are about a study, which the user has not asked for
    remarks = (finding for finding in passed if not finding.is_routine and finding in of_user_code)
    fixable_places = set(map(place_of, checked.fixable))
    return FileCheck(
        score=checked.result.score,
        findings=findings,
        remarks=tuple(remarks),
        fixable=tuple(finding for finding in findings if place_of(finding) in fixable_places),
        silenced=checked.ignored,
        errors=checked.result.errors,
        misfit=str(checked.study) if isinstance(checked.study, Refused) else "",
        sources=checked.sources,
        prompts=checked.request.file.prompts,
        seconds=checked.result.seconds,
    )


def once_for_each_place(findings: Iterable[Finding]) -> list[Finding]:
    """Keep the first finding at each place, since a loop over 50 models makes the same mistake 50 times."""
    first: dict[object, Finding] = {}
    for finding in findings:
        first.setdefault(place_of(finding), finding)
    return list(first.values())


def place_of(finding: Finding) -> object:
    """Return what the findings of one mistake have in common."""
    if finding.line is None:
        return finding
    return finding.check, finding.state, finding.file, finding.cell, finding.line, finding.columns, finding.advice
