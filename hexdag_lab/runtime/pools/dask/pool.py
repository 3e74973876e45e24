"""`DaskPool` runs attempts on a Dask cluster. Each step of the controller submits one small graph.

An input that is not finished yet is the future of an earlier graph. So Dask starts a node as soon as its last upstream
has finished, without asking the controller. Tasks never raise. They report over an event topic (see `worker.dask`), and
futures are checked only for failures that no task can report, such as a dead worker. While the scheduler is
unreachable, attempts wait in this pool.

An attempt's id is (run, node, fence), where the *fence* rises with each submission of the node. A *bundle* is one Dask
task that runs several short attempts. A *shared* cluster is one that the lab has not started itself, and that may have
other users. `_put` sends a report to the controller.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, NotFinished, PoolUnavailable
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.effects import Answer
from hexdag_lab.core.machine.messages import (
    CallsReported,
    Failed,
    Lost,
    Message,
    PoolChanged,
    ResultKept,
    Skipped,
    Started,
    Succeeded,
    Suspended,
    Unbegun,
    WorkerSeen,
)
from hexdag_lab.core.runs.attempt import AttemptId, Task
from hexdag_lab.core.runs.surroundings import Surroundings, WorkerSurroundings
from hexdag_lab.core.runs.worker import Worker, WorkerState
from hexdag_lab.core.studies.terms import is_study
from hexdag_lab.ports import Blobs, Put, ReadCode
from hexdag_lab.runtime.pools.local.libraries import FIRST_WORKER
from hexdag_lab.runtime.pools.priority import Priorities
from hexdag_lab.runtime.thread import cancelled, set_within
from hexdag_lab.worker.dask import internals, lab_worker
from hexdag_lab.worker.dask.attempt_runner import labs_here
from hexdag_lab.worker.dask.fetching import ChunkWanted
from hexdag_lab.worker.dask.resources import needed
from hexdag_lab.worker.dask.tasks import held_keys, picked, version_keys
from hexdag_lab.worker.dask.unstarted import Rerun
from hexdag_lab.worker.versions import VersionWanted

from .attempts import AttemptRecord, Attempts, DaskTask
from .blob_sender import BlobSender
from .connection import DaskConnection
from .line_server import LineServer
from .tasks import Bundler, PoolSurroundings, TaskBuilder
from .worker_commands import GraphVersions, WorkerCommands
from .worker_table import Holders, WorkerTable

#: attempts per slot that are submitted before they can start. With fewer, short nodes take longer; with more, a change
#: of the graph has more to take back
LOOKAHEAD = 128
REPORT_TIMEOUT = 5.0  #: seconds after which a finished attempt without a report counts as lost
POLL_INTERVAL = 0.25  #: seconds between two checks of futures and workers
FAST_POLL_INTERVAL = 0.05  #: the same while the lab's own cluster starts, or a worker is drained

Offer = tuple[int, int, tuple[frozenset[str], ...]]
_REPORTS = (Started, Succeeded, Failed, Skipped, Suspended, Lost, Unbegun)
_log = logging.getLogger(__name__)


class DaskPool:
    """A Dask cluster as a pool: an `OwnCluster`, a scheduler's address, or a `distributed.Client`."""

    def __init__(self, cluster: Any, blobs: str | None = None, grouping: bool = True) -> None:
        self._connection = DaskConnection(cluster, blobs)
        self.blobs: Blobs | None = None  #: set by the lab, for the workers that cannot reach them
        self._sender = BlobSender(self._connection)
        self._bundler = Bundler(grouping)
        self._table = WorkerTable(self._connection.shared)
        self._topic = f"hexdag-{secrets.token_hex(6)}"  # unique, because other labs may use the same scheduler
        self._surroundings = PoolSurroundings(self._connection)
        self._builder = TaskBuilder(self._topic, self._connection, self._surroundings)
        self._priorities = Priorities()  # Dask's own `priority` would also overtake the tasks of other users
        self._line = LineServer(lambda run, report: self._put(run, report))
        self._commands = WorkerCommands(self._connection, self._table, self._topic, self._line)
        self._up = False  # whether the scheduler is reachable
        self._attempts = Attempts()
        self._holders = Holders()  # which worker has which large result
        self._is_first_task = True  # until `_choose_worker` has seen a task
        self._offered: Offer | None = None  # what the controller was last told: slots, lookahead and capabilities
        self._adapts = False
        self._versions = GraphVersions(self._topic, self._connection)
        self._watching: asyncio.Task[None] | None = None
        self.answered = time.monotonic()  #: time of the scheduler's last answer
        self._news = asyncio.Event()  # a worker has joined or left, so check now
        self._look_lock = asyncio.Lock()  # keeps answers of the scheduler in order

    @property
    def address(self) -> str:
        """The scheduler's address."""
        return self._connection.address

    @property
    def reaches_blobs(self) -> bool:
        """Whether all workers can write to the lab's blob store."""
        return self._connection.blobs is not None

    # -- life

    async def open(self, put: Put) -> None:
        self._put = put
        await self._connection.open({self._topic: self._on_report, "all": self._on_worker_event})
        labs_here.add(self._topic)
        try:
            await self._scheduler_up()
        except OSError as error:  # TimeoutError is one
            text = f"the cluster at {self.address} has stopped answering ({str(error) or 'timed out'})"
            await self.close()
            raise PoolUnavailable(f"{text}; check its scheduler and workers, and try again") from None
        self._watching = asyncio.create_task(self._watch())

    async def close(self) -> None:
        if self._watching is not None:
            await cancelled([self._watching, *self._commands.under_way])
        self._up = False
        self._line.close()
        if self._connection.alive and not self.reaches_blobs:
            with suppress(OSError):  # that worker removes them when it ends
                await self._commands.remove_fetched()
        if self._connection.alive and self._connection.shared:
            self._attempts.release(list(self._attempts.needed))
            self._builder.release()
            with suppress(OSError):  # without a scheduler there is nothing to clean up
                await self._connection.publish([self._topic], {})
                await self._connection.publish(held_keys(self._topic), ())
        self._attempts.clear()
        labs_here.discard(self._topic)
        await self._connection.close()

    async def _scheduler_up(self) -> None:
        """Marks the scheduler as reachable, and submits all waiting attempts."""
        if (folder := self._connection.folder) is not None:
            await self._line.open(folder)
        self._up = True
        await self._look_at_workers()
        for task, code in self._attempts.taken_to_submit():
            try:
                await self.submit([task], code)
            except Exception as error:  # any error of Dask or a blob store; the attempt must be retried
                self._put(task.run, Lost(time.time(), task.node, task.fence, f"it could not be submitted: {error}"))

    def _scheduler_down(self) -> None:
        """Marks the scheduler as gone, and reports all its attempts as lost."""
        self._up, self._offered = False, (0, 0, ())
        if self._connection.shared and (self._versions.runs or self._attempts.needed):
            fix = "restart it and its workers, or press Ctrl-C and continue without --pool (pool=)"
            _log.warning("the scheduler at %s is gone, and the work waits for it; %s", self.address, fix)
        self._connection.kill_workers()
        for address in self._table.workers:
            self._report_missed_starts(address)
        lost = self._attempts.clear()
        self._builder.clear()
        self._versions.clear()
        self._table.clear()
        self._put("", PoolChanged(time.time(), *self._offered))
        for run, node, fence in lost:
            self._put(run, Lost(time.time(), node, fence, "the scheduler died"))

    # -- commands of the controller

    async def publish(self, run: str, version: int, change: Dag | Changeset) -> None:
        self._versions.add(run, version, change)

    def surround(self, run: str, surroundings: Surroundings) -> None:
        self._surroundings.set(run, surroundings)

    async def submit(self, tasks: Sequence[Task], code: ReadCode) -> None:
        """Send tasks to Dask in order, or hold them back while the scheduler is unreachable."""
        self._read_code = code  # for attempts that are taken out of a stuck bundle and submitted again
        # The lab's own workers are all on this machine, so either each has a sandbox or none has.
        if self._up and self._connection.shared and any(map(_needs_sandbox, tasks)):
            await self._commands.ask_for_sandboxes()
        if not self._up or not self._connection.alive:  # the watcher may not have noticed yet
            for task in tasks:
                self._attempts.wait(task, code)
            return
        # Only the first task gets a preferred worker, so that the others still spread over the cluster.
        if tasks and (address := self._choose_worker(tasks[0])):
            self._submit(tasks[:1], code, preferred_worker=address)
            tasks = tasks[1:]
        # Dask takes requirements per graph, so consecutive tasks with the same requirements become one graph.
        batch: list[Task] = []
        for task in tasks:
            if batch and _requirements(task) != _requirements(batch[-1]):
                self._submit(batch, code)
                batch = []
            batch.append(task)
        if batch:
            self._submit(batch, code)
        await self._connection.flush()

    def _choose_worker(self, task: Task) -> str:
        """Choose the worker on which a task would start fastest, and return its address; "" leaves the choice to Dask.

        Call this once per task, because a choice is remembered and affects later ones.
        """
        # If all workers die, Dask keeps a task waiting for its preferred worker, even after new ones have joined. The
        # lab's own scheduler has a plugin that drops the preference then, but a shared one does not.
        if self._connection.shared:
            return ""
        is_first_task, self._is_first_task = self._is_first_task, False
        large_input = self._holders.largest_input(task)
        if large_input is None:  # no input is a reason to prefer a worker
            # `FIRST_WORKER` imports the user's libraries before the others, so it gets the pool's very first task.
            return self._table.address(FIRST_WORKER) if is_first_task else ""
        busy_workers = self._attempts.nodes_by_worker()  # only the workers that run a node are keys
        idle_workers = [
            row.id for row in self._table.workers.values() if row.state.works and row.id not in busy_workers
        ]
        worker = self._holders.choose(large_input, idle_workers)  # if possible, the one that already has the input
        return self._table.address(worker)

    def _submit(self, tasks: Sequence[Task], code: ReadCode, preferred_worker: str = "") -> None:
        """Submit tasks with equal requirements as one Dask graph, and record their attempts."""
        first_task = tasks[0]  # Dask takes one set of restrictions per graph, so this task stands for all
        allowed_workers = self._table.places(first_task)  # address -> id; empty if there is no restriction
        # A shard is the part of a map that one worker runs. It `avoids` the workers that have another shard. If that
        # leaves none, it must not be submitted, because Dask would take the empty `allowed_workers` for "any worker".
        if first_task.is_shard and first_task.avoids and not allowed_workers:
            for task in tasks:
                self._put(task.run, Unbegun(time.time(), task.node, task.fence, "no other worker can run it"))
            return
        needed_memory = first_task.memory or self._versions.worker_memory(first_task.run)
        if needed_memory and not allowed_workers:  # a restriction from `places` takes precedence over memory
            allowed_workers = self._table.with_memory(needed_memory)
        if _needs_sandbox(first_task) and not first_task.worker:  # if no worker has one, the attempt fails and says so
            confining = self._table.with_sandbox(first_task, self._commands.obstacles)
            both = {address: id_ for address, id_ in allowed_workers.items() if address in confining}
            allowed_workers = both or confining or allowed_workers
        graph, groups = self._build_graph(tasks, code)
        if not graph:  # each task has lost an input
            return
        order = {key: self._priorities.place(group[0]) for key, group in groups.items()}  # lowest starts first
        preferences: tuple[str, ...] = ()
        if preferred_worker:
            preferences = (preferred_worker,)
        elif len(groups) == len(tasks) and self._bundler.all_short(tasks):  # short tasks, and no bundle among them
            # Dask sends a task that has a preference to a worker at once, instead of queuing it in the scheduler.
            # Preferring all hosts has that effect, and still leaves the choice of the worker to Dask.
            preferences = self._table.hosts
        futures = self._connection.get(graph, needed(first_task.requires), tuple(allowed_workers), order, preferences)
        for key, group in groups.items():
            self._attempts.add(key, group, futures[key], allowed_workers.values())

    def _build_graph(self, tasks: Sequence[Task], code: ReadCode) -> tuple[dict[str, Any], dict[str, tuple[Task, ...]]]:
        """Return a Dask graph for the tasks, and the tasks behind each of its keys: a single one, or a bundle."""
        graph: dict[str, Any] = {}
        groups: dict[str, tuple[Task, ...]] = {}
        keys: dict[AttemptId, str] = {}
        for group in self._bundler.group(tasks, self._table.slots):
            upstream = self._upstream(group[0], keys)  # empty for a bundle
            if upstream is None:  # an input is lost, and `_upstream` has reported that
                continue
            key = self._builder.key(group, code)
            if len(group) == 1:
                graph[key] = self._builder.single(group[0], upstream, code)
            else:
                graph[key] = self._builder.bundle(key, group, code)
            groups[key] = group
            keys |= dict.fromkeys([task.id for task in group], key)
        return graph, groups

    def _upstream(self, task: Task, keys: Mapping[AttemptId, str]) -> list[Any] | None:
        """Return a task's dependencies for Dask: a key for an attempt in the same graph (`keys`), and else a future.

        If the pool no longer has one of them, that attempt and the task are reported as lost, and the result is None.
        """
        dependencies = []
        for node_input in task.inputs:
            if not node_input.from_pool:  # its value is stored, so the task does not wait for it
                continue
            upstream_attempt = (task.run, node_input.up, node_input.fence)
            dependency = keys.get(upstream_attempt) or self._attempts.future(upstream_attempt)
            if dependency is None:
                now = time.time()
                self._put(task.run, Lost(now, node_input.up, node_input.fence, "its result is no longer in the pool"))
                self._put(task.run, Lost(now, task.node, task.fence, f"its input {node_input.up} is lost"))
                return None
            dependencies.append(dependency)
        return dependencies

    async def answer(self, run: str, answer: Answer) -> None:
        self._commands.answer(run, answer)

    async def withdraw(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        self._withdraw([(run, node, fence) for node, fence in attempts])
        await self._connection.flush()

    def _withdraw(self, attempts: Collection[AttemptId]) -> None:
        if bundled := self._attempts.in_bundles(attempts):  # Dask cannot cancel a part of a task, so its worker does
            self._commands.begin(self._commands.withdraw(bundled))
        self._attempts.release(attempts)

    async def hold(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        for node, fence in self._attempts.stop((run, node, fence) for node, fence in attempts):
            self._put(run, Unbegun(time.time(), node, fence))
        self._commands.begin(self._commands.hold(self._attempts.stopped))

    async def unwritten(self) -> int:
        return await self._commands.unwritten() if self._up else 0

    async def forget(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        self._attempts.release([(run, node, fence) for node, fence in attempts])

    async def end(self, run: str, keep: Sequence[tuple[str, int]]) -> None:
        """Free all that the pool holds for a run, except the attempts in `keep`, given as (node, fence)."""
        kept_attempts = {(run, node, fence) for node, fence in keep}
        self._withdraw([attempt for attempt in self._attempts.of_run(run) if attempt not in kept_attempts])
        self._priorities.end(run)
        self._versions.end(run)
        self._sender.clear()  # blobs that workers have stopped fetching halfway
        self._forget_ended_runs()
        if self._up:
            with suppress(OSError):  # the scheduler is gone
                # Erase the run's versions from the scheduler's metadata, where workers have read them.
                await self._connection.publish(version_keys(self._topic, run), {})

    def _forget_ended_runs(self) -> None:
        self._attempts.forget(self._versions.runs, {worker.id for worker in self._table.workers.values()})

    async def value(self, run: str, node: str, fence: int) -> Any:
        """Fetches an attempt's result from the cluster. Raises `NotFinished` if it is no longer there."""
        future = self._attempts.future((run, node, fence))
        if future is None:
            raise NotFinished(f"the result of {node} is no longer in the pool")
        try:
            return picked(await future, node, fence).result_of(node)
        except HexdagError:
            raise
        except (Exception, asyncio.CancelledError) as error:  # Dask raises various errors for a lost result
            if (task := asyncio.current_task()) is not None and task.cancelling():
                raise
            raise NotFinished(f"the result of {node} is no longer in the pool: {error}") from error

    def workers(self) -> list[Worker]:
        return self._table.with_nodes(self._attempts.nodes_by_worker())

    async def lacking(self, packages: Sequence[str]) -> list[str] | None:
        return await self._commands.lacking(packages) if self._connection.alive else None

    async def other_versions(self, modules: Sequence[str]) -> str:
        return await self._commands.other_versions(modules) if self._connection.alive else ""

    async def cannot_confine(self) -> str | None:
        return await self._commands.cannot_confine() if self._connection.alive else None

    async def want_workers(self, count: int) -> bool:
        adapts = self._connection.alive and await self._connection.want_workers(count)
        if adapts != self._adapts and self._offered is not None:
            self._adapts = adapts
            self._put("", PoolChanged(time.time(), *self._offered, adapts=adapts))
        return adapts

    async def drain(self, worker: str) -> None:
        if self._connection.alive and not self._table.address(worker):  # it may have joined since the last check
            await self._look_at_workers()
        await self._commands.drain(worker, self._look_at_workers)

    # -- events and checks

    def _on_report(self, event: tuple[float, Any]) -> None:
        for run, data in event[1]:
            try:
                self._handle_message(run, loads(data))
            except Exception:  # the other reports of this message still count
                _log.exception("run %s: a worker's report cannot be used and is ignored", run)

    def _handle_message(self, run: str, message: object) -> None:
        """Handle a worker's message: answer a request here, and pass a report on to the controller."""
        if isinstance(message, _REPORTS):  # an attempt has started or ended
            self._put(run, self._record_report(run, message))
        elif isinstance(message, Rerun):  # Dask has restarted a bundle whose worker died
            self._rerun(message.key)
        elif isinstance(message, WorkerSurroundings):  # a worker's directory, variables and settings
            self._warn_of_differences(run, message)
        elif isinstance(message, VersionWanted):  # a worker asks for a version of the run's graph
            self._commands.begin(self._versions.show(run, message.version))
        elif isinstance(message, ChunkWanted):  # a worker that cannot reach the blob store asks for part of a blob
            self._commands.begin(self._sender.answer(message, self.blobs))
        elif isinstance(message, ResultKept):  # a large result is stored now, and its worker still has a copy
            worker = self._attempts.last_worker((run, message.node, message.fence))
            self._holders.note(message.result, worker)
            self._put(run, message)
        elif isinstance(message, CallsReported) and message.report.steps.is_idle:
            # The attempt waits, perhaps for days for a person. It must not hold up the rest of its bundle.
            self._put(run, message)
            if (bundle := self._attempts.begins_to_wait((run, message.node, message.fence))) is not None:
                self._commands.begin(self._bypass_bundle(bundle))
        else:
            self._connection.echo()  # shows what the node may have printed
            self._put(run, message)

    def _warn_of_differences(self, run: str, surroundings: WorkerSurroundings) -> None:
        """Warn the user of each setting that a worker does not have as the run expects."""
        if self._versions.is_of_file(run):  # `improve` has made the run, whose inputs have all that the file has set
            return
        for notice in self._surroundings.differences(run, surroundings):
            self._put(run, notice)

    def _record_report(
        self, run: str, message: Started | Succeeded | Failed | Skipped | Suspended | Lost | Unbegun
    ) -> Message:
        """Update the record of an attempt from its report, and return the report as the controller is to get it."""
        attempt = (run, message.node, message.fence)
        self._attempts.note_report(attempt, time.monotonic())
        if isinstance(message, Started):
            if self._connection.shared and is_study(run):  # a study notes the workers that are not the lab's own
                message = replace(message, is_remote=True)
            return self._attempts.note_start(attempt, message)
        if isinstance(message, Succeeded):
            # If workers cannot reach the blob store, this process has stored the result, later than the report's time.
            # A blob that is newer than its report counts as written again, and would not be freed when the study ends.
            if is_study(run) and not self.reaches_blobs:
                message = replace(message, at=time.time())
            self._holders.note(message.result, message.worker)
            if code_reference := self._attempts.note_success(attempt, message.worker):
                self._bundler.measured(code_reference, message.seconds, message.result.size)
            return message
        had_result = self._attempts.note_end(attempt)  # all other reports end the attempt without a result
        self._attempts.release([attempt])
        # The attempt had succeeded, but Dask lost the result and failed to compute it again. That is a lost result to
        # the controller, which already has the report of the success.
        if had_result and isinstance(message, Failed):
            return Lost(message.at, message.node, message.fence, f"Dask ran it again, and it failed: {message.failure}")
        return message

    def _rerun(self, key: str) -> None:
        """A bundle was lost with its worker, and Dask has restarted it. The restarted task does nothing. The lab
        retries the attempts that had not ended, and those that waited for their results."""
        attempts, below, now = self._attempts.of_tasks([key]), self._attempts.chained_to(key), time.time()
        for attempt in attempts:
            run, node, fence = attempt
            why = f"worker {self._attempts.last_worker(attempt) or '(unknown)'} died while it ran"
            self._put(run, Lost(now, node, fence, why))
        waiting = [attempt for attempt in below if not self._attempts.has_begun(attempt)]
        for run, node, fence in waiting:
            self._put(run, Lost(now, node, fence, "an input was lost with its worker"))
        for attempt in attempts:
            self._attempts.note_end(attempt)
        self._attempts.release([*attempts, *waiting])

    def _on_worker_event(self, event: tuple[float, Any]) -> None:
        """Handles Dask's news that a worker has joined or left, and notes the attempts that were lost with it."""
        news = event[1]
        if not isinstance(news, dict) or news.get("action") not in ("add-worker", "remove-worker"):
            return
        if news["action"] == "remove-worker":
            address = news["worker"]
            if news.get("expected"):
                self._table.retired(address)
            keys = {*news.get("processing-tasks", ()), *news.get("lost-computed-tasks", ())}
            self._report_missed_starts(address)
            self._report_memory_kill(address)
            lost_attempts = self._attempts.of_tasks(keys)
            worker = self._table.died(address, [node for _, node, _ in lost_attempts])
            self._attempts.note_dropped(lost_attempts, worker)
            if self._connection.shared and self._has_study() and not news.get("expected"):
                _log.warning("worker %s is lost, and its work runs again; if this repeats, give it more memory", worker)
        self._news.set()

    def _report_missed_starts(self, address: str) -> None:
        """Report attempts that a dead worker had started, if the reports of their starts were lost with it."""
        for attempt, worker in self._connection.begun(self._topic, address).items():
            if self._attempts.is_unheard(attempt, worker):
                run, node, fence = attempt
                self._put(run, self._attempts.note_start(attempt, Started(time.time(), node, fence, worker)))

    def _report_memory_kill(self, address: str) -> None:
        """Fail the attempts that a worker was running, if it was killed for memory. Of a bundle, that is the last one
        that has started."""
        if (kill := self._connection.memory_kill(address)) is not None:
            for key in kill.keys:
                running = [attempt for attempt in self._attempts.of_tasks([key]) if self._attempts.where([attempt])]
                for run, node, fence in running[-1:]:
                    self._handle_message(
                        run, Failed(time.time(), node, fence, 0.0, kill.failure(node), self._attempts.where(running))
                    )

    async def _watch(self) -> None:
        """Check the cluster a few times a second, and at once when a worker joins or leaves, until the pool closes."""
        while True:
            has_slots = self._offered is not None and self._offered[0] > 0
            is_own_cluster_starting = not self._connection.shared and not has_slots
            await set_within(self._news, FAST_POLL_INTERVAL if is_own_cluster_starting else POLL_INTERVAL)
            self._news.clear()
            self._connection.echo()  # shows what subprocesses and threads have printed, which no report announces
            try:
                await self._check_cluster()
            except (OSError, TimeoutError, PoolUnavailable) as error:
                _log.info("the cluster does not answer, retrying: %s", error)
            except Exception:  # the watcher must survive any error
                _log.exception("checking the cluster failed, retrying")

    async def _check_cluster(self) -> None:
        """Handle what no worker can report: a dead scheduler, dead workers, lost attempts and stuck bundles."""
        if self._up and not self._connection.alive:
            self._scheduler_down()
        if not self._up:
            await self._connection.reopen()
            await self._scheduler_up()
        self._connection.share_libraries()  # lets the lab's own workers import the libraries that this program has
        await self._connection.revive()  # restarts the lab's own workers that have died
        await self._look_at_workers()
        self._look_at_futures()
        # Free the cached code when idle, because an adaptive cluster keeps its last worker while that has any data.
        if self._connection.shared and not self._attempts.needed:
            self._builder.release()
        for attempts in self._attempts.stuck(time.monotonic()):
            self._commands.begin(self._split_bundle(attempts))

    def _look_at_futures(self) -> None:
        """Report as lost the attempts that Dask has failed, or whose results take too long to recompute."""
        now = time.monotonic()
        for record in list(self._attempts.needed.values()):
            if why := self._failure(record, now):
                run, node, fence = record.id
                self._attempts.release([record.id])
                self._put(run, Lost(time.time(), node, fence, why))
        # Dask recomputes a result that was lost with its worker. If that is slow, a stored copy is the quicker way.
        for run, node, fence in self._attempts.slow_repeats(now):
            has_stored_copy = (run, node, fence) not in self._attempts.needed
            if has_stored_copy:  # the lab uses that copy once it hears of the loss
                self._put(run, Lost(time.time(), node, fence, "recomputing its result is taking a long time"))

    def _failure(self, record: AttemptRecord, now: float) -> str:
        """The reason why an attempt will never report its end; empty if it still can."""
        assert record.dask is not None
        status = record.dask.future.status
        if status in ("error", "cancelled"):  # "lost" is not final: Dask computes it again
            return _why(record.dask.future)
        if status == "finished" and not record.result_worker and record.lasts(now, REPORT_TIMEOUT):
            return "it finished, but its report was lost"
        if status == "pending" and record.places and not any(map(self._table.address, record.places)):
            return f"it could only run on worker {' or '.join(record.places)}, which is gone"
        return ""

    async def _split_bundle(self, attempts: list[AttemptId]) -> None:
        """If one attempt of a bundle takes long, submit the others that have not started as tasks of their own."""
        where = self._table.address(self._attempts.where(attempts))
        if not where:
            return
        waiting = await self._commands.take_back([a for a in attempts if not self._attempts.has_begun(a)], [where])
        tasks = [task._replace(shares=False) for task in self._attempts.taken_out(waiting)]
        if tasks:
            _log.info("submitting %s attempts again, because another one in their bundle is slow", len(tasks))
            await self.submit(tasks, self._read_code)

    async def _bypass_bundle(self, bundle: DaskTask) -> None:
        """Has the attempts that are queued in or behind a waiting bundle submitted again. It may wait for days."""
        await self._split_bundle(self._attempts.in_bundles(bundle.attempts))
        for attempt in bundle.below:
            if attempt in self._attempts.needed and not self._attempts.has_begun(attempt):
                run, node, fence = attempt
                self._put(run, Unbegun(time.time(), node, fence, "an upstream shares its task with a node that waits"))

    def _has_study(self) -> bool:
        runs = {run for run, _, _ in self._attempts.needed}
        return any(is_study(run) or self._versions.is_of_file(run) for run in runs)

    async def _look_at_workers(self) -> None:
        """Ask the scheduler for its workers, and report changes in their states and in the pool's capacity."""
        async with self._look_lock:
            rows = await self._connection.look()
            self.answered = time.monotonic()
            changes = self._table.look(rows, self.answered, self._attempts.nodes_by_worker())
        if changes:
            self._forget_ended_runs()  # a worker that has left may have had the last attempt of such a run
        for change in changes:
            self._put("", WorkerSeen(time.time(), *change))
            if change.state is WorkerState.FAILED:
                await self._connection.end_if_frozen(change.worker)
        if standby_workers := self._table.to_take_over():  # spare workers, which now replace failed ones
            await self._connection.on_workers(lab_worker.take_over, standby_workers)
            self._news.set()  # so that the watcher looks again at once
        self._report_capacity()

    def _report_capacity(self) -> None:
        """Tell the controller the pool's slots, lookahead and capabilities, if any of them has changed."""
        slots = self._table.slots
        # A shared cluster gets attempts even while it has no workers, because an adaptive one starts workers for them.
        min_slots = 1 if self._connection.shared else 0
        lookahead = LOOKAHEAD * max(slots, min_slots)
        offered: Offer = (slots, lookahead, self._table.capabilities)
        if offered != self._offered:
            self._offered = offered
            self._put("", PoolChanged(time.time(), *offered, adapts=self._adapts))


def _requirements(task: Task) -> tuple[frozenset[str], str, str, bool]:
    """The requirements that Dask takes for a whole graph."""
    return task.requires, task.worker, task.leaves, _needs_sandbox(task)


def _needs_sandbox(task: Task) -> bool:
    return task.computation is not None and task.computation.sandbox is not None


def _why(future: Any) -> str:
    """The reason why a future has no result."""
    if future.status != "error":
        return "the scheduler lost it"
    error = internals.error_of(future)
    if error is None or type(error).__name__ == "KilledWorker":
        return "its worker died"
    return f"Dask could not run it: {type(error).__name__}: {error}"
