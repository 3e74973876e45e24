"""`InlinePool` runs attempts on threads of this process, without Dask. It suits tests, tutorials and cheap nodes.

As with Dask, attempts can be submitted before their upstreams have finished. Each starts as soon as its last upstream
has finished, without asking the controller, so the controller needs only a few large commits.

An attempt's id is (run, node, fence), where the *fence* rises with each submission of the node. A *slot* is a place for
one running attempt. The lab *withdraws* an attempt that it no longer wants. `_put` sends a report to the controller.
"""

from __future__ import annotations

import asyncio
import logging
import os
import queue
import socket
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from heapq import heappop, heappush
from itertools import count as count_up
from typing import Any

import psutil

from hexdag_lab.blobs import WriteGate
from hexdag_lab.core.base.errors import NotFinished, Refused, StoreUnavailable
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.effects import Answer
from hexdag_lab.core.machine.messages import (
    Failed,
    Lost,
    PoolChanged,
    PreviewMade,
    SlotKept,
    Succeeded,
    Suspended,
    Unbegun,
)
from hexdag_lab.core.runs.attempt import AttemptId, Task
from hexdag_lab.core.runs.pinned import is_version_key, key_for
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.core.runs.worker import Worker, WorkerState
from hexdag_lab.pickling.ship import is_async_code
from hexdag_lab.ports import Blobs, Put, ReadCode
from hexdag_lab.worker.context import SendMessage
from hexdag_lab.worker.dask.resources import UNLIMITED, offered
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome, WorkerServices
from hexdag_lab.worker.process.slots import SlotClaim, Slots, function_of
from hexdag_lab.worker.process.withdrawal import Withdrawal
from hexdag_lab.worker.safepoint import Answers
from hexdag_lab.worker.sandbox import confine
from hexdag_lab.worker.surroundings import in_process
from hexdag_lab.worker.surroundings.attempt import execute_watched
from hexdag_lab.worker.surroundings.process import here
from hexdag_lab.worker.versions import Versions

from .priority import FIRST, Priorities, Priority

LOOKAHEAD = 128  #: attempts per slot that are submitted before they can start

ENDS = (Succeeded, Failed, Suspended)
_log = logging.getLogger(__name__)


class _InlineAttempt:
    """An attempt in the pool: the number of unfinished upstreams, the attempts that wait for it, and its outcome."""

    __slots__ = ("begun", "code", "dependents", "outcome", "priority", "task", "unfinished_upstreams", "upstream")

    def __init__(self, task: Task, code: bytes, upstream: dict[str, _InlineAttempt], priority: Priority) -> None:
        self.task, self.code, self.upstream, self.priority = task, code, upstream, priority
        self.unfinished_upstreams, self.begun = 0, False
        self.dependents: list[_InlineAttempt] = []
        self.outcome: AttemptOutcome | None = None


class _Reports:
    """Sends an attempt's reports to the controller, but holds back the report of its end until `send_end`."""

    def __init__(self, put: SendMessage) -> None:
        self._put = put
        self._final_reports: list[object] = []
        self._end_sent = threading.Lock()  # held until `send_end`
        self._end_sent.acquire()

    def send(self, message: object) -> None:
        if isinstance(message, ENDS):
            self._final_reports.append(message)
        elif isinstance(message, PreviewMade):
            # A slow preview comes from another thread, and must not overtake the result.
            with self._end_sent:  # this lock is held until `send_end`
                self._put(message)
        else:
            self._put(message)

    def send_end(self) -> None:
        for message in self._final_reports:
            self._put(message)
        self._end_sent.release()


