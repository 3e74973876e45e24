"""Keeps what the cells write away from the owner's files: they write private copies, and read these back.

Python's `open` is diverted. What compiled code and other programs write is stopped by Landlock, where there is that.
"""

from __future__ import annotations

import builtins
import io
import os
import sys
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from ..core.dag.code.own_code import is_library_file
from ..worker.files.stamps import is_below
from ..worker.sandbox import landlock
from ..worker.sandbox.libc import PR_SET_NO_NEW_PRIVS, prctl

_open, _stat = io.open, os.stat
_CHANGES = {"os.remove": 1, "os.rmdir": 1, "os.rename": 2, "os.truncate": 1, "shutil.rmtree": 1}  #: and their paths


class PrivateFiles:
    """The private copies of this process.

    Attributes:
        may_create: Whether new files and additions go to the real folders, as in the first run of the cells.
        read: The owner's files, and those of packaged data sets, that were opened for reading.
        written: Her files that were opened for writing.
    """

    def __init__(self) -> None:
        self.may_create = False
        self.read: list[str] = []
        self.written: list[str] = []
        self._temporary = tempfile.gettempdir()
        self._copies: dict[str, str] = {}
        self._created: set[str] = set()

    def reset(self, contents: Mapping[str, bytes]) -> None:
        """Forget what was written, and begin with some files."""
        for copy in self._copies.values():
            Path(copy).unlink(missing_ok=True)
        self._copies.clear()
        for path, data in contents.items():
            Path(self._new_copy(os.path.abspath(path))).write_bytes(data)

    def open(self, file: Any, mode: str = "r", *args: Any, **options: Any) -> Any:
        """Open a file, or its private copy."""
        return _open(self._diverted(file, mode), mode, *args, **options)

    def stat(self, path: Any, **options: Any) -> os.stat_result:
        """Return the status of a file, or of its private copy."""
        if self._copies and not isinstance(path, int) and options.get("dir_fd") is None:
            path = self._copies.get(os.path.abspath(path), path)
        return _stat(path, **options)

    def is_private(self, path: str) -> bool:
        """Return whether writing to a path cannot harm the owner."""
        return is_below(path, self._temporary) or is_below(path, "/dev")

    def _diverted(self, file: Any, mode: str) -> Any:
        if not isinstance(file, str | bytes | os.PathLike):
            return file
        path = os.path.abspath(os.fsdecode(file))
        if path in self._copies or self.is_private(path):
            return self._copies.get(path, file)
        if set(mode).isdisjoint("wax+"):
            if not is_library_file(path) or "datasets" in path:
                self.read.append(path)
            return file
        self.written.append(path)
        if self.may_create and ("a" in mode or path in self._created or not os.path.exists(path)):
            self._created.add(path)
            return file
        content = b""
        if "a" in mode or "r" in mode:
            with suppress(OSError), _open(path, "rb") as original:
                content = original.read()
        copy = self._new_copy(path)
        if content:
            Path(copy).write_bytes(content)
        return copy

    def _new_copy(self, path: str) -> str:
        self._copies[path] = os.path.join(tempfile.mkdtemp(), os.path.basename(path))
        return self._copies[path]


@cache
def private_files() -> PrivateFiles:
    """Divert this process's writes from now on."""
    files = PrivateFiles()

    def stat(path: Any, **options: Any) -> os.stat_result:
        return files.stat(path, **options)

    global _stat
    _stat = os.stat  # a sandbox has its own
    for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        functions.add(stat)
    vars(builtins)["open"] = vars(io)["open"] = files.open
    vars(os)["stat"] = stat
    return files


def forbid_writing() -> None:
    """For good, let this process change only its temporary folder. A sandbox needs none of this."""
    files = private_files()
    files.may_create = False

    def guard(event: str, arguments: tuple[Any, ...]) -> None:
        if event in _CHANGES and not (event in ("os.remove", "os.rmdir") and arguments[1] >= 0):
            for path in arguments[: _CHANGES[event]]:
                if not isinstance(path, int) and not files.is_private(os.path.abspath(os.fsdecode(path))):
                    raise PermissionError(f"cells that run on folds or shuffled labels may not change {path}")

    sys.addaudithook(guard)
    if sys.platform == "linux":
        writable = [landlock.PathRule(path, landlock.WRITE) for path in (tempfile.gettempdir(), "/dev")]
        with suppress(OSError):  # this kernel has no Landlock
            prctl(PR_SET_NO_NEW_PRIVS, 1)
            landlock.restrict([landlock.PathRule("/", landlock.READ), *writable], landlock.version(), network=True)
