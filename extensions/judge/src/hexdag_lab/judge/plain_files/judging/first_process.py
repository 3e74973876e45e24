"""The process of the first run: it runs the file, checks it, and drafts the plan of a study if the file fits one."""

from __future__ import annotations

import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.finding import Finding, not_run
from hexdag_lab.core.runs.model_errors import ModelErrors
from hexdag_lab.judge.plain_files.checks import CHECKS, study_notes
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.main_score import main_score
from hexdag_lab.judge.plain_files.facts.recorded_run import record_run
from hexdag_lab.judge.plain_files.facts.result import CheckOutcome, FixHint
from hexdag_lab.judge.plain_files.facts.run_inputs import InputWatch
from hexdag_lab.judge.plain_files.facts.variant import Suspicion
from hexdag_lab.judge.plain_files.prompts.calls import RecordedAnswers, RecordedCall, is_pass_mark_exit
from hexdag_lab.judge.plain_files.prompts.recorders import FirstRunRecorder, spool_in
from hexdag_lab.judge.plain_files.prompts.unseen import explain_unseen_calls
from hexdag_lab.judge.plain_files.prompts.values import MIN_ROWS
from hexdag_lab.judge.plain_files.running.confinement.child import CellProgress, FailedCell, Sender
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy
from hexdag_lab.judge.plain_files.running.execution.running import Names
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreChoice
from hexdag_lab.judge.plain_files.running.first_run.late_stops import are_below_all_scores, find_stops
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun, error_text
from hexdag_lab.judge.plain_files.running.first_run.planner import Planner
from hexdag_lab.judge.plain_files.running.tracing.own_modules import module_finder
from hexdag_lab.judge.plain_files.source.packages import imports_own_package, root_of
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.recorder import recording


def run_first(
    send: Sender,
    copy: PrivateCopy,
    request: FileRequest,
    will_rerun: bool,
    describe: Callable[[CheckedRun, list[str]], object],
    finds_errors: bool,
    answers: RecordedAnswers,
) -> None:
    """Send the `CheckOutcome`, the `RecordedRun` or None, the `ModelErrors` or None, and then the `PlanDraft`.

    `describe` gets the run and the names of the user's modules, for a comparison. Its result is sent before the errors.
    A file that scores a language model sends only the first two. It gets the recorded `answers` to its requests. Raises
    `FailedCell` if the file fails."""
    path = copy.twin(request.path)
    names: Names = {} if is_notebook(path) else {"__file__": path}
    sys.argv[:] = [path, *request.args]
    _prepare_imports(request, Path(path), names)
    watch = InputWatch()
    run = PlainRun(request.file, Path(path), names, copy)
    tap.install()
    recorder = FirstRunRecorder(answers, spool_in(Path(tempfile.gettempdir())))
    before_calls = 0

    def follow(progress: CellProgress) -> None:
        nonlocal before_calls
        before_calls = before_calls if recorder.recorded else progress.done
        send(progress)

    start = time.monotonic()
    with recording(recorder):
        run.run(follow)
    seconds = round(time.monotonic() - start, 2)
    modules = module_finder().imported(copy.twin(str(Path(request.path).parent)))
    choice = ScoreChoice(run, modules)
    paths = [module.path for module in modules.values()]

    calls = tuple(recorder.recorded)
    unseen = _explain_unseen_calls(run, paths, calls)
    if unseen is not None or _scores_language_model(run, calls):
        # A replay has to run the statements that ask, however slow they were.
        run.loads = {index: load for index, load in run.loads.items() if index < before_calls}
        checked = CheckedRun(run, choice, None, paths)
        outcome = _outcome_of_prompt(checked, calls)._replace(unseen_calls=unseen)
        send(outcome._replace(inputs=watch.inputs_of(run, modules), calls=calls, seconds=seconds))
        send(record_run(request, checked, modules))
        return

    def send_checks(checked: CheckedRun) -> None:
        result = run_checks(checked)._replace(failure=_failure_above_score(run, choice))
        inputs = watch.inputs_of(run, modules)._replace(has_saved_output=checked.has_read_saved_output)
        send(result._replace(inputs=inputs, calls=calls, seconds=seconds))
        # It has the user's data, which the parent would hold for nothing if no further run can follow.
        send(record_run(request, checked, modules) if will_rerun or result.hints or result.suspicions else None)
        send(describe(checked, list(modules)))
        # This takes a fit, for which neither the first answer nor a further run waits.
        send(_find_errors(checked) if finds_errors else None)

    try:
        chosen = choice.choose(request.cell, request.metric)
    except (Refused, FailedCell) as error:
        if isinstance(error, FailedCell) and not _stops_only_below_score(run, choice):
            raise
        named = choice.scores_named(request.cell, request.metric)  # raises if the named score does not exist
        send_checks(CheckedRun(run, choice, None, paths, named))
        raise
    scoring = chosen.seen.moment.statement
    run.excuse_side_branches(scoring)
    # One call of `main()` may score the model, and then ask for a new case.
    end = scoring if _failure_above_score(run, choice) is None else scoring + 1
    if failures := run.failures(end):
        raise run.failed_cell(failures[0])
    send_checks(CheckedRun(run, choice, chosen, paths))
    draft = Planner(request, run, choice, chosen).draft()
    run.release()  # the draft is about to be in two processes
    send(draft)


