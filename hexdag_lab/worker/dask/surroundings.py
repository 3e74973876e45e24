"""`AttemptRunner`: runs attempts on a Dask worker. On the lab's own workers they get the surroundings of their run."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache, partial

from distributed import Worker

from ...core.runs.attempt import Task
from ..context import Say
from ..execute import AttemptOutcome, Services
from ..surroundings.attempt import execute_watched
from ..surroundings.process import FILE_PREFIX, WorkerProcess, here, saved
from .lab_worker import LabWorker, is_wanted

_process = cache(WorkerProcess)


class AttemptRunner:
    """One for each lab and worker."""

    def __init__(self, topic: str, worker: Worker, world: Services) -> None:
        self._topic, self._worker, self._world = topic, worker, world
        self._folder = worker.trails if isinstance(worker, LabWorker) else ""  # only the lab's own workers have one
        self._alone = worker.state.nthreads == 1 and bool(self._folder or worker.nanny)
        self._answered: set[tuple[str, str]] = set()

    def execute(
        self, task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], say: Say, surroundings: str
    ) -> AttemptOutcome:
        """Run one attempt. `surroundings` is their name: see `PoolSurroundings`."""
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
        try:
            return execute_watched(task, code, upstream, say, self._world, scope=scope, alone=self._alone)
        finally:
            if process is not None:
                process.leave()

    def _confined(self, task: Task, code: bytes, say: Say, surroundings: str) -> AttemptOutcome:
        from ..sandbox.attempt import execute_confined  # most workers never need it

        around = saved(self._folder, surroundings) if self._folder and surroundings.startswith(FILE_PREFIX) else None
        wanted = partial(is_wanted, self._worker, self._worker.get_current_task())
        return execute_confined(task, code, say, self._world, surroundings=around, wanted=wanted)
