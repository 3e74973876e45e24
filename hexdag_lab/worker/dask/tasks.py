"""The worker side of a Dask pool: runs tasks, and sends reports to the lab over Dask's event topics.

A report is sent on the same stream as the end of the Dask task and before it, if possible in the same message. So the
controller learns of a node's success before its downstream can start. Reports that are not urgent (a start, progress)
are collected for up to 5 ms.
"""

from __future__ import annotations

import pickle
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from typing import Any, NamedTuple

from dask.sizeof import sizeof
from distributed import Worker, WorkerPlugin, get_worker
from distributed.system import MEMORY_LIMIT
from distributed.utils import sync

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.messages import Failed, Lost, Skipped, Started, Succeeded, Suspended, Unbegun
from hexdag_lab.core.runs.attempt import AttemptId, Task
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome, WorkerServices
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.process.shared_loop import off_the_loop
from hexdag_lab.worker.results.recent import SHARE, Recent
from hexdag_lab.worker.safepoint import Answers, LeaderAnswer
from hexdag_lab.worker.versions import OVER, Versions, VersionWanted

from . import internals
from . import outbox as outboxes
from .attempt_runner import AttemptRunner
from .board import Trail
from .direct_line import DirectLine, LineAddress
from .fetching import BlobFetcher
from .lab_worker import LabWorker, executing, is_wanted, pause, slots_of
from .unstarted import Rerun, held, hold, pending, take_back

POLL_INTERVAL = 0.1  #: seconds between checks whether other tasks still run on this worker
VERSION_POLL_INTERVAL = 0.005  #: seconds between checks whether a requested graph version has arrived
VERSION_RETRY_INTERVAL = 1.0  #: seconds until it is requested again
VERSION_TIMEOUT = 60.0  #: seconds until a node that needs it fails
RECORD = 512  #: approximate bytes of an outcome without its value
MAX_REPORTERS = 32  #: labs for which a worker process keeps a reporter
ENDS = (Succeeded, Failed, Skipped, Suspended)

answers = Answers()  #: the lab's answers to attempts of this process at their safe points
_recent = cache(Recent)  #: one for all labs that use this process


class Outcomes(NamedTuple):
    """The result of a bundle: the outcomes of its attempts, by (node, fence)."""

    made: Mapping[tuple[str, int], AttemptOutcome]


def _size_of(outcome: AttemptOutcome) -> int:
    """Bytes in memory. Without this, Dask would measure each part of each outcome."""
    return RECORD + (0 if outcome.original is None else outcome.original.size)


sizeof.register(AttemptOutcome, _size_of)


def run_task(topic: str, payload: bytes, code: bytes, *upstream: AttemptOutcome | Outcomes) -> AttemptOutcome:
    """Run one attempt on this Dask worker. `upstream` are the outcomes of the inputs made in the pool, in order.

    It never raises, because Dask would then retry it or fail the tasks that depend on it."""
    task: Task
    task, blobs_url, surroundings = pickle.loads(payload)
    reporter = _reporter(topic, blobs_url, get_worker())
    return _attempt(reporter, task, code, upstream, surroundings)


def run_bundle(topic: str, payload: bytes, codes: list[bytes]) -> Outcomes:
    """Run several attempts on this Dask worker, one after the other. `payload` refers to `codes` by index.

    If Dask starts the bundle a second time, nothing runs, because only the lab knows which attempts have ended."""
    tasks: tuple[tuple[Task, int, str], ...]
    key, tasks, blobs_url = pickle.loads(payload)
    reporter, made = _reporter(topic, blobs_url, get_worker()), {}
    attempts = [(task.run, task.node, task.fence) for task, *_ in tasks]
    first, _, surroundings = tasks[0]
    reporter.runner.prefer_free_worker(first, surroundings)  # a bundle that has begun cannot move
    if reporter.has_begun(first.run, key):
        reporter.outbox.say(attempts[0][0], Rerun(key))
        return Outcomes({})
    pending.arrive(attempts)
    for attempt, (task, number, surroundings) in zip(attempts, tasks, strict=True):
        if pending.begins(attempt):
            made[attempt[1:]] = _attempt(reporter, task, codes[number], (), surroundings, hurry=False)
    reporter.outbox.flush()
    return Outcomes(made)


def _attempt(
    reporter: _Reporter,
    task: Task,
    code: bytes,
    upstream: Sequence[AttemptOutcome | Outcomes],
    surroundings: str,
    hurry: bool = True,
) -> AttemptOutcome:
    say = partial(reporter.outbox.say, task.run)
    # First, because its run may be paused meanwhile.
    with reporter.runner.seated(task, code, surroundings, say, is_bundled=not hurry) as world:
        if world is None:
            say(Lost(time.time(), task.node, task.fence, "it was withdrawn"))
            return NOTHING
        return _seated_attempt(reporter, task, code, upstream, surroundings, hurry, world)


