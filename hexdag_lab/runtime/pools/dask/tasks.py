"""Builds Dask tasks for attempts: their keys, payload and code."""

from __future__ import annotations

import pickle
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ....blobs import FileBlobs
from ....core.base.errors import HexdagError
from ....core.runs.attempt import Task
from ....core.runs.value import Kept
from ....ports import ReadCode
from ....worker.dask.tasks import run_bundle, run_task
from ....worker.results.stored import carried
from .connection import DaskConnection
from .pool_surroundings import PoolSurroundings

LARGE_CODE = 16 * 1024  #: bytes; larger code is sent once per worker, not with each task
MOST_CODE = 64  #: pieces of large code that are cached on the cluster


class TaskBuilder:
    """Builds the tasks of one lab, which its topic identifies."""

    def __init__(self, topic: str, connection: DaskConnection, surroundings: PoolSurroundings) -> None:
        self._topic, self._connection, self._surroundings = topic, connection, surroundings
        self._code: dict[str, Any] = {}

    def key(self, group: Sequence[Task]) -> str:
        """A Dask key. Its prefix is stable, because the scheduler estimates durations by prefix."""
        task = group[0]
        label = re.sub(r"\W", "_", task.label.rpartition(".")[2]) or "node"
        return f"{label}{'_bundle' if len(group) > 1 else ''}-{self._topic}_{task.run}_{task.node}_{task.fence}"

    def single(self, task: Task, upstream: list[Any], code: ReadCode) -> tuple[Any, ...]:
        """The task of one attempt; `upstream`: the keys or futures of its inputs in the pool."""
        payload = pickle.dumps((task, self._connection.blobs, self._surroundings.name(task.run)), protocol=5)
        return run_task, self._topic, payload, self._shipped(code(task.code), task.code), *upstream

    def bundle(self, key: str, group: Sequence[Task], code: ReadCode) -> tuple[Any, ...]:
        """The task of a bundle. It contains the code of each function once."""
        kinds = {reference: number for number, reference in enumerate(dict.fromkeys(task.code for task in group))}
        tasks = tuple((task, kinds[task.code], self._surroundings.name(task.run)) for task in group)
        # The key is pickled, because Dask would take a plain one for a dependency.
        payload = pickle.dumps((key, tasks, self._connection.blobs), protocol=5)
        return run_bundle, self._topic, payload, [self._shipped(code(kind), kind) for kind in kinds]

    def _shipped(self, data: bytes, reference: str) -> Any:
        """Small code is part of each task. Large code has a key of its own, which each worker fetches once."""
        if len(data) <= LARGE_CODE:
            return data
        future = self._code.pop(reference, None)
        if future is None:
            key = f"hexdag_code-{self._topic}_{reference.partition('.')[0]}"
            future = self._connection.get({key: (bytes, data)}, None)[key]
        self._code[reference] = future  # now the most recently used
        while len(self._code) > MOST_CODE:
            self._code.pop(next(iter(self._code))).release()
        return future

    def release(self) -> None:
        """Release all cached code on the cluster."""
        while self._code:
            self._code.popitem()[1].release()

    def clear(self) -> None:
        """The cluster is gone, and with it all cached code."""
        self._code.clear()


def with_blobs(tasks: Sequence[Task], url: str | None) -> list[Task]:
    """Put the bytes of their blobs into confined tasks, for workers that cannot reach the blob store at `url`."""

    def inline(kept: Kept | None) -> Kept | None:
        if kept is not None and kept.inline is None and url is not None:
            with suppress(HexdagError, OSError):  # the attempt fails, and names the input
                return carried(kept, FileBlobs(url).get)
        return kept

    def complete(task: Task) -> Task:
        if task.confined is None:
            return task
        confined = task.confined._replace(modules=inline(task.confined.modules), against=inline(task.confined.against))
        inputs = (wanted._replace(kept=inline(wanted.kept)) if wanted.param else wanted for wanted in task.inputs)
        return task._replace(inputs=tuple(inputs), confined=confined)

    return [complete(task) for task in tasks]
