"""The first stage of `check` and `improve`, which needs no lab: run the file once, check it, and plan its study.

It starts two processes, one for the file's first run and one that prepares the folds.
"""

from __future__ import annotations

import socket
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from importlib.util import find_spec
from math import isclose
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding, Option, caution, is_only_for_study, not_run, remark
from hexdag_lab.core.runs.files import Files, LabLocation, Stamp
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.plain_files.prompts.answer_table import AnswerTable
from hexdag_lab.judge.plain_files.prompts.calls import RecordedAnswers, decode_calls
from hexdag_lab.judge.plain_files.prompts.recorders import spool_in
from hexdag_lab.judge.plain_files.running.confinement.child import CellProcess, CellProgress, Sender, cell_process
from hexdag_lab.judge.plain_files.running.confinement.isolation import isolate, seen_from
from hexdag_lab.judge.plain_files.running.confinement.outside_folders import outside_folders
from hexdag_lab.judge.plain_files.running.confinement.private_copy import (
    PrivateCopy,
    enter_private_copy,
    project_folders,
)
from hexdag_lab.judge.plain_files.running.confinement.warm_parent import warm_parent
from hexdag_lab.judge.plain_files.running.execution.file_imports import file_imports
from hexdag_lab.judge.plain_files.source.ignoring import is_silenced
from hexdag_lab.judge.plain_files.source.living_graph import refuse_pure_graph
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.waves.progress import publishing
from hexdag_lab.worker.files.stamps import Disk, status
from hexdag_lab.worker.files.watch import FileRead, stamps_of
from hexdag_lab.worker.sandbox.confine import obstacle

from .folds.prepared_file import PredictedFolds, PreparedFile

if TYPE_CHECKING:
    from hexdag_lab.judge.plain_files.facts.result import CheckOutcome
    from hexdag_lab.judge.plain_files.fixes.fixed_file import FixedFile
    from hexdag_lab.judge.plain_files.prompts.scored_pass import ScoredPass
    from hexdag_lab.judge.plain_files.running.first_run.planner import PlanDraft

    from .prompt_runs import PromptRuns
    from .reruns import Reruns
    from .version_runs.process import FirstScore

Reporter = Callable[[str], None]
CellReporter = Callable[[int], None]
#: By the rule of a study's refusal, the checks that can have found its cause.
_CAUSES = {"baseline": ("overlap", "label_in_features", "held_out"), "no-score": ("overlap", "label_in_features")}


class PlannedFile(AbstractContextManager["PlannedFile"]):
    """A plan with its changeable code. Its folds are prepared while the owner reads it, until this block ends."""

    def __init__(self, request: FileRequest, planned: PreparedFile, process: CellProcess) -> None:
        self.request = request
        self.plan, self.texts, self.files = planned[:3]
        self.process = process
        self._folds: PredictedFolds | Refused | None = None
        self._stack = ExitStack()

    def predicted_folds(self, report: Reporter | None) -> PredictedFolds:
        """Wait for what the code predicts on the folds. Raises `Refused` if it does not run on them."""
        if self._folds is None:  # else a comparison has asked before the study
            try:
                self._folds = _receive(self.process, "Preparing the folds", report)
            except Refused as refused:
                self._folds = refused
        if not isinstance(self._folds, PredictedFolds):
            raise self._folds
        return self._folds

    def own(self, stack: ExitStack) -> None:
        """Take over what ends its process."""
        self._stack = stack

    def __exit__(self, *_: object) -> None:
        self._stack.close()


class PlannedPrompt(PlannedFile):
    """The plan of a file that scores a language model. It has no folds, and so needs no process."""

    def __init__(self, request: FileRequest, planned: PreparedFile, runs: PromptRuns, scored: ScoredPass) -> None:
        self.request = request
        self.plan, self.texts, self.files = planned[:3]
        self.runs = runs
        self.scored = scored
        self._stack = ExitStack()


