"""Chooses the screen for a value of the judge. Widgets are slow to import, so they load when they are needed."""

from __future__ import annotations

from functools import partial

from hexdag_lab.core.base.screens import Screen
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.lab import Study


def render(value: object, screen: Screen) -> object:
    """Show a history, a search or a report below the running cell."""
    match screen, value:
        case "outputs", FileHistory() as history:
            from .notebook.history_outputs import display_history

            display_history(history)
            return None
        case "cell", Search() as search:
            from .notebook.study_outputs import StudyOutputs

            return StudyOutputs(search)
        case "cell", Report() as report:
            from .notebook.study_outputs import display_report

            display_report(report)
            return None
    raise TypeError(f"there is no screen {screen!r} for {value!r}")


def study_widget(study: Study) -> object:
    """Return the live view of a study, with its board and the review of its proposal."""
    from hexdag_lab.views.notebook.widget import BenchWidget

    from .session.study_cell import StudyCellSession

    return BenchWidget(partial(StudyCellSession, Search.of(study)), kind="StudyCell")
