"""The report of `hx.check` as a cell shows it: the answer first, and then the findings with their buttons."""

from __future__ import annotations

from dataclasses import replace
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText, spell_advice
from hexdag_lab.views.model.changed_lines import MAX_LINES, MAX_LINES_BESIDE_ROWS, changed_lines
from hexdag_lab.views.model.evidence import findings_data, metric_name
from hexdag_lab.views.model.review_data import ChangedLines, DiffData
from hexdag_lab.views.model.study_data import EditData, ReportData

from .edit_card import card_of_edit
from .file_history import code_diff

_DIFFS = WeakKeyDictionary[Report, DiffData]()  # each step of a run shows the report again


def report_data(report: Report) -> ReportData:
    """Return a report without its pictures. A finding that can be fixed has its index in `report.findings`."""
    text = with_spoken_metrics(report.text)
    found = (*report.findings, *text.findings_of_edit)
    findings = findings_data(found)
    for index, (finding, data) in enumerate(zip(found, findings, strict=True)):
        data["fix"] = f"{finding.spell_worth()} {spell_advice(finding, 'python')}".strip()
        if finding in text.fixable:
            data["fixable"] = index
        if finding.cell is not None:
            data["source"] = report.request.file.texts.get(finding.cell, "")
    return {
        "headline": text.headline,
        "notes": text.notes("python"),
        "subject": text.subject,
        "cost": text.cost,
        "price_advice": text.price_advice,
        "version": None if report.version is None else report.version.number,
        "edit": _edit_data(report, text),
        "findings": findings,
        "counts": counts_with_notes(text),
        "obstacle": safe_line(report.obstacle),
        "refusal": "" if report.refusal is None else safe_line(str(report.refusal)),
    }


def with_spoken_metrics(text: ReportText) -> ReportText:
    """Return a report whose metrics have the names that the plan and the review give them."""
    if text.score is not None:
        text = text._replace(score=replace(text.score, metric=metric_name(text.score.metric)))
    if text.edit is not None and (compared := text.edit.comparison.evidence.objective):
        text = text._replace(edit=text.edit._replace(metric=metric_name(compared)))
    return text


def _edit_data(report: Report, text: ReportText) -> EditData | None:
    edit = text.edit
    if edit is None:
        return None
    return {
        "verdict": edit.verdict,
        "base": safe_line(edit.comparison.base),
        "against": edit.against,
        "card": card_of_edit(text, changes_of(report), with_texts=True),
        "method": _method(text),
        "go_back_to": edit.go_back_to,
        "accept": edit.to_accept,
        "diff": diff_from_base(report),
        "obstacle": safe_line(report.obstacle),
    }


def _method(text: ReportText) -> list[str]:
    edit = text.leading_edit
    if edit is None or text.score is None or not (figures := edit.figures(text.score)):
        return []
    lines = (text.subject and f"{text.subject}.", *figures, " ".join(edit.doubts), edit.legend)
    return [line for line in lines if line]


def diff_from_base(report: Report) -> DiffData:
    """Return the diff of a report that has a base. Its cells have the numbers that the user sees."""
    if report not in _DIFFS:
        assert report.result.comparison is not None
        now = "now" if report.version is None else f"v{report.version.number}"
        base = safe_line(report.result.comparison.base).replace("/", "∕")  # a slash ends the label of a side
        _DIFFS[report] = code_diff(report.base, report.code, (base, now), None)
    return _DIFFS[report]


def changes_of(report: Report, *, is_screen_low: bool = False) -> ChangedLines | None:
    """Return the first lines that differ from the base; None without one."""
    comparison = report.result.comparison
    if comparison is None or report.base is None:
        return None
    changes = comparison.evidence.row_changes
    most = MAX_LINES_BESIDE_ROWS if is_screen_low and changes is not None and changes.rows else MAX_LINES
    return changed_lines(diff_from_base(report)["source"] or (), safe_line(report.code.path.name), most)


def counts_with_notes(text: ReportText) -> str:
    """Return the heading of the checks' fold. The notes are behind it too, so it has to tell of them."""
    notes = sum(not finding.is_routine for finding in text.having("passed"))
    notes += sum(not finding.is_problem for finding in text.findings_of_edit)
    if not notes:
        return text.counts
    return f"{text.counts} · {counted(notes, 'note')}"
