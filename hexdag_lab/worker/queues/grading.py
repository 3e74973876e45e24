"""`grade`: judges a finished run of a case by its rating and by the queue's tests. A test can never act."""

from __future__ import annotations

import inspect
import threading
from collections.abc import Callable, Mapping
from copy import deepcopy
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.data_secrets import masked_data
from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.action_diff import strip_wording
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.case_runs import CaseRun
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.model_calls import CallReport, CallSettings, Grants
from hexdag_lab.core.runs.ratings import ACTIONS, MESSAGES, CaseCheck, Rating
from hexdag_lab.core.runs.steps import StepGrant, StepIntent
from hexdag_lab.model_calls import tap
from hexdag_lab.worker.failures import message_of
from hexdag_lab.worker.process.timeout import RunningCall
from hexdag_lab.worker.reporter.attempt_calls import AttemptCalls, LabLink
from hexdag_lab.worker.steps.arguments import digest_of
from hexdag_lab.worker.steps.dry_guards import install_guards
from hexdag_lab.worker.steps.scope import AttemptSteps, StepScope

from .answers import read_answer
from .expectations import check_rating, why_idle, why_renamed
from .finished import FinishedCase, ReadValue

TEST_SECONDS, JUDGE_SECONDS = 10.0, 120.0
MAX_REASON = 200  #: characters


def _ask_test(test: Callable[[], Any]) -> CaseCheck:
    return read_answer(test())


class GradingContext(NamedTuple):
    """What tests need from their process. `link` is told of their model calls, which have no place, and of no step."""

    read: ReadValue
    link: LabLink
    settings: CallSettings
    allow: tuple[str, ...] = ()
    fence: int = 1  # in the test of a proposal, that of its job, which selects the stricter guard
    max_reason: int = MAX_REASON
    ask: Callable[[Callable[[], Any]], CaseCheck] = _ask_test  # calls a test, and reads its answer


def grade(
    run: FinishedCase,
    recorded: FinishedCase,
    rating: Rating | None,
    tests: Mapping[str, Callable[..., Any]],
    context: GradingContext,
) -> CaseRun:
    """Return the outcome of a dry run that has passed all stages, without its price.

    It calls the user's tests, so it must not run on an event loop.

    `recorded` is the real case. Tests that it could pass by doing nothing, or by a tool's new name, are not checked.
    """
    read = context.read
    run = run.with_inner_actions(recorded)
    rated = None
    try:
        if rating is not None and (rating.value == "good" or rating.expect):
            rated = check_rating(rating, run, recorded, read)
        results = {stage: run.result_data(stage, read) for stage in run.results}
        used = {call.name for call in recorded.calls}
        may_go = used if len(used) == 1 else set()  # a test may forbid the only call
        doubt = why_renamed(run, recorded) or why_idle(run, recorded, read, may_go)
    except Exception as error:  # reading a value runs the code of its class
        return CaseRun("not_checked", f"its results cannot be compared: {_describe(error)}")
    checks = {name: run_test(name, test, run, context) for name, test in tests.items()}
    if doubt:
        checks |= {name: replace(check, passed=None, why=doubt) for name, check in checks.items() if check.passed}
    failures = {name: check.why for name, check in checks.items() if check.passed is False and check.why}
    errors = {name: check.why for name, check in checks.items() if check.passed is None and check.why}
    reasons = (f"{name}: {why}" for name, why in (errors | failures).items())
    return CaseRun(
        outcome="not_checked" if rated is not None and rated.passed is None else "done",
        why=rated.why if rated is not None and rated.why else next(reasons, ""),
        meets_rating=None if rated is None else rated.passed,
        tests=FrozenDict({name: check.passed for name, check in checks.items()}),
        failures=FrozenDict(failures),
        judges=tuple(name for name, check in checks.items() if check.is_judge),
        actions=tuple(call.for_diff() for call in run.actions),
        results=FrozenDict({stage: digest_of(result) for stage, result in results.items()}),
        result_facts=digest_of(strip_wording(results)),
        messages=len(run.messages),
    )


def run_test(name: str, test: Callable[..., Any], case: FinishedCase, context: GradingContext) -> CaseCheck:
    """Return the answer of a test about one case."""
    is_private = any(result.is_private for result in case.results.values())
    hint = _skipped_note(test, case)
    return call_test(
        name, lambda: test(**_arguments(test, case, context.read)), context, is_private=is_private, hint=hint
    )


def _skipped_note(test: Callable[..., Any], case: FinishedCase) -> str:
    for name in inspect.signature(test).parameters:
        if name in case.results and case.results[name].value is None:
            return f" ({name} has skipped this case; let the test handle None)"
    return ""


