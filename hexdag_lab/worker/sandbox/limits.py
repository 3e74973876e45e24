"""The limits of an attempt, and how the server checks them from outside."""

from __future__ import annotations

import os
import re
import time
from contextlib import suppress
from pathlib import Path
from typing import Literal

import psutil

from hexdag_lab.core.runs.sandbox import GB
from hexdag_lab.worker.process.system_memory import Memory, control_groups, group_members

MOST_PROCESSES, MOST_THREADS = 64, 4096
MOST_FILE, MOST_DISK, MOST_FILES = 2 * GB, 4 * GB, 100_000  #: bytes of one file and of all, and their number
MOST_RESULT = GB  #: bytes
MOST_PRINTED = 100 * 10**6  #: bytes
INTERVAL, DISK_INTERVAL = 0.02, 0.5  #: seconds between two checks

Limit = Literal["time", "memory", "processes", "disk", "result", "printed"]


def default_memory() -> int:
    """Return the bytes that an attempt may use if its sandbox does not say: half of the machine's memory."""
    return min(room.limit for room in Memory(control_groups()).rooms()) // 2  # a container may have less


class GroupUsage:
    """Watches the process group of one attempt."""

    def __init__(self, group: int, folder: Path, seconds: float | None, memory: int) -> None:
        self._group, self._folder, self._seconds, self._memory = group, folder, seconds, memory
        self._began = time.monotonic()
        self._next, self._next_disk = self._began + INTERVAL, self._began + DISK_INTERVAL
        self._unnamed_memory = 0

    def exceeded(self) -> Limit | None:
        """Return a limit that the attempt has exceeded. It may be called often."""
        now = time.monotonic()
        if self._seconds is not None and now - self._began > self._seconds:
            return "time"
        if now >= self._next:
            self._next = now + INTERVAL / 2
            if limit := self._of_processes():
                return limit
        if now >= self._next_disk:
            on_disk, self._unnamed_memory = _unnamed_files(group_members(self._group), self._folder)
            if _is_too_large(self._folder, on_disk):
                return "disk"
            self._next_disk = now + max(DISK_INTERVAL, 10 * (time.monotonic() - now))
        return None

    def _of_processes(self) -> Limit | None:
        """The limit on processes or on memory that the group exceeds, if any."""
        members = group_members(self._group)
        if len(members) > MOST_PROCESSES:
            return "processes"
        resident, threads = {}, 0
        for pid in members:
            with suppress(psutil.Error):
                process = psutil.Process(pid)
                resident[process] = process.memory_info().rss or _resident_of_threads(process)
                threads += process.num_threads()
        if threads > MOST_THREADS:
            return "processes"
        in_files = self._unnamed_memory + _private_shared_memory(self._group)
        if sum(resident.values()) + in_files <= self._memory:
            return None
        if max(resident.values(), default=0) > self._memory:
            return "memory"
        shares = [_share_of(process, size) for process, size in resident.items()]  # shared pages must count once
        mapped = sum(shared for _, shared in shares)
        return "memory" if sum(own for own, _ in shares) + max(mapped, in_files) > self._memory else None


def _resident_of_threads(process: psutil.Process) -> int:
    """Linux shows no memory for a process whose main thread has ended, but it does for its other threads."""
    return max((psutil.Process(thread.id).memory_info().rss for thread in process.threads()[-2:]), default=0)


def _share_of(process: psutil.Process, resident: int) -> tuple[int, int]:
    """The bytes that fall to a process: of ordinary memory, and of shared memory."""
    try:
        text = Path(f"/proc/{process.pid}/smaps_rollup").read_text("ascii")
    except OSError:
        return (resident if process.is_running() else 0), 0
    sizes = {name: 1024 * int(size) for name, size in re.findall(r"(?m)^(Pss|Pss_Shmem): +(\d+)", text)}
    shared = sizes.get("Pss_Shmem", 0)
    return (sizes.get("Pss") or resident) - shared, shared


def _private_shared_memory(pid: int) -> int:
    """The bytes in a process's own /dev/shm, whether or not they are mapped or have names."""
    with suppress(OSError):
        theirs = Path(f"/proc/{pid}/root", "dev/shm")
        room = os.statvfs(theirs)
        # While a process ends, its mounts go, and the path may lead to the disk below them. Ours has a known size.
        if room.f_files == MOST_FILES and not _is_the_machines(theirs.stat()):
            return (room.f_blocks - room.f_bfree) * room.f_frsize
    return 0


def _is_the_machines(shared: os.stat_result) -> bool:
    return shared.st_dev == Path("/dev/shm").stat().st_dev


def _unnamed_files(members: list[int], folder: Path) -> tuple[int, int]:
    """The bytes of open files that no walk of the folder finds: those on disk, and those in the machine's memory."""
    on_disk, in_memory = dict[int, int](), dict[int, int]()
    for link in (link for pid in members for link in _descriptors_of(pid)):
        with suppress(OSError):
            target, file = str(link.readlink()), link.stat()
            if target.startswith(f"{folder}{os.sep}") and not file.st_nlink:
                on_disk[file.st_ino] = 512 * file.st_blocks
            elif target.startswith("/memfd:") or (target.startswith("/dev/shm/") and _is_the_machines(file)):
                in_memory[file.st_ino] = 512 * file.st_blocks
    return sum(on_disk.values()), sum(in_memory.values())


def _descriptors_of(pid: int) -> list[Path]:
    try:
        return list(Path(f"/proc/{pid}/fd").iterdir())
    except OSError:
        return []


def _is_too_large(folder: Path, unnamed: int) -> bool:
    todo, size, count = [str(folder)], unnamed, 0
    while todo:
        try:
            with os.scandir(todo.pop()) as entries:
                for entry in entries:
                    size, count = size + 512 * entry.stat(follow_symlinks=False).st_blocks, count + 1
                    if size > MOST_DISK or count > MOST_FILES:
                        return True
                    todo += [entry.path] if entry.is_dir(follow_symlinks=False) else []
        except FileNotFoundError, NotADirectoryError:  # it was removed meanwhile
            continue
        except OSError:  # a folder that cannot be measured may hold anything
            return True
    return False
