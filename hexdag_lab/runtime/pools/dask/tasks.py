"""Builds Dask tasks for attempts: their keys, payload, code and surroundings, and which attempts share one.

A *bundle* is one Dask task that runs several short attempts. A run's *surroundings* are the directory, variables and
settings that its workers take over from the user.
"""

from __future__ import annotations

import pickle
import re
import secrets
import socket
from collections import OrderedDict
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.bundle import KindMeasure, bundled
from hexdag_lab.core.runs.pinned import key_for
from hexdag_lab.core.runs.surroundings import RunNotice, Surroundings, WorkerSurroundings
from hexdag_lab.pickling.ship import is_async_code
from hexdag_lab.ports import ReadCode
from hexdag_lab.worker.dask.lending import ASYNC, run_mark
from hexdag_lab.worker.dask.tasks import run_bundle, run_task
from hexdag_lab.worker.surroundings.process import save

from .connection import DaskConnection

LARGE_CODE = 16 * 1024  #: bytes; larger code is sent once per worker, not with each task
MOST_CODE = 64  #: pieces of large code that are cached on the cluster


class TaskBuilder:
    """Builds the tasks of one lab, which its topic identifies."""

    def __init__(self, topic: str, connection: DaskConnection, surroundings: PoolSurroundings) -> None:
        self._topic, self._connection, self._surroundings = topic, connection, surroundings
        self._code: dict[str, Any] = {}  # futures of large code, by its reference; the least recently used first

    def key(self, group: Sequence[Task], code: ReadCode) -> str:
        """Return the Dask key of one attempt or a bundle, as "fit-TOPIC_RUN_NODE_FENCE" for the function `fit`.

        The key starts with the function's name, because the scheduler estimates durations by a key's prefix.
        """
        task = group[0]
        function_name = task.label.rpartition(".")[2]
        prefix = re.sub(r"\W", "_", function_name) or "node"
        if len(group) > 1:
            prefix += "_bundle"
        elif task.confined is None and is_async_code(code(task.code)):  # async code that is not in a sandbox
            prefix += ASYNC  # tells the worker that this task can share a slot with others
        return f"{prefix}{run_mark(self._topic, task.run)}{task.node}_{task.fence}"

    def single(self, task: Task, upstream: list[Any], code: ReadCode) -> tuple[Any, ...]:
        """The task of one attempt; `upstream`: the keys or futures of its inputs in the pool."""
        payload = pickle.dumps((task, self._connection.blobs, self._surroundings.name(task)), protocol=5)
        return run_task, self._topic, payload, self._code_argument(code(task.code), task.code), *upstream

    def bundle(self, key: str, group: Sequence[Task], code: ReadCode) -> tuple[Any, ...]:
        """The task of a bundle. It contains the code of each function once."""
        kinds = {reference: number for number, reference in enumerate(dict.fromkeys(task.code for task in group))}
        tasks = tuple((task, kinds[task.code], self._surroundings.name(task)) for task in group)
        # The key is pickled, because Dask would take a plain one for a dependency.
        payload = pickle.dumps((key, tasks, self._connection.blobs), protocol=5)
        return run_bundle, self._topic, payload, [self._code_argument(code(kind), kind) for kind in kinds]

    def _code_argument(self, data: bytes, reference: str) -> Any:
        """Return code as a task's argument: the bytes if it is small, or a future that each worker fetches once."""
        if len(data) <= LARGE_CODE:
            return data
        future = self._code.pop(reference, None)
        if future is None:
            digest = reference.partition(".")[0]  # a reference is "DIGEST.SIGNATURE"
            key = f"hexdag_code-{self._topic}_{digest}"
            graph = {key: (bytes, data)}  # one task, which just returns the code
            future = self._connection.get(graph, resources=None)[key]
        self._code[reference] = future  # now the most recently used
        while len(self._code) > MOST_CODE:
            oldest_reference = next(iter(self._code))
            self._code.pop(oldest_reference).release()
        return future

    def release(self) -> None:
        """Release all cached code on the cluster."""
        while self._code:
            self._code.popitem()[1].release()

    def clear(self) -> None:
        """Forgets the cached code, after the cluster is gone."""
        self._code.clear()


