"""Unique names for processes, such as the owners of leases and temporary folders, and whether they have ended."""

from __future__ import annotations

import os
import socket
import sys
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError

_BOOT = "boot"


def check_system() -> None:
    """Raise `HexdagError` on Windows, which lacks the signals and process groups that a lab needs."""
    if sys.platform == "win32":
        raise HexdagError("Windows is not supported; install hexdag-lab inside WSL (`wsl --install`)")


def owner_id() -> str:
    """The identity of this process: "host:pid:starttime:pidspace"; a lease may add ":label"."""
    pid = os.getpid()
    return f"{socket.gethostname()}:{pid}:{_start_of(pid) or 0}:{_space()}"


def same_process(owner: str, other: str) -> bool:
    """Whether two owners are one process, whatever their labels."""
    return owner.split(":")[:4] == other.split(":")[:4]


def process_gone(owner: str) -> bool:
    """Whether an owner was a process of this host that has ended; False if that is unknown."""
    host, pid, started, space, *_ = (*owner.split(":"), "", "", "", "")
    if space == "0" or space != _space() or host != socket.gethostname():
        return False  # another host, or a container with its own process ids; cannot be known
    if not pid.isdecimal() or len(pid) > 10:
        return False
    try:
        os.kill(int(pid), 0)
    except ProcessLookupError:
        return True
    except PermissionError, OverflowError:
        pass  # the process exists, but belongs to another user
    if space.startswith(_BOOT):  # a start time that differs proves nothing there: it moves when the clock is set
        return _start_of(int(pid)) == "ended"
    return _started(int(pid)) not in (None, started)


def process_alive(owner: str) -> bool:
    """Whether an owner is a process of this host that still runs; False if that is unknown."""
    host, pid, started, space, *_ = (*owner.split(":"), "", "", "", "")
    return host == socket.gethostname() and space == _space() and pid.isdecimal() and _start_of(int(pid)) == started


def _space() -> str:
    """What tells this host's process ids from those of a container, or of another host with the same name."""
    if (space := _pid_space()) != "0":
        return space
    import psutil

    return f"{_BOOT}{psutil.boot_time():.0f}"


def _start_of(pid: int) -> str | None:
    """A process's start time, "ended" or None, like `_started`, but also on a system without /proc."""
    if _pid_space() != "0":
        return _started(pid)
    import psutil

    try:
        process = psutil.Process(pid)
        return "ended" if process.status() == psutil.STATUS_ZOMBIE else f"{process.create_time():.2f}"
    except psutil.Error, OverflowError:
        return None


def _started(pid: int) -> str | None:
    """The start time of a process in ticks since boot; "ended" for a zombie; None if it cannot be read."""
    try:
        text = Path(f"/proc/{pid}/stat").read_bytes()
    except OSError:
        return None
    fields = text.rpartition(b")")[2].split()  # the name in brackets may contain any character
    return "ended" if fields[0] in (b"Z", b"X") else fields[19].decode()


def _pid_space() -> str:
    """The namespace of process ids, which differs between containers. "0" on other systems than Linux."""
    try:
        return str(Path("/proc/self/ns/pid").readlink()).strip("pid:[]")
    except OSError:
        return "0"
