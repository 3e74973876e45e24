"""`Attempts`: one record for each attempt of a Dask pool, with its state.

An attempt has a Dask task of its own, or shares one with others, as a bundle. The future of that task is released when
none of its attempts is needed any more. Records stay until their run ends: Dask can run an attempt again although
nobody needs its result, and reports a dead worker by the keys of its tasks. A queue never ends, so only its latest
polls and walkers are kept: the attempts that ask its source for cases, and that take cases through its stages.

An attempt is *needed* from its submission until the lab releases it: it is unfinished, or its result may still be read.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import Enum
from math import inf
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.messages import Started
from hexdag_lab.core.runs.attempt import AttemptId, Task
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.ports import ReadCode

STUCK_AFTER = 1.0  #: seconds without a report, after which the waiting attempts of a bundle are submitted separately
REPEAT_TIMEOUT = 1.0  #: seconds to wait for a result that Dask computes again, before its stored copy is used
MAX_RECURRING = 100  #: polls and walkers that are kept after their end, for reports that come late


class AttemptState(Enum):
    """What is known of an attempt."""

    WAITING = "it waits for a scheduler"
    SUBMITTED = "Dask has it, and no worker has reported its start"
    RUNNING = "a worker runs it"
    SUCCEEDED = "a worker has its result"
    REPEATING = "Dask has lost its result, and a worker runs it again"
    ENDED = "it has no result"


S = AttemptState
TRANSITIONS: Mapping[AttemptState, frozenset[AttemptState]] = {
    S.WAITING: frozenset({S.SUBMITTED}),
    S.SUBMITTED: frozenset({S.SUBMITTED, S.RUNNING, S.SUCCEEDED, S.ENDED}),  # again, if it leaves its bundle
    S.RUNNING: frozenset({S.RUNNING, S.SUCCEEDED, S.ENDED}),  # again, if its worker has died
    S.SUCCEEDED: frozenset({S.REPEATING, S.SUCCEEDED, S.ENDED}),
    S.REPEATING: frozenset({S.REPEATING, S.SUCCEEDED, S.ENDED}),
    S.ENDED: frozenset({S.RUNNING, S.REPEATING, S.SUCCEEDED, S.ENDED}),  # Dask has not heard of its end, or repeats it
}


class ImpossibleReport(HexdagError):
    """A report does not fit the state of its attempt."""


@dataclass(slots=True, eq=False)
class DaskTask:
    """A task of Dask: one attempt or a bundle."""

    future: Any
    attempts: tuple[AttemptId, ...]
    bundle: bool
    needed: int  #: how many of its attempts are needed
    below: list[AttemptId] = field(default_factory=list)  #: attempts that use results of this bundle
    heard: float | None = None  #: time of the last report of a started bundle, on the monotonic clock
    waits: bool = False  #: whether an attempt of this bundle has waited in place

    def is_of(self, runs: Container[str]) -> bool:
        """Whether it has attempts, and they belong to one of these runs."""
        return bool(self.attempts) and self.attempts[0][0] in runs


@dataclass(slots=True, eq=False)
class AttemptRecord:
    """All that the pool knows of one attempt. Workers are given by their ids, and "" means none."""

    id: AttemptId
    state: AttemptState = S.SUBMITTED
    task: Task | None = None  #: while it may have to be submitted again: it waits, or is part of a bundle
    code: ReadCode | None = None  #: reads its code, while it waits for a scheduler
    dask: DaskTask | None = None  #: the task that has its result; None if the result is not needed
    timed_code: str = ""  #: the reference of its code, if its duration tells how to bundle others
    places: tuple[str, ...] = ()  #: the only workers that may run it
    worker: str = ""  #: runs it now
    result_worker: str = ""  #: has its result, or had it
    dead_worker: str = ""  #: had it in its queue, and has died
    start_worker: str = ""  #: the last one that has started it
    repeats: int = 0  #: how often Dask has run it again
    since: float | None = None  #: when its state was first found to last too long
    stopped: bool = False  #: it must not start, because its run is paused

    def to(self, state: AttemptState) -> None:
        """Change the state. Raises `ImpossibleReport` if the table has no such transition."""
        if state not in TRANSITIONS[self.state]:
            run, node, fence = self.id
            raise ImpossibleReport(f"run {run}: attempt {fence} of {node} is {self.state.name}, not {state.name}")
        if state is not self.state:
            self.state, self.since = state, None

    def lasts(self, now: float, seconds: float) -> bool:
        """Whether this was called with the same state more than some seconds ago."""
        self.since = now if self.since is None else self.since
        return now - self.since > seconds


class Attempts:
    """The attempts of one pool. `needed` has those whose results are needed, finished or not."""

    def __init__(self) -> None:
        self._records: dict[AttemptId, AttemptRecord] = {}
        self.needed: dict[AttemptId, AttemptRecord] = {}
        self._running: dict[AttemptId, AttemptRecord] = {}
        self._tasks: dict[str, DaskTask] = {}  # by their keys
        self._recurring: list[str] = []  # the keys of polls and walkers, oldest first

    def _record(self, attempt: AttemptId) -> AttemptRecord:
        """The record of an attempt; a new one if it was forgotten, and a worker still runs it."""
        record = self._records.get(attempt)
        if record is None:
            record = self._records[attempt] = AttemptRecord(attempt)
        return record

    # -- submitting and releasing

    def wait(self, task: Task, code: ReadCode) -> None:
        """Keep a task until there is a scheduler."""
        self._records[task.id] = AttemptRecord(task.id, S.WAITING, task, code)

    def taken_to_submit(self) -> Iterator[tuple[Task, ReadCode]]:
        """Remove the attempts that wait for a scheduler, one by one. They can be withdrawn meanwhile."""
        for attempt in [attempt for attempt, record in self._records.items() if record.state is S.WAITING]:
            record = self._records.get(attempt)
            if record is not None and record.state is S.WAITING and record.task and record.code:
                del self._records[attempt]
                yield record.task, record.code

    def add(self, key: str, tasks: Sequence[Task], future: Any, places: Iterable[str] = ()) -> None:
        """Record that these attempts were submitted as the one Dask task `key`.

        `places` has the ids of the only workers that may run that task. It is empty if any worker may.
        """
        attempts = tuple(task.id for task in tasks)
        dask_task = self._tasks[key] = DaskTask(future, attempts, bundle=len(tasks) > 1, needed=len(tasks))
        allowed_workers = tuple(places)
        for task, attempt in zip(tasks, attempts, strict=True):
            # A bundle remembers who waits for its results, since they are affected if it is lost or held up.
            upstream_bundles = {self._bundle((task.run, node_input.up, node_input.fence)) for node_input in task.inputs}
            for bundle in upstream_bundles:
                if bundle is not None:
                    bundle.below.append(attempt)
            record = self.needed[attempt] = self._record(attempt)
            record.to(S.SUBMITTED)
            record.dask, record.places, record.code = dask_task, allowed_workers, None  # Dask has the code now
            # A task that `shares` is allowed in a bundle, so the bundler wants to learn how long its code takes.
            record.timed_code = task.code if task.shares else ""
            record.task = task if dask_task.bundle else None  # to submit it again, if its bundle gets stuck
        # A queue never ends, so the records of its polls and walkers would pile up.
        if all(task.is_poll or task.kind is AttemptKind.WALKER for task in tasks):
            self._recurring.append(key)
            self._forget_old_recurring()

    def _forget_old_recurring(self) -> None:
        """Forget ended polls and walkers. No task is chained to them, so Dask never runs them again."""
        for key in self._recurring[:-MAX_RECURRING]:
            attempts = self.of_tasks([key])
            if any(attempt in self.needed or attempt in self._running for attempt in attempts):
                continue
            self._recurring.remove(key)
            self._tasks.pop(key, None)
            for attempt in attempts:
                self._records.pop(attempt, None)

    def release(self, attempts: Iterable[AttemptId]) -> None:
        """Mark attempts as no longer needed, and release their futures. Dask may still run them."""
        for attempt in attempts:
            record = self._records.get(attempt)
            if record is None:
                continue
            dask_task = record.dask
            if dask_task is None:  # it was released before, or was never submitted
                if record.state is S.WAITING:  # it waits for a scheduler, and without a record is never submitted
                    del self._records[attempt]
                continue
            del self.needed[attempt]
            record.dask = record.task = None
            record.timed_code, record.stopped = "", False
            dask_task.needed -= 1
            if not dask_task.needed:  # the attempts of a bundle share one future, so the last of them releases it
                with suppress(RuntimeError):  # the client was closed meanwhile
                    dask_task.future.release()

    def stop(self, attempts: Iterable[AttemptId]) -> list[tuple[str, int]]:
        """Mark attempts that must not start. Returns (node, fence) of those that Dask does not have yet; they are
        removed."""
        removed = []
        for attempt in attempts:
            record = self._records.get(attempt)
            if record is not None and record.state is S.WAITING:
                del self._records[attempt]
                removed.append(attempt[1:])
            elif attempt in self.needed:
                self.needed[attempt].stopped = True
        return removed

    def forget(self, live_runs: Container[str], live_workers: Container[str]) -> None:
        """Forget the attempts of ended runs, unless they are needed, wait for a scheduler, or run on a live worker."""

        def is_kept(record: AttemptRecord) -> bool:
            run, _, _ = record.id
            is_needed = record.dask is not None
            return run in live_runs or is_needed or record.state is S.WAITING or record.worker in live_workers

        self._records = {attempt: record for attempt, record in self._records.items() if is_kept(record)}
        self._running = {attempt: record for attempt, record in self._running.items() if attempt in self._records}
        self._tasks = {key: dask_task for key, dask_task in self._tasks.items() if dask_task.is_of(live_runs)}

    def clear(self) -> list[AttemptId]:
        """Forget what Dask had, because the scheduler is gone. Returns the attempts that were needed."""
        lost = list(self.needed)
        self._records = {a: record for a, record in self._records.items() if record.state is S.WAITING}
        self.needed, self._running, self._tasks = {}, {}, {}
        return lost

    # -- reports

    def note_start(self, attempt: AttemptId, message: Started) -> Started:
        """Record an attempt's start, and return the report. If Dask may have run it before, the report says why.

        The record names the worker that runs the attempt now (`worker`), has started it last (`start_worker`), has made
        its result (`result_worker`), or has died with it in its queue (`dead_worker`). Each is "" if there is none.
        """
        record = self._record(attempt)
        record.to(S.REPEATING if record.result_worker else S.RUNNING)
        self._running[attempt] = record
        previous_worker, dead_worker = record.worker, record.dead_worker
        is_first_start = not record.start_worker and not record.result_worker
        record.worker = record.start_worker = message.worker
        record.dead_worker = ""
        if is_first_start and not dead_worker:
            return message
        if is_first_start:
            why = f"worker {dead_worker} died, to which it was assigned; it may have started there"
            return replace(message, why=why)
        record.repeats += 1
        if record.result_worker:
            why = f"Dask lost its result with worker {record.result_worker}, and something waits for it"
        elif previous_worker:
            why = f"its worker {previous_worker} is gone; the pool ran it again"
        else:  # it ended without a result, and the lab has not yet withdrawn the attempts that depend on it
            why = "it had ended, but Dask lost that with its worker, and ran it again for what waits for it"
        return replace(message, repeat=record.repeats, why=why)

    def note_success(self, attempt: AttemptId, worker: str) -> str:
        """Record an attempt's success. Return its code's reference if the bundler should learn its duration, or ""."""
        record = self._record(attempt)
        record.to(S.SUCCEEDED)
        self._running.pop(attempt, None)
        record.worker, record.result_worker = "", worker
        record.stopped = False
        timed_code, record.timed_code = record.timed_code, ""  # if Dask repeats the attempt, it is not timed again
        return timed_code

    def note_end(self, attempt: AttemptId) -> bool:
        """Records that an attempt has ended without a result. Returns whether it had one before."""
        record = self._records.get(attempt)
        if record is None:
            return False
        record.to(S.ENDED)
        self._running.pop(attempt, None)
        record.worker = ""
        return bool(record.result_worker)

    def note_dropped(self, attempts: Iterable[AttemptId], worker: str) -> None:
        """Notes that these attempts were on a worker that has died. Dask assigns them to others."""
        for attempt in attempts:
            self._record(attempt).dead_worker = worker

    def note_report(self, attempt: AttemptId, now: float) -> None:
        """Note the time of a report, which tells whether a bundle is stuck."""
        if (bundle := self._bundle(attempt)) is not None:
            bundle.heard = now

    # -- questions

    def of_run(self, run: str) -> list[AttemptId]:
        """The attempts of a run that are needed, or wait for a scheduler."""
        return [a for a, r in self._records.items() if a[0] == run and (r.dask is not None or r.state is S.WAITING)]

    def future(self, attempt: AttemptId) -> Any:
        """The Dask future of a needed attempt, or None."""
        record = self.needed.get(attempt)
        return None if record is None or record.dask is None else record.dask.future

    def is_unheard(self, attempt: AttemptId, worker: str) -> bool:
        """Whether an attempt of an active run was started on a worker that has not reported it."""
        record = self._records.get(attempt)
        return record is not None and worker not in (record.start_worker, record.result_worker)

    def where(self, attempts: Iterable[AttemptId]) -> str:
        """The worker that runs one of these attempts; empty if none runs."""
        return next((self._running[attempt].worker for attempt in attempts if attempt in self._running), "")

    def last_worker(self, attempt: AttemptId) -> str:
        """The last known worker of an attempt; empty if unknown."""
        record = self._records.get(attempt)
        return "" if record is None else record.dead_worker or record.worker or record.result_worker

    def has_begun(self, attempt: AttemptId) -> bool:
        """Whether an attempt runs, or has had a result."""
        record = self._records.get(attempt)
        return record is not None and bool(record.worker or record.result_worker)

    def nodes_by_worker(self) -> dict[str, list[str]]:
        """The names of the running nodes, by worker; from any thread."""
        found: dict[str, list[str]] = {}
        for (_, node, _), record in self._running.copy().items():
            found.setdefault(record.worker, []).append(node)
        return found

    def slow_repeats(self, now: float) -> list[AttemptId]:
        """Attempts with a result that Dask has been running again for some time; each is returned once."""
        slow = [r for r in self._running.values() if r.state is S.REPEATING and r.lasts(now, REPEAT_TIMEOUT)]
        for record in slow:
            record.since = inf
        return [record.id for record in slow]

    @property
    def stopped(self) -> list[AttemptId]:
        """The attempts that must not start."""
        return [attempt for attempt, record in self.needed.items() if record.stopped]

    # -- bundles

    def _bundle(self, attempt: AttemptId) -> DaskTask | None:
        """The bundle of a needed attempt, if it is in one."""
        record = self.needed.get(attempt)
        return record.dask if record is not None and record.dask is not None and record.dask.bundle else None

    def of_tasks(self, keys: Iterable[str]) -> list[AttemptId]:
        """The attempts of some Dask tasks, needed or not, sorted by key."""
        return [attempt for key in sorted(keys) if key in self._tasks for attempt in self._tasks[key].attempts]

    def chained_to(self, key: str) -> list[AttemptId]:
        """The needed attempts that use a result of a bundle."""
        return [attempt for attempt in self._tasks[key].below if attempt in self.needed] if key in self._tasks else []

    def in_bundles(self, attempts: Iterable[AttemptId]) -> list[AttemptId]:
        """Those of some attempts that are needed and part of a bundle."""
        return [attempt for attempt in attempts if self._bundle(attempt) is not None]

    def stuck(self, now: float) -> Iterator[list[AttemptId]]:
        """The needed attempts of each running bundle that has not reported for a while. A bundle is returned again only
        after another report."""
        for bundle in {found for attempt in self._running if (found := self._bundle(attempt)) is not None}:
            if bundle.heard is not None and now - bundle.heard > STUCK_AFTER:
                bundle.heard = None
                yield self.in_bundles(bundle.attempts)

    def begins_to_wait(self, attempt: AttemptId) -> DaskTask | None:
        """An attempt waits in place. Returns its bundle, if it is the first of one that does."""
        bundle = self._bundle(attempt)
        if bundle is None or bundle.waits:
            return None
        bundle.waits = True
        return bundle

    def taken_out(self, attempts: Iterable[AttemptId]) -> list[Task]:
        """Remove attempts that were cancelled before their start from their bundles. Returns the tasks that are still
        needed."""
        tasks = []
        for attempt in attempts:
            if (bundle := self._bundle(attempt)) is not None and (task := self.needed[attempt].task) is not None:
                tasks.append(task)
                bundle.attempts = tuple(other for other in bundle.attempts if other != attempt)
                self.release([attempt])
        return tasks
