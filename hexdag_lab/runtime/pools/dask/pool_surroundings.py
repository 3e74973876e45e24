"""`PoolSurroundings`: the surroundings of the runs on a Dask pool.

They never pass through Dask. A task has only a name for them. The lab's own single-threaded workers read the file of
that name in the cluster's private folder. Other workers answer a new name with a description of their own surroundings.
"""

from __future__ import annotations

import secrets
import socket
from collections.abc import Iterable
from pathlib import Path

from ....core.runs.surroundings import RunNotice, Surroundings, WorkerSurroundings
from ....worker.surroundings.process import save
from .connection import DaskConnection


class PoolSurroundings:
    """Names the surroundings of each run for its tasks."""

    def __init__(self, connection: DaskConnection) -> None:
        self._connection = connection
        self._wanted: dict[str, Surroundings] = {}
        self._names: dict[str, tuple[Path | None, str]] = {}  # a cluster that is restarted has another folder

    def set(self, run: str, surroundings: Surroundings) -> None:
        """Use these surroundings for a run from now on."""
        if self._wanted.get(run) != surroundings:
            self._wanted[run] = surroundings
            self._names.pop(run, None)

    def name(self, run: str) -> str:
        """Return the name of a run's surroundings; empty if it has none."""
        wanted, folder = self._wanted.get(run), self._connection.private_folder
        if wanted is None:
            return ""
        known = self._names.get(run)
        if known is None or known[0] is not folder:
            name = save(wanted, folder) if folder and wanted.host == socket.gethostname() else secrets.token_hex(4)
            known = self._names[run] = folder, name
        return known[1]

    def differences(self, run: str, found: WorkerSurroundings) -> Iterable[RunNotice]:
        """Compare the surroundings of a worker with those of a run."""
        return self._wanted[run].differences(found) if run in self._wanted else ()
