"""`AttemptRunner`: runs attempts on a Dask worker. On the lab's own workers they get the surroundings of their run."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import nullcontext
from functools import cache, partial

from distributed import Worker

from ...core.machine.messages import Failed
from ...core.runs.attempt import Task
from ...pickling.sent_modules import sent_modules
from ...pickling.ship import modules_in
from ..context import Say
from ..execute import NOTHING, AttemptOutcome, Services
from ..surroundings.attempt import execute_watched
from ..surroundings.process import FILE_PREFIX, WorkerProcess, here, saved
from . import internals
from .lab_worker import LabWorker, is_wanted

_process = cache(WorkerProcess)
labs_here: set[str] = set()  #: the topics of the labs in this process, whose nodes can import the user's own files


class AttemptRunner:
    """One for each lab and worker."""

    def __init__(self, topic: str, worker: Worker, world: Services) -> None:
        own = worker if isinstance(worker, LabWorker) else None
        self._topic, self._worker = topic, worker
        world = world._replace(helper=internals.helper_thread)
        self._world = world._replace(threads=own.thread_limits) if own else world
        self._folder = own.trails if own else ""  # only the lab's own workers have one
        self._board, self._during = (own.board, own.during_attempts) if own else (None, nullcontext())
        self._alone = worker.state.nthreads == 1 and bool(self._folder or worker.nanny)
        self._answered: set[tuple[str, str]] = set()

    def execute(
        self, task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], say: Say, surroundings: str
    ) -> AttemptOutcome:
        """Run one attempt. `surroundings` is their name: see `PoolSurroundings`."""
        if self._board is not None and self._board.kills():
            failure = self._board.killed(self._topic, task.id, self._worker.get_current_task())
            if failure is not None:  # Dask repeats the tasks of a dead worker, and this one would be next
                say(Failed(time.time(), task.node, task.fence, 0.0, failure, self._world.worker))
                return NOTHING
        with self._during:
            return self._execute(task, code, upstream, say, surroundings)

    def _execute(
        self, task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], say: Say, surroundings: str
    ) -> AttemptOutcome:
        if task.confined is not None:
            return self._confined(task, code, say, surroundings)
        scope = f"{self._topic}/{task.run}"
        process = _process() if self._alone and self._folder else None
        wanted = saved(self._folder, surroundings) if process and surroundings.startswith(FILE_PREFIX) else None
        if process is not None and (notice := process.enter(wanted, scope)) is not None:
            say(notice)
        if surroundings and wanted is None and (task.run, surroundings) not in self._answered:
            self._answered.add((task.run, surroundings))
            say(here(of_main_thread=False).described())
        has_files = wanted is not None or self._topic in labs_here
        try:
            with nullcontext() if has_files else sent_modules(scope, modules_in(code)):
                return execute_watched(task, code, upstream, say, self._world, scope=scope, alone=self._alone)
        finally:
            if process is not None:
                process.leave(imports_files=bool(modules_in(code)))

    def _confined(self, task: Task, code: bytes, say: Say, surroundings: str) -> AttemptOutcome:
        from ..sandbox.attempt import execute_confined  # most workers never need it

        around = saved(self._folder, surroundings) if self._folder and surroundings.startswith(FILE_PREFIX) else None
        wanted = partial(is_wanted, self._worker, self._worker.get_current_task())
        return execute_confined(task, code, say, self._world, surroundings=around, wanted=wanted)
