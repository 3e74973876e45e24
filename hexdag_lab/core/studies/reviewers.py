"""The built-in reviewers: three plain rules that judge a study's evidence and its change."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from hexdag_lab.core.base.wording import listed, span
from hexdag_lab.core.dag.code_review import CodeChange, dead_options, new_uses_of_row_order
from hexdag_lab.core.evidence.digits import rounded_interval
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.votes.advice import Reviewer
from hexdag_lab.core.votes.ballot import Ballot, Choice

MAX_NAMED = 3  #: columns or options in one reason
MIN_ERROR_LEFT = 0.02  #: of the baseline's; new columns that leave less have most likely rebuilt the label
MIN_SAVED_LINES = 5  #: below this, a shorter diff is no reason to reject a change
OF_STATISTICS = ("enough_rows", "test_period")  #: the verdict allows for these, so the auditor need not
LEAK_CHECKS = ("label_leak", "label_in_features", "overlap", "hidden_labels")


def statistician(evidence: Evidence, change: CodeChange) -> Ballot:
    """Approve only a gain that the test rows confirm."""
    if evidence.verdict != "better" or evidence.interval is None:
        return Ballot("reject", f"The verdict on the test rows is {evidence.verdict}")
    low, high = rounded_interval(*evidence.interval)
    return Ballot("approve", f"{evidence.rows:,} test rows confirm the gain: {low} to {high}")


def auditor(evidence: Evidence, change: CodeChange) -> Ballot:
    """Reject a measurement that cannot be trusted, and code that will not work as it was measured."""
    flaws = [flaw for flaw in (_flaw_of_code(evidence, change), _flaw_of_measurement(evidence)) if flaw]
    dropped = [finding for finding in evidence.findings if finding.check == "dropped_arguments"]
    flaws += [_without_fix(finding) for finding in dropped if finding.is_problem]
    unchecked = [
        finding for finding in evidence.findings if finding.state == "not_run" and finding.check in LEAK_CHECKS
    ]
    if flaws:
        choice = Choice.REJECT
        reasons = flaws
    elif unchecked:
        choice = Choice.ABSTAIN
        reasons = [_without_fix(unchecked[0])]
    else:
        choice = Choice.APPROVE
        reasons = ["Only you can rule out a leak" if _has_suspect_columns(evidence) else "No check found a leak"]
    has_duplicates = any(finding.check == "overlap" and finding.is_problem for finding in evidence.findings)
    if has_duplicates and evidence.holds_without_duplicates and not flaws:
        reasons.append("The gain holds without your duplicate rows")
    reasons += [_without_fix(finding) for finding in dropped if not finding.is_problem]
    if evidence.new_columns:  # only the owner knows when a column is filled in
        reasons.append(f"Make sure that you know {listed(evidence.new_columns, most=MAX_NAMED)} when you predict")
    return Ballot(choice, ". ".join(reasons))


def _without_fix(finding: Finding) -> str:
    """Advice is stored as it is worded, and each screen spells a fix in its own way."""
    return str(replace(finding, advice="", honest_value=None)).removesuffix(".")


def _flaw_of_measurement(evidence: Evidence) -> str:
    """The first reason to distrust a study's measurement, such as a leak; empty if there is none."""
    if evidence.verdict == "unchecked":
        causes = (finding for finding in evidence.recorded_findings if finding.effect == "leak")
        return next(map(_without_fix, causes), "The result is unchecked")
    if evidence.control not in ("faithful", "random"):
        return "The unchanged code did not give its results again"
    if not evidence.isolated:
        return "The new code could reach the score or its labels"
    if _has_suspect_columns(evidence) and evidence.error_left < MIN_ERROR_LEFT:
        return "The new columns make the score nearly perfect, which is the usual sign of a leak"
    for finding in evidence.recorded_findings:
        is_settled = finding.check == "overlap" and evidence.holds_without_duplicates
        if finding.weakens_evidence and not is_settled and finding.check not in OF_STATISTICS:
            return _without_fix(finding)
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
    """Reject a change that harms another metric, costs real time, or is much longer than it needs to be."""
    before, after = evidence.seconds
    for finding in evidence.findings:
        if finding.check == "other_metrics" or (finding.check == "run_time" and evidence.is_costly):
            return Ballot("reject", _without_fix(finding))
    if (simpler := evidence.simpler) is not None:
        fewer, proposed = simpler.lines
        if proposed - fewer >= MIN_SAVED_LINES:
            reason = f"{simpler.experiment} does as well with {fewer} changed lines instead of {proposed}"
            return Ballot("reject", reason)
    speed = "It is not much slower"
    if evidence.is_noticeably_slower:
        speed = f"It takes only {span(after - before, digits=2)} longer"
    return Ballot("approve", f"{speed}, and its diff is not needlessly long")


RULES: dict[str, Callable[[Evidence, CodeChange], Ballot]] = {
    "statistician": statistician,
    "auditor": auditor,
    "engineer": engineer,
}
BUILT_IN = (Reviewer("statistician", 0.9), Reviewer("auditor", 0.7), Reviewer("engineer", 0.4))


def _has_suspect_columns(evidence: Evidence) -> bool:
    """Whether the error has halved with new columns, which may be a leak."""
    return any(finding.check == "new_columns" for finding in evidence.findings)
