"""The leader calls a queue's tests on its done cases, in threads, as it calls agents. No case waits for that."""

from __future__ import annotations

import asyncio
import logging
import time
from collections import deque
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from functools import cached_property, partial
from itertools import chain, islice
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import CallReport, CallSettings, Grants
from hexdag_lab.core.runs.ratings import POSTPONED, UNTESTED, CaseCheck, CheckColumn, CheckFunction
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish import past_cases
from hexdag_lab.runtime.thread import on_thread
from hexdag_lab.serialization.changed_classes import with_new_defaults
from hexdag_lab.worker.queues import finished as finished_case
from hexdag_lab.worker.queues import grading
from hexdag_lab.worker.reporter.attempt_calls import LabLink
from hexdag_lab.worker.steps.waiting import wait_in_place

POLL_INTERVAL = 0.1  #: seconds
MAX_BATCH, BATCH_SECONDS = 100, 1.0  #: of the results in one event
MAX_POSTPONED = 3  #: cases in a row, after which a test rests, since each hang may cost a thread
REST_SECONDS = 600.0
MAX_JUDGED = 100  #: past cases that a new judge reads if no budget limits it
TOO_OLD = CaseCheck(None, f"without a budget, a new judge reads only the last {MAX_JUDGED} cases")
_log = logging.getLogger(__name__)

SendCommand = Callable[[str, ms.Message], Future[Any]]
LiveStates = Callable[[], Mapping[str, RunState]]


async def keep_checked(shipping: Shipping, states: LiveStates, send: SendCommand) -> None:
    """Give each test a task of its own, so that a slow one delays no other. Runs until it is cancelled."""
    tasks: dict[tuple[str, CheckFunction], asyncio.Task[None]] = {}
    try:
        while True:
            queues = {run: state.queue for run, state in states().items() if state.queue is not None}
            wanted = {(run, column.test) for run, queue in queues.items() for column in queue.tests}
            for run, test in tasks.keys() - wanted:
                tasks.pop((run, test)).cancel()
            for run, test in wanted - tasks.keys():
                tasks[run, test] = asyncio.create_task(_CaseChecker(test, shipping, send).follow(run, states))
            await asyncio.sleep(POLL_INTERVAL)
    finally:
        for task in tasks.values():
            task.cancel()


class _CaseChecker:
    def __init__(self, test: CheckFunction, shipping: Shipping, send: SendCommand) -> None:
        self._test, self._shipping, self._send = test, shipping, send
        self._due = deque[int]()  # the numbers of cases
        self._postponed: list[CaseCheck] = []  # the latest ones in a row
        self._retry_at = 0.0

    async def follow(self, run: str, states: LiveStates) -> None:
        """Runs the test on the queue's cases in batches and records the results, until it is cancelled."""
        while True:
            state = states().get(run)
            columns = () if state is None or state.queue is None else state.queue.tests
            column = next((column for column in columns if column.test == self._test), None)
            if state is None or column is None or not self._has_work(state, column):
                await asyncio.sleep(POLL_INTERVAL)
                continue
            checks = await on_thread(partial(self._check_some, state, column), "hexdag-tests")
            try:
                await asyncio.wrap_future(self._send(run, ms.RecordChecks(time.time(), self._test, checks)))
            except HexdagError as error:  # these cases stay untested
                _log.warning("the results of test %s could not be stored, retrying: %s", self._test.name, error)
            if not self._due or queue_of(state).count("running"):  # real cases need this process too
                await asyncio.sleep(POLL_INTERVAL)

    def _has_work(self, state: RunState, column: CheckColumn) -> bool:
        if time.monotonic() >= self._retry_at and not self._due:
            self._retry_at = time.monotonic() + REST_SECONDS
            self._postponed.clear()
            self._due.extend(column.numbers_with(POSTPONED))
        return bool(self._due) or column.tested < queue_of(state).count("done")

    def _check_some(self, state: RunState, column: CheckColumn) -> tuple[tuple[int, CaseCheck], ...]:
        """Tests one batch of cases, the newest first, because people look at those."""
        self._due = self._due or _untested_numbers(state, column)
        context = grading_context(state, self._shipping, self._send)
        end = time.monotonic() + BATCH_SECONDS
        checks: list[tuple[int, CaseCheck]] = []
        has_limit = state.budget is not None and state.budget.cost is not None
        while self._due and len(checks) < MAX_BATCH and time.monotonic() < end:
            number = self._due.pop()
            is_judge = column.is_judge or any(check.is_judge for _, check in checks)
            if is_judge and not has_limit and number < column.done_before - MAX_JUDGED:
                check = TOO_OLD
            elif len(self._postponed) >= MAX_POSTPONED:
                check = CaseCheck(None, f"on other cases, {self._postponed[-1].why}", is_postponed=True)
            else:
                check = self._check(state, queue_of(state).key_at(number), context)
                self._postponed = [*self._postponed, check] if check.is_postponed else []
            if not (check.is_postponed and column.mark_of(number) == POSTPONED):
                checks.append((number, check))
        return tuple(checks)

    def _check(self, state: RunState, key: str, context: grading.GradingContext) -> CaseCheck:
        """Runs the test function on one case, or returns why that case cannot be tested."""
        try:
            case = past_cases.whole_case(state, key, context.read)
        except HexdagError as error:
            return CaseCheck(None, shortened(str(error), grading.MAX_REASON))
        if case.row.received_by:
            return CaseCheck(None, "it is a message, which another case has received")
        if not case.row.leases:
            return CaseCheck(None, "it was added as done")
        try:
            function = self._function
        except BaseException as error:  # loading runs the user's code; another leader may have what is missing
            return CaseCheck(
                None, shortened(f"the test cannot be loaded: {error}", grading.MAX_REASON), is_postponed=True
            )
        return grading.run_test(
            self._test.name, function, finished_case.FinishedCase.of(case, queue_of(state).terms.source), context
        )

    @cached_property
    def _function(self) -> Callable[..., Any]:
        return self._shipping.load_function(self._test.code)


def _untested_numbers(state: RunState, column: CheckColumn) -> deque[int]:
    """The numbers of the done cases that lack this test's result. The scan stops before those that still wait."""
    queue = queue_of(state)
    numbers = chain(column.numbers_with(UNTESTED), range(len(column.marks), queue.total))
    rows = filter(None, map(queue.case, map(queue.key_at, numbers)))
    return deque(islice((row.number for row in rows if row.state == "done"), queue.count("done") - column.tested))


def grading_context(state: RunState, shipping: Shipping, send: SendCommand) -> grading.GradingContext:
    """Return what tests need to run in the leader's process."""

    def report(calls: CallReport) -> Grants | None:
        reply = send(state.run, ms.ReportJudgeCalls(time.time(), calls)).result()
        return reply if isinstance(reply, Grants) else None

    link = LabLink(
        report,
        store=lambda texts: ValueRef("json", len(texts), shipping.blobs.put(texts), where="blob"),
        fetch=lambda batch: shipping.blobs.get(batch.sha256),
        complain=partial(_log.info, "%s"),
        show=lambda call, text: None,
        warn_of_uncounted=partial(_log.warning, "a test's calls of %s are not counted"),
        wait_in_place=wait_in_place,
    )
    settings = CallSettings(state.ledger.models, has_budget=state.budget is not None)
    terms = state.dry_run if state.queue is None else state.queue.terms
    allow = () if terms is None else terms.allow
    return grading.GradingContext(lambda ref: with_new_defaults(shipping.read(ref)), link, settings, allow)
