"""What the user should know of the run, although it is no mistake."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.digits import rounded_pair
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, remark
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.saved_output import printed_instead
from hexdag_lab.judge.plain_files.running.execution.running import NestedImprove, passed_over
from hexdag_lab.judge.plain_files.running.first_run.late_stops import find_stops
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun, error_text
from hexdag_lab.judge.plain_files.running.first_run.unfit import why_score_is_lost


def check_metric(checked: CheckedRun) -> Iterator[Finding]:
    """Does the chosen metric reward what the user wants? And if the file seems to score but does not, why not?"""
    if (lost := why_score_is_lost(checked.run)) is not None:
        yield not_run("metric", lost.message[0].upper() + lost.message[1:], lost.fix)
    if checked.main is not None and (near := printed_instead(checked.main)) is not None:
        printed, exact = rounded_pair(near.value, checked.main.score.call.score, None)
        yield remark("metric", f"The file prints {printed}, which is {near.reason}. The exact score is {exact}")
    if checked.chosen is None:
        return
    call = checked.chosen.seen.call
    if call.metric in ("recall_score", "precision_score") and call.keywords.get("average", "binary") == "binary":
        text = f"{call.metric} can rise just by predicting a class more or less often; f1_score weighs both errors"
        yield remark("metric", text)
    for text in checked.choice.passed_over(checked.chosen)[:1]:
        yield remark("metric", text)


def check_failing_code(checked: CheckedRun) -> Iterator[Finding]:
    """Has code failed that the score can do without? One failure of each cell is enough."""
    run = checked.run
    stops = find_stops(run)
    cells = set()
    told = {*stops.errors, *stops.passed_over}
    for index in sorted({*run.failures(excused=True), *run.failures()[:1]} - told):
        statement = run.statements[index]
        error = run.failed[index].error
        if statement.cell in cells or isinstance(error, NestedImprove):
            continue
        cells.add(statement.cell)
        text = f"Code that the score does not need fails: {error_text(error)}"
        yield remark("failing_code", text).at(_place_of(run, index))
    if stops.errors:
        first, *others = stops.errors
        text = f"Code below the score fails: {error_text(run.failed[first].error)}"
        if others:
            text += f"; {counted(len(others), 'more statement')} failed or did not run"
        yield caution("failing_code", text, "fix it, so that it is checked too").at(_place_of(run, first))


def check_skipped_code(checked: CheckedRun) -> Iterator[Finding]:
    """Were magics or calls of Colab left out, or code that waits for a person?"""
    run = checked.run
    for wait, indexes in find_stops(run).waits.items():
        text = f"Code below the score was passed over ({counted(len(indexes), 'statement')}), because the file {wait}"
        yield not_run("skipped_code", text).at(_place_of(run, indexes[0]))
    if run.has_exited:
        text = "The last lines were not checked, because the file exits above them"
        yield not_run("skipped_code", text).at(_place_of(run, len(run.statements) - 1))
    for text in passed_over():
        yield remark("skipped_code", text)


def _place_of(run: PlainRun, index: int) -> Place:
    statement = run.statements[index]
    return run.file.locate(statement.cell, statement.first)