class CheckedFile(AbstractContextManager["CheckedFile"]):
    """A file that has run, with what its checks have found. A study can go on from it until this block ends.

    Fixes and further runs also work after that.

    Attributes:
        study: The plan of its study, or why it does not fit one.
        reruns: Runs variants of it. None if nothing calls for one, unless `check_file` was told that it `will_rerun`.
        sources: The files that it has read; None if it has read something that cannot be watched.
        stamps: Those of the files that it was seen to read, also if it has no `sources`.
        first_score: What a comparison, or the count of the uses of its test rows, needs of its run.
        prompt_runs: Replays its versions; None unless it scores a language model.
        scored_pass: The rows of such a file, or why they were not found.
    """

    study: PlannedFile | Refused
    sources: Files | None = None
    stamps: tuple[Stamp, ...] = ()
    first_score: FirstScore | None = None
    prompt_runs: PromptRuns | None = None
    scored_pass: ScoredPass | Refused | None = None

    def __init__(self, request: FileRequest, result: CheckOutcome, reruns: Reruns | None) -> None:
        from .measuring import Measurements

        self.request = request
        self.result = result
        self.reruns = reruns
        self._measurements = None if reruns is None else Measurements(result, reruns)
        self._silenced = {finding for finding in result.findings if is_silenced(finding, request)}

    def go_on_with(self, study: PlannedFile | Refused) -> None:
        """Take the plan of its study, or why it has none."""
        self.study = study
        if isinstance(study, PlannedFile):
            self._silenced |= {finding for finding in study.plan.findings if is_silenced(finding, self.request)}

    def _as_shown(self, findings: Iterable[Finding]) -> tuple[Finding, ...]:
        """Drop the silenced findings, and add what further runs have measured to the others."""
        shown = (finding for finding in findings if finding not in self._silenced)
        return tuple(shown if self._measurements is None else map(self._measurements.updated, shown))

    def _findings_of_file(self) -> list[Finding]:
        findings = self.result.findings if isinstance(self.study, Refused) else self.study.plan.findings
        return [finding for finding in findings if not is_only_for_study(finding)]

    @property
    def findings(self) -> tuple[Finding, ...]:
        """Those of its run, and those of the later runs with hidden labels, unless a comment silences them."""
        return self._as_shown(self._findings_of_file())

    @property
    def failed(self) -> tuple[Finding, ...]:
        """Its failed findings, also those that a comment silences."""
        failed = (finding for finding in self._findings_of_file() if finding.state == "failed")
        return tuple(failed if self._measurements is None else map(self._measurements.updated, failed))

    @property
    def ignored(self) -> int:
        """The number of findings that the user's comments silence."""
        return len({(finding.check, finding.file, finding.cell, finding.line) for finding in self._silenced})

    @property
    def fixable(self) -> tuple[Finding, ...]:
        """The problems that have an automatic fix, unless a run has shown that it does not work."""
        if self._measurements is None:
            return ()
        return self._as_shown(dict.fromkeys(hint.finding for hint in self._measurements.hints_for(self.findings)))

    def fix(self, findings: Iterable[Finding] | None = None) -> FixedFile | None:
        """Return the user's code with the automatic fixes of some findings, by default of all; None if none works.

        The fixed file runs first. Raises `Refused` if there is an `obstacle`."""
        if self._measurements is None:
            return None
        hints = self._measurements.hints_for(self.findings if findings is None else list(findings))
        return self._measurements.fix(hints)

    def measure(self) -> None:
        """Make the further runs that tell whether a missing seed matters, and what a mistake is worth."""
        with self.measuring():
            pass

    def measuring(self) -> AbstractContextManager[None]:
        """Return a block beside which it is measured."""
        if self._measurements is None:
            return nullcontext()
        return self._measurements.measuring(self._as_shown(self.result.findings))

    @property
    def obstacle(self) -> str:
        """Why its fixes and measurements may not run until the user agrees; empty if they may."""
        return "" if self.reruns is None else self.reruns.obstacle

    def allow_unconfined(self) -> None:
        """Note that the user agrees to further runs without the sandbox that this machine lacks."""
        if self.reruns is not None:
            self.reruns.allow_unconfined()

    def planned(self) -> PlannedFile:
        """Return the plan of its study. Raises `Refused` if it does not fit one."""
        if isinstance(self.study, Refused):
            raise _with_proven_cause(self.study, self.result.findings)
        return self.study

    def __exit__(self, *_: object) -> None:
        if isinstance(self.study, PlannedFile):
            self.study.__exit__()


def _with_proven_cause(refused: Refused, findings: Iterable[Finding]) -> Refused:
    """Return a refusal that names the failed check behind it, if there is one, in place of the study's guess."""
    for finding in findings:
        if finding.state == "failed" and finding.check in _CAUSES.get(refused.rule, ()):
            place = finding.spell_place("python")
            text = f"in {finding.file}, {finding.text[0].lower()}{finding.text[1:].removesuffix('.')}"
            return Refused(f"{text} ({place})" if place else text, rule=refused.rule, fix=finding.advice)
    return refused


