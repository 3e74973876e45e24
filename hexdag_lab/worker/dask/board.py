"""`Board`: what the scheduler of the lab's own cluster tells its workers without a message, in a shared file.

Reading it costs a node nothing, and it is up to date before a worker gets its next task.
"""

from __future__ import annotations

import mmap
import os
import pickle
from pathlib import Path
from typing import NamedTuple

from ...core.runs.attempt import AttemptId
from ...core.runs.run import Failure
from .start_log import begun, trail_of

_SHARE, _KILLS, _BYTES = 0, 1, 8


class MemoryKill(NamedTuple):
    """A worker that was killed for memory: its address, the keys of its Dask tasks, and what happened."""

    address: str
    keys: frozenset[str]
    text: str

    def failure(self, node: str) -> Failure:
        """Return the error of a node that the worker was running."""
        text = (
            f"node {node!r} ran out of memory: {self.text}; load less data at once, delete large variables in "
            "the notebook, or run fewer nodes side by side with hx.Lab(workers=...)"
        )
        return Failure("MemoryError", text, types=("MemoryError", "Exception", "BaseException"))


class Board:
    """The board of the cluster whose files are in `folder`. Only the scheduler writes."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        with os.fdopen(os.open(folder / "board", os.O_RDWR | os.O_CREAT, 0o600), "r+b") as file:
            file.truncate(_BYTES)
            self._numbers = memoryview(mmap.mmap(file.fileno(), _BYTES)).cast("I")
        self._kills: list[MemoryKill] = []

    def share(self) -> int:
        """Return the threads that a node may use now, as in `ThreadLimits`."""
        return self._numbers[_SHARE]

    def set_share(self, threads: int) -> None:
        self._numbers[_SHARE] = threads

    def add_kill(self, kill: MemoryKill) -> None:
        self._file(self._numbers[_KILLS]).write_bytes(pickle.dumps(kill))
        self._numbers[_KILLS] += 1

    def kills(self) -> list[MemoryKill]:
        """Return the workers that were killed for memory so far."""
        known = self._kills
        if len(known) < (count := self._numbers[_KILLS]):
            self._kills = known + [pickle.loads(self._file(n).read_bytes()) for n in range(len(known), count)]
        return self._kills

    def killed(self, topic: str, attempt: AttemptId, key: object) -> Failure | None:
        """Return the error of an attempt of a lab, if a worker was killed for memory while it ran this Dask task."""
        for kill in self.kills():
            if key in kill.keys and attempt in begun(trail_of(self._folder, topic, kill.address)):
                return kill.failure(attempt[1])
        return None

    def _file(self, number: int) -> Path:
        return self._folder / f"memory-kill-{number}"