def _seated_attempt(
    reporter: _Reporter,
    task: Task,
    code: bytes,
    upstream: Sequence[AttemptOutcome | Outcomes],
    surroundings: str,
    hurry: bool,
    world: WorkerServices,
) -> AttemptOutcome:
    """Runs an attempt that has its slot, unless it was held back, or has side effects and has begun before."""
    say = reporter.sayer(task, hurry)
    if held.take((reporter.topic, task.run, task.node, task.fence)):
        say(Unbegun(time.time(), task.node, task.fence))
        return NOTHING
    try:
        if task.effects and reporter.has_begun(task.run, f"{task.node}#{task.fence}"):
            why = "its worker died while it ran"
            say(Lost(time.time(), task.node, task.fence, why))
            return NOTHING
        wanted = [wanted for wanted in task.inputs if wanted.from_pool]
        given = {w.up: picked(outcome, w.up, w.fence) for w, outcome in zip(wanted, upstream, strict=True)}
        outcome = reporter.runner.execute(task, code, given, say, surroundings, world)
    except Exception as error:  # a bug, or a report that cannot be encoded
        say(Failed(time.time(), task.node, task.fence, 0.0, failure_of(error), reporter.world.worker))
        outcome = NOTHING
    reporter.ended(task, hurry)
    return outcome


def picked(outcome: AttemptOutcome | Outcomes, node: str, fence: int) -> AttemptOutcome:
    """The outcome of an attempt in the result of its Dask task; `NOTHING` if it did not run."""
    return outcome.made.get((node, fence), NOTHING) if isinstance(outcome, Outcomes) else outcome


def hear_answers(
    topic: str, received: list[tuple[str, str, int, int, LeaderAnswer]], address: LineAddress | None
) -> None:
    """Called on a worker with the lab's answers to safe points: (run, node, fence, number, whether to continue)."""
    for reporter in list(_reporters.values()):
        if reporter.topic == topic:
            reporter.line.address = address
    for run, node, fence, number, go_on in received:
        answers.give((run, node, fence), number, go_on)


def probe(url: str, theirs: str) -> str:
    """Check that this process shares a blob store with the lab: read the lab's blob, write an answer and return its
    SHA-256. Empty if that fails."""
    try:
        blobs = FileBlobs(url)
        return blobs.put(b"seen: " + blobs.get(theirs))
    except Exception:  # for whatever reason, this process cannot use the store
        return ""


class _Tasks(WorkerPlugin):
    """Calls `begins()` on the worker's loop before a task of a lab starts, and `ended()` after it has ended, right
    before the worker reports that to the scheduler. Calls `changed(key, state)` after each change of a task, and
    `closes()` when the worker closes."""

    def __init__(
        self,
        topic: str,
        begins: Callable[[], None],
        ended: Callable[[], None],
        changed: Callable[[object, str], None],
        closes: Callable[[], None],
    ) -> None:
        self._mark, self._begins, self._ended = f"-{topic}_", begins, ended
        self._changed, self._closes = changed, closes

    def teardown(self, worker: Worker) -> None:
        self._closes()

    def transition(self, key: Any, start: str, finish: str, **more: Any) -> None:
        self._changed(key, finish)
        if type(key) is not str or self._mark not in key:
            return
        if start in ("executing", "long-running"):
            self._ended()
        if finish == "executing":
            self._begins()


def held_keys(topic: str) -> list[str]:
    """The key in the scheduler's metadata for a lab's attempts that must not start. New workers read it."""
    return [f"{topic}-held"]


