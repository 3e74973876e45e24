"""`Driver`: the way from a file to its open study, the same for `hx.improve`, the command and the demo.

Those three only show what it does, and its `plan` needs no lab.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.core.studies.terms import DEFAULT_COST
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.code import FileCode, is_same_version
from hexdag_lab.judge.file_changes.history.proposals import score_of_plan
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.settings import UNKNOWN, FileSettings
from hexdag_lab.judge.plain_files.judging.first_stage import (
    CheckedFile,
    PlannedFile,
    PlannedPrompt,
    Reporter,
    check_file,
    prepare_folds,
)
from hexdag_lab.judge.plain_files.judging.folds.prepared_file import PreparedFile
from hexdag_lab.judge.plain_files.judging.run_settings import settings_of_run
from hexdag_lab.judge.plain_files.prompts.answer_table import AnswerTable
from hexdag_lab.judge.plain_files.prompts.calls import cost_of
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.lab import Lab, Run, Study
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.study.experimenters import agents_held_back

from .cluster import check_cluster
from .earlier_studies import free_run_id, studies_of_file, take_over_from_last, unfinished_study
from .opening import open_file_study, start_file_run
from .options import StudyOptions
from .project_facts import read_project
from .time_limit import check_time_limit
from .wishes import with_wishes

if TYPE_CHECKING:
    from hexdag_lab.judge.plain_files.facts.result import CheckOutcome


class DriverScreen:
    """Where the driver talks to the owner. This one prints, and cannot ask.

    Attributes:
        report: Gets the progress, in place of a bar.
        shows_study: Whether it shows the warnings of an open study, so that they are not printed.
    """

    report: Reporter | None = None
    shows_study = False

    def starting(self, step: str) -> AbstractContextManager[object]:
        """Return a block for the wait while the baseline runs, or the study opens. `step` says which."""
        return nullcontext()

    def cell_runs(self, position: int) -> None:
        """Learn which cell, or which line of a script, runs now."""

    def file_has_run(self, result: CheckOutcome) -> None:
        """Learn what the run alone has shown, before the search for leaks."""

    def run_started(self, run: Run) -> None:
        """Learn of the file's run, before it has a study."""

    def ask_to_go_unconfined(self, refused: Refused) -> None:
        """Raise `Refused`, unless the user agrees to experiments without the sandbox that this machine lacks."""
        raise refused

    def note(self, text: str) -> None:
        """Tell the user something about this call."""
        print(safe_line(text))


