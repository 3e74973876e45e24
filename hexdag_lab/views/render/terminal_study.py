"""A study in a terminal: its ledger, its experiments and its outcome. Text by agents is cleaned here."""

from __future__ import annotations

from typing import NamedTuple

from rich.console import Group
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import span
from hexdag_lab.core.evidence.digits import rounded
from hexdag_lab.core.evidence.finding import checklist
from hexdag_lab.core.machine.studies.control import describe_control
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.intervening import describe_flags, why_excluded
from hexdag_lab.core.machine.studies.notes import latest_notes
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import BASELINE, STOPPED, ExperimentRecord
from hexdag_lab.core.runs.metrics import better
from hexdag_lab.lab import Experiment, Study
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.board import study_money
from hexdag_lab.views.model.figures import best_figures, figures, gain_of, score_column
from hexdag_lab.views.model.study_data import ExperimentFigures, MetricFigure

from .terminal import diff

LONGEST = 200  #: characters of a reason or an error in a list
MOST_COLUMNS = 3  #: other numbers beside a score
ROOM_FOR_WORDS = 50  #: columns that the changes and the reason need beside the figures


def ledger(study: Study, width: int) -> Table | Group:
    """A row for the baseline and for each experiment. A star marks the best.

    If `width` leaves too little room beside the figures, the changes and the reason go below them."""
    state = study_of(study.feed.state)
    best, scores = best_figures(state), score_column(state)
    names = [metric["name"] for metric in figures(state, state.experiments[state.best])["metrics"][:MOST_COLUMNS]]
    heads = ("id", "by", "from", f"score {best['spread']}".strip(), "gain", *names, "time")
    rows = [_LedgerRow([Text(head) for head in heads], "changed", "reason or error", "bold")]
    for one in (study.baseline, *study.experiments):
        record = state.experiments.get(one.id) or one.record
        texts = figures(state, record)
        metrics = {metric["name"]: metric for metric in texts["metrics"]}
        gain = gain_of(state, record)
        cells = [
            Text(one.id + " *" * (one.id == state.best)),
            Text(wording.clean(one.by, 40)),
            Text(record.parent),
            Text(scores.get(one.id) or _score(record, texts)),
            Text("" if gain is None else _gain(gain, texts, signed=True)),
            *(_metric(metrics.get(name)) for name in names),
            Text(texts["time"] if record.seconds else ""),
        ]
        on_screen = one.on_screen()
        changed = wording.clean(", ".join(on_screen.changed), 60)
        reason = wording.clean(_remark(state, record) + (on_screen.error or one.reason), LONGEST)
        style = "bold" if one.id == state.best else ""
        if record.early_stop is not None:
            reason = wording.clean(f"{on_screen.error}. {one.reason}", LONGEST)
        elif one.error:
            style = "red"
        rows.append(_LedgerRow(cells, changed, reason, style))
    widths = [max(cell.cell_len for cell in column) for column in zip(*(row.cells for row in rows), strict=True)]
    if width - sum(widths) - 2 * len(widths) < ROOM_FOR_WORDS:
        return _stacked(rows, widths)
    return _side_by_side(rows)


class _LedgerRow(NamedTuple):
    cells: list[Text]
    changed: str
    reason: str
    style: str


def _side_by_side(rows: list[_LedgerRow]) -> Table:
    head, *body = rows
    table = Table(box=None, pad_edge=False)
    for cell in head.cells:
        table.add_column(cell, no_wrap=True)
    for title in (head.changed, head.reason):
        table.add_column(title, overflow="fold")
    for row in body:
        table.add_row(*row.cells, Text(row.changed), Text(row.reason), style=row.style)
    return table


def _stacked(rows: list[_LedgerRow], widths: list[int]) -> Group:
    lines: list[Text | Padding] = []
    for row in rows:
        cells = [cell + " " * (width - cell.cell_len) for cell, width in zip(row.cells, widths, strict=True)]
        lines.append(Text("  ", row.style).join(cells))
        if words := ": ".join(filter(None, (row.changed, row.reason))):
            lines.append(Padding.indent(Text(words, row.style, overflow="fold"), 4))
    return Group(*lines)


def _remark(study: StudyState, record: ExperimentRecord) -> str:
    """What sets a repeat or a discarded experiment apart, to stand before its reason."""
    if record.flags and not record.discarded:
        return f"({'set aside, ' * (record.id in study.excluded)}{describe_flags(record)}) "
    if why := why_excluded(study, record):
        return f"(discarded: {why}) "
    return f"(same as {record.same_as}) " if record.same_as else ""


def _score(record: ExperimentRecord, texts: ExperimentFigures) -> str:
    if record.early_stop is not None:
        return "stopped"
    return texts["score"] or record.state.value.lower()


def _gain(gain: float, texts: ExperimentFigures, *, signed: bool) -> str:
    """The size of a change with its noise. Its sign is that of the gain, whichever way is better."""
    size = texts["change"].lstrip("+-")
    if signed and size != texts["change"]:
        size = f"+{size}" if gain > 0 else f"-{size}"
    return f"{size} {texts['noise']}".strip()


