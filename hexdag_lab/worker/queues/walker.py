"""`walk`: the task that takes leased cases through the stages of one version, until the lab has no more for it.

A walker may live for days. So it counts as waiting from its start: other tasks of its queue run beside it, and any
other task that needs its worker makes it close.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from functools import partial

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.cases import CaseLeases, StageEnd, WalkerReport
from hexdag_lab.core.runs.inputs import LOGIN
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.shards import MAX_ASKING, ItemLease
from hexdag_lab.core.runs.steps import Wake
from hexdag_lab.pickling.ship import run_code
from hexdag_lab.support.step_handles import StepTracker, WaitReason
from hexdag_lab.worker.context import SendMessage
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome, call_in_time, checked_servers
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.maps.attempt import ASYNC_AT_ONCE, OTHERS_AT_ONCE
from hexdag_lab.worker.maps.threads import Threads
from hexdag_lab.worker.node_calls import calls_of, recording_loading, recording_steps
from hexdag_lab.worker.reporter.attempt_calls import AttemptCalls
from hexdag_lab.worker.safepoint import AttemptMoved
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.scope import AttemptSteps, AttemptSuspended, StepScope
lazy from hexdag_lab.worker.databases.routing import is_served
lazy from hexdag_lab.worker.databases.server import ServerLocation, ServerUnavailable

from .case import HeldCase
from .collection import case_garbage
from .stage import LoadedStage

POLL_INTERVAL = 1.0  #: seconds between two questions whether there are cases, because a `Wake` can be lost
GATHER = 0.003  #: seconds for which the end of a stage waits for other news
MIN_TURN = 1.0  #: seconds for which it takes cases before it closes, so that two queues on one worker both get on


def walk(task: Task, send: SendMessage, world: WorkerServices) -> AttemptOutcome:
    """Like `execute`, it never raises."""
    send(ms.Started(time.time(), task.node, task.fence, world.worker))
    try:
        _load_and_walk(task, send, world)
    except BaseException as error:  # loading runs the user's code
        is_withdrawn = world.withdrawal is not None and world.withdrawal.is_requested
        if not (is_withdrawn or isinstance(error, AttemptSuspended | AttemptMoved)):
            send(ms.Failed(time.time(), task.node, task.fence, 0.0, failure_of(error), world.worker))
            return NOTHING
    send(ms.Suspended(time.time(), task.node, task.fence, 0.0, "", None))
    return NOTHING


def _load_and_walk(task: Task, send: SendMessage, world: WorkerServices) -> None:
    if world.threads is not None:
        world.threads.find_libraries()
    servers = _servers_of(task, world)
    calls = calls_of(task, send, world, is_private=True)
    threads = Threads()
    with recording_loading(calls, world):
        codes = zip(task.stages, task.stage_codes, strict=True)
        stages = [LoadedStage(stage, code, calls, threads, send, world) for stage, code in codes]
    calls.is_private = False
    calls.private_stages = frozenset(stage.name for stage in stages if stage.is_private)
    calls.may_have_acted = True  # so a case waits for money in place
    steps = AttemptSteps(task, calls, world.withdrawal, {}, None, calls.link.complain, is_private=False)

    def is_outdated() -> bool:  # without an engine, each further case would fail
        return world.is_outdated() or not all(is_served(server, world) for server in servers)

    walker = CaseWalker(task, stages, calls, world._replace(is_outdated=is_outdated))
    seat = world.seat
    try:
        if seat is not None and seat.slots is not None:
            seat.slots.note_idle(seat, walker)
        with recording_steps(StepScope(steps, calls.scope), world):
            call_in_time(task, lambda running: running.result(walker.run(), of_map=True), world)
    finally:
        threads.close()
        if seat is not None and seat.slots is not None:
            seat.is_async = False
            seat.slots.note_busy(seat)  # or its successor would get the slot before those that wait for it


def _servers_of(task: Task, world: WorkerServices) -> list[ServerLocation]:
    """Return the databases' servers of all stages. While one lacks its engine, the version cannot be loaded."""
    try:
        return [server for stage in task.stages for server in checked_servers(stage.task, world)]
    except AttemptSuspended as suspension:
        problem = f"it waits for {LOGIN}{suspension.lacks_login}"
        raise ServerUnavailable(f"{problem}; call lab.queue with that input, or hx.Database(engine)") from None