def _scores_language_model(run: PlainRun, calls: Sequence[RecordedCall]) -> bool:
    """Whether the file scores a language model's answers, and does not just ask one for its own model's features."""
    if sum(call.is_chat for call in calls) < MIN_ROWS:
        return False
    return not run.trace.models.fitted_rows or any(score.model is None for score in run.trace.scores)


def _explain_unseen_calls(run: PlainRun, module_paths: Sequence[str], calls: Sequence[RecordedCall]) -> Refused | None:
    """If a file neither fits nor splits, return a refusal about model calls that were not seen, where it has any.

    Advice about fits and splits would mislead the user of such a file.
    """
    trace = run.trace
    has_model = trace.models.fitted_rows or trace.flow.fits or any(score.model for score in trace.scores)
    seen_calls = sum(call.is_chat for call in calls)
    has_split = trace.divisions or (trace.selections and trace.scores)
    if has_model or has_split or trace.lost_scores or run.failed or seen_calls >= MIN_ROWS:
        return None
    modules = (Path(path).read_text(encoding="utf-8", errors="replace") for path in module_paths)
    return explain_unseen_calls(run.file.name, "\n".join([run.file.text(), *modules]), seen_calls)


def _outcome_of_prompt(checked: CheckedRun, calls: Sequence[RecordedCall]) -> CheckOutcome:
    """Return the first outcome of a file that calls a model. Its `failure` counts only if no score is above it."""
    run = checked.run
    findings = [*study_notes.check_failing_code(checked), *study_notes.check_skipped_code(checked)]
    in_file = tuple(replace(finding, file=finding.file or run.file.name) for finding in findings)
    failures = [index for index in run.failures() if not is_pass_mark_exit(run.failed[index].error, calls)]
    failure = next(map(run.refusal, failures), None)
    if failure is not None and "NoneType" in failure.message and calls and not calls[-1].answer():
        fix = 'the last answer of the model was None, so let such an answer count as wrong, as with `answer or ""`'
        failure = Refused(failure.message, rule=failure.rule, fix=fix)
    return CheckOutcome(in_file, main_score(checked), failure=failure, is_of_prompt=True)


def _prepare_imports(request: FileRequest, path: Path, names: Names) -> None:
    """Let the file import as `python train.py` would, or else as `python -m shop.train`."""
    if package := request.package_of(request.file):
        names["__package__"] = package
        sys.path.insert(0, str(root_of(path, package)))
        return
    sys.path.insert(0, str(path.parent))
    if request.package and imports_own_package(path, request.file.texts[1]):
        sys.path.append(str(root_of(path, request.package)))


def _find_errors(checked: CheckedRun) -> ModelErrors | None:
    from hexdag_lab.judge.plain_files.facts.error_analysis import (
        find_errors,  # the command imports this module, and `scipy.stats` is slow to load
    )

    return find_errors(checked)


def _failure_above_score(run: PlainRun, choice: ScoreChoice) -> Refused | None:
    if are_below_all_scores(run, find_stops(run), has_test_score=bool(choice.candidates)):
        return None
    return run.late_failure()


def _stops_only_below_score(run: PlainRun, choice: ScoreChoice) -> bool:
    """Whether a file that fails, and fits no study, has scored a model first."""
    stops = find_stops(run)
    if choice.candidates or not any(score.model for score in run.trace.scores):
        return False
    is_late = {*stops.errors, *stops.passed_over}.issuperset(run.failures())
    return is_late and are_below_all_scores(run, stops, has_test_score=False)


def run_checks(checked: CheckedRun) -> CheckOutcome:
    """Run every check. One that crashes did not run, and stops no other."""
    findings: list[Finding] = []
    hints: list[FixHint] = []
    suspicions: list[Suspicion] = []

    def note(finding: Finding) -> Finding:
        findings.append(replace(finding, file=finding.file or checked.run.file.name))
        return findings[-1]

    for name, check in CHECKS.items():
        try:
            outcomes = list(check(checked))
        except Exception as error:  # the user's values can be anything
            outcomes = [not_run(name, f"The check {name} has crashed: {error_text(error)}")]
        for item in outcomes:
            if isinstance(item, FixHint):
                hints.append(item._replace(finding=note(item.finding)))
            elif isinstance(item, Suspicion):
                cleared = replace(item.cleared, file=item.cleared.file or checked.run.file.name)
                suspicions.append(item._replace(pending=note(item.pending), cleared=cleared))
            else:
                note(item)
    return CheckOutcome(tuple(dict.fromkeys(findings)), main_score(checked), tuple(hints), suspicions=tuple(suspicions))
