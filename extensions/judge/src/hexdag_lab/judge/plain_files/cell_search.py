"""`Search`: what the cell of `hx.check()` or `hx.improve()` shows, from the report to the study, and the next one."""

from __future__ import annotations

import threading
from collections.abc import Callable, Generator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, NamedTuple

from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import AlreadyDecided, Refused
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.evidence.finding import Finding, caution, worst_first
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_text import finding_rows, format_rows
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.lab import ProposalHandle, Study
from hexdag_lab.lab.kernel import current_shell, in_main_thread
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.tracebacks import short_refusals

from .reporting.report import Report
from .reporting.run_progress import RunProgress
from .source.running_cell import RunningCell, find_notebook
from .study.options import StudyOptions

_OF_OPEN_STUDY = ("id", "_connection", "_by", "_run", "_pins", "_opening_id")  # set by `Study.__init__`


class Opening(NamedTuple):
    """A study that is ready to open. Until it does, nothing is recorded, and its time does not run.

    Attributes:
        should_wait: Whether its agents would search on a score that is probably untrue.
        is_current: Tells whether the file still has the code that it was prepared from.
    """

    open: Callable[[], Study]
    should_wait: bool = False
    is_current: Callable[[], bool] = lambda: True


class Fix(NamedTuple):
    """The proposal that *Fix it* has made, with the report that it answers."""

    proposal: ProposalHandle
    report: Report