class CaseWalker:
    """Runs cases on an event loop. The attempt's reporting thread takes its news, and brings it further cases."""

    def __init__(self, task: Task, stages: list[LoadedStage], calls: AttemptCalls, world: WorkerServices) -> None:
        self._is_outdated, self._was_outdated = world.is_outdated, False
        self._is_paused = world.is_paused
        self._task, self._stages, self._calls = task, stages, calls
        self._at_once = ASYNC_AT_ONCE if any(stage.is_async for stage in stages) else OTHERS_AT_ONCE
        if task.requires:  # as in a map, they would all use one GPU
            self._at_once = 1
        self._held: dict[str, HeldCase] = {}  # only the reporting thread changes it
        self._jobs = set[asyncio.Task[None]]()
        self._ends: list[StageEnd] = []
        self._idle: dict[StepTracker, WaitReason] = {}
        self._has_news = True
        self._is_needed_elsewhere = self._is_over = False
        self._first_lease_at: float | None = None
        self._error: BaseException | None = None
        self._addresses = run.addresses if (run := run_code.get()) else None
        self._lock = threading.Lock()

    # -- on the loop

    async def run(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._leased = asyncio.Queue[HeldCase | None]()
        calls = self._calls
        calls.of_map = calls.waits.of_map = self
        polling = asyncio.create_task(self._poll())
        try:
            while (held := await self._leased.get()) is not None:
                held.job = asyncio.create_task(self._walk(held))
                held.job.add_done_callback(partial(self._note_end, held))
                self._jobs.add(held.job)
                await asyncio.sleep(0)  # or all cases would send their requests at the same moment
        finally:
            polling.cancel()
            self._is_over = True
            calls.stop("its walker has ended")
            for held in list(self._held.values()):
                held.stop("its walker has ended")
            await asyncio.gather(*self._jobs, return_exceptions=True)
            calls.of_map = calls.waits.of_map = None
        if self._error is not None:
            raise self._error

    async def _poll(self) -> None:
        while True:
            self._request_report()
            await asyncio.sleep(POLL_INTERVAL)

    async def _walk(self, held: HeldCase) -> None:
        """Takes one case through its remaining stages, and reports the end of each."""
        case = held.case
        for stage in self._stages:
            if stage.name in held.results:
                continue
            if stage.each.is_costly:  # it has no grant to wait for, and must not act on a result that a kill loses
                await self._wait_until_saved()
            result = None if held.is_stopped else case.failure or await stage.run(held)
            if result is None or self._calls.waits.why_stopped:
                return
            if isinstance(result, Failure):
                self._report_end(StageEnd(case.key, case.leases, stage.name, failure=result))
                return
            held.results[stage.name] = result
            self._report_end(StageEnd(case.key, case.leases, stage.name, result))
            if stage.each.is_costly:
                await self._wait_until_saved()

    def _report_end(self, end: StageEnd) -> None:
        """Queues a stage's end for the next report, which waits a moment for the first step of the next stage."""
        if self._addresses is not None:
            self._addresses.compare()  # the stage may have imported a module
        with self._lock:
            if not self._ends:
                self._loop.call_later(GATHER, self._calls.wake)
            self._ends.append(end)
            self._has_news = True

    async def _wait_until_saved(self) -> None:
        self._calls.put(saved := Future[None]())
        await asyncio.shield(asyncio.wrap_future(saved))

    def _note_end(self, held: HeldCase, job: asyncio.Task[None]) -> None:
        self._jobs.discard(job)
        held.withdrawal.end()
        held.has_left = True
        case_garbage.note_end()
        if not job.cancelled() and (error := job.exception()) is not None and not held.is_stopped:
            self.fail(error)

    # -- on any thread

    def _request_report(self) -> None:
        with self._lock:
            self._has_news = True
        self._calls.wake()

    def _call_soon(self, function: Callable[[], None]) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(function)

    def _waiting_in_actions(self) -> set[str]:
        """To give up such a wait would leave the action half done."""
        trackers = (handle.tracker for handle in list(self._calls.waits.parked.values()))
        return {each.place.item for each in trackers if each.is_in_action and each.place is not None}

    def why_keeps_slot(self) -> str:
        if self._waiting_in_actions():
            return f"a case of queue {self._task.run} waits inside an action, and keeps its slot"
        return ""

    def give_up(self, why: str) -> bool:
        """Finish the cases that run, give back those that wait, and end."""
        self._is_needed_elsewhere = True
        self._request_report()
        return True

    def fail(self, error: BaseException) -> None:
        self._error = error
        self._end()

    def _end(self) -> None:
        self._is_over = True
        self._call_soon(partial(self._leased.put_nowait, None))

    # -- on the reporting thread

    def is_idle(self) -> bool:
        """Always False, as the lab follows each case's waits instead. Requests a report if those have changed."""
        if self._calls.waits.idle != self._idle:
            self._idle = self._calls.waits.idle
            self._request_report()
        return False

    def note_resumed(self) -> None:
        self._has_news = True

    def _waiting_for(self, reason: WaitReason) -> tuple[str, ...]:
        idle = self._calls.waits.idle
        return tuple(key for key, held in self._held.items() if held.tracker and idle.get(held.tracker) == reason)

    def take_report(self) -> WalkerReport | None:
        left = [key for key, held in self._held.items() if held.has_left]  # before the ends, which then have theirs
        with self._lock:
            if self._is_over or not (self._has_news or left):
                return None
            ends = self._ends
            self._ends = []
            self._has_news = False
        asking = self._waiting_for("people")
        is_closing = self._is_closing()
        waiting = (*asking, *self._waiting_for("money")) if is_closing else asking[:-MAX_ASKING]
        staying = self._waiting_in_actions() if waiting else set()
        return WalkerReport(
            held=FrozenDict({key: held.case.leases for key, held in self._held.items()}),
            ends=tuple(ends),
            asking=asking,
            returned=(*left, *(key for key in waiting if key not in staying)),
            at_once=self._at_once,
            is_closing=is_closing,
        )

    def _is_closing(self) -> bool:
        if self._calls.waits.why_stopped or self._was_outdated or self._is_paused():
            return True
        has_had_turn = self._first_lease_at is not None and time.monotonic() >= self._first_lease_at + MIN_TURN
        return self._is_needed_elsewhere and has_had_turn and not self.why_keeps_slot()

    def follow(self, allowed: int | ItemLease | CaseLeases) -> None:
        """Applies the lab's answer to a report: drops the cases that are gone and starts new ones, or ends."""
        if not isinstance(allowed, CaseLeases):
            self._end()
            return
        self._first_lease_at = self._first_lease_at or time.monotonic()
        for held in map(self._held.pop, allowed.gone):
            if not held.has_left and any(stage.name not in held.results for stage in self._stages):
                self._stop(held)
        if allowed.new and self._is_outdated():
            self._was_outdated = True
            self._request_report()
        for case in allowed.new:
            held = self._held[case.key] = HeldCase(case, self._task)
            if self._was_outdated:  # the next walker gets the case
                held.has_left = True
            else:
                self._call_soon(partial(self._leased.put_nowait, held))

    def _stop(self, held: HeldCase) -> None:
        held.stop("its case was cancelled, or goes on elsewhere")
        # An action is never interrupted, so the steps that wait inside it have to hear of this from the lab.
        parked = self._calls.waits.parked.values()
        self._calls.put(Wake(tuple(handle.id for handle in parked if handle.tracker.root is held.tracker)))
