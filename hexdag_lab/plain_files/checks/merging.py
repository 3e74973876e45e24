"""Joins findings so that each mistake is told once, also if several checks or several runs have found it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ...core.votes.finding import Finding

#: Each of these mistakes makes her predictions depend on the test labels.
_CAUSES = ("label_in_features", "label_leak", "held_out", "overlap")


def merge(first: Sequence[Finding], hidden: Sequence[Finding]) -> list[Finding]:
    """Return the findings of the first run and of the runs with hidden labels, a leak first.

    Hidden labels prove that there is one; the first run says which."""
    findings = list(first)
    for later in reversed(hidden):
        if later.check not in _CAUSES:
            findings.insert(0, later)
        elif later.state == "failed":
            findings = _with_leak(findings, later)
        elif later.state == "not_run" and any((one.check, one.state) == (later.check, "not_run") for one in findings):
            continue  # the first run has seen even less
        elif not any(one.check == later.check and one.is_problem for one in findings):
            findings = [later, *(one for one in findings if one.check != later.check)]
        elif later.state == "passed":  # her step uses the test labels, but her predictions are the same without them
            findings = [replace(one, effect="note") if one.check == later.check else one for one in findings]
    return findings


def distinct(findings: list[Finding]) -> list[Finding]:
    """Return one finding for each place: the first, unless only a later one has failed."""
    by_place: dict[object, Finding] = {}
    for finding in findings:
        place = finding.file, finding.cell, finding.line
        earlier = by_place.setdefault(place, finding)
        if finding.state == "failed" != earlier.state:
            by_place[place] = replace(finding, effect=earlier.effect)
    return list(by_place.values())


def _with_leak(findings: list[Finding], leak: Finding) -> list[Finding]:
    causes = [one for one in findings if one.check in _CAUSES and one.state == "failed"]
    # A leak without a line of its own is whatever the first run has found.
    same = [one for one in causes if _place(one) == _place(leak) or _explains(one, leak)]
    if not same:
        return [leak, *(one for one in findings if one.check != leak.check or one.is_problem)]
    cause = same[0]
    honest_value = leak.honest_value if cause.honest_value is None else cause.honest_value
    merged = replace(cause, effect="leak", honest_value=honest_value)
    if cause.check == leak.check == "label_leak":  # the labels were followed to that line
        merged = replace(leak, columns=cause.columns, honest_value=honest_value)
    return [merged, *(one for one in findings if one is not cause)]


def _place(finding: Finding) -> tuple[str, int | None, int | None]:
    return finding.file, finding.cell, finding.line


def _explains(cause: Finding, leak: Finding) -> bool:
    if cause.check == "overlap":  # copies stand beside other leaks, such as a selection
        return cause.effect == "leak" and leak.check == "label_in_features"
    return cause.effect == "leak" or cause.check == "label_in_features" == leak.check
