"""Cuts a later run of the cells off from the owner's files and the network, as the sandbox of an experiment does."""

from __future__ import annotations

import errno
import os
import socket
import sys
import tempfile
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.runs.sandbox import Denial, Sandbox
from hexdag_lab.worker.sandbox import landlock, libraries, private_folders
from hexdag_lab.worker.sandbox.access import EditableFinder, ReadablePaths, absolute, path_rules
from hexdag_lab.worker.sandbox.confine import confine
from hexdag_lab.worker.sandbox.denials import Restrictions, requests_in
from hexdag_lab.worker.sandbox.observer import RequestLog, RequestObserver
from hexdag_lab.worker.sandbox.stand_in import StandInFolder

from .private_files import private_files
from .write_guard import restrict_writes

#: Without these, a tracker writes into the working directory.
_TRACKER_VARIABLES = {"MLFLOW_TRACKING_URI": "", "MLFLOW_DISABLE_TELEMETRY": "true", "WANDB_MODE": "disabled"}


class Isolation(NamedTuple):
    """What a process does not get, and the log of what it has asked for. Without a sandbox it has neither."""

    restrictions: Restrictions | None = None
    log: Path | None = None

    def forget_requests(self) -> None:
        """Begin the log of the next statement."""
        if self.log is not None:
            os.truncate(self.log, 0)

    def denials(self, error: str) -> tuple[Denial, ...]:
        """Return what was denied to a statement that has failed with this text."""
        if self.restrictions is None or self.log is None:
            return ()
        return self.restrictions.denials(requests_in(self.log.read_bytes()), error)


def isolate(sandbox: Sandbox | None, directory: str, code: str, can_confine: bool, scratch: Path) -> Isolation:
    """For good, let this process write only below `scratch`, and give it only what a `sandbox` allows.

    Args:
        sandbox: What it may read and reach; None for everything.
        directory: The working directory of the cells.
        code: Their text. The folders that it names exist in the stand-in.
        can_confine: Whether the kernel can enforce this. Then the process must have one thread.
        scratch: A folder of its own.
    """
    if sandbox is None:
        os.chdir(directory if Path(directory).is_dir() else scratch)
        restrict_writes([str(scratch)])
        return Isolation()
    readable = ReadablePaths.of(sandbox.read, directory)
    home = str(Path.home())
    stand_in = StandInFolder(str(scratch / "root"), readable)
    stand_in.lay_out(directory, home, code.encode(errors="replace"))
    stand_in.copy_newest(directory)
    os.chdir(stand_in.twin(directory))
    os.environ.update(HOME=stand_in.twin(home), MPLCONFIGDIR=tempfile.gettempdir())
    log = RequestLog(str(scratch / "requests"))
    writable: tuple[str, ...] = (str(scratch), tempfile.gettempdir())
    if can_confine:
        writable += _confine(sandbox, readable, writable)
    else:
        restrict_writes(writable)
    if not sandbox.network:
        os.environ.update(_TRACKER_VARIABLES)
    RequestObserver(log, stand_in, readable, writable, {}).install(network=sandbox.network)
    if not sandbox.network and not can_confine:
        sys.addaudithook(_deny_network)  # after the observer, which notes the request
    use_stand_in(stand_in.root, sandbox, directory)
    return Isolation(Restrictions(sandbox, directory, readable, (), ()), scratch / "requests")


def seen_from(directory: str, sandbox: Sandbox | None) -> Sandbox | None:
    """Return a sandbox for cells that run in `directory`. The owner has named its paths from another directory."""
    here = str(Path.cwd())
    if sandbox is None or directory == here:
        return sandbox
    return replace(sandbox, read=tuple(absolute(path, here) for path in sandbox.read))


def use_stand_in(root: str, sandbox: Sandbox, directory: str) -> None:
    """Let the cells write real files in the stand-in that this process works in."""
    os.environ["GIT_CONFIG_NOSYSTEM"] = "1"  # git gives up if it may not read /etc/gitconfig
    private_files().use_stand_in(root, tuple(absolute(path, directory) for path in sandbox.read))


def _confine(sandbox: Sandbox, readable: ReadablePaths, writable: tuple[str, ...]) -> tuple[str, ...]:
    """Return the folder of shared memory, if the process has one."""
    shared = private_folders.provide_shared_memory(sandbox, [*writable, *readable.allowed, *readable.installed])
    rules = (landlock.PathRule(path, landlock.WRITE) for path in (*writable, *shared))
    sys.meta_path.append(EditableFinder(readable.editable))
    abi = landlock.version()
    confine(chain(rules, path_rules(sandbox, readable)), network=sandbox.network, gpu=sandbox.gpu, abi=abi)
    libraries.adapt(has_shared_memory=bool(shared), can_move=abi >= landlock.MOVES)
    return shared


def _deny_network(event: str, arguments: tuple[Any, ...]) -> None:
    is_sending = event in ("socket.connect", "socket.sendto") and arguments[0].family != socket.AF_UNIX
    if is_sending:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))
