"""The built-in reviewers: three plain rules that judge a study's evidence and its change."""

from __future__ import annotations

from collections.abc import Callable

from ..base.wording import listed
from ..dag.code_review import CodeChange, dead_options, new_uses_of_row_order
from .advice import Reviewer
from .ballot import Ballot
from .digits import rounded_interval
from .evidence import Evidence

MAX_NAMED = 3  #: columns or options in one reason
MIN_ERROR_LEFT = 0.02  #: of the baseline's; new columns that leave less have most likely rebuilt the label


def statistician(evidence: Evidence, change: CodeChange) -> Ballot:
    """Approve only a gain that the test rows confirm."""
    if evidence.verdict != "better" or evidence.interval is None:
        return Ballot("reject", f"The verdict on the test rows is {evidence.verdict}")
    low, high = rounded_interval(*evidence.interval)
    return Ballot("approve", f"{evidence.rows:,} test rows confirm the gain: {low} to {high}")


def auditor(evidence: Evidence, change: CodeChange) -> Ballot:
    """Reject a measurement that cannot be trusted, and code that will not work as it was measured."""
    flaws = [flaw for flaw in (_flaw_of_code(evidence, change), _flaw_of_measurement(evidence)) if flaw]
    no_flaw = "Only you can rule out a leak" if evidence.possible_leak else "No check found a leak"
    findings = list(flaws or [no_flaw])
    if evidence.holds_without_duplicates and not flaws:
        findings.append("The gain holds without your duplicate rows")
    if evidence.new_columns:  # only the owner knows when a column is filled in
        findings.append(f"Make sure that you know {listed(evidence.new_columns, most=MAX_NAMED)} when you predict")
    return Ballot("reject" if flaws else "approve", ". ".join(findings))


def _flaw_of_measurement(evidence: Evidence) -> str:
    if evidence.verdict == "unchecked":
        return "The result is unchecked"
    if evidence.control not in ("faithful", "random"):
        return "The unchanged code did not give its results again"
    if not evidence.isolated:
        return "The new code could reach the score or its labels"
    if evidence.possible_leak and evidence.error_left < MIN_ERROR_LEFT:
        return "The new columns make the score nearly perfect, which is the usual sign of a leak"
    if evidence.open_caveats:
        return str(evidence.open_caveats[0]).removesuffix(".")
    if evidence.outdated:
        return f"The evidence is outdated: {evidence.outdated}"
    return ""


def _flaw_of_code(evidence: Evidence, change: CodeChange) -> str:
    if uses := new_uses_of_row_order(change, allow_lags=evidence.is_ordered):
        return f"A feature depends on the order of rows, which new data may not have: {uses[0]}"
    if options := dead_options(change):
        return f"The changed code no longer reads {listed(options, most=MAX_NAMED)}"
    return ""


def engineer(evidence: Evidence, change: CodeChange) -> Ballot:
    """Reject a change that is much slower, harms another metric, or is longer than it needs to be."""
    if setback := next(evidence.setbacks(), ""):
        return Ballot("reject", setback.removesuffix("."))
    if (simpler := evidence.simpler) is not None:
        fewer, proposed = simpler.lines
        return Ballot("reject", f"{simpler.experiment} does as well with {fewer} changed lines instead of {proposed}")
    return Ballot("approve", "It is not much slower, and no shorter change does as well")


RULES: dict[str, Callable[[Evidence, CodeChange], Ballot]] = {
    "statistician": statistician,
    "auditor": auditor,
    "engineer": engineer,
}
BUILT_IN = (Reviewer("statistician", 0.9), Reviewer("auditor", 0.7), Reviewer("engineer", 0.4))
