"""Gives an attempt a /dev/shm of its own, where the kernel lets a process have its own mounts."""

from __future__ import annotations

import os
import warnings
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from ...core.runs.sandbox import Sandbox
from ..files.stamps import is_below
from .libc import call
from .limits import MOST_FILES, default_memory

FOLDER = os.path.realpath("/dev/shm")
_NEW_MOUNTS, _NEW_USER = 0x20000, 0x10000000
_NO_SUID_OR_DEVICES, _ONLY_RECEIVE = 0x6, 0x84000


def provide(sandbox: Sandbox, needed: Iterable[str]) -> tuple[str, ...]:
    """Return the folder of shared memory, if this attempt can have one. The `needed` paths must not be in it."""
    if any(is_below(path, FOLDER) for path in needed):
        return ()
    if can_be_private():
        make_private(2 * (sandbox.memory or default_memory()))  # the limit of memory comes first, with a better message
        return (FOLDER,)
    return (FOLDER,) if sandbox.shared_memory else ()


def make_private(size: int) -> None:
    """Mount an empty folder of `size` bytes for this process, which must have one thread. It ends with the last one."""
    user, group = os.geteuid(), os.getegid()
    try:
        call("unshare", _NEW_MOUNTS)
    except PermissionError:  # `confine` drops the powers that a process has in its own namespace of users
        call("unshare", _NEW_USER | _NEW_MOUNTS)
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            Path("/proc/self", name).write_text(text, "ascii")
    call("mount", None, b"/", None, _ONLY_RECEIVE, None)  # or the next mount would reach other processes
    options = f"size={size},nr_inodes={MOST_FILES}".encode()
    call("mount", b"tmpfs", os.fsencode(FOLDER), b"tmpfs", _NO_SUID_OR_DEVICES, options)


@cache
def can_be_private() -> bool:
    """Try it in a fork, because a refusal halfway, as by Ubuntu's AppArmor, cannot be undone."""
    with warnings.catch_warnings(action="ignore"):  # about threads
        pid = os.fork()
    if not pid:
        try:
            make_private(2**20)
            os._exit(0)
        finally:
            os._exit(1)
    return os.waitpid(pid, 0)[1] == 0
