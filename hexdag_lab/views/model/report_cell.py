"""The report of `hx.check` as a cell shows it: the answer first, and then the findings with their buttons."""

from __future__ import annotations

from dataclasses import replace
from weakref import WeakKeyDictionary

from ...core.base.safe_text import safe_line
from ...core.base.wording import counted
from ...plain_files.reporting.report import Report
from ...plain_files.reporting.report_text import ReportText, spell_advice
from .changed_lines import changed_lines
from .evidence import findings_data, metric_name
from .file_history import code_diff
from .review_data import ChangedLines, DiffData
from .study_data import EditData, ReportData

_DIFFS = WeakKeyDictionary[Report, DiffData]()  # each step of a run shows the report again


def report_data(report: Report) -> ReportData:
    """Return a report without its pictures. A finding that can be fixed has its index in `report.findings`."""
    text = report.text
    if text.score is not None:  # as the plan and the card call it
        text = text._replace(score=replace(text.score, metric=metric_name(text.score.metric)))
    if text.edit is not None and (compared := text.edit.comparison.evidence.objective):
        text = text._replace(edit=text.edit._replace(metric=metric_name(compared)))
    findings = findings_data(report.findings)
    for index, (finding, data) in enumerate(zip(report.findings, findings, strict=True)):
        data["fix"] = f"{finding.spell_worth()} {spell_advice(finding, 'python')}".strip()
        if finding in text.fixable:
            data["fixable"] = index
        if finding.cell is not None:
            data["source"] = report.request.file.texts.get(finding.cell, "")
    return {
        "headline": text.headline,
        "subject": text.subject,
        "version": None if report.version is None else report.version.number,
        "edit": _edit_data(report, text),
        "findings": findings,
        "counts": _counts(text),
        "obstacle": safe_line(report.obstacle),
        "refusal": "" if report.refusal is None else safe_line(str(report.refusal)),
    }


def _edit_data(report: Report, text: ReportText) -> EditData | None:
    edit = text.edit
    if edit is None:
        return None
    return {
        "verdict": edit.verdict,
        "base": safe_line(edit.comparison.base),
        "against": edit.against,
        "lines": text.edit_lines("python"),
        "diff": diff_from_base(report),
        "obstacle": safe_line(report.obstacle),
    }


def diff_from_base(report: Report) -> DiffData:
    """Return the diff of a report that has a base. Its cells have the numbers that she sees."""
    if report not in _DIFFS:
        assert report.result.comparison is not None
        now = "now" if report.version is None else f"v{report.version.number}"
        base = safe_line(report.result.comparison.base).replace("/", "∕")  # a slash ends the label of a side
        _DIFFS[report] = code_diff(report.base, report.code, (base, now), None)
    return _DIFFS[report]


def changes_of(report: Report) -> ChangedLines | None:
    """Return the first lines that differ from the base; None without one."""
    if report.result.comparison is None or report.base is None:
        return None
    return changed_lines(diff_from_base(report)["source"] or (), safe_line(report.code.path.name))


def _counts(text: ReportText) -> str:
    """The notes are behind the same fold, so its heading has to tell of them."""
    notes = sum(not finding.is_routine for finding in text.having("passed"))
    if not notes:
        return text.counts
    return f"{text.counts} · {counted(notes, 'note')}"
