"""Confined code's own home, temporary folder and /dev/shm, also for libraries that note them at their import.

The server imports once for all attempts. So it spells these folders by descriptors, which each attempt points to its
own. An attempt starts with copies of what the imports have written.
"""

from __future__ import annotations

import os
import shutil
import tempfile
import warnings
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.worker.files.stamps import is_below

from .access import entries_below
from .libc import call
from .limits import MOST_FILES, default_memory

_DESCRIPTORS = {"HOME": 100, "TMPDIR": 101}


def prepare_for_imports(server: Path, home: str, allowed: Iterable[str]) -> None:
    """In the server: make its folders. `allowed` are the paths in the owner's `home` that attempts may read."""
    for variable in _DESCRIPTORS:
        (server / variable).mkdir()
        os.environ[variable] = _point(variable, server / variable)
    os.environ["MPLCONFIGDIR"] = str(server / "matplotlib")  # its list of fonts need not be copied
    tempfile.tempdir = None
    for path in sorted(allowed):
        link = server / "HOME" / os.path.relpath(path, home)
        with suppress(OSError):
            if link.resolve().is_relative_to(server):  # and not below an earlier link
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(path)


def enter(server: Path, home: str, temporary: str) -> dict[str, str]:
    """In an attempt: take these folders. Returns them by the spelling that imported libraries have."""
    aliases = {}
    for variable, folder in (("HOME", home), ("TMPDIR", temporary)):
        _copy_new(server / variable, Path(folder))
        aliases[_point(variable, Path(folder))] = os.environ[variable] = folder
    for name, value in os.environ.items():  # libraries pass their folders on to programs, which lack the descriptors
        for alias, folder in aliases.items():
            if is_below(value, alias):
                os.environ[name] = folder + value.removeprefix(alias)
    os.environ["MPLCONFIGDIR"] = temporary
    return aliases


def _point(variable: str, folder: Path) -> str:
    descriptor = os.open(folder, os.O_PATH)
    os.dup2(descriptor, _DESCRIPTORS[variable], inheritable=False)
    os.close(descriptor)
    return f"/proc/self/fd/{_DESCRIPTORS[variable]}"


def _copy_new(source: Path, target: Path) -> None:
    for entry in entries_below(str(source)):
        copy = target / os.path.relpath(entry.path, source)
        with suppress(OSError):
            if entry.is_symlink() or os.path.lexists(copy) or copy.parent.resolve() != copy.parent:
                continue  # this process is not confined yet, and must not write through a link
            if entry.is_dir():
                copy.mkdir()
            elif entry.is_file():
                shutil.copy2(entry.path, copy)


# -- Gives an attempt a /dev/shm of its own, where the kernel lets a process have its own mounts.

SHARED_FOLDER = os.path.realpath("/dev/shm")
_NEW_MOUNTS, _NEW_USER = 0x20000, 0x10000000
_NO_SUID_OR_DEVICES, _ONLY_RECEIVE = 0x6, 0x84000


def provide_shared_memory(sandbox: Sandbox, needed: Iterable[str]) -> tuple[str, ...]:
    """Return the folder of shared memory, if this attempt can have one. The `needed` paths must not be in it."""
    if any(is_below(path, SHARED_FOLDER) for path in needed):
        return ()
    if shared_memory_can_be_private():
        make_shared_memory_private(
            2 * (sandbox.memory or default_memory())
        )  # the limit of memory comes first, with a better message
        return (SHARED_FOLDER,)
    return (SHARED_FOLDER,) if sandbox.shared_memory else ()


def make_mounts_private() -> bool:
    """Give this process, which must have one thread, mounts of its own. Return whether it needs a user namespace."""
    user, group = os.geteuid(), os.getegid()
    in_user_namespace = False
    try:
        call("unshare", _NEW_MOUNTS)
    except PermissionError:  # `confine` drops the powers that a process has in its own namespace of users
        call("unshare", _NEW_USER | _NEW_MOUNTS)
        in_user_namespace = True
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            Path("/proc/self", name).write_text(text, "ascii")
    call("mount", None, b"/", None, _ONLY_RECEIVE, None)  # or the next mount would reach other processes
    return in_user_namespace


def make_shared_memory_private(size: int) -> None:
    """Mount an empty folder of `size` bytes for this process, which must have one thread. It ends with the last one."""
    make_mounts_private()
    options = f"size={size},nr_inodes={MOST_FILES}".encode()
    call("mount", b"tmpfs", os.fsencode(SHARED_FOLDER), b"tmpfs", _NO_SUID_OR_DEVICES, options)


@cache
def shared_memory_can_be_private() -> bool:
    """Try it in a fork, because a refusal halfway, as by Ubuntu's AppArmor, cannot be undone."""
    with warnings.catch_warnings(action="ignore"):  # about threads
        pid = os.fork()
    if not pid:
        try:
            make_shared_memory_private(2**20)
            os._exit(0)
        finally:
            os._exit(1)
    return os.waitpid(pid, 0)[1] == 0