# -- `Bundler` decides which short attempts share a Dask task.

MOST_KINDS = 4096  #: functions whose durations are remembered
SMALL_INPUT = 16 * 1024  #: bytes; nodes with larger inputs are not bundled


class Bundler:
    """Bundles short attempts, based on how long earlier attempts with the same code took. With `grouping=False`, each
    attempt is a task of its own."""

    def __init__(self, grouping: bool = True) -> None:
        self._grouping = grouping
        self._known: OrderedDict[str, KindMeasure] = OrderedDict()

    def group(self, tasks: Sequence[Task], slots: int) -> list[tuple[Task, ...]]:
        """Return the tasks in groups that each become one Dask task: first the bundles, and then the single tasks.

        A single task may depend on a bundle. A bundle only has tasks that can start at once.
        """
        if not self._grouping:
            return [(task,) for task in tasks]
        candidates = [task for task in tasks if _may_be_bundled(task)]
        groups = bundled(candidates, lambda task: self._known.get(task.code), slots)  # by their earlier durations
        bundles = [group for group in groups if len(group) > 1]
        bundled_ids = {task.id for bundle in bundles for task in bundle}
        single_tasks = [(task,) for task in tasks if task.id not in bundled_ids]
        return [*bundles, *single_tasks]

    def all_short(self, tasks: Iterable[Task]) -> bool:
        """Whether all tasks are short, and need no input from the pool and no particular worker."""
        return all(_may_be_bundled(task) and self._known.get(task.code, KindMeasure()).short for task in tasks)

    def measured(self, kind: str, seconds: float, size: int) -> None:
        """Record how many seconds an attempt with some code took, and the bytes of its result."""
        self._known[kind] = self._known.get(kind, KindMeasure()).and_also(seconds, size)
        self._known.move_to_end(kind)
        while len(self._known) > MOST_KINDS:
            self._known.popitem(last=False)


def _may_be_bundled(task: Task) -> bool:
    """Whether a task may be bundled, can start immediately, and has small inputs."""
    if not task.shares or any(wanted.from_pool for wanted in task.inputs):
        return False
    return sum(len(w.kept.inline or b"") for w in task.inputs if w.kept is not None) <= SMALL_INPUT


# -- `PoolSurroundings`: the surroundings of the runs on a Dask pool.
# They never pass through Dask. A task has only a name for them. The lab's own single-threaded workers read the file of
# that name in the cluster's private folder. Other workers answer a new name with a description of their own
# surroundings.


class PoolSurroundings:
    """Names the surroundings of each run for its tasks."""

    def __init__(self, connection: DaskConnection) -> None:
        self._connection = connection
        self._wanted: dict[str, Surroundings] = {}
        self._names: dict[str, tuple[Path | None, str]] = {}  # with the folder for which each name was made

    def set(self, run: str, surroundings: Surroundings) -> None:
        """Use these surroundings for a run from now on."""
        if self._wanted.get(run) != surroundings:
            self._wanted[run] = surroundings
            self._names.pop(run, None)

    def name(self, task: Task) -> str:
        """Return the name that a task carries in place of its surroundings, or "" if none were set for its run.

        The name is made on first use. If the lab's own cluster runs one attempt per worker, and the surroundings are
        from this machine, it is the name of a file from which the workers read them. Otherwise it is random.
        """
        key = key_for(task, self._wanted)  # the run, or the version of a queue that has surroundings of its own
        surroundings = self._wanted.get(key)
        if surroundings is None:
            return ""
        folder = self._connection.private_folder
        if key in self._names:
            earlier_folder, name = self._names[key]
            if earlier_folder is folder:  # a cluster that was restarted has another folder, without the file
                return name
        if folder and surroundings.host == socket.gethostname():
            name = save(surroundings, folder)
        else:
            name = secrets.token_hex(4)  # a new name makes a worker report its own surroundings, for comparison
        self._names[key] = folder, name
        return name

    def differences(self, run: str, found: WorkerSurroundings) -> Iterable[RunNotice]:
        """Compare the surroundings of a worker with those of a run."""
        return self._wanted[run].differences(found) if run in self._wanted else ()