def run_file(
    request: FileRequest, sandbox: Sandbox | None, *, in_place: bool = False, report: Reporter | None = None
) -> PlannedFile:
    """Check a file, and return the plan of its study. Raises `Refused` if it does not fit."""
    return check_file(request, sandbox, in_place=in_place, report=report).planned()


def check_file(
    request: FileRequest,
    sandbox: Sandbox | None,
    *,
    in_place: bool = False,
    report: Reporter | None = None,
    on_result: Callable[[CheckOutcome], None] | None = None,
    on_cell: CellReporter | None = None,
    measures: bool = False,
    will_rerun: bool = False,
    finds_errors: bool = True,
    answers: AnswerTable | None = None,
) -> CheckedFile:
    """Run a file in a private copy of its project, check it, and plan its study. Raises `Refused` if it fails.

    Args:
        request: The file.
        sandbox: That of the later runs; None if none is needed.
        in_place: Whether it runs in the project itself.
        report: Gets the progress, in place of a bar.
        on_result: Gets what the run alone shows, at once.
        on_cell: Gets the position of the cell, or the line of the script, before each statement of that run.
        measures: Whether to `measure` it meanwhile.
        will_rerun: Whether the caller has variants of its own for `reruns`.
        finds_errors: Whether to work out where the model is wrong, which takes one more fit.
        answers: Has the answers of language models that it need not pay for again, and gets the new ones.
    """
    refuse_pure_graph(request)
    if find_spec("sklearn") is None:  # as in a light installation; the file's process would crash
        raise HexdagError("checking or improving a file needs scikit-learn; in a clone, run pip install .")
    folders = () if in_place else project_folders(Path(request.path), Path(request.directory), request.file.text())
    began = time.time_ns()
    outside = outside_folders(Path(request.directory), "\n".join([request.file.text(), *request.args]))
    enter_copy = partial(enter_private_copy, folders, request.directory, outside=outside)
    imports = file_imports(request.file, Path(request.path).parent)
    if sandbox is not None and not imports.needs_cold_start and warm_parent() is not None:
        obstacle()  # it keeps its answer, and the warm parent is still importing
    start = partial(cell_process, imports=imports)
    table = answers or AnswerTable()
    with ExitStack() as stack:
        with ExitStack() as measuring:
            with start(enter_copy, _run_first, request, will_rerun, finds_errors, table.answers()) as process:
                with _keeping_answers(process, table):
                    checked = _receive_checks(process, request, sandbox, table, report, on_result, on_cell)
                inputs = checked.result.inputs
                sources = _stamp(inputs.reads, request.directory, began, is_copied=inputs.is_copied)
                checked.stamps = sources.stamps
                if inputs.is_complete:
                    checked.sources = sources
                if checked.prompt_runs is not None:
                    checked.go_on_with(_plan_prompt(checked, checked.prompt_runs, sources))
                    return checked
                if measures:
                    measuring.enter_context(checked.measuring())
                checked.result = checked.result._replace(errors=process.receive())
                try:
                    drafts = [_receive_draft(process, checked, sandbox, began)]
                except Refused as refused:
                    checked.go_on_with(refused)
                    return checked
            if measures and sandbox is not None and obstacle():
                _do_without_study(checked)
            else:
                checked.go_on_with(_plan_study(stack, request, drafts, report))
        if isinstance(checked.study, PlannedFile):
            checked.study.own(stack.pop_all())
    return checked


@contextmanager
def _keeping_answers(process: CellProcess, table: AnswerTable) -> Iterator[None]:
    """Store the answers that the file has paid for when the block ends, also after a failure or an interrupt."""
    try:
        yield
    finally:
        with suppress(OSError):  # it has not begun
            table.add(decode_calls(spool_in(process.temporary).read_bytes()))


def _run_first(
    send: Sender,
    copy: PrivateCopy,
    request: FileRequest,
    will_rerun: bool,
    finds_errors: bool,
    answers: RecordedAnswers,
) -> None:
    """Run and check the file in the child process. Its imports are heavy, so they happen only there."""
    from .first_process import run_first
    from .version_runs.process import describe_first_run

    run_first(send, copy, request, will_rerun, describe_first_run, finds_errors, answers)


