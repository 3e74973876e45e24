"""The warm parent: a process that has imported the libraries, so that each process of the cells is only a fork.

There is one for each kernel or command, and it ends with that. `fork_server` is its program.
This module must stay quick to import, because a command starts the warm parent before its own imports.
"""

from __future__ import annotations

import atexit
import json
import os
import resource
import signal
import socket
import subprocess
import sys
import threading
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import IO

from hexdag_lab.support.new_interpreter import command, is_installation

from .preloading import SET_BY_LIBRARIES, Imports, modules_in

COLD_START = "HEXDAG_COLD_START"  #: the variable that makes each process a new interpreter
PROGRAM = "hexdag_lab.judge.plain_files.running.confinement.fork_server"
PRELOAD = "hexdag_lab.judge.plain_files.preloaded"
EXITED = b"exit "  #: begins the line with a fork's exit code, which follows the line with its id
MAX_REQUEST_BYTES = 2**16
STOP_SECONDS = 1.0
#: Libraries may read these at their import, so the warm parent has them too. Without a screen, Qt aborts the process.
HEADLESS = {"MPLBACKEND": "agg", "PLOTLY_RENDERER": "json", "QT_QPA_PLATFORM": "offscreen"}
#: These change while the owner runs, and call for no new warm parent.
_IRRELEVANT_VARIABLES = (*SET_BY_LIBRARIES, "PYTEST_CURRENT_TEST")
_LIMITS = (resource.RLIMIT_AS, resource.RLIMIT_CPU, resource.RLIMIT_FSIZE, resource.RLIMIT_NOFILE)


class Fork:
    """A fork of the warm parent, with as much of `subprocess.Popen` as `cell_process` uses."""

    def __init__(self, pid: int, stdin: IO[bytes], stdout: IO[bytes], reports: IO[bytes]) -> None:
        self.pid = pid
        self.stdin = stdin
        self.stdout = stdout
        self._reports = reports
        self._returncode: int | None = None
        self._waiting = threading.Lock()  # as in `Popen`, several threads may wait

    def wait(self) -> int:
        """Wait for its end, and return its exit code."""
        with self._waiting:
            if self._returncode is None:
                line = b""
                with suppress(ConnectionError):
                    line = self._reports.readline()
                self._returncode = int(line.removeprefix(EXITED) or -signal.SIGKILL)
                self._reports.close()
            return self._returncode

    def kill(self) -> None:
        """End it, unless it is known to have ended."""
        if self._returncode is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)


class WarmParent:
    """One such process. It serves while the owner's `surroundings` are as at its start."""

    def __init__(self, surroundings: object) -> None:
        self.surroundings = surroundings
        self._has_forked = False
        self._requests, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self.process = subprocess.Popen(
                command(PROGRAM, "main", str(os.getpid()), PRELOAD),
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env={**_absolute_environment(), **HEADLESS},
                cwd=os.sep,  # so that no library reads a file of the project
                start_new_session=True,  # Ctrl-C is for the owner
            )

    @property
    def is_lost(self) -> bool:
        """Whether it has worked, and then ended. One that has never worked would fail again."""
        return self._has_forked and self.process.poll() is not None

    def fork(self, imports: Imports, environment: dict[str, str], log: IO[bytes]) -> Fork | None:
        """Return a new process, as soon as the libraries are imported; None if it declines, or has ended."""
        own_modules = modules_in([imports.folder, *_own_path()])
        request = json.dumps([imports.libraries, sorted(own_modules)]).encode()
        if len(request) > MAX_REQUEST_BYTES:
            return None
        with ExitStack() as unless_started, suppress(OSError):
            control, their_control = socket.socketpair()
            their_input, our_input = os.pipe()
            our_output, their_output = os.pipe()
            stdin = unless_started.enter_context(os.fdopen(our_input, "wb"))
            stdout = unless_started.enter_context(os.fdopen(our_output, "rb"))
            reports = unless_started.enter_context(control.makefile("rb"))
            with control:
                theirs = [their_control.detach(), their_input, their_output]
                try:
                    socket.send_fds(self._requests, [request], [*theirs, log.fileno()])
                finally:
                    for descriptor in theirs:
                        os.close(descriptor)
                pid = reports.readline().strip()
                if not pid.isdigit():
                    return None
                control.sendall(json.dumps([str(Path.cwd()), environment]).encode() + b"\n")
            self._has_forked = True
            unless_started.pop_all()
            return Fork(int(pid), stdin, stdout, reports)
        return None

    def stop(self) -> None:
        """End it. Its forks go on."""
        self.process.terminate()
        with suppress(OSError):
            self._requests.shutdown(socket.SHUT_RDWR)
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(STOP_SECONDS)
        self.process.kill()
        self.process.wait()
        self._requests.close()


_parents: dict[int, WarmParent] = {}  # by owner, because a fork of the owner needs its own
_locks: dict[int, threading.Lock] = {}


def warm_parent() -> WarmParent | None:
    """Return the warm parent of this process, which starts now if there is none that fits; None if none may be used."""
    if not _may_fork():
        return None
    owner = os.getpid()
    with _locks.setdefault(owner, threading.Lock()):
        surroundings = _surroundings()
        parent = _parents.get(owner)
        if parent is None or parent.is_lost or parent.surroundings != surroundings:
            stop_warm_parent()
            with suppress(OSError):  # a cold start then tells what the machine lacks
                _parents[owner] = WarmParent(surroundings)
        return _parents.get(owner)


@atexit.register
def stop_warm_parent() -> None:
    """End the warm parent of this process, if it has one."""
    if (parent := _parents.pop(os.getpid(), None)) is not None:
        parent.stop()


def _may_fork() -> bool:
    is_supported = sys.platform == "linux"  # on macOS, a fork after these imports may crash
    if not is_supported or os.environ.get(COLD_START):
        return False
    return modules_in(_own_path()).isdisjoint({"sitecustomize", "usercustomize"})  # the user's code, for each start


def _own_path() -> list[str]:
    """Return the folders in PYTHONPATH that have projects, and not installed packages."""
    return [entry for entry in _python_path() if not is_installation(entry)]


def _python_path() -> list[str]:
    text = os.environ.get("PYTHONPATH")
    return [os.path.realpath(entry) for entry in text.split(os.pathsep)] if text else []


def _absolute_environment() -> dict[str, str]:
    environment = dict(os.environ)
    if path := _python_path():
        environment["PYTHONPATH"] = os.pathsep.join(path)
    return environment


def _surroundings() -> object:
    """Return what a new interpreter would inherit or find now, and a fork would have from an earlier time."""
    variables = _absolute_environment()
    for name in _IRRELEVANT_VARIABLES:
        variables.pop(name, None)
    installations = [entry for entry in (*sys.path, *_python_path()) if is_installation(entry)]
    packages = {folder: _packages_in(folder) for folder in installations}
    limits = [resource.getrlimit(limit) for limit in _LIMITS]
    status = Path("/proc/self/status").read_bytes().splitlines() if Path("/proc/self/status").exists() else []
    rights = [line for line in status if line.startswith((b"Umask", b"Uid", b"Gid", b"Cpus_allowed:"))]
    return variables, packages, limits, rights


def _packages_in(folder: str) -> dict[str, int]:
    """Return the time of each installed package's record in a folder. Even a reinstallation changes it."""
    with suppress(OSError), os.scandir(folder) as entries:
        records = (entry for entry in entries if entry.name.endswith(("-info", ".pth")))
        return {entry.name: entry.stat().st_mtime_ns for entry in records}
    return {}
