"""Starts and ends the processes of the lab's own cluster, together with their child processes.

A Dask process needs about a second to start, mostly for imports. So one process does the imports, and forks all others,
which makes each start a hundred times faster. Forking after these imports is only known to work on Linux; on other
systems each process is a new interpreter. `process_main` is the program that they run.

So all workers start with the environment variables of the cluster's start. The standard input of a node is empty.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from hexdag_lab.runtime.temporary_folders import owned
from hexdag_lab.worker.process.system_memory import group_members

FORKS = sys.platform == "linux"
GRACE = 1.0  #: seconds for the children of a killed process to clean up


class Child(NamedTuple):
    """A process that leads its own process group, and its start time on the monotonic clock."""

    pid: int
    began: float

    @property
    def alive(self) -> bool:
        """Whether the process runs. A zombie does not count, although its id still exists."""
        return self._status not in ("", psutil.STATUS_ZOMBIE, psutil.STATUS_DEAD)

    @property
    def stopped(self) -> bool:
        """Whether the process is suspended, for example by SIGSTOP."""
        return self._status == psutil.STATUS_STOPPED

    @property
    def _status(self) -> str:
        with suppress(psutil.Error):
            return str(psutil.Process(self.pid).status())
        return ""

    def kill(self) -> None:
        """Kill the process and its children."""
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, signal.SIGKILL)

    def end(self) -> None:
        """Kill the process, and ask its children to end. The resource trackers of joblib and `multiprocessing` then
        free the shared memory of the others, which would otherwise stay until a reboot."""
        with suppress(ProcessLookupError, PermissionError):
            os.kill(self.pid, signal.SIGKILL)
            os.killpg(self.pid, signal.SIGTERM)

    def kill_rest(self) -> None:
        """Kill the children that are left after `GRACE`. Call it when the process is reaped."""
        give_up = time.monotonic() + GRACE
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, 0)  # raises if none is left
            rest = [Child(pid, 0.0) for pid in group_members(self.pid)]
            while any(child.alive for child in rest) and time.monotonic() < give_up:
                time.sleep(0.005)
            self.kill()


class Processes:
    """The processes of one cluster, whose files are in `directory`. Only one thread at a time may start or reap
    them. The forking process imports the modules in `preload`."""

    def __init__(self, directory: Path, preload: Sequence[str] = ()) -> None:
        self.directory, self._forks = directory, FORKS
        self._preload = preload
        self._server: subprocess.Popen[bytes] | None = None
        self._interpreters: dict[int, subprocess.Popen[bytes]] = {}
        self._closing = threading.Lock()
        self._closed = False

    def prepare(self) -> None:
        """Start the forking process, so that it does its imports while the caller does others."""
        if self._forks:
            self._forking()

    def begin(self, role: str, options: dict[str, Any]) -> Child:
        """Start a "scheduler" or a "worker". Raises `OSError` if that fails."""
        line = json.dumps({"role": role, "path": import_paths(), **options})
        if self._forks:
            return Child(self._ask(line), time.monotonic())
        process = self._interpreter("once", f"dask-{role}")
        self._interpreters[process.pid] = process
        _write(process, line)
        return Child(process.pid, time.monotonic())

    def reap(self, child: Child) -> None:
        """Kill a process and reap it. No process has state that needs a clean shutdown."""
        child.end()
        if self._forks:
            with suppress(OSError):  # the forking process is gone, and its children with it
                self._ask(str(child.pid))
        elif (process := self._interpreters.pop(child.pid, None)) is not None:
            _end(process)
        child.kill_rest()

    def close(self) -> None:
        """Start no more processes. May be called from any thread, even while `begin` waits. Reap all children
        before."""
        with self._closing:
            self._closed = True
            if self._server is not None:
                _end(self._server)

    def _ask(self, line: str) -> int:
        """Send a line to the forking process, and return the process id that it answers with."""
        server = self._forking()
        with suppress(BrokenPipeError):
            _write(server, line)
        assert server.stdout is not None
        if not (said := server.stdout.readline()):
            raise OSError("the process that starts the scheduler and the workers has exited")
        return int(said)

    def _forking(self) -> subprocess.Popen[bytes]:
        with self._closing:
            if self._closed:
                raise OSError("the cluster is being stopped")
            user = "notebook" if "ipykernel" in sys.modules else "script"
            self._server = self._server or self._interpreter("fork", user, *self._preload)
            return self._server

    def _interpreter(self, *mode: str) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "hexdag_lab.runtime.pools.local.process_main", str(self.directory), *mode]
        with (self.directory / "begin.log").open("ab") as log:
            return subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE if self._forks else log, stderr=log,
                env=child_environment(), start_new_session=True,
            )  # fmt: skip


def cluster_folder() -> Path:
    """Make a folder for the files of a cluster. Raises `OSError`."""
    return owned(tempfile.mkdtemp(prefix="hexdag-cluster-"))


def _write(process: subprocess.Popen[bytes], line: str) -> None:
    assert process.stdin is not None
    process.stdin.write(line.encode() + b"\n")
    process.stdin.flush()


def _end(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()
    for pipe in (process.stdin, process.stdout):
        if pipe is not None:
            with suppress(OSError):  # unwritten data is no longer needed
                pipe.close()


def import_paths() -> list[str]:
    """The import paths of this process in a form that works for others."""
    return [path or str(Path.cwd()) for path in sys.path]


def child_environment() -> dict[str, str]:
    """The environment for a child process that can import the same modules as this one."""
    return {**os.environ, "PYTHONPATH": os.pathsep.join(import_paths())}
