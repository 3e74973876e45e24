"""The cell of a check or a search as plain HTML and text, which a saved notebook shows in place of the live view."""

from __future__ import annotations

from collections.abc import Iterator
from html import escape

from hexdag_lab.core.base.safe_text import python_lines, safe_line, visible
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.evidence.finding import checklist
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import BASELINE
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.judge.views.model.study_cell import findings_in_cell, latest_proposal, study_cell
from hexdag_lab.lab import Study
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.evidence import metric_name
from hexdag_lab.views.model.figures import score_column
from hexdag_lab.views.model.study_data import CellEdit, ReportData, StudyCellData
from hexdag_lab.views.render.pictures import listing
from hexdag_lab.views.render.proposal import FOR_BUTTONS, card_pictures
from hexdag_lab.views.render.prose import prose_html
from hexdag_lab.views.render.terminal import study_lines
from hexdag_lab.views.render.verdict_card import FRAME, findings_html, fold_html, lines_html, verdict_card_html

MAX_ROWS = 8
PLAIN, HTML = "text/plain", "text/html"


def study_cell_pictures(search: Search, *, css_class: str) -> dict[str, str]:
    """Return the view by media type. The live view hides the element with `css_class`."""
    data = study_cell(search)
    study = search.study if data["study"] else None
    report = search.shown_report
    lines = [] if report is None else report.text.lines("python", "run this cell, and press “Fix it”")
    lines += _cells_line(report)
    about_search = [*_summary(data, study), *checklist(findings_in_cell(search), "python")]
    lines += about_search
    parts = [] if report is None or data["report"] is None else [_report_html(report, data["report"])]
    parts += [f"<p>{prose_html(line)}</p>" for line in about_search]
    if search.fix is not None and data["fix"] is not None:
        run = search.fix.proposal.run_state
        fix = run.proposals[search.fix.proposal.id]
        parts.append(card_pictures(run, fix, css_class="hexdag-card")[HTML])
        lines += [f"{safe_line(fix.summary)}: {fix.state}", *(line.plain for line in study_lines(run, fix, "python"))]
    if data["plan"] is not None and report is None:
        lines += [f"{heading:<12}{text}" for heading, text in data["plan"]["rows"]]
    if study is not None and (proposal := latest_proposal(study)) is not None:
        run = study.run.feed.state
        parts.append(card_pictures(run, run.proposals[proposal.id], css_class="hexdag-card")[HTML])
        lines += [line.plain for line in study_lines(run, proposal, "python")]
    if study is not None and study.state is not None:
        parts.append(_table(study.state))
    changes = [change for change in (data["fix"], data) if change is not None]
    for edit in (edit for change in changes for edit in (*change["edits"], *change["modules"])):
        heading, text = f"The approved text of {edit['name']}", _text_of(edit)
        parts.append(_fold(heading, text))
        lines += ["", heading, text]
    return {PLAIN: "\n".join(lines), HTML: f'<div class="{css_class}">{"".join(parts)}</div>'}


def _report_html(report: Report, data: ReportData) -> str:
    edit = data["edit"]
    if edit is not None and edit["card"] is not None:
        parts = [verdict_card_html(edit["card"])]
    else:
        about = " · ".join(filter(None, (data["subject"], edit and edit["against"])))
        parts = [f'<b style="font-size:15px">{prose_html(data["headline"])}</b>']
        parts.append(lines_html([about, data["cost"], *data["notes"], data["price_advice"]]))
    parts.append(findings_html(data["findings"], data["counts"]))
    if edit is not None:
        diff = edit["diff"]["source"]
        parts.append(fold_html("Diff", listing(diff, edit["diff"]["unseen"]) if diff else ""))
        parts.append(fold_html("How it was measured", lines_html(edit["method"])))
    parts.append(fold_html("Cells", lines_html(_cells_line(report))))
    if report.errors is not None:
        parts.append(_fold("Where the model is wrong", "\n".join(report.errors.lines())))
    if report.fixable or (edit is not None and (edit["go_back_to"] or edit["accept"])):
        parts.append(f"<i>{FOR_BUTTONS.strip()}</i>")
    return f'<div style="{FRAME}">{"".join(parts)}</div>'


def _cells_line(report: Report | None) -> list[str]:
    if report is None:
        return []
    line = report.cells._replace(metric=metric_name(report.cells.metric)).line()
    return [line] if line else []


def _summary(data: StudyCellData, study: Study | None) -> Iterator[str]:
    if data["report"] is None and (plan := data["plan"]) is not None:
        yield " · ".join(filter(None, (plan["headline"], plan["score"], plan["may_change"])))
    if study is None:
        if "first_answer" in data:
            yield data["first_answer"]
        if data["step"]:
            yield "It had not finished when this was saved. If the kernel is idle, run this cell again."
        elif data["is_in_doubt"]:
            yield "The search had not started when this was saved. Run the cell for “Fix it” or “Search anyway”."
        elif data["is_waiting"]:
            yield "No search has run on this code. Run the cell for “Let agents improve it”."
    elif study.state is None:
        yield f"The search {study.status}."
    elif not data["is_over"]:
        yield "The search was running when this was saved. Run the cell to go on."
    else:
        again = " Run the cell for “Search again”." if data["may_search"] else ""
        yield f"The search has {study.status}.{again}"
    yield from data["without_gain"]
    yield from data["prose"]


def _fold(heading: str, text: str) -> str:
    return fold_html(heading, f"<pre>{escape(text)}</pre>")


def _table(study: StudyState) -> str:
    """Return the best experiments, and the unchanged code."""
    scores = score_column(study)
    tried = [record for record in study.in_order() if record.id in scores and not record.same_as]
    tried = [record for record in tried if record.id not in study.excluded]
    tried.sort(key=lambda record: -study.terms.gain(0.0, record.score or 0.0))
    rows = [(wording.clean(one.by, 40), wording.clean(one.reason, 160), scores[one.id]) for one in tried[:MAX_ROWS]]
    rows.append(("you", "Your code as it was", scores.get(BASELINE, "")))
    body = "".join(f"<tr>{''.join(f'<td>{escape(text)}</td>' for text in row)}</tr>" for row in rows)
    return f"<table><tr><th>Who</th><th>Experiment</th><th>Validation score</th></tr>{body}</table>"


def _text_of(edit: CellEdit) -> str:
    return "\n".join(map(visible, python_lines(masked_code(edit["new"]))))
