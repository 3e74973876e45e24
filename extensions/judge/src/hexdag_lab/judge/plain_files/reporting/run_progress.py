"""`RunProgress`: how far the run of a file has come, for the cell that shows it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from hexdag_lab.core.evidence.file_check import FileCheck, MainScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells, mark_cells

from .first_answer import FirstAnswer

if TYPE_CHECKING:
    from hexdag_lab.judge.plain_files.facts.result import CheckOutcome


class RunProgress:
    """What is known of a file before its report is there.

    Attributes:
        step: What runs now, while the file is checked or a study is being opened; else empty.
        cells: The cells, from the start of the run.
        running_cell: The position of the one that runs now; 0 before the first, and None if none runs.
        first_findings: The problems that the run alone has shown.
        first_answer: Those with the scores, in a check. It outlasts an interrupt.
        is_shown: Whether a cell shows it. If not, the plan is printed.
        observers: They are called after each change.
    """

    def __init__(self) -> None:
        self.step = ""
        self.cells: MarkedCells | None = None
        self.running_cell: int | None = None
        self.first_findings: tuple[Finding, ...] = ()
        self.first_answer: FirstAnswer | None = None
        self.is_shown = False
        self.observers: list[Callable[[], None]] = []
        self._request: FileRequest | None = None

    def show_step(self, step: str) -> None:
        """Say how far the check or the opening of a study has come."""
        self.step = step
        if not step:
            self.first_findings = ()
            self.cells = None
            self.running_cell = None
        self._tell_observers()

    def show_file(self, request: FileRequest) -> None:
        """Show the cells of the file that is about to run."""
        self._request = request
        self._mark_cells(None)

    def show_cell(self, position: int) -> None:
        """Say which cell runs now. The step that follows tells the observers."""
        self.running_cell = position

    def _mark_cells(self, check: FileCheck | None) -> None:
        if self.is_shown and (request := self._request) is not None:
            self.cells = mark_cells(Path(request.path), request.file.texts, request.file.prompts, check)
            self.running_cell = 0 if check is None else None

    def show_result(self, result: CheckOutcome) -> None:
        """Show the problems of the file's run at once. The report also needs further runs."""
        self._show_problems(result.score, tuple(finding for finding in result.findings if finding.is_problem))

    def show_answer(self, answer: FirstAnswer) -> None:
        """Show the first answer of a check."""
        self.first_answer = answer
        self._show_problems(answer.score, answer.problems)

    def _show_problems(self, score: MainScore | None, problems: tuple[Finding, ...]) -> None:
        self.first_findings = problems
        self._mark_cells(FileCheck(score, problems))
        self._tell_observers()

    def _tell_observers(self) -> None:
        for observer in list(self.observers):
            observer()
