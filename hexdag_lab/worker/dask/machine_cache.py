"""`MachineCache`: the blobs of one lab that the workers of this machine have fetched.

They hold labels. So their folder is private, and lies among those that a sandbox always hides: see
`ReadablePaths.without`.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import tempfile
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import BinaryIO

PREFIX = "hexdag-fetched-"
USERS = "users"  #: the file on which each worker holds a shared lock, which ends with its process
MIN_FREE_BYTES = 256 * 2**20  #: left for the temporary files of attempts


class MachineCache:
    """One for each lab and worker. Without a usable disk it keeps nothing."""

    def __init__(self, topic: str) -> None:
        self._folder = Path(tempfile.gettempdir(), f"{PREFIX}{os.getuid()}-{topic}")
        self._use: BinaryIO | None = None
        with suppress(OSError):
            self._folder.mkdir(mode=0o700, exist_ok=True)
            if self._folder.lstat().st_uid == os.getuid():
                self._use = (self._folder / USERS).open("a+b")
                fcntl.flock(self._use, fcntl.LOCK_SH)  # `filelock.FileLock` cannot be shared
        _remove_unused()

    def get(self, sha256: str, download: Callable[[str], bytes]) -> bytes:
        """Return a blob. While one worker downloads it, the others wait."""
        if self._use is None:
            return download(sha256)
        path = self._folder / sha256
        if (data := _read_intact(path)) is not None:
            return data
        with ExitStack() as stack:
            with suppress(OSError):
                lock = stack.enter_context(path.open("ab"))
                fcntl.flock(lock, fcntl.LOCK_EX)
                stack.callback(fcntl.flock, lock, fcntl.LOCK_UN)  # closing is not enough if another thread has forked
            if (data := _read_intact(path)) is not None:
                return data
            data = download(sha256)
            with suppress(OSError):
                if shutil.disk_usage(self._folder).free > len(data) + MIN_FREE_BYTES:
                    path.write_bytes(data)
            return data

    def close(self) -> None:
        """Stop using it. The last worker removes the folder."""
        use, self._use = self._use, None
        if use is not None:
            use.close()
            _remove_unused()


def _read_intact(path: Path) -> bytes | None:
    """Reads a cached blob; None if it is missing or does not match its digest, as after a crash in a write."""
    with suppress(OSError):
        data = path.read_bytes()
        if hashlib.sha256(data).hexdigest() == path.name:
            return data
    return None


def _remove_unused() -> None:
    for folder in Path(tempfile.gettempdir()).glob(f"{PREFIX}{os.getuid()}-*"):
        with suppress(OSError), (folder / USERS).open("r+b") as users:
            fcntl.flock(users, fcntl.LOCK_EX | fcntl.LOCK_NB)
            shutil.rmtree(folder)