class _Reporter:
    """Sends the reports of one worker to one lab."""

    def __init__(self, topic: str, blobs_url: str | None, worker: Worker) -> None:
        self.topic, self.worker = topic, worker
        self.outbox = outboxes.Outbox(self._send, self._soon)
        self._rows = deque[tuple[str, bytes]]()  # from other threads, for the worker's loop
        self._last: tuple[Any, list[tuple[str, bytes]]] = (None, [])  # the last message: Dask's send buffer, its rows
        folder = worker.trails if isinstance(worker, LabWorker) else ""
        self._trail = Trail(folder, topic, worker.address, str(worker.name)) if folder else None
        self._lock = threading.Lock()
        self._restarting = False
        self._keeping = ThreadPoolExecutor(1, thread_name_prefix="hexdag-keep")  # its thread starts on first use
        self.unwritten = 0  #: large results that still have to be saved
        self._versions = Versions(self._fetch_version)
        blobs = _blobs_at(blobs_url, is_labs_own=bool(folder))
        self._source = blobs or BlobFetcher(topic, worker, partial(self.outbox.say, ""))
        self._plugin = f"{topic}-{id(self)}"  # a plugin of the same name would close this one
        self.line = DirectLine()
        self.world = WorkerServices(
            worker=str(worker.name),
            fetch=self._source.get,
            keep=blobs.put if blobs else None,
            dag=self._dag,
            later=self._later,
            answers=answers,
            ask_directly=self.line.ask if folder and blobs else None,  # else a report could overtake its blobs
            stray=self._stray,
            recent=_recent(SHARE * (worker.memory_manager.memory_limit or MEMORY_LIMIT)),
        )
        self.runner = AttemptRunner(topic, worker, self.world)
        hold(topic, sync(worker.loop, worker.scheduler.get_metadata, keys=held_keys(topic), default=()))
        self._hears_ends = self._listen()

    def _listen(self) -> bool:
        """Register for the start and end of tasks. Returns False if this release of Dask does not support it."""
        try:
            sync(
                self.worker.loop,
                self.worker.plugin_add,
                plugin=_Tasks(self.topic, self._begins, self._ended, self._changed, self._closes),
                name=self._plugin,
            )
        except AttributeError, TypeError, RuntimeError:
            return False
        return True

    def _begins(self) -> None:
        self.outbox.expect()
        if isinstance(self.worker, LabWorker):
            self.worker.pace(busy=True)

    def _ended(self) -> None:
        self.outbox.flush()
        if isinstance(self.worker, LabWorker):
            self.worker.pace(busy=False)  # if another task starts, `_begins` runs before anything is sent

    def _changed(self, key: object, state: str) -> None:
        if state == "released" and not is_wanted(self.worker, key):  # by the lab, or because that is gone
            self.runner.withdraw(key=key)
        self.runner.lending.look_soon()
        if self.worker.state.total_resources:
            self.worker.loop.add_callback(self.runner.free_capabilities)

    def _closes(self) -> None:
        slots_of(self.worker).close("its worker has stopped")  # Dask waits for their threads
        self.remove_fetched()

    def remove_fetched(self) -> None:
        if isinstance(self._source, BlobFetcher):
            self._source.close()

    def leave(self) -> None:
        """Unregister from Dask."""
        self.remove_fetched()
        self.worker.loop.add_callback(self.worker.plugins.pop, self._plugin, None)

    def sayer(self, task: Task, hurry: bool) -> Callable[[Any], None]:
        def say(message: Any) -> None:
            if self._trail is not None and isinstance(message, Started):
                self._trail.mark((task.run, task.node, task.fence))
            self.outbox.say(task.run, message, hurry and not (self._hears_ends and isinstance(message, ENDS)))

        return say

    def ended(self, task: Task, hurry: bool) -> None:
        """Send the remaining messages of an attempt, unless its task ends now or other attempts of a bundle follow."""
        self.outbox.ended(task.run, task.node, task.fence, hurry and not self._hears_ends)

    def _send(self, rows: list[tuple[str, bytes]]) -> None:
        self._rows.extend(rows)  # one queue, so that messages from the loop's own thread do not overtake earlier ones
        self._on_loop(self._post)

    def _post(self) -> None:
        rows = []
        while self._rows:  # other threads may add to it during the loop
            rows.append(self._rows.popleft())
        if not rows:
            return
        buffer = internals.unsent(self.worker)
        if buffer and buffer is self._last[0]:  # the last message has not been sent yet, so add to it
            self._last[1].extend(rows)
        else:
            self.worker.log_event(self.topic, rows)
            self._last = buffer, rows

    def _soon(self, seconds: float, flush: Callable[[], None]) -> None:
        self._on_loop(self.worker.loop.call_later, seconds, flush)

    def _on_loop(self, call: Callable[..., Any], *arguments: Any) -> None:
        """Call a function on the worker's loop, directly if this is its thread."""
        if threading.get_ident() == self.worker.thread_id:
            call(*arguments)
        else:
            self.worker.loop.add_callback(call, *arguments)

    def _later(self, work: Callable[[], None]) -> None:
        with self._lock:
            self.unwritten += 1
        self._keeping.submit(self._keep, work)

    def _keep(self, work: Callable[[], None]) -> None:
        try:
            work()
        finally:
            with self._lock:
                self.unwritten -= 1

    def _stray(self) -> str:
        """Schedules a restart of this worker, because a thread cannot be stopped. Returns what to tell the user."""
        if self.worker.nanny is None and not isinstance(self.worker, LabWorker):
            return "it continues until it ends, because this worker has no nanny that could restart it"
        if not self._restarting:
            self._restarting = True
            self.worker.loop.add_callback(self._restart_when_idle)
        return "this worker accepts no more nodes, and restarts when its other tasks are done"

    def _restart_when_idle(self) -> None:
        pause(self.worker, "its worker restarts")
        if executing(self.worker):
            self.worker.loop.call_later(POLL_INTERVAL, self._restart_when_idle)
            return
        nanny = self.worker.nanny is not None
        self.worker.loop.add_callback(self.worker.close_gracefully, restart=nanny, reason="hexdag-stray-thread")

    def has_begun(self, run: str, what: str) -> bool:
        """Whether an attempt or a bundle has started before, on any worker; marks it as started.

        Dask never runs a task on two workers at the same time, so there is no race between the check and the mark."""
        keys = [self.topic, run, "begun", what]
        return bool(sync(self.worker.loop, self._begin, keys))

    async def _begin(self, keys: list[str]) -> bool:
        begun = await self.worker.scheduler.get_metadata(keys=keys, default=False)
        if not begun:
            await self.worker.scheduler.set_metadata(keys=keys, value=True)
        return bool(begun)

    def _dag(self, task: Task, run: str, version: int) -> Dag:
        with off_the_loop():  # it may have to ask the lab
            return self._versions.dag(run, version, task.first_fence)

    def _fetch_version(self, run: str, version: int) -> Dag | Changeset:
        """Request a version from the lab, and wait for it."""
        keys, began = version_keys(self.topic, run, version), time.monotonic()
        requested = began - VERSION_RETRY_INTERVAL
        while (data := self._published(keys)) is None:
            now = time.monotonic()
            if now - began > VERSION_TIMEOUT:
                text = f"the lab did not send version {version} of run {run} within {VERSION_TIMEOUT:g} s"
                raise HexdagError(f"{text}; check that it is still running")
            if now - requested >= VERSION_RETRY_INTERVAL:
                self.outbox.say(run, VersionWanted(version))
                requested = now
            time.sleep(VERSION_POLL_INTERVAL)
        if data == OVER:
            raise HexdagError(f"version {version} of run {run} is no longer available, because the run has ended")
        found: Dag | Changeset = loads(data)
        return found

    def _published(self, keys: list[str]) -> bytes | None:
        data = sync(self.worker.loop, self.worker.scheduler.get_metadata, keys=keys, default=None)
        return None if data is None else bytes(data)


