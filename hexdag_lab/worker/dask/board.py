"""`Board`: what the scheduler of the lab's own cluster tells its workers without a message, in a shared file.

Reading it costs a node nothing, and it is up to date before a worker gets its next task.
"""

from __future__ import annotations

import mmap
import os
import pickle
import re
from io import FileIO
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.runs.attempt import AttemptId
from hexdag_lab.core.runs.run import Failure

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


# -- `Trail`: a log file of the attempts that have started in a worker process.
# The report of a start takes some milliseconds to leave the worker, and is lost if the process dies. The file remains.
# So a lab that can read the folder, as for its own cluster, knows which attempts had started and which were only
# queued.


MAX_BYTES = 1 << 20  #: size at which a new file is started; one older file is kept
SUFFIX = ".begun"


class Trail:
    """The log of one lab in one worker. Each line is a single unbuffered write, so a crash leaves no partial line."""

    def __init__(self, folder: str, topic: str, address: str, worker: str) -> None:
        self._path, self._worker = trail_of(Path(folder), topic, address), worker
        self._size, self._file = 0, self._open()

    def _open(self) -> FileIO:
        return FileIO(self._path, "w")

    def mark(self, attempt: AttemptId) -> None:
        """Log the start of an attempt."""
        run, node, fence = attempt
        self._size += self._file.write(f"{self._worker}\t{run}\t{fence}\t{node}\n".encode())
        if self._size > MAX_BYTES:
            self._file.close()
            self._path.replace(self._path.with_suffix(f"{SUFFIX}-before"))
            self._size, self._file = 0, self._open()


def trail_of(folder: Path, topic: str, address: str) -> Path:
    """The path of the log for a lab (by its topic) and a worker (by its address)."""
    return folder / f"{topic}-{re.sub(r'[^0-9A-Za-z]+', '-', address)}{SUFFIX}"


def begun(path: Path) -> dict[AttemptId, str]:
    """The attempts in a log, each with the worker's name; empty if there is no file."""
    found = {}
    for each in (path.with_suffix(f"{SUFFIX}-before"), path):
        for line in each.read_text("utf-8").splitlines() if each.exists() else []:
            worker, run, fence, node = line.split("\t", 3)
            found[run, node, int(fence)] = worker
    return found