def _receive_checks(
    process: CellProcess,
    request: FileRequest,
    sandbox: Sandbox | None,
    table: AnswerTable,
    report: Reporter | None,
    on_result: Callable[[CheckOutcome], None] | None,
    on_cell: CellReporter | None,
) -> CheckedFile:
    """Wait for the first run's process, pass on its progress and findings, and return the checked file."""
    from .reruns import Reruns  # pandas loads here while the file runs

    with publishing(Path(request.path), process.folder) as publish:

        def follow(position: int) -> None:
            publish(position)
            if on_cell is not None:
                on_cell(position)

        result: CheckOutcome = _receive(process, f"Running {request.file.name}", report, follow)

    def show(outcome: CheckOutcome) -> None:
        if on_result is not None:
            shown = (finding for finding in outcome.findings if not is_silenced(finding, request))
            on_result(outcome._replace(findings=tuple(shown)))

    if result.is_of_prompt:
        checked = _check_prompt(request, result, Reruns(process.receive(), sandbox), table, report)
        show(checked.result)
        return checked
    show(result)
    recorded = process.receive()
    checked = CheckedFile(request, result, None if recorded is None else Reruns(recorded, sandbox))
    checked.first_score = process.receive()
    return checked


def _check_prompt(
    request: FileRequest, result: CheckOutcome, reruns: Reruns, table: AnswerTable, report: Reporter | None
) -> CheckedFile:
    """Check a file that calls a model by replaying it on its recorded answers."""
    from .prompt_runs import PromptRuns, describe_pass, outcome_with

    runs = PromptRuns(result.calls, reruns, table)
    scored: ScoredPass | Refused
    with _showing_progress("Following its rows, on the recorded answers", report):
        try:
            scored = result.unseen_calls or runs.read_file()
        except Refused as refused:
            if result.failure is not None or refused.rule == "no-score":  # the user has named one that it lacks
                raise result.failure or refused from None
            scored = refused
    checked = CheckedFile(request, outcome_with(result, scored, request.file.name, table.models), reruns)
    checked.prompt_runs = runs
    checked.scored_pass = scored
    checked.first_score = describe_pass(scored)
    return checked


def _plan_prompt(checked: CheckedFile, runs: PromptRuns, sources: Files) -> PlannedPrompt | Refused:
    """Plan the study of a file that calls a model, or return why there can be none."""
    from .prompt_plan import plan_prompt_study

    scored = checked.scored_pass
    assert scored is not None
    if isinstance(scored, Refused):
        return scored
    try:
        planned = plan_prompt_study(runs.of_file.recorded, scored, checked.result, sources, runs.table.models)
    except Refused as refused:
        return refused
    return PlannedPrompt(checked.request, planned, runs, scored)


def _receive_draft(process: CellProcess, checked: CheckedFile, sandbox: Sandbox | None, began: int) -> PlanDraft:
    """Receive the draft of the study's plan, and add the findings and the stamps of the files that were read."""
    draft: PlanDraft = process.receive()
    # A comment never changes a verdict, so the study keeps what bears on one.
    findings = (
        finding
        for finding in checked.result.findings
        if finding.weakens_evidence or not is_silenced(finding, checked.request)
    )
    has_stopped_write = draft.copy.has_stopped(process.output())
    plan = _without_explained_number(checked.result.add_to(draft.plan), checked.result.findings)
    plan = plan.with_findings(*findings, *_check_access(sandbox, has_stopped_write=has_stopped_write))
    sources = _stamp(draft.reads, plan.directory, began, is_copied=draft.copy.kind != "none")
    plan = replace(plan, first_run=replace(plan.first_run, sources=sources))
    if checked.first_score is not None:
        plan = replace(plan, uses=checked.first_score.use)
    return draft._replace(plan=plan, program=draft.program._replace(sandbox=seen_from(plan.directory, sandbox)))


def _without_explained_number(plan: FilePlan, findings: Iterable[Finding]) -> FilePlan:
    """Drop the finding that our score differs from the user's, if a known mistake in the formula explains it."""
    if plan.study_value is None:
        return plan
    mistakes = (finding for finding in findings if (finding.check, finding.effect) == ("metric_arguments", "leak"))
    honest_values = (mistake.honest_value for mistake in mistakes if mistake.honest_value is not None)
    if not any(isclose(value, plan.study_value) for value in honest_values):
        return plan
    return replace(plan, found=tuple(finding for finding in plan.found if finding.check != "your_number"))