class Driver:
    """Continues the study of a file, or opens one in two stages, between which the owner reads the plan.

    Example:
        >>> study = driver.study_to_continue(lab, request) or driver.open(lab, driver.plan(request, lab))
    """

    def __init__(self, options: StudyOptions, screen: DriverScreen | None = None) -> None:
        self.options = options
        self._screen = screen or DriverScreen()
        self._settings: dict[str, FileSettings] = {}  # of the files that it has run, by path

    def study_to_continue(self, lab: Lab, request: FileRequest) -> Study | None:
        """Return the file's unfinished study, with its agents at work again; None if a new one is due."""
        if self.options.again:
            return None
        study = unfinished_study(lab, request, self.options)
        if study is not None:
            self._record(lab, request)
        return study

    def _record(
        self, lab: Lab, request: FileRequest, run_id: str = "", plan: FilePlan | None = None
    ) -> HoldoutUses | None:
        """Make the code a version. A new study gives it its score, and gets the uses of its test rows."""
        uses = None if plan is None else plan.uses
        try:
            history = open_history(lab, request.path)
            version = history.record(_code_of(request)._replace(settings=self._settings.pop(request.path, UNKNOWN)))
            if uses is not None:
                uses = history.uses_of(uses.test_rows, uses.baseline)
                if plan is not None and plan.prompt is not None:  # each fresh pass of the same code is a use too
                    uses = replace(uses, count=max(uses.count, len(uses.predictions)))
            if plan is not None:
                history.record_score(version.number, score_of_plan(plan), run_id)
        except (HexdagError, OSError) as error:  # the study matters more
            self._screen.note(f"The history of {request.file.name} lacks this version: {error}")
        return uses

    def check(
        self,
        request: FileRequest,
        lab: Lab | None = None,
        *,
        will_rerun: bool = False,
        answers: AnswerTable | None = None,
    ) -> CheckedFile:
        """Run the file once, check it, and plan its study if it fits one. Raises `Refused` if it fails.

        It needs no lab. With one that could not take the study, the user learns that before waiting for the file.
        `answers` are those of language models that are paid for. They default to those in the lab."""
        if lab is not None:
            connection_of(lab).must_be_led("start a study")
            history = open_history(lab, request.path)
            request = request._replace(answers=tuple(history.answers.items()))
            answers = answers or AnswerTable(history, lab.models)
        options, screen = self.options, self._screen
        checked = check_file(
            request,
            options.allowed,
            in_place=options.in_place,
            report=screen.report,
            on_result=screen.file_has_run,
            on_cell=screen.cell_runs,
            will_rerun=will_rerun,
            answers=answers,
        )
        if isinstance(planned := checked.study, PlannedFile):
            self._settings[request.path] = settings_of_run(checked, _code_of(request))
            plan = replace(planned.plan, project=read_project(request, planned.plan))
            try:
                plan = with_wishes(plan, options, () if lab is None else lab.agents)
                planned.plan = plan
                if isinstance(planned, PlannedPrompt):
                    plan = self._with_limit(planned)
            except Refused:
                checked.__exit__()
                raise
            planned.plan = plan.with_findings(*self._check_time_limit(plan))
        return checked

    def _with_limit(self, planned: PlannedPrompt) -> FilePlan:
        """Return the plan with its cost limit, less what the verdict on the user's last edit has spent."""
        from .prompt_opening import with_limit  # pandas takes a while to load

        if self.options.cost is None:
            return with_limit(planned.plan, DEFAULT_COST)
        spent = cost_of(planned.runs.sent, planned.runs.table.models).dollars or 0.0
        return with_limit(planned.plan, max(0.0, float(self.options.cost) - spent))

    def plan(self, request: FileRequest, lab: Lab | None = None) -> PlannedFile:
        """Check the file, and return the plan of its study. Raises `Refused` if it does not fit."""
        return self.check(request, lab).planned()

    def _check_time_limit(self, plan: FilePlan, told: Iterable[Finding] = ()) -> Iterator[Finding]:
        return check_time_limit(plan, self.options.time_limit_for(plan), told)

    def open(self, lab: Lab, planned: PlannedFile) -> Study:
        """Open the study of a planned file, whoever has planned it. The file does not run again."""
        return self.open_prepared(lab, planned.request, self.prepare(lab, planned))

    def prepare(self, lab: Lab, planned: PlannedFile) -> PreparedFile:
        """Return the inputs of the study. They need no process, so they can wait for a yes, and nothing is recorded."""
        if isinstance(planned, PlannedPrompt):
            return self._prepare_prompt(lab, planned)
        prepared = prepare_folds(planned, report=self._screen.report)
        findings = [*check_cluster(lab, prepared.plan), *self._check_time_limit(prepared.plan, planned.plan.findings)]
        known = tuple(column.name for column in prepared.plan.columns if planned.request.knows(column.name))
        plan = replace(prepared.plan, edit=planned.plan.edit, known_columns=known)
        project = planned.plan.project
        if not project.libraries:  # `hx.check` has planned it
            project = read_project(planned.request, plan)
        plan = with_wishes(replace(plan, project=project), self.options, lab.agents)
        return prepared._replace(plan=plan.with_findings(*findings))

    def _prepare_prompt(self, lab: Lab, planned: PlannedPrompt) -> PreparedFile:
        from .prompt_opening import prepare_prompt

        planned.plan = with_wishes(self._with_limit(planned), self.options, lab.agents)
        plans = (study.terms.plan for study in reversed(studies_of_file(lab, planned.plan.path)))
        earlier = next((plan.prompt for plan in plans if plan is not None and plan.prompt is not None), None)
        with self._screen.starting("Dealing the rows in two"):
            prepared = prepare_prompt(planned, lab.models, earlier, self.options.allowed)
        return prepared._replace(plan=prepared.plan.with_findings(*check_cluster(lab, prepared.plan)))

    def open_prepared(self, lab: Lab, request: FileRequest, prepared: PreparedFile) -> Study:
        """Compute the baseline, and open the study, in a run that has the file's name. Its time runs from here."""
        return self.open_as(lab, request, prepared, free_run_id(lab, prepared.plan.file))

    def open_as(self, lab: Lab, request: FileRequest, prepared: PreparedFile, run_id: str | None) -> Study:
        """Open the study in a run of this id, or in the next free "run-N"."""
        screen = self._screen
        with screen.starting("Starting the workers"):
            run = start_file_run(lab, prepared, run_id)
        screen.run_started(run)
        uses = self._record(lab, request, run.id, prepared.plan)
        prepared = prepared._replace(plan=replace(prepared.plan, uses=uses))
        if not self.options.again:
            return self._open_on(lab, run, request, prepared)
        with agents_held_back(connection_of(lab)):  # or they might use up the experiments before that change is in
            study = self._open_on(lab, run, request, prepared)
            note = take_over_from_last(lab, study, request.hide_columns)
        if note:
            screen.note(note)
        return study

    def _open_on(self, lab: Lab, run: Run, request: FileRequest, prepared: PreparedFile) -> Study:
        """Open the study in this lab. If the sandbox refuses, ask whether to go on without it."""

        def open_with(options: StudyOptions) -> Study:
            with self._screen.starting("Running your unchanged code as a control"):
                return open_file_study(lab, run, request, prepared, options, is_shown=self._screen.shows_study)

        try:
            return open_with(self.options)
        except Refused as refused:
            if refused.rule != "sandbox":
                raise
            self._screen.ask_to_go_unconfined(refused)
        return open_with(replace(self.options, sandbox=False))


def _code_of(request: FileRequest) -> FileCode:
    """Return the whole file, unless the user has saved other code since the study has read it."""
    code = read_code(Path(request.path), request.file.prompts)
    studied = code._replace(cells=request.file.texts, is_partial=True)
    return code if is_same_version(studied, code) else studied


def is_score_in_doubt(checked: CheckedFile) -> bool:
    """Return whether a search is probably wasted, because a check has failed or the score is perfect."""
    score = checked.result.score
    is_perfect = score is not None and score.is_perfect
    failed = (finding for finding in checked.findings if finding.state == "failed")
    return is_perfect or not all(finding.is_about_later_use for finding in failed)