class Search(RunProgress):
    """The reports and studies of one call of `hx.check` or `hx.improve`, of which it has the latest.

    Args:
        path: The notebook or script; None for the study of a graph.
        prepare: Reads the file anew, and prepares a study. It tells its steps to the search that it is given.
        check: Does the same for a report alone. Only `hx.check` has it.

    Attributes:
        cell: The cell that shows it.
        is_here: Whether the file is the notebook of that cell.
        report: That of the file's latest run in this call; None if it has not run.
        fix: The latest one that the user has asked for.
        study: None until the first has opened.
        is_earlier: Whether `study` is the result of an earlier call.
        plan: That of the study that is being opened or waits, once it is known.
        findings: What the owner should know about this call.
        may_go_unconfined: Whether the user has agreed that the base of this check runs without a sandbox.
    """

    def __init__(
        self,
        path: Path | None,
        prepare: Callable[[Search], Opening] | None = None,
        check: Callable[[Search], Report] | None = None,
    ) -> None:
        super().__init__()
        self.path = path
        self._prepare = prepare
        self._check = check
        self.cell = RunningCell.now()
        notebook = find_notebook(self.cell)
        self.is_here = notebook is not None and notebook.resolve() == path
        self.report: Report | None = None
        self.fix: Fix | None = None
        self.study: Study | None = None
        self.is_earlier = False
        self.plan: FilePlan | None = None
        self.findings: list[Finding] = []
        self.may_go_unconfined = False
        self._is_watched = _has_person()
        self._waiting: Opening | None = None
        self._is_report_newer = False
        self._is_stopped = False
        self._may_add_features = False
        self._starting = threading.Lock()

    @classmethod
    def of(cls, study: Study) -> Search:
        """Return a search that only shows a study."""
        search = cls(None if study.plan is None else Path(study.plan.path))
        search.study = study
        return search

    @classmethod
    def of_report(cls, report: Report) -> Search:
        """Return a search that only shows a report, and proposes its fixes."""
        search = cls(Path(report.request.path))
        search.report = report
        return search

    @property
    def can_start(self) -> bool:
        """Whether it knows how to open another study."""
        return self._prepare is not None

    @property
    def is_check(self) -> bool:
        """Whether the user has asked only for a report, so that a search starts by the button alone."""
        return self._check is not None

    @property
    def is_waiting(self) -> bool:
        """Whether the agents wait for the user: after an edit, or for *Fix it* or *Search anyway*."""
        return self._waiting is not None

    @property
    def is_in_doubt(self) -> bool:
        """Whether they wait with a score that is probably untrue, or perfect."""
        return self._waiting is not None and self._waiting.should_wait

    @property
    def shown_report(self) -> Report | None:
        """The report in the cell. A study takes its place, unless that study is of earlier code."""
        return self.report if self.shown_study is None or self._is_report_newer else None

    @property
    def shown_study(self) -> Study | None:
        """The study in the cell. While the next one is being opened or waits, there is none."""
        return None if self.step or self.is_waiting else self.study

    def find_history(self) -> FileHistory | None:
        """Return the history of the file; None until a report or a study has one."""
        if self.report is not None and (history := self.report.history()) is not None:
            return history
        if self.study is None or self.path is None:
            return None
        return open_history(self.study.lab, self.path)

    # -- a call of `hx.check`

    def begin_check(self) -> Report:
        """Check the file, with its progress in the cell if there is one."""
        self.step = "Starting"
        outputs = self._show()
        try:
            return self.check_again()
        except BaseException as error:
            if outputs is not None:
                outputs.remove()
            if isinstance(error, KeyboardInterrupt) and self.first_answer is not None:
                print("\n".join(self.first_answer.lines_after_interrupt("python")))
            raise

    def check_again(self, *, may_go_unconfined: bool = False) -> Report:
        """Replace the report by that of the file as it is now."""
        assert self._check is not None
        with self._starting:
            self.may_go_unconfined = may_go_unconfined
            self.first_answer = None
            self.show_step("Starting")
            try:
                self.report = self._check(self)
                self.first_answer = None
            finally:
                self.show_step("")
        return self.report

    def propose_fix(self, findings: Sequence[Finding]) -> None:
        """Propose the automatic fixes of some of the report's findings, in place of an undecided fix."""
        report = self.report
        assert report is not None
        with self._starting:
            proposal = report.propose(findings)
            if proposal is None:
                raise Refused("the automatic fix does not work here", rule="fix", fix="follow the advice by hand")
            if self.fix is not None and self.fix.proposal.id != proposal.id and not self.fix.proposal.terminal:
                with suppress(AlreadyDecided):
                    self.fix.proposal.withdraw()
            self.fix = Fix(proposal, report)
        self._tell_observers()

    # -- the three ways in which a call of `hx.improve` ends

    def begin(self, *, waits: bool = False) -> Study:
        """Return a new study. If it waits for the user, as it always does with `waits`, its first use opens it."""
        self.step = "Starting"
        outputs = self._show()
        try:
            with short_refusals():
                self._open_next(may_wait=True, waits=waits)
        except BaseException as error:
            has_news = self.report is not None and (self.report.problems or self.report.evidence is not None)
            if outputs is not None and not (isinstance(error, Refused) and has_news):
                outputs.remove()
            raise
        return self._handle(outputs)

    def go_on(self, study: Study, text: str, judge: Callable[[Search], Report] | None = None) -> Study:
        """Return a study that is not finished. `text` is printed if no cell shows it. `judge` checks a later edit."""
        self.study = study
        outputs = self._show()
        if outputs is None:
            print(safe(text))
        elif judge is not None:
            self._show_later_edit(judge)
        return self._handle(outputs)

    def _show_later_edit(self, judge: Callable[[Search], Report]) -> None:
        self.show_step("Starting")
        try:
            self.report = judge(self)
            self._is_report_newer = True
        except Refused as refused:  # the study goes on, whatever the user has done to the file
            self.findings.append(caution("outdated", f"Your edit has no verdict, because {refused}"))
        finally:
            self.show_step("")

    def show_earlier(self, study: Study) -> Study:
        """Return a finished study, which makes way for the next one as soon as a program works with it."""
        self.study, self.is_earlier = study, True
        outputs = self._show()
        return self.begin() if outputs is None else self._handle(outputs)

    def _show(self) -> Any:
        if not in_main_thread():
            return None
        try:
            outputs = screens.show(self, "cell")
        except ImportError:  # a small installation has no widgets
            return None
        self.is_shown = True
        return outputs

    def _handle(self, outputs: Any) -> Study:
        if outputs is not None:
            return StudyInCell(self, outputs.show_again)
        assert self.study is not None
        return self.study

    # -- opening a study

    def show_report(self, report: Report) -> None:
        """Show what the file's run has found. Without a cell, the plan has the findings if there is one."""
        self.report, self.cells = report, None
        if not self.is_shown and report.refusal is not None and report.problems:
            print(safe(format_rows(*finding_rows(report.problems, "python"))))
        self._tell_observers()

    def show_plan(self, plan: FilePlan) -> None:
        """Show the plan of the study that is being opened. Its doubts follow when it opens."""
        self.plan = plan
        if not self.is_shown:
            notes = [finding for finding in plan.findings if not finding.weakens_evidence]
            print(safe(format_rows(*plan.rows(), *finding_rows(notes, "python"))))
        self._tell_observers()

    def start_next(self, *, may_wait: bool = False) -> None:
        """Open the study that waits, or else the next. Two tabs that ask at once get the same one."""
        last = self.study
        with self._starting:
            if self.study is last:
                self.findings = []
                self._open_next(may_wait=may_wait)

    def start_with_new_features(self) -> None:
        """Open a study whose agents may change the model's inputs. It takes over from the one in the cell."""
        last = self.study
        with self._starting:
            if self.study is not last:
                return
            self.findings, self._waiting = [], None
            self._may_add_features = True
            try:
                self._open_next(may_wait=False)
            finally:
                self._may_add_features = False

    def with_button(self, options: StudyOptions) -> StudyOptions:
        """Return the options of the call, with what the button that has just been pressed adds to them."""
        if not self._may_add_features:
            return options
        return replace(options, change_inputs=True, again=True, as_typed=options.as_typed or options)

    def _open_next(self, *, may_wait: bool, waits: bool = False) -> None:
        """Prepare the next study and open it, unless it has to wait for the user to start it."""
        assert self._prepare is not None
        self._is_stopped = self._is_report_newer = False
        self.show_step("Starting")
        opening, self._waiting = self._waiting, None
        try:
            if opening is None or self._has_approved_fix() or not opening.is_current():
                self.report, self.plan = None, None
                opening = self._prepare(self)
            is_held_back = may_wait and opening.should_wait and self._is_watched
            if self.is_shown and (waits or is_held_back):
                self._waiting = opening
                return
            study = opening.open()
            if self._is_stopped:
                study.stop()
            self.study, self.is_earlier = study, False
        finally:
            if not self.is_waiting:
                self.plan = None
            self.show_step("")

    def _has_approved_fix(self) -> bool:
        """Whether this report's fix has been applied. It may be in a module, so the file's text cannot tell."""
        fix = self.fix
        return fix is not None and fix.report is self.report and fix.proposal.state is ProposalState.APPLIED

    def release(self) -> None:
        """Free the table, because the cell has run again. IPython keeps the result of each run, and so this search."""
        if self._waiting is not None:
            self._waiting = Opening(_never_opens, self._waiting.should_wait, is_current=lambda: False)
            self.report = None

    def stop(self) -> None:
        """End the study that is being opened, as soon as it is there."""
        self._is_stopped = True