def _plan_study(
    stack: ExitStack, request: FileRequest, drafts: list[PlanDraft], report: Reporter | None
) -> PlannedFile | Refused:
    """Prepare the study in a confined process. `drafts` is emptied, so that only that process has the table."""
    from .folds.preparation import prepare

    program = drafts[0].program
    enter = partial(isolate, program.sandbox, drafts[0].plan.directory, program.all_text(), not obstacle())
    imports = file_imports(request.file, Path(request.path).parent, program.module_texts())
    process = stack.enter_context(cell_process(enter, prepare, drafts.pop(), imports=imports))
    try:
        return PlannedFile(request, _receive(process, "Checking for leaks", report), process)
    except Refused as refused:
        return refused


def _do_without_study(checked: CheckedFile) -> None:
    """Note that the file gets no further run and no study, since the user has not agreed to one without a sandbox."""
    reason = f"there is no sandbox: {obstacle().partition(';')[0]}"
    skipped = not_run(
        "hidden_labels",
        f"The file did not run again, to hide its test labels or to measure a mistake, because {reason}",
    )
    skipped = replace(skipped, file=checked.request.file.name)
    checked.result = checked.result._replace(findings=(*checked.result.findings, skipped))
    checked.go_on_with(Refused(reason, rule="sandbox", fix="start the study with improve, which asks first"))


def prepare_folds(planned: PlannedFile, *, report: Reporter | None = None) -> PreparedFile:
    """Return the inputs of a file's study. Raises `Refused` if its cells do not run on folds."""
    with planned:
        planned.predicted_folds(report)
        prepared: PreparedFile = _receive(planned.process, "Preparing the folds", report)
    return prepared


def _check_access(sandbox: Sandbox | None, *, has_stopped_write: bool) -> Iterator[Finding]:
    """Yield notes on access: a write that was blocked, a missing sandbox, or an open network."""
    if has_stopped_write:
        text = "The file's output tells of a write outside the private copy that failed"
        yield caution("private_copy", text, "if the score needs it, run the file in place", Option("in_place"))
    if sandbox is None:
        text = "Without a sandbox, experiments have your files and the network, and compiled code can replace files"
        yield remark("sandbox", text)
    elif sandbox.network:
        text = "Experiments have the network and shuffled labels, so scores that your cells send are not real"
        yield remark("sandbox", text)


def _stamp(reads: Iterable[FileRead], directory: str, began: int, *, is_copied: bool) -> Files:
    """Hash the originals of what the run has read. One that has changed meanwhile equals no later version."""
    has_changed = {}
    for path, kind in reads:
        file = status(path) if kind == "file" and is_copied else None
        has_changed[path, kind] = file is not None and began <= file.st_mtime_ns <= time.time_ns()
    return Files(stamps_of(has_changed, directory, Disk(LabLocation())), directory, socket.gethostname())


def _receive(process: CellProcess, title: str, report: Reporter | None, on_cell: CellReporter | None = None) -> Any:
    with _showing_progress(title, report) as show:

        def follow(progress: CellProgress) -> None:
            if on_cell is not None and progress.position is not None:
                on_cell(progress.position)
            show(progress)

        return process.receive(follow)


@contextmanager
def _showing_progress(title: str, report: Reporter | None) -> Iterator[Callable[[CellProgress], None]]:
    """Yield a function that shows progress: through `report` if it is given, otherwise as a bar."""
    if report is not None:
        report(title)
        yield lambda progress: report(f"{title}: {progress.now}")
        return
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn, TimeElapsedColumn

    # The command line filters escape codes out of its streams, and the bar needs its own to redraw its line.
    stream = getattr(sys.stderr, "unfiltered", None)
    console = Console(file=stream, stderr=True)
    columns = TextColumn("{task.description}", markup=False), BarColumn(), TimeElapsedColumn()
    is_seen = console.is_terminal or console.is_jupyter
    with Progress(*columns, console=console, transient=True, disable=not is_seen) as bar:
        task = bar.add_task(safe_line(title), total=None)

        def show(progress: CellProgress) -> None:
            description = safe_line(f"{title}: {progress.now}")
            bar.update(task, completed=progress.done, total=progress.total, description=description)

        yield show