class InlinePool:
    """A pool of `slots` threads in this process. `capabilities`: what nodes may require, as in
    `@node(requires={"gpu"})`. Raises `ValueError` for one with a count, as "gpu=2": nothing is counted here."""

    def __init__(self, slots: int = 4, capabilities: Iterable[str] = ()) -> None:
        found = offered(capabilities)
        if counted := [name for name, units in found.items() if units != UNLIMITED]:
            text = f"the inline pool does not count how many nodes use {counted[0]!r}"
            raise ValueError(f"{text}; limit them with @hx.node(exclusive={counted[0]!r})")
        self.slots, self.capabilities = slots, frozenset(found)
        self.blobs: Blobs | None = None
        self._writes = WriteGate()
        self._published: dict[tuple[str, int], Dag | Changeset] = {}
        self._versions = Versions(lambda run, version: self._published[run, version])
        self._held: dict[AttemptId, _InlineAttempt] = {}  # unfinished attempts, and results that are still needed
        self._lock = threading.Lock()  # guards the links between attempts
        self._priorities = Priorities()
        self._busy: dict[AttemptId, str] = {}
        self._withdrawals: dict[AttemptId, Withdrawal] = {}  # of the attempts that have a thread
        self._answers = Answers()
        self._slots = Slots(slots)
        self._surroundings: dict[str, Surroundings] = {}  # by run, for confined attempts
        self._nodes, self._keeping = _Threads("hexdag-node", slots), _Threads("hexdag-keep", 1)

    async def open(self, put: Put) -> None:
        self._put = put
        self._nodes.begin()
        self._keeping.begin()
        put("", PoolChanged(time.time(), self.slots, LOOKAHEAD * self.slots, (self.capabilities,)))

    async def close(self) -> None:
        self._held.clear()
        self._stop(list(self._withdrawals))
        self._answers.end()
        for threads in (self._nodes, self._keeping):
            threads.end()
        self._writes.close()

    async def publish(self, run: str, version: int, change: Dag | Changeset) -> None:
        self._published[run, version] = change

    def surround(self, run: str, surroundings: Surroundings) -> None:
        """Remember the process settings that a run expects, and warn of each that differs on this pool's threads."""
        self._surroundings[run] = surroundings
        # `run` may be the key of a queue's version instead. `_execute` applies a version's settings, so none differ.
        if is_version_key(run):
            return
        is_from_this_process = (surroundings.host, surroundings.pid) == (socket.gethostname(), os.getpid())
        if not is_from_this_process:
            actual = here(of_main_thread=False)  # the settings that the pool's threads have
        elif surroundings.settings.get("sklearn"):
            # The pool's threads share this process's settings, except scikit-learn's, which are per thread.
            actual = replace(surroundings, settings={**surroundings.settings, "sklearn": {}})
        else:  # the same process, and no setting of scikit-learn, so nothing can differ
            return
        for notice in surroundings.differences(actual.described()):
            self._put(run, notice)

    async def submit(self, tasks: Sequence[Task], code: ReadCode) -> None:
        """Queue each task for a thread, at once or when its upstream attempts have ended."""
        for task in tasks:
            # A shard is the part of a map that one worker runs. It `avoids` the workers that have another shard.
            # This pool counts as a single worker, so none is left for such a shard.
            if task.is_shard and task.avoids:
                self._put(task.run, Unbegun(time.time(), task.node, task.fence, "this pool has one worker"))
                continue
            upstream = self._upstream(task)
            if upstream is None:  # an input is lost, and `_upstream` has reported that
                continue
            attempt = _InlineAttempt(task, code(task.code), upstream, self._priorities.of(task, time.monotonic()))
            self._held[task.id] = attempt
            must_wait = self._link_to_upstream(attempt)
            if not must_wait:
                self._enqueue(attempt)

    def _upstream(self, task: Task) -> dict[str, _InlineAttempt] | None:
        """Return the attempts in this pool that make a task's inputs, by node, whether they have finished or not.

        If the pool no longer has one of them, that attempt and the task are reported as lost, and the result is None.
        """
        attempts = {}
        for node_input in task.inputs:
            if not node_input.from_pool:  # its value is stored, so the task does not wait for it
                continue
            upstream_attempt = self._held.get((task.run, node_input.up, node_input.fence))
            if upstream_attempt is None:
                now, why = time.time(), f"the result of {node_input.up} is no longer in the pool"
                self._put(task.run, Lost(now, node_input.up, node_input.fence, "its result is no longer in the pool"))
                self._put(task.run, Lost(now, task.node, task.fence, why))
                return None
            attempts[node_input.up] = upstream_attempt
        return attempts

    def _link_to_upstream(self, attempt: _InlineAttempt) -> bool:
        """Add an attempt to the dependents of each unfinished upstream, and return whether there is such an upstream.

        If there is, the last of them to end starts the attempt.
        """
        with self._lock:
            for upstream in attempt.upstream.values():
                if upstream.outcome is None:
                    upstream.dependents.append(attempt)
                    attempt.unfinished_upstreams += 1
            return attempt.unfinished_upstreams > 0

    def _upstream_ended(self, dependents: Sequence[_InlineAttempt]) -> None:
        """Tell the dependents of an attempt that it has ended, and start those that wait for no other upstream."""
        with self._lock:
            for attempt in dependents:
                attempt.unfinished_upstreams -= 1
            ready_attempts = [attempt for attempt in dependents if attempt.unfinished_upstreams == 0]
        for attempt in ready_attempts:
            self._enqueue(attempt)

    def _enqueue(self, held: _InlineAttempt) -> None:
        self._nodes.do(partial(self._run, held), held.priority)

    async def withdraw(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        await self.forget(run, attempts)
        self._stop((run, node, fence) for node, fence in attempts)

    def _stop(self, attempts: Iterable[AttemptId]) -> None:
        for attempt in attempts:
            if (withdrawal := self._withdrawals.get(attempt)) is not None:
                withdrawal.request()

    async def hold(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        for node, fence in attempts:
            held = self._held.get((run, node, fence))
            if held is not None and self._claim(held):
                del self._held[run, node, fence]
                self._put(run, Unbegun(time.time(), node, fence))

    def _claim(self, held: _InlineAttempt) -> bool:
        """Claim an attempt. Only the first caller gets True, and then decides whether it starts."""
        with self._lock:
            begun, held.begun = held.begun, True
            return not begun

    async def answer(self, run: str, answer: Answer) -> None:
        self._answers.give((run, answer.node, answer.fence), answer.number, answer.content)

    async def unwritten(self) -> int:
        return self._keeping.left

    async def forget(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        for node, fence in attempts:
            self._held.pop((run, node, fence), None)

    async def end(self, run: str, keep: Sequence[tuple[str, int]]) -> None:
        """Forget a run's versions, and stop and drop its attempts, except those that `keep` names as (node, fence)."""
        kept_attempts = {(run, node, fence) for node, fence in keep}

        def is_unwanted(attempt_id: AttemptId) -> bool:
            attempt_run, _, _ = attempt_id
            return attempt_run == run and attempt_id not in kept_attempts

        # Both dicts are copied first, because the pool's threads change them.
        for attempt_id in filter(is_unwanted, list(self._held)):
            self._held.pop(attempt_id, None)
        self._stop(filter(is_unwanted, list(self._withdrawals)))
        self._priorities.end(run)
        for published_run, version in list(self._published):
            if published_run == run:
                del self._published[run, version]

    async def value(self, run: str, node: str, fence: int) -> Any:
        held = self._held.get((run, node, fence))
        if held is None or held.outcome is None or not held.outcome.ok:
            raise NotFinished(f"the result of {node} is no longer in the pool")
        return held.outcome.result_of(node)

    def workers(self) -> list[Worker]:
        busy = tuple(sorted([*self._busy.values()]))
        state = WorkerState.BUSY if busy else WorkerState.IDLE
        memory, host = psutil.Process().memory_info().rss, socket.gethostname()
        capabilities = tuple(sorted(self.capabilities))
        return [Worker("inline", host, state, busy, self.slots, capabilities, None, memory)]

    async def cannot_confine(self) -> str | None:
        return await asyncio.to_thread(confine.obstacle)

    async def drain(self, worker: str) -> None:
        text = "the inline pool cannot be drained, because it runs nodes in the lab's own process"
        raise Refused(text, rule="inline-pool", fix='use hx.Lab(pool="dask")')

    def _run(self, attempt: _InlineAttempt) -> None:
        """On one of the pool's threads: wait for a slot, run the attempt in it, and free the slot."""
        task = attempt.task
        is_async = task.confined is None and is_async_code(attempt.code)  # such attempts may share a slot
        # An attempt may let others run while it waits (`lend`, `leave_pool`). It still occupies this thread, so the
        # pool then starts another thread for them.
        replace_thread = partial(self._nodes.replace, threading.current_thread())
        slot_claim = SlotClaim(
            function_of(task), is_async, task.run, self._slots, lend=replace_thread, leave_pool=replace_thread
        )

        def abandon() -> None:  # for a withdrawn attempt that does not stop in time
            self._slots.free(slot_claim)
            replace_thread()

        def report_long_wait(why: str) -> None:
            if task.is_in_run:  # and not in a trial or a study
                self._put(task.run, SlotKept(time.time(), task.node, task.fence, why))

        withdrawal = self._withdrawals[task.id] = Withdrawal(task, abandon)  # the handle by which the lab can stop it
        try:
            self._slots.take(slot_claim, stops_waiting=lambda: not self._is_wanted(attempt), explain=report_long_wait)
            self._run_in_slot(attempt, self._services(slot_claim, withdrawal))
        finally:
            withdrawal.end()
            self._withdrawals.pop(task.id, None)
            self._slots.free(slot_claim)

    def _is_wanted(self, attempt: _InlineAttempt) -> bool:
        """Whether the lab has neither withdrawn nor forgotten an attempt."""
        return self._held.get(attempt.task.id) is attempt

    def _run_in_slot(self, attempt: _InlineAttempt, services: WorkerServices) -> None:
        """Run an attempt that has its slot, report its end, and start the attempts that waited for it."""
        task = attempt.task
        # While the attempt waited for its slot, the lab may have withdrawn it, or `hold` may have claimed it first.
        if not self._is_wanted(attempt) or not self._claim(attempt):
            return
        reports = _Reports(lambda message: self._put(task.run, message))
        upstream = {name: upstream_attempt.outcome or NOTHING for name, upstream_attempt in attempt.upstream.items()}
        self._busy[task.id] = task.node
        try:
            outcome = self._execute(attempt, upstream, reports.send, services)
        finally:
            del self._busy[task.id]
        attempt.upstream = {}  # otherwise a chain would keep the values of all its upstreams in memory
        with self._lock:  # from here on, `_link_to_upstream` sees the outcome, and adds no more dependents
            attempt.outcome = outcome
            dependents, attempt.dependents = attempt.dependents, []
        reports.send_end()  # only now, because the lab may ask for the value as soon as it hears of the end
        if not outcome.ok and self._is_wanted(attempt):  # no result to hold; drop the entry if it is still this one's
            self._held.pop(task.id, None)
        self._upstream_ended(dependents)

    def _execute(
        self, attempt: _InlineAttempt, upstream: dict[str, AttemptOutcome], send: SendMessage, services: WorkerServices
    ) -> AttemptOutcome:
        """Run a task's code: in a sandbox, with the stored settings of a queue's version, or directly."""
        task, code = attempt.task, attempt.code
        if task.confined is not None:  # a study's code, which nobody has approved
            from hexdag_lab.worker.sandbox.attempt import execute_confined  # most labs never need it

            surroundings = self._surroundings.get(task.run)
            is_wanted = partial(self._is_wanted, attempt)
            return execute_confined(task, code, send, services, surroundings=surroundings, wanted=is_wanted)
        shared = self._surroundings.get(task.run)
        services = services._replace(engine_sockets=() if shared is None else shared.engine_sockets)
        settings_key = key_for(task, self._surroundings)
        if settings_key != task.run:  # the task's version of a queue has settings of its own
            return in_process.execute_pinned(task, code, upstream, send, services, self._surroundings[settings_key])
        # All runs get the same scope, and so share one copy of the code's globals. Programs for this pool rely on that,
        # as with a global list in which a node counts how often it was called.
        return execute_watched(task, code, upstream, send, services, scope="", alone=False)

    def _services(self, seat: SlotClaim, withdrawal: Withdrawal) -> WorkerServices:
        blobs = self.blobs
        fetch, keep = (blobs.get, partial(self._writes.put, blobs)) if blobs else (_nowhere, None)
        return WorkerServices(
            "inline", fetch, keep, self._dag, self._keeping.do, self._answers, seat=seat, withdrawal=withdrawal
        )

    def _dag(self, task: Task, run: str, version: int) -> Dag:
        return self._versions.dag(run, version, task.first_fence)


class _Threads:
    """Threads that process a priority queue. Unlike those of an executor, they do not delay the end of the process.

    The thread that was busy last gets the next piece of work. glibc keeps freed memory for each thread, so if they took
    turns, each would hold on to the buffers with which it has read a large input."""

    def __init__(self, name: str, count: int) -> None:
        self._name, self._count = name, count
        self._numbers = count_up()
        self._work: list[tuple[Priority, int, Callable[[], None]]] = []  # a heap
        self._left = set[int]()  # numbers of the unfinished pieces of work
        self._idle: list[queue.SimpleQueue[bool]] = []  # each wakes a thread, or with False ends it; the latest is last
        self._lock = threading.Lock()
        self._ended = False
        self._started = count_up()
        self._replaced = set[threading.Thread]()  # after their piece of work, there is a thread too many

    def begin(self) -> None:
        """Start the threads."""
        for _ in range(self._count):
            self._start_one()

    def _start_one(self) -> None:
        threading.Thread(target=self._main, name=f"{self._name}-{next(self._started)}", daemon=True).start()

    def replace(self, thread: threading.Thread) -> None:
        """Start another thread in place of one that is at work."""
        if thread not in self._replaced:
            self._replaced.add(thread)
            self._start_one()

    def do(self, work: Callable[[], None], priority: Priority = FIRST) -> None:
        """Queue a piece of work. The lowest priority starts first; among equals, the oldest."""
        number = next(self._numbers)
        self._left.add(number)
        with self._lock:
            heappush(self._work, (priority, number, work))
            if self._idle:
                self._idle.pop().put(True)

    @property
    def left(self) -> int:
        """The number of unfinished pieces of work."""
        return len(self._left)

    def end(self) -> None:
        """Start no more work; running work continues."""
        with self._lock:
            self._ended = True
            while self._idle:
                self._idle.pop().put(False)

    def _take(self) -> tuple[Priority, int, Callable[[], None]] | None:
        """Wait for the next piece of work; None if this thread is to end."""
        alarm = queue.SimpleQueue[bool]()
        while True:
            with self._lock:
                if self._ended:
                    return None
                if self._work:
                    return heappop(self._work)
                self._idle.append(alarm)
            if not alarm.get():
                return None

    def _end_idle_thread(self) -> bool:
        """End the thread that has been idle for longest. Return whether there was one."""
        with self._lock:
            if not self._idle:
                return False
            self._idle.pop(0).put(False)
            return True

    def _main(self) -> None:
        """The loop of one thread: runs queued work by priority, until the pool ends or the thread is replaced."""
        for _, number, work in iter(self._take, None):
            try:
                work()
            except BaseException:
                _log.exception("bug in the inline pool: an unexpected error was ignored")
            self._left.discard(number)
            if threading.current_thread() in self._replaced:
                self._replaced.remove(threading.current_thread())
                if not self._end_idle_thread():
                    return


def _nowhere(sha256: str) -> bytes:
    raise StoreUnavailable(f"blob {sha256[:12]} cannot be read: this pool has no blob store")
