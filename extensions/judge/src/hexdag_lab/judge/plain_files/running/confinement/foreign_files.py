"""Copies what belongs to other users or groups, such as a team's folder, into the upper layer of an overlay.

A user namespace maps only the caller's user and primary group. The kernel can neither copy up nor remove an entry with
any other id (EOVERFLOW), so that has to be done before the mount.
"""

from __future__ import annotations

import os
import shutil
import stat
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from hexdag_lab.worker.sandbox.access import entries_below

from .copied_files import MAX_COPIED_ENTRIES, QUICK_BYTES, QUICK_ENTRIES

_UNMAPPED = 65534  #: the id that the kernel shows for such a user or group
_RIGHTS = {os.R_OK: stat.S_IRUSR, os.W_OK: stat.S_IWUSR, os.X_OK: stat.S_IXUSR}


class ForeignFiles:
    """Copies for one set of overlays, within one limit. The process must be in its user namespace."""

    def __init__(self, hidden: Sequence[str]) -> None:
        self._hidden = hidden
        self._bytes_left = QUICK_BYTES
        self._files_left = QUICK_ENTRIES

    def copy_up(self, lower: str, upper: Path, *, is_deep: bool) -> None:
        """Copy the foreign folders, and the newest foreign files that the user can change: a run replaces those.

        Without `is_deep`, only the entries of `lower` itself count."""
        foreign = dict(self._foreign_entries(lower, is_deep=is_deep))
        folders = [path for path, status in foreign.items() if stat.S_ISDIR(status.st_mode)]
        files = [path for path in foreign.keys() - folders if _can_change(path, foreign[path])]
        if not is_deep:  # /tmp is full of others' folders
            folders = [path for path in folders if os.access(path, os.W_OK)]
        for path in folders:
            _twin(path, lower, upper).mkdir(parents=True, exist_ok=True)
        for path in sorted(files, key=lambda path: -foreign[path].st_mtime_ns):
            with suppress(OSError):  # it stays read-only
                self._copy_file(path, foreign[path].st_size, _twin(path, lower, upper))
        for path in reversed(folders):  # last, because one may be read-only
            _twin(path, lower, upper).chmod(_user_rights(path))

    def _foreign_entries(self, lower: str, *, is_deep: bool) -> Iterator[tuple[str, os.stat_result]]:
        for entry in islice(entries_below(lower), MAX_COPIED_ENTRIES):
            if not is_deep and Path(entry.path).parent != Path(lower):
                return
            with suppress(OSError):
                status = entry.stat(follow_symlinks=False)
                if _UNMAPPED in (status.st_uid, status.st_gid) and entry.name not in self._hidden:
                    yield entry.path, status

    def _copy_file(self, path: str, size: int, twin: Path) -> None:
        """Copy a file to `twin` with the rights that the user has on it, unless that exceeds the limits."""
        if size > self._bytes_left or not self._files_left:
            return
        self._bytes_left -= size
        self._files_left -= 1
        twin.parent.mkdir(parents=True, exist_ok=True)
        try:
            shutil.copy2(path, twin, follow_symlinks=False)
        except OSError:
            twin.unlink(missing_ok=True)  # half a file would hide the whole one
            raise
        if not twin.is_symlink():
            twin.chmod(_user_rights(path))


def _twin(path: str, lower: str, upper: Path) -> Path:
    return upper / os.path.relpath(path, lower)


def _can_change(path: str, status: os.stat_result) -> bool:
    if not (stat.S_ISREG(status.st_mode) or stat.S_ISLNK(status.st_mode)):
        return False
    folder = Path(path).parent
    can_remove = os.access(folder, os.W_OK) and not folder.stat().st_mode & stat.S_ISVTX
    return can_remove or os.access(path, os.W_OK)


def _user_rights(path: str) -> int:
    """Return the user's rights on a file as the mode bits of an owner, since the copy belongs to the user."""
    return sum(bit for right, bit in _RIGHTS.items() if os.access(path, right))
