"""Joins findings so that each mistake is told once, also if several checks or several runs have found it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from hexdag_lab.core.evidence.finding import Finding

#: Each of these mistakes makes the predictions depend on the test labels.
_CAUSES = ("label_in_features", "label_leak", "held_out", "overlap")


def merge(first: Sequence[Finding], hidden: Sequence[Finding]) -> list[Finding]:
    """Return the findings of the first run and of the runs with hidden labels, a leak first.

    Hidden labels prove that there is one; the first run says which."""
    findings = list(first)
    for later in reversed(hidden):
        of_same_check = [finding for finding in findings if finding.check == later.check]
        if later.check not in _CAUSES:
            findings.insert(0, later)
        elif later.state == "failed":
            findings = _with_leak(findings, later)
        elif later.state == "not_run" and any(finding.state == "not_run" for finding in of_same_check):
            continue  # the first run has seen even less
        elif not any(finding.is_problem for finding in of_same_check):
            findings = [later, *(finding for finding in findings if finding.check != later.check)]
        elif later.state == "passed":  # the step uses the test labels, but the predictions are the same without them
            findings = [
                replace(finding, effect="note") if finding.check == later.check else finding for finding in findings
            ]
    return findings


def distinct(findings: list[Finding]) -> list[Finding]:
    """Return one finding for each place: the first, unless only a later one has failed."""
    by_place: dict[object, Finding] = {}
    for finding in findings:
        place = _place(finding)
        earlier = by_place.setdefault(place, finding)
        if finding.state == "failed" and earlier.state != "failed":
            by_place[place] = replace(finding, effect=earlier.effect)
    return list(by_place.values())


def _with_leak(findings: list[Finding], leak: Finding) -> list[Finding]:
    """Add a leak to the findings, merged with the finding that names its cause if there is one."""
    causes = [finding for finding in findings if finding.check in _CAUSES and finding.state == "failed"]
    # A leak without a line of its own is whatever the first run has found.
    same = [finding for finding in causes if _place(finding) == _place(leak) or _explains(finding, leak)]
    if not same:
        return [leak, *(finding for finding in findings if finding.check != leak.check or finding.is_problem)]
    cause = same[0]
    honest_value = leak.honest_value if cause.honest_value is None else cause.honest_value
    merged = replace(cause, effect="leak", honest_value=honest_value, is_of_other_score=False)
    if cause.check == leak.check == "label_leak":  # the labels were followed to that line
        merged = replace(leak, columns=cause.columns, honest_value=honest_value)
    return [merged, *(finding for finding in findings if finding is not cause)]


def _place(finding: Finding) -> tuple[str, int | None, int | None]:
    return finding.file, finding.cell, finding.line


def _explains(cause: Finding, leak: Finding) -> bool:
    if cause.check == "overlap":  # copies stand beside other leaks, such as a selection
        return cause.effect == "leak" and leak.check == "label_in_features"
    return cause.effect == "leak" or cause.check == leak.check == "label_in_features"
