"""`AttemptRunner`: runs attempts on a Dask worker. On the lab's own workers they get the surroundings of their run."""

from __future__ import annotations

import threading
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from functools import cache, partial

from distributed import Reschedule, Worker
from distributed.core import Status
from distributed.utils import sync

from hexdag_lab.core.machine.messages import Failed, SlotKept
from hexdag_lab.core.runs.attempt import AttemptId, Task
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.pickling import module_files
from hexdag_lab.pickling.sent_modules import sent_modules
from hexdag_lab.pickling.ship import is_async_code, modules_in
from hexdag_lab.worker.context import SendMessage
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome, WorkerServices
from hexdag_lab.worker.process.slots import POLL_INTERVAL, SlotClaim, function_of
from hexdag_lab.worker.process.withdrawal import Withdrawal
from hexdag_lab.worker.steps.dry_guards import only_runs_nodes
from hexdag_lab.worker.surroundings import applied as applied_settings
from hexdag_lab.worker.surroundings.attempt import execute_watched
from hexdag_lab.worker.surroundings.process import FILE_PREFIX, WorkerProcess, here, saved

from . import internals
from .lab_worker import LabWorker, actions_of, is_wanted, slots_of
from .lending import Lending, run_mark
from .resources import counted

ASK_INTERVAL = 1.0  #: seconds between two questions whether another worker has become free

_process = cache(WorkerProcess)
_lingering: dict[SlotClaim, Surroundings | None] = {}  # withdrawn attempts that still run, and what they were given
labs_here: set[str] = set()  #: the topics of the labs in this process, whose nodes can import the user's own files