def version_keys(topic: str, run: str, version: int | None = None) -> list[str]:
    """The key in the scheduler's metadata for the versions of a run, or for one of them."""
    return [topic, run] if version is None else [topic, run, str(version)]


_reporters: dict[tuple[str, str | None, str], _Reporter] = {}
_reporters_lock = threading.Lock()


def _reporter(topic: str, blobs_url: str | None, worker: Worker) -> _Reporter:
    """The reporter for a lab and a worker; a process can have several workers."""
    key = (topic, blobs_url, worker.address)
    with _reporters_lock:
        reporter = _reporters.get(key)
        if reporter is None or reporter.worker is not worker:
            while len(_reporters) >= MAX_REPORTERS:
                _reporters.pop(next(iter(_reporters))).leave()
            reporter = _reporters[key] = _Reporter(topic, blobs_url, worker)
        return reporter


def unwritten(topic: str) -> int:
    """Called on a worker: how many large results of a lab still have to be saved."""
    return sum(reporter.unwritten for key, reporter in list(_reporters.items()) if key[0] == topic)


def withdraw(topic: str, attempts: list[AttemptId]) -> None:
    """Called on a worker: cancel attempts in bundles, also those that run."""
    take_back(attempts)
    for reporter in list(_reporters.values()):
        if reporter.topic == topic:
            reporter.runner.withdraw({(run, node, fence) for run, node, fence in attempts})


def remove_fetched(topic: str) -> None:
    """Called on a worker when a lab closes: remove the copies of its blobs."""
    for reporter in list(_reporters.values()):
        if reporter.topic == topic:
            reporter.remove_fetched()


def _blobs_at(url: str | None, *, is_labs_own: bool) -> FileBlobs | None:
    if not url:
        return None
    try:
        blobs = FileBlobs(url)
        # A worker that joins later gets tasks before the lab has probed it.
        is_elsewhere = not is_labs_own and blobs.folder is not None and not blobs.exists()
    except HexdagError, ValueError:  # for example, the package for this kind of URL is not installed
        return None
    return None if is_elsewhere else blobs
