"""`HeldCase`: a case on its walker. It can be stopped by itself, as a whole attempt can."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.support.step_handles import StepTracker, WaitReason
from hexdag_lab.worker.process.withdrawal import Withdrawal
from hexdag_lab.worker.safepoint import AttemptMoved
from hexdag_lab.worker.steps.scope import AttemptSteps, AttemptSuspended


class HeldCase:
    """One lease of a case. Any thread may stop it.

    Attributes:
        results: Those of its finished stages.
        steps: Those of its current stage. `tracker` follows its latest pass.
        receives: How many messages and silences that stage has read.
        job: Takes it through its stages.
        has_left: Whether that job has ended. If the case has not, it is given back.
    """

    def __init__(self, case: CaseRecord, task: Task) -> None:
        self.case = case
        self.results = dict(case.results)
        self.steps: CaseSteps | None = None
        self.tracker: StepTracker | None = None
        self.receives = 0
        self.job: asyncio.Task[None] | None = None
        self.is_stopped = self.has_left = False
        self.withdrawal = Withdrawal(task, free_slot=lambda: None)
        self.withdrawal.watch(self)

    @property
    def waits_for(self) -> WaitReason:
        return "" if self.tracker is None else self.tracker.wait_kind()

    @property
    def receives_of_pass(self) -> int:
        return 0 if self.tracker is None else self.tracker.receives

    def waited(self) -> float:
        return 0.0 if self.tracker is None else self.tracker.waited()

    def stop(self, why: str) -> None:
        """Let no further step start. A running action finishes, and so does a stage with `effects=True`."""
        self.is_stopped = True
        if self.tracker is not None:
            self.tracker.why_ended = self.tracker.why_ended or why
        if self.steps is not None:
            self.steps.signal = self.steps.signal or AttemptMoved()
        if self.steps is None or not self.steps.task.effects or self.waits_for:
            self.withdrawal.interrupt()

    def withdraw(self) -> None:
        if self.job is not None:
            with suppress(RuntimeError):  # the loop is closed
                self.job.get_loop().call_soon_threadsafe(self.job.cancel)


class CaseSteps(AttemptSteps):
    """What the scopes of one stage of one case share. A signal ends only that case."""

    held: HeldCase

    def end_with(self, signal: AttemptSuspended | AttemptMoved, why: str) -> None:
        self.signal = self.signal or signal
        if self.held.steps is self:  # and not a thread that an earlier stage has left behind
            self.held.stop(why)

    @contextmanager
    def uninterrupted(self) -> Iterator[None]:
        with super().uninterrupted(), self.held.withdrawal.postponed():
            yield
