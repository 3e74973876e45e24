"""`OpenedFiles`: asks Linux which files are opened, since no audit hook sees what Polars, Arrow or DuckDB read.

inotify does not say who has opened a file. So one that another process reads at the same time counts too, which can
make an answer stale without need, but never hides a change. See https://man7.org/linux/man-pages/man7/inotify.7.html
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice

from .access import MOST_SEARCHED, entries_below
from .libc import call

_IN_OPEN, _IN_Q_OVERFLOW = 0x20, 0x4000
_EVENT = struct.Struct("iIII")  # the watch, the kind, a cookie, and the length of the name that follows
_BUFFER = 2**16  #: bytes


class OpenedFiles:
    """Watches some files, and all below some folders. Make it before seccomp forbids that."""

    def __init__(self, tops: Iterable[str]) -> None:
        self._watched: dict[int, str] = {}
        self._descriptor: int | None = None
        with suppress(OSError, AttributeError):  # a limit of the kernel is reached, or this is not Linux
            self._descriptor = self._watch(tops)

    def _watch(self, tops: Iterable[str]) -> int:
        descriptor = call("inotify_init1", os.O_NONBLOCK | os.O_CLOEXEC)
        for top in filter(os.path.exists, tops):
            entries = list(islice(entries_below(top), MOST_SEARCHED))
            if len(entries) == MOST_SEARCHED:
                raise OSError(f"{top} has too many entries")
            for path in (top, *(entry.path for entry in entries if entry.is_dir(follow_symlinks=False))):
                with suppress(PermissionError, FileNotFoundError):  # then the code cannot read it either
                    number = call("inotify_add_watch", descriptor, os.fsencode(path), _IN_OPEN)
                    self._watched.setdefault(number, path)
        return descriptor

    def paths(self) -> set[str] | None:
        """Return the files that were opened and the folders that were listed; None if the kernel cannot tell."""
        if self._descriptor is None:
            return None
        paths = set[str]()
        try:
            while True:
                for number, kind, name in _events_in(os.read(self._descriptor, _BUFFER)):
                    if kind & _IN_Q_OVERFLOW:
                        return None
                    if kind & _IN_OPEN:
                        paths.add(os.path.normpath(os.path.join(self._watched[number], name)))
        except BlockingIOError:
            return paths


def _events_in(data: bytes) -> Iterator[tuple[int, int, str]]:
    start = 0
    while start < len(data):
        number, kind, _, length = _EVENT.unpack_from(data, start)
        start += _EVENT.size + length
        yield number, kind, os.fsdecode(data[start - length : start].rstrip(b"\0"))
