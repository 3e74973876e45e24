"""Unique names for processes, such as the owners of leases and temporary folders, and whether they have ended."""

from __future__ import annotations

import os
import socket
from pathlib import Path


def owner_id() -> str:
    """The identity of this process: "host:pid:starttime:pidspace"; a lease may add ":label"."""
    pid = os.getpid()
    return f"{socket.gethostname()}:{pid}:{_started(pid) or 0}:{_pid_space()}"


def process_gone(owner: str) -> bool:
    """Whether an owner was a process of this host that has ended; False if that is unknown."""
    host, pid, started, space, *_ = (*owner.split(":"), "", "", "", "")
    if space == "0" or space != _pid_space() or host != socket.gethostname():
        return False  # another host, or a container with its own process ids; cannot be known
    if not pid.isdecimal() or len(pid) > 10:
        return False
    try:
        os.kill(int(pid), 0)
    except ProcessLookupError:
        return True
    except (PermissionError, OverflowError):
        pass  # the process exists, but belongs to another user
    now = _started(int(pid))
    return now is not None and now != started


def process_alive(owner: str) -> bool:
    """Whether an owner is a process of this host that still runs; False if that is unknown."""
    host, pid, started, space, *_ = (*owner.split(":"), "", "", "", "")
    return host == socket.gethostname() and space == _pid_space() and pid.isdecimal() and _started(int(pid)) == started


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
