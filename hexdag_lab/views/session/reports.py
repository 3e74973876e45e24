"""The report of a run, for `run.report` and for the button that saves it."""

from __future__ import annotations

import logging

from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.lab.readings import await_readings
from hexdag_lab.lab.report import ALL_FINDINGS, ReportOptions
from hexdag_lab.lab.run import export_code
from hexdag_lab.lab.waiting import await_previews
from hexdag_lab.runtime.journal.journal import Damaged

from .user_session import Success

_log = logging.getLogger(__name__)


def report_of(run: Run, viewer: str, options: ReportOptions = ALL_FINDINGS) -> str:
    """Return the text of the HTML file. It has only what `viewer` may see."""
    for name, spec in run.state.dag.nodes.items():
        if spec.answer_code and (options.answers is None or name in options.answers):
            await_readings(run, name)
    await_previews(run.feed)
    if has_regions(run.state.dag.nodes.get(CELLS)):
        from hexdag_lab.views.render.file_report import file_report

        return file_report(run.state, [one.state for one in run.studies if one.state], viewer)
    from hexdag_lab.views.render.report import report

    try:
        standings = lab_of(run).standings(run.agents)
    except Damaged:  # trust is earned over all runs, but another's journal must not cost this one its report
        standings = {}
    code, marks = export_code(run).text, run.feed.file_marks
    return report(
        run.events(), run.log(), standings, viewer, view=run.view, code=code, file_marks=marks, options=options
    )


def report_or_error(run: Run | None, viewer: str) -> str:
    """Return the report as a `Success`, or why there is none. It never raises, because a button waits for it."""
    if run is None:
        return "no run is open; choose one on the Runs page first"
    try:
        return Success(report_of(run, viewer))
    except Exception as error:
        _log.exception("the report of %s failed", run.id)
        return f"the report of {run.id} could not be made: {error}"