def _never_opens() -> Study:
    raise AssertionError("an opening that is not current is prepared again")


def _has_person() -> bool:
    """Whether somebody has run the cell. A host that cannot answer `input()`, such as nbconvert, has no buttons."""
    request = getattr(current_shell(), "parent_header", None) or {}
    return bool(request.get("content", {}).get("allow_stdin"))


def _starts_next[**P, T](method: Callable[Concatenate[Study, P], T]) -> Callable[Concatenate[StudyInCell, P], T]:
    """Decorate a method so that it first starts the next study if this one is of earlier code, or waits."""

    @wraps(method)
    def on_open_study(study: StudyInCell, /, *args: P.args, **keywords: P.kwargs) -> T:
        if study._search.is_earlier or study._search.is_waiting:
            study._search.start_next()
        return method(study, *args, **keywords)

    return on_open_study


class StudyInCell(Study):
    """The study that `hx.improve` returns in a notebook. It is always the one that its cell shows.

    While its agents wait for the user, it has its `plan` and `findings`. Any other use opens it."""

    def __init__(self, search: Search, show_again: Callable[[], bool]) -> None:
        self._search, self._show_again = search, show_again
        self._follow_search()
        search.observers.append(self._follow_search)

    def _follow_search(self) -> None:
        study = self._search.study
        if study is not None and vars(self).get("id") != study.id:
            super().__init__(connection_of(study.lab), study.id)

    if not TYPE_CHECKING:  # or every misspelled attribute would pass the type check

        def __getattr__(self, name: str) -> Any:
            if name in _OF_OPEN_STUDY and "id" not in vars(self):
                with short_refusals():
                    self._search.start_next()
                self._follow_search()
            return object.__getattribute__(self, name)

    @property
    def plan(self) -> FilePlan | None:
        """What it measures and may change."""
        return self._waiting_plan() or super().plan

    @property
    def findings(self) -> tuple[Finding, ...]:
        """What the checks of the study and of its file have found so far, the worst first."""
        plan = self._waiting_plan()
        return super().findings if plan is None else worst_first(plan.findings)

    def _waiting_plan(self) -> FilePlan | None:
        return self._search.plan if self._search.is_waiting else None

    def __repr__(self) -> str:
        if "id" in vars(self) or self._search.path is None:
            return super().__repr__()
        buttons = "“Fix it” or “Search anyway”" if self._search.is_in_doubt else "“Let agents improve it”"
        return f"<Study of {self._search.path.name}: waits for {buttons}>"

    wait = _starts_next(Study.wait)
    submit = _starts_next(Study.submit)
    propose = _starts_next(Study.propose)
    inspect = _starts_next(Study.inspect)

    @property
    def cells(self) -> dict[int, str]:
        """The owner's text of the cells that may change, by number."""
        return _starts_next(lambda _: super(StudyInCell, self).cells)(self)

    @property
    def files(self) -> dict[str, str]:
        """The owner's text of the modules that may change, by path."""
        return _starts_next(lambda _: super(StudyInCell, self).files)(self)

    def __await__(self) -> Generator[Any, None, ProposalHandle | None]:
        return _starts_next(Study.__await__)(self)

    def _ipython_display_(self) -> None:
        if not self._show_again():
            screens.show(self._search, "cell")
