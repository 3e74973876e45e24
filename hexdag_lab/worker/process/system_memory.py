"""`Memory`: how much memory a process may still take, and how many processes the system has killed for lack of it.

The limit is that of the machine, or that of a control group, as in a container, on a hub or in a batch job.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

_LIMIT_AND_USE = (("memory.max", "memory.current"), ("memory.limit_in_bytes", "memory.usage_in_bytes"))  # v2, v1
_CACHES = (("total_active_file", "total_inactive_file"), ("active_file", "inactive_file", "slab_reclaimable"))  # v1, v2
_PREFERENCE = 500  #: of 1000; as if the process used half of the memory more


class Room(NamedTuple):
    """The bytes that are free or can be freed under a limit, and that limit."""

    free: int
    limit: int


@cache
def control_groups() -> list[str]:
    """Return the folders of this process's control group for memory and of those above it, the nearest first."""
    with suppress(OSError):
        groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text("utf-8").splitlines())
        kind = "memory" if "memory" in groups else ""
        own = Path(groups.get(kind, "").lstrip("/"))
        folders = [Path("/sys/fs/cgroup", kind, group) for group in (own, *own.parents)]
        return [str(folder) for folder in folders if (folder / "memory.stat").exists()]
    return []


class Memory:
    """The memory of the processes in these control groups."""

    def __init__(self, groups: Sequence[str]) -> None:
        self._groups = [Path(group) for group in groups]

    def room(self) -> Room:
        """Return the room under the tightest limit. Free swap counts."""
        tightest = min(self.rooms())
        return tightest._replace(free=tightest.free + _numbers(Path("/proc/meminfo")).get("SwapFree:", 0) * 1024)

    def rooms(self) -> Iterator[Room]:
        """Yield the room under each limit, without swap."""
        import psutil

        machine = psutil.virtual_memory()
        yield Room(machine.available, machine.total)
        for group in self._groups:
            for limit_file, use_file in _LIMIT_AND_USE:
                with suppress(OSError, ValueError):  # the other version, or "max"
                    if (limit := int((group / limit_file).read_bytes())) < machine.total:
                        used, stat = int((group / use_file).read_bytes()), _numbers(group / "memory.stat")
                        caches = max(sum(stat.get(name, 0) for name in names) for names in _CACHES)
                        yield Room(limit - used + caches, limit)

    def kills(self) -> int:
        """Return a counter that rises when the system kills one of these processes, or one near them."""
        files = [group / name for group in self._groups[:1] for name in ("memory.events", "memory.oom_control")]
        counts = (_numbers(file).get("oom_kill") for file in (*files, Path("/proc/vmstat")))
        return next((count for count in counts if count is not None), 0)


def _numbers(file: Path) -> dict[str, int]:
    """The lines of a file that each have a name and a number; empty if there is no such file."""
    with suppress(OSError, ValueError):
        return {name: int(number) for name, number, *_ in map(str.split, file.read_text("ascii").splitlines())}
    return {}


def be_killed_first() -> None:
    """Ask the system to kill this process, and not the notebook or the scheduler, when memory runs out."""
    file = Path("/proc/self/oom_score_adj")
    with suppress(OSError):
        file.write_text(str(min(1000, int(file.read_bytes()) + _PREFERENCE)), "ascii")


def group_members(group: int) -> list[int]:
    """The ids of the processes in a process group."""
    import psutil

    members = []
    for pid in psutil.pids():
        with suppress(OSError):  # it has ended meanwhile
            members += [pid] if os.getpgid(pid) == group else []
    return members