def _metric(metric: MetricFigure | None) -> Text:
    if metric is None:
        return Text()
    return Text(f"{metric['text']} !", "yellow") if metric["is_much_worse"] else Text(metric["text"])


def line(study: Study, one: Experiment) -> Text:
    """An experiment in one line, for logs."""
    state, record = study_of(study.feed.state), one.record
    texts, gain = figures(state, record), gain_of(state, record)
    text = f"{one.id} by {wording.clean(one.by, 40)}: "
    if record.failure is not None and record.failure.kind == STOPPED:  # no fault, and usual at a time limit
        text += f"stopped, {wording.clean(record.failure.message, LONGEST)}"
        if record.early_stop is not None and one.reason:
            text += f'  "{wording.clean(one.reason, LONGEST)}"'
        return Text(text)
    text += _score(record, texts)
    if texts["score"] and (spread := best_figures(state)["spread"]):
        text += f" {spread}"
    if gain is not None:
        parent = "your code" if record.parent == BASELINE and state.terms.plan else record.parent
        text += f", {'gains' if gain >= 0 else 'loses'} {_gain(gain, texts, signed=False)} against {parent}"
    for metric in texts["metrics"][:MOST_COLUMNS]:
        text += f", {metric['name']} {metric['text']}"
        text += " (much worse)" if metric["is_much_worse"] else ""
    text += f", in {texts['time']}" if texts["score"] and record.seconds else ""
    if record.workers:
        text += f", on {wording.clean(', '.join(record.worker_names), LONGEST)}"
    text += f", {wording.clean(one.on_screen().error, LONGEST)}" if one.error else ""
    text += f" {wording.clean(_remark(state, record), LONGEST)}".rstrip()
    text += f'  "{wording.clean(one.reason, LONGEST)}"' if one.reason else ""
    return Text(text, "red" if one.error else "")


def experiment(study: Study, one: Experiment, *, with_diff: bool = True) -> Group:
    """An experiment with the whole of its reason, diff, error and output."""
    parts = [line(study, one)]
    if len(one.reason) > LONGEST:
        parts += _quoted("reason", one.reason)
    if with_diff and (text := one.diff_against(one.record.parent).text):
        parts.append(diff(safe(text).splitlines(), None))
    on_screen = one.on_screen()
    parts += _quoted("error", "\n".join(filter(None, (on_screen.error, on_screen.traceback))))
    if one.output.strip() and (one.cells or one.files):
        parts.append(Text("A score in its output is on shuffled labels, and means nothing."))
    return Group(*parts, *_quoted("output", one.output))


def _quoted(title: str, text: str) -> list[Text]:
    """Text with a mark before each line, so that it cannot pass for the command's own."""
    lines = [Text(f"│ {row}") for row in safe(text).splitlines()]
    return [Text(f"{title}:", "bold"), *lines] if lines else []


def control(study: StudyState) -> Text:
    """What the control has found."""
    is_doubtful = study.control is not None and study.control.outcome != "faithful"
    return Text(safe_line(describe_control(study)), "yellow" if is_doubtful else "")


def scores(study: Study) -> str:
    """The baseline's score and the best one so far, and which way is better."""
    terms, state = study.terms, study.state
    if state is None:
        text = rounded(terms.baseline.mean, None)
    elif state.best == BASELINE:
        text = "{before} {spread}".format_map(best_figures(state)).strip()
    else:
        text = "{before} -> {after} {spread}".format_map(best_figures(state)).strip()
        text += f" ({state.best}, best of {state.used})"
    return safe_line(f"{terms.label} {text}, {better(terms.best)} is better")


def summary(study: Study, status: str) -> Group:
    """Where a study stands, the errors of its agents, and its proposal's evidence or else what will weaken that."""
    state, proposal = study.state, study.proposal
    count = study.terms.describe_use(0 if state is None else state.used)
    lines = [f"study {study.id}: {status}", f"{count}, {scores(study)}"]
    if (calls := study_money(study.feed.state, study.terms)) is not None:
        lines.append(f"{calls['count']} of models · {calls['money']} of {calls['limit']}")
    lines += [f"{agent} has failed: {wording.clean(why, LONGEST)}" for agent, why in study.errors.items()]
    lines += [f"note of {note.byline(study.id)}: {note.text}" for note in latest_notes(study.notes)]
    if study.idle:
        lines.append(f"idle, because no agent can work: {study.idle}")
    if state is not None and (proposal is None or study.open) and (simplest := study.simplest) != state.best:
        size = f"{simplest.lines} changed lines instead of {study.best.lines}, in {span(simplest.seconds, digits=2)}"
        lines.append(f"simplest within the noise of the best: {simplest.id}, {size}")
    if proposal is not None and proposal.evidence is not None:
        evidence = proposal.evidence
        lines.append(f"proposal {proposal.id} is {proposal.state}")
        lines += evidence.lines(steps=False, reader="terminal")
    else:
        problems = [finding for finding in study.terms.findings if finding.is_problem]
        lines += checklist(problems, "terminal")
        lines += [] if state is None else [describe_control(state)]
    return Group(*(Text(safe_line(text)) for text in lines))