class AttemptRunner:
    """One for each lab and worker."""

    def __init__(self, topic: str, worker: Worker, world: WorkerServices) -> None:
        internals.draw_from_own_generator()
        own = worker if isinstance(worker, LabWorker) else None
        self._topic, self._worker = topic, worker
        self._actions = actions_of(worker)
        world = world._replace(helper=internals.helper_thread, has_peers=True, actions=self._actions)
        world = world._replace(is_paused=lambda: worker.status is not Status.running)
        self._world = world._replace(threads=own.thread_limits) if own else world
        self._folder = own.trails if own else ""  # only the lab's own workers have one
        self._board, self._during = (own.board, own.during_attempts) if own else (None, nullcontext())
        self._alone = worker.state.nthreads == 1 and bool(self._folder or worker.nanny)
        self._answered: set[tuple[str, str]] = set()
        self._slots = slots_of(worker)
        self.lending = Lending(topic, worker)
        self._attempts: dict[AttemptId, tuple[str, Withdrawal]] = {}  # those that have a thread, with their task's key
        self._running: set[SlotClaim] = set()  # those that have the surroundings of this process
        self._imports_files = False  # whether one of them does
        self._asked_at = 0.0
        self._lock = threading.Lock()
        self._applying = threading.Lock()  # a second one, because settings may import a library for seconds

    @contextmanager
    def seated(
        self, task: Task, code: bytes, surroundings: str, send: SendMessage, *, is_bundled: bool
    ) -> Iterator[WorkerServices | None]:
        """Wait until this worker has room for an attempt, and keep that while the context lasts.

        Yields the services for the attempt; None if it has been withdrawn meanwhile. Raises `Reschedule`."""
        key = str(self._worker.get_current_task())
        is_async = task.confined is None and is_async_code(code)
        lend = partial(self.lending.offer, key, task.run)
        seat = SlotClaim(function_of(task), is_async, (self._topic, task.run, surroundings), self._slots, lend)
        seat.leave_pool = partial(self._leave_pool, key)
        seat.has_left_pool = is_bundled and internals.has_seceded(self._worker, key)
        seat.scarce = counted(task.requires, self._worker.state.total_resources)
        withdrawal = Withdrawal(task, partial(self._free_slot, seat, key, surroundings))
        self._attempts[task.id] = key, withdrawal

        def stops_waiting() -> bool:
            if withdrawal.is_requested:
                return True
            if seat.has_left_pool and time.monotonic() - self._asked_at < ASK_INTERVAL:  # hundreds may wait for days
                return False
            if not is_bundled:
                self.prefer_free_worker(task, surroundings)
            self._asked_at = time.monotonic()
            return self._runs_beside(task, seat)

        def explain(why: str) -> None:
            if task.is_in_run:
                send(SlotKept(time.time(), task.node, task.fence, why))

        try:
            if not is_wanted(self._worker, key):
                withdrawal.request()
            self._slots.take(seat, stops_waiting, explain)
            while self._would_disturb(task, surroundings) and not withdrawal.is_requested:
                time.sleep(POLL_INTERVAL)
            yield None if withdrawal.is_requested else self._world._replace(seat=seat, withdrawal=withdrawal)
        finally:
            withdrawal.end()
            self._attempts.pop(task.id, None)
            self._actions.forget(task.id)
            _lingering.pop(seat, None)
            self._slots.free(seat)
            self.lending.end(key)

    def prefer_free_worker(self, task: Task, surroundings: str) -> None:
        """Raises `Reschedule` if this worker only seems free to Dask, as its attempts wait, and another really is."""
        if not self._slots.only_seems_free((self._topic, task.run, surroundings)):
            return
        key = str(self._worker.get_current_task())
        if internals.pass_to_free_worker(self._worker, key, run_mark(self._topic, task.run)):
            raise Reschedule

    def _leave_pool(self, key: str) -> None:
        self.lending.lend_to_any(key)
        self._worker.loop.add_callback(self.free_capabilities)

    def free_capabilities(self) -> None:
        """On the worker's loop: give up an attempt that waits with a capability which the next task needs."""
        for name in internals.lacking_resources(self._worker):
            for seat, waiter in self._slots.waiters().items():
                if name in seat.scarce and waiter.give_up(f'another node needs its "{name}"'):
                    break

    def withdraw(self, attempts: Collection[AttemptId] = (), key: object = None) -> None:
        """Stop some attempts if they run here, and that of the task with this key."""
        for attempt, (own_key, withdrawal) in list(self._attempts.items()):
            if attempt in attempts or own_key == key:
                withdrawal.request()

    def _free_slot(self, seat: SlotClaim, key: str, surroundings: str) -> None:
        """Let other attempts start, although a withdrawn one has not ended."""
        _lingering[seat] = self._wanted(surroundings)
        self._leave(seat)
        self._slots.free(seat)
        self.lending.lend_to_any(key)

    def _would_disturb(self, task: Task, surroundings: str) -> bool:
        """Whether an attempt would change the directory or the variables of a withdrawn one, which may yet clean up."""
        if not _lingering or task.confined is not None:
            return False
        return any(other != self._wanted(surroundings) for other in list(_lingering.values()))

    def _wanted(self, surroundings: str) -> Surroundings | None:
        """The surroundings that this process takes for an attempt; None if it keeps its own."""
        if self._alone and self._folder and surroundings.startswith(FILE_PREFIX):
            return saved(self._folder, surroundings)
        return None

    def _held_modules(self, surroundings: str) -> bytes | None:
        if self._folder and surroundings.startswith(FILE_PREFIX):
            return saved(self._folder, surroundings).modules
        return None

    def _runs_beside(self, task: Task, seat: SlotClaim) -> bool:
        """Whether an attempt starts although async ones hold the slot. Dask cannot move it any more, and it must not
        wait for them while another worker is idle. But it cannot have other surroundings than theirs."""
        if seat.may_share:
            return False
        if self._alone and task.confined is None and not self._slots.is_shared_by(seat.run):
            return False
        try:
            return not all(sync(self._worker.loop, self._worker.scheduler.processing).values())
        except OSError:  # without a scheduler, nobody waits for the attempt
            return False

    def execute(
        self,
        task: Task,
        code: bytes,
        upstream: Mapping[str, AttemptOutcome],
        send: SendMessage,
        surroundings: str,
        world: WorkerServices,
    ) -> AttemptOutcome:
        """Run one attempt. `surroundings` is their name: see `PoolSurroundings`."""
        if self._board is not None and self._board.kills():
            failure = self._board.killed(self._topic, task.id, self._worker.get_current_task())
            if failure is not None:  # Dask repeats the tasks of a dead worker, and this one would be next
                send(Failed(time.time(), task.node, task.fence, 0.0, failure, self._world.worker))
                return NOTHING
        with self._during:
            return self._execute(task, code, upstream, send, surroundings, world)

    def _execute(
        self,
        task: Task,
        code: bytes,
        upstream: Mapping[str, AttemptOutcome],
        send: SendMessage,
        surroundings: str,
        world: WorkerServices,
    ) -> AttemptOutcome:
        """Gives this process the run's folder, settings and modules, and runs the attempt; or uses a sandbox."""
        if task.confined is not None:
            return self._confined(task, code, send, surroundings)
        seat = world.seat
        assert seat is not None
        if not labs_here:
            only_runs_nodes.set()
        scope = f"{self._topic}/{task.run}"
        files = modules_in(code)
        wanted = self._wanted(surroundings)
        if self._folder and surroundings.startswith(FILE_PREFIX):  # also on a worker with several threads
            world = world._replace(engine_sockets=saved(self._folder, surroundings).engine_sockets)
        held = self._held_modules(surroundings)
        if held is not None:  # code that two versions have in common must not share what it has imported
            scope = f"{scope}/{surroundings}"
            files = held
        with self._lock:
            joins = bool(self._running)
            if self._alone and self._folder and not joins and (notice := _process().enter(wanted, scope)) is not None:
                send(notice)
            self._running.add(seat)
            self._imports_files = bool(files) or (joins and self._imports_files)
        try:
            if wanted is not None:
                with self._applying:
                    _process().assigned.apply(files, send)
                send = _process().assigned.undone.warning_first(task, send)
            if surroundings and wanted is None and (task.run, surroundings) not in self._answered:
                self._answered.add((task.run, surroundings))
                send(here(of_main_thread=False).described(module_files.loads(files)))
            for notice in wanted.not_copied() if wanted else ():
                send(notice)
            has_files = wanted is not None or self._topic in labs_here
            with (
                nullcontext()
                if has_files
                else sent_modules(scope, files, partial(applied_settings.prepare_sent, None), is_whole=bool(held))
            ):
                return execute_watched(
                    task, code, upstream, send, world, scope=scope, alone=self._alone, joins=joins, wanted=wanted
                )
        finally:
            self._leave(seat)

    def _leave(self, seat: SlotClaim) -> None:
        with self._lock:
            is_last = self._running == {seat}
            self._running.discard(seat)
            if self._alone and self._folder and is_last:
                _process().leave(imports_files=self._imports_files)

    def _confined(self, task: Task, code: bytes, send: SendMessage, surroundings: str) -> AttemptOutcome:
        from hexdag_lab.worker.sandbox.attempt import execute_confined  # most workers never need it

        around = saved(self._folder, surroundings) if self._folder and surroundings.startswith(FILE_PREFIX) else None
        wanted = partial(is_wanted, self._worker, self._worker.get_current_task())
        return execute_confined(task, code, send, self._world, surroundings=around, wanted=wanted)
