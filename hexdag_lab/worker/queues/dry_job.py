"""`DryJob` stands between a task of a test and the lab. It leases the cases and answers their steps itself."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextvars import copy_context
from functools import partial

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls.evolve_calls import receipt_of
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.cases import CaseLeases, WalkerReport
from hexdag_lab.core.runs.model_calls import CallGrant, CallIntent, CallReceipt, CallReport, CallSettings, Grants
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, StepPlace, Wake
from hexdag_lab.worker.context import Note, Notes, SendMessage
from hexdag_lab.worker.execute import AttemptOutcome
from hexdag_lab.worker.reporter.attempt_calls import LabLink
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.dry_guards import guarding
from hexdag_lab.worker.steps.handed_work import HandedWork, following_work

from .dry_case import NO_RECORDING, DryCase


class DryJob:
    def __init__(self, task: Task, send: SendMessage, world: WorkerServices) -> None:
        self._task, self._tell_lab, self._world = task, send, world
        self._cases = {recording.past.row.key: DryCase(recording, task) for recording in task.recordings}
        self._outside = DryCase(NO_RECORDING, task)  # a shared node, or code that is being loaded
        self._owners: dict[str, DryCase] = {}  # by the id of a step or a call
        self._unleased = list(self._cases)
        self._running = set(self._cases)
        self._unreported = set(self._cases)
        self._handed = {key: HandedWork(case.playback) for key, case in self._cases.items()}
        self._context = copy_context()

    def run(self, attempt: Callable[[SendMessage, WorkerServices], AttemptOutcome]) -> AttemptOutcome:
        with guarding(self._task), following_work(self._task, self._handed):
            return attempt(self._say, self._world._replace(wrap_link=self._wrap, is_outdated=lambda: False))

    def _wrap(self, link: LabLink) -> LabLink:
        self._link = link
        return link._replace(report=self._report)

    def _say(self, message: object) -> None:
        """Output and proposals would look like those of real cases."""
        playback = self._outside.playback
        if isinstance(message, ms.Called):
            self._report(CallReport(receipts=(receipt_of(ev.AgentCalled(0, 0.0, message.agent, message.call)),)))
        elif isinstance(message, ms.Succeeded) and (why := playback.why_not or playback.outage):
            self._tell_lab(ms.Failed(message.at, message.node, message.fence, 0.0, Failure("NotChecked", why)))
        elif not isinstance(message, Note | Notes | ms.Propose):
            self._tell_lab(message)

    def _report(self, report: CallReport) -> Grants | None:
        """Answers a walker's report from the recordings. Only real model calls go on to the lab, for their money."""
        if report.of_earlier is not None:
            return self._link.report(report)
        for stage_end in () if report.of_cases is None else report.of_cases.ends:  # before the next stage's steps
            self._cases[stage_end.key].end_stage(stage_end)
        for end in report.steps.ends:
            self._owners[end.id].playback.end_step(end)
        for receipt in report.receipts:
            self._end_call(receipt)
        calls = {intent.id: self._case_of(intent.id, intent.place).decide_call(intent) for intent in report.intents}
        fresh = tuple(intent for intent in report.intents if calls[intent.id] is None)
        if (grants := self._ask_for_money(report, fresh)) is None:
            return None
        of_lab = iter(grants.calls)
        grants = grants._replace(
            calls=tuple(calls[intent.id] or self._follow(intent, next(of_lab)) for intent in report.intents),
            steps=tuple(map(self._decide_step, report.steps.intents)),
        )
        if report.of_cases is not None:
            return grants._replace(items=self._decide_cases(report.of_cases) or 0)
        return grants if report.of_map is None else grants._replace(items=report.of_map.items.full_answer)

    def _case_of(self, id_: str, place: StepPlace | None) -> DryCase:
        case = self._cases[place.item] if place is not None and place.stage else self._outside
        return self._owners.setdefault(id_, case)

    def _end_call(self, receipt: CallReceipt) -> None:
        if receipt.is_bill:
            models = (self._task.calls or CallSettings()).models
            for each in self._cases.values():
                each.playback.take_bill(receipt, models)
        elif (case := self._owners.pop(receipt.id, None)) is not None:
            case.playback.end_call(receipt, time.time())

    def _ask_for_money(self, report: CallReport, fresh: tuple[CallIntent, ...]) -> Grants | None:
        paid = tuple(receipt for receipt in report.receipts if not receipt.replayed)
        news = CallReport(fresh, paid, report.unsent, pace=report.pace)
        return Grants() if news == CallReport() else self._link.report(news)

    def _follow(self, intent: CallIntent, grant: CallGrant) -> CallGrant:
        if grant.kind == "refuse":
            self._owners[intent.id].playback.give_up(grant.why)
        return grant

    def _decide_step(self, intent: StepIntent) -> StepGrant:
        return self._case_of(intent.id, intent.place).playback.decide_step(intent, time.time())

    def _decide_cases(self, report: WalkerReport) -> CaseLeases | None:
        """Return None when the walker has to end."""
        over = [key for key in self._running if key in report.returned or not self._cases[key].row.is_open]
        for key in over:
            self._running.remove(key)
            # Tests may take long, and the other cases need this thread for their steps.
            finish = partial(self._context.copy().run, self._finish, key)
            threading.Thread(target=finish, name="hexdag-grading", daemon=True).start()
        if not self._unreported:
            return None
        new = tuple(self._cases[key].row for key in self._unleased if key in self._running)
        self._unleased = []
        return CaseLeases(new, tuple(key for key in report.held if key not in self._running))

    def _finish(self, key: str) -> None:
        task, world = self._task, self._world
        try:
            self._handed[key].wait()
            stored = self._cases[key].finish(self._link, world)
            if world.withdrawal is None or not world.withdrawal.is_requested:
                self._tell_lab(ms.CaseRunEnded(time.time(), task.node, task.fence, key, stored))
        finally:
            self._unreported.remove(key)
            if world.answers is not None and (wake := world.answers.listeners.get(task.id)) is not None:
                wake(Wake(has_resumed=True))
