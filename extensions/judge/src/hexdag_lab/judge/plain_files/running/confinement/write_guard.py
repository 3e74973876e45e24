"""Keeps a process that runs the owner's cells from writing outside some folders.

An audit hook stops Python's own calls on any system. Landlock also stops compiled code and other programs.
"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from hexdag_lab.worker.files.stamps import is_below
from hexdag_lab.worker.sandbox import landlock
from hexdag_lab.worker.sandbox.libc import PR_SET_NO_NEW_PRIVS, prctl
from hexdag_lab.worker.sandbox.libraries import move_by_copying

SYSTEM_FOLDERS = ("/dev", "/proc")  #: joblib keeps its locks in the first, and GPU drivers name threads in the second
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
#: Audit events that change the file of their first argument. A hard link would let later writes through to it.
_FILE_EVENTS = frozenset({"os.truncate", "os.chmod", "os.chown", "os.utime", "os.link"})
#: Audit events that change a folder's entries, with the positions of each path and of its folder's descriptor.
_ENTRY_EVENTS = {
    "os.mkdir": [(0, 2)],
    "os.remove": [(0, 1)],
    "os.rmdir": [(0, 1)],
    "os.rename": [(0, 2), (1, 3)],
    "os.link": [(1, 3)],
    "os.symlink": [(1, 2)],
    "shutil.rmtree": [(0, 1)],
}


def has_landlock() -> bool:
    """Return whether this kernel can stop the writes of compiled code and of other programs."""
    if sys.platform != "linux":
        return False
    try:
        landlock.version()
    except OSError:
        return False
    return True


def restrict_writes(folders: Iterable[str]) -> None:
    """For good, let this thread and its later threads and processes write only below some folders."""
    writable = [os.path.realpath(folder) for folder in (*folders, *SYSTEM_FOLDERS)]

    def guard(event: str, arguments: tuple[Any, ...]) -> None:
        for path in _written_by(event, arguments):
            if not any(is_below(path, folder) for folder in writable):
                raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), path)

    sys.addaudithook(guard)
    move_by_copying()
    if has_landlock():
        rules = [landlock.PathRule(folder, landlock.WRITE) for folder in writable]
        prctl(PR_SET_NO_NEW_PRIVS, 1)
        landlock.restrict([landlock.PathRule("/", landlock.READ), *rules], landlock.version(), network=True)


def _written_by(event: str, arguments: tuple[Any, ...]) -> Iterator[str]:
    """Yield the real paths that a call is about to change."""
    with suppress(TypeError, ValueError):  # a descriptor in place of a path, or a path that the call will refuse
        if event in _FILE_EVENTS or (event == "open" and arguments[2] & _WRITING):
            yield os.path.realpath(os.fsdecode(arguments[0]))
        for position, descriptor in _ENTRY_EVENTS.get(event, ()):
            if arguments[descriptor] not in (None, -1):
                continue
            path = os.path.abspath(os.fsdecode(arguments[position]))
            if event == "os.mkdir" and os.path.isdir(path):
                continue
            # Removing or renaming a link leaves its target alone.
            yield os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