def call_test(
    name: str, test: Callable[[], Any], context: GradingContext, *, is_private: bool, hint: str = ""
) -> CaseCheck:
    """Call a test under the guards of a dry run, and wait for its answer. Its error is not raised, and gets `hint`."""
    tap.install()
    install_guards()
    thread = _TestThread(name, test, context, is_private, hint)
    thread.start()
    thread.join(TEST_SECONDS)
    if thread.is_judge:
        thread.join(JUDGE_SECONDS - TEST_SECONDS)
    check = thread.check
    if check is None:
        thread.call.withdraw()
        seconds = JUDGE_SECONDS if thread.is_judge else TEST_SECONDS
        check = CaseCheck(None, f"the test gave no answer within {seconds:g} s", is_postponed=True)
    return replace(check, is_judge=thread.is_judge)


class _TestThread(threading.Thread):
    def __init__(
        self, name: str, test: Callable[[], Any], context: GradingContext, is_private: bool, hint: str
    ) -> None:
        super().__init__(name="hexdag-test", daemon=True)
        self._test, self._grading = test, context
        self._is_private, self._hint = is_private, hint
        self._task = Task("", name, context.fence, 1, 0, 0, "", FrozenDict(), (), dry_run=DryRun(context.allow))
        self.check: CaseCheck | None = None
        self.is_judge = False
        self.call = RunningCall()

    def run(self) -> None:
        link = self._grading.link._replace(report=self._report)
        is_private = self._is_private
        calls = AttemptCalls(self._grading.settings, link, is_private=is_private, notes_routes=False)
        steps = AttemptSteps(self._task, calls, None, {}, None, link.complain, is_private)
        scope = StepScope(steps, calls.scope)
        try:
            with scope.entered():
                check = self.call.run(self._answer)
            if is_private:  # its reason may quote the case
                check = replace(check, why="")
        except BaseException as error:  # the user's code, which may even exit
            check = CaseCheck(None, type(error).__name__ if is_private else _describe(error) + self._hint)
        # A test that has caught a refusal has gone on with a wrong value.
        if refusal := calls.scope.refusal or scope.error or scope.stand_ins.refusal:
            check = CaseCheck(None, str(refusal), is_postponed=bool(calls.scope.refusal))
        why = check.why and masked_data("", check.why, steps.secrets)
        self.check = replace(check, why=encodable(shortened(why, self._grading.max_reason)))

    def _answer(self, running: RunningCall) -> CaseCheck:
        return self._grading.ask(lambda: running.result(self._test()))

    def _report(self, report: CallReport) -> Grants | None:
        grants: Grants | None = Grants()
        if report.intents or report.receipts or report.unsent:
            self.is_judge = True
            intents = tuple(replace(intent, place=None) for intent in report.intents)
            grants = self._grading.link.report(CallReport(intents, report.receipts, unsent=report.unsent))
        return grants and Grants(grants.calls, tuple(map(_decide_step, report.steps.intents)))


def _decide_step(intent: StepIntent) -> StepGrant:
    if intent.kind in ("read_only", "refused", "sent"):
        return StepGrant("run")
    return StepGrant("refuse", why="a test can neither act nor ask")


def _arguments(test: Callable[..., Any], case: FinishedCase, read: ReadValue) -> dict[str, Any]:
    """The arguments for a test function, as copies of its own. A stage that has passed over the case gives None."""
    values = {case.source: case.value} | {stage: result.value for stage, result in case.results.items()}
    arguments: dict[str, Any] = {}
    for name, parameter in inspect.signature(test).parameters.items():
        if name in values:
            kept = values[name]
            arguments[name] = None if kept is None else read(kept)
        elif name == ACTIONS:
            calls = [deepcopy(call) for call in case.all_calls if call.is_action]
            if case.why_incomplete:
                raise SchemaError(case.why_incomplete)
            if not all(call.is_whole for call in calls):
                raise SchemaError("the arguments of its actions are not stored in full")
            arguments[name] = [call._replace(result=call.result and read(call.result)) for call in calls]
        elif name == MESSAGES and parameter.default is parameter.empty:
            arguments[name] = [read(ref) for ref in case.messages]
        elif parameter.default is parameter.empty:
            raise SchemaError(f"the version of this case has no stage {name}")
    return arguments


def _describe(error: BaseException) -> str:
    text = message_of(error)
    return text if isinstance(error, HexdagError) else f"{type(error).__name__}: {text}"
