"""Copies a project where there is no overlay. The file /a/b gets its twin at ROOT/a/b, so `..` leads where it did."""

from __future__ import annotations

import os
import shutil
import sys
from collections import deque
from collections.abc import Sequence
from contextlib import suppress

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.runs.sandbox import GB, MB
from hexdag_lab.worker.files.stamps import is_below
from hexdag_lab.worker.sandbox.access import lineage
from hexdag_lab.worker.sandbox.libc import call

MAX_COPIED_BYTES = 2 * GB
MAX_COPIED_ENTRIES = 100_000
#: Where the kernel stops writes through a link, the rest of a project is linked after this much, which is quick.
QUICK_BYTES = 200 * MB
QUICK_ENTRIES = 3000
IN_PLACE = "pass --in-place (in_place=True), which runs it as `python FILE` would, with all that it writes and deletes"
_FICLONE = 0x40049409


class ProjectCopier:
    """Copies folders below `root`, the entries nearest to the top first.

    Args:
        root: The folder of the twins.
        left_out: The names of entries that get no twin.
        may_link: Whether a link can stand for a large file, because nothing can write through it.
    """

    def __init__(self, root: str, left_out: Sequence[str], *, may_link: bool) -> None:
        self._root = root
        self._left_out = left_out
        self._may_link = may_link
        self._bytes_left = QUICK_BYTES if may_link else MAX_COPIED_BYTES
        self._entries_left = QUICK_ENTRIES if may_link else MAX_COPIED_ENTRIES

    def copy(self, folders: Sequence[str], directory: str) -> None:
        """Copy folders, and link what lies around them. Raises `Refused` if they are too large.

        The way to the working `directory` is always copied."""
        pending = deque(folders)
        while pending:
            folder = pending.popleft()
            os.makedirs(self._root + folder, exist_ok=True)
            for entry in self._entries(folder):
                self._entries_left -= 1
                if entry.is_symlink():
                    self._copy_link(entry.path, folders)
                elif entry.is_file():
                    self._copy_file(entry.path, folders[0])
                elif is_below(directory, entry.path) or self._enters(entry, folders[0]):
                    pending.append(entry.path)
                else:
                    self._link(entry.path)
        for above in {above for folder in folders for above in lineage(folder)[1:]}:
            for entry in self._entries(above):
                self._link(entry.path)

    def _entries(self, folder: str) -> list[os.DirEntry[str]]:
        with suppress(OSError), os.scandir(folder) as entries:  # what the user cannot list, the file cannot either
            return [entry for entry in entries if entry.name not in self._left_out]
        return []

    def _enters(self, entry: os.DirEntry[str], project: str) -> bool:
        if not entry.is_dir() or _is_installation(entry) or is_below(self._root, entry.path):
            return False
        if self._entries_left < 0 and not self._may_link:
            raise _too_large(project, f"{MAX_COPIED_ENTRIES:,} files")
        return self._entries_left >= 0

    def _copy_file(self, path: str, project: str) -> None:
        """Clone or copy a file, or link to it if it is unreadable or over the limits. Raise if it is too large."""
        twin = self._root + path
        is_one_of_many = self._entries_left < 0 and self._may_link
        if is_one_of_many or not os.access(path, os.R_OK):
            self._link(path)
        elif _clone(path, twin):
            shutil.copystat(path, twin)
        elif (count := os.path.getsize(path)) <= self._bytes_left:
            self._bytes_left -= count
            shutil.copy2(path, twin)
        elif self._may_link:
            self._link(path)
        else:
            raise _too_large(project, size(MAX_COPIED_BYTES))

    def _copy_link(self, path: str, folders: Sequence[str]) -> None:
        """Copy a symbolic link. One that leads into the project then leads into the copy."""
        target = os.path.realpath(path)
        is_inside = any(is_below(target, folder) for folder in folders)
        os.symlink(self._root + target if is_inside else target, self._root + path)

    def _link(self, path: str) -> None:
        with suppress(FileExistsError):
            os.symlink(path, self._root + path)


def _is_installation(folder: os.DirEntry[str]) -> bool:
    marks = (os.path.join(folder.path, name) for name in ("pyvenv.cfg", "conda-meta"))
    return folder.name == "node_modules" or any(map(os.path.exists, marks))


def _clone(path: str, twin: str) -> bool:
    """Copy a file without its data, as APFS, Btrfs and XFS can. Return whether that has worked."""
    import fcntl  # Windows has none, and must get as far as the advice to use WSL

    try:
        if sys.platform == "darwin":
            call("clonefile", os.fsencode(path), os.fsencode(twin), 0)
        else:
            with open(path, "rb") as source, open(twin, "xb") as target:
                fcntl.ioctl(target, _FICLONE, source.fileno())
    except OSError:
        with suppress(FileNotFoundError):
            os.unlink(twin)
        return False
    return True


def _too_large(project: str, limit: str) -> Refused:
    text = f"the file first runs in a private copy of {project}, and that has more than {limit}"
    return Refused(text, rule="private-copy", fix=IN_PLACE)
