"""`StandInFolder`: a private folder that takes the place of the working directory and of the home folder.

The file /a/b has its twin at ROOT/a/b, so that relative paths, `..` and `~` all lead to twins. The twin of an allowed
path is a link to it. Other files have none, which leaves their names free for writing. None of this guards anything:
Landlock judges a link by its target.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from stat import S_ISREG

from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.worker.files.databases import INDEX, JOURNAL, LOGS, SUFFIXES, is_companion
from hexdag_lab.worker.files.stamps import is_below, signature, signature_of, status

from .access import ReadablePaths, entries_below

MOST_LINKS = 20_000  #: entries of one folder; a larger one stays a link, and cannot be written to
SMALL_TREE = 500  #: entries of an allowed folder that is made writable in advance
MOST_COPIES, MOST_COPIED = 32, 32 * MB  #: allowed files that are made writable in advance, and their bytes
MAX_COPY_TRIES = 3  #: times that a file is copied, if it changes meanwhile
MOST_NAMED = 200  #: folders that are made in advance
#: Folders to which compiled libraries write by default.
_DEFAULT_FOLDERS = b"catboost_info"


class StandInFolder:
    """The twins below `root`. Methods take the absolute paths of the originals."""

    def __init__(self, root: str, readable: ReadablePaths) -> None:
        self.root, self._readable = root, readable
        self._added: set[str] = set()  # a twin that the code has removed must not come back
        self._links: list[str] = []
        self._copies: dict[str, str] = {}  # with their signatures

    def twin(self, path: str) -> str:
        """Return the path that stands for an original."""
        return self.root + path.rstrip(os.sep)

    def original(self, twin: str) -> str | None:
        """Return the path for which one stands; None if it is outside the stand-in."""
        return (twin[len(self.root) :] or os.sep) if is_below(twin, self.root) else None

    # -- in advance, for compiled code, whose accesses cannot be observed

    def lay_out(self, directory: str, home: str, code: bytes) -> None:
        """Add the working directory, the home folder, the allowed paths, and the folders that some code names."""
        os.mkdir(self.root)
        if self._readable.covers(os.sep):
            self._link_entries(os.sep)
        for folder in (home, directory):
            self.reach(folder, writing=True)
            self.open_folder(folder)
            os.makedirs(self.twin(folder), exist_ok=True)  # a worker's machine may lack it
        for path in (*self._readable.spelled, *self._readable.given):
            self.reach(path)
        folders = [directory, os.path.dirname(directory)] if b".." in code else [directory]
        for folder in islice(folders, MOST_NAMED):  # the list grows meanwhile
            folders += self._add_named(folder, code + _DEFAULT_FOLDERS)
        for top in self._readable.given:
            if not os.path.islink(self.twin(top)):  # DuckDB's `**` would pass over its linked folders in silence
                self._open_folders_below(top)

    def _open_folders_below(self, top: str) -> None:
        for entry in entries_below(top):
            if entry.is_dir(follow_symlinks=False) and self._readable.covers(entry.path):
                self.open_folder(entry.path)

    def _add_named(self, folder: str, code: bytes) -> Iterator[str]:
        """Add the entries of a folder that the code names, and yield those that may have further ones.

        Adding all folders would be slow, and would tell their names."""
        is_linked = os.path.realpath(folder) != folder  # its files may be allowed under another name
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                may_lead_on = is_linked or entry.is_symlink() or entry.is_dir()
                if may_lead_on and os.fsencode(entry.name) in code:
                    self.reach(entry.path)
                    if self._is_link(entry.path):
                        self._open_if_small(entry.path)
                    elif entry.is_dir():
                        yield entry.path

    def _open_if_small(self, top: str) -> None:
        entries = list(islice(entries_below(top), SMALL_TREE + 1))
        if len(entries) <= SMALL_TREE:
            for folder in (top, *(entry.path for entry in entries if entry.is_dir(follow_symlinks=False))):
                self.open_folder(folder)

    def copy_newest(self, directory: str, *, only_databases: bool = False) -> None:
        """Replace the links to the newest files in the working directory by copies: the run may have written them.

        A database needs a copy even for reading, because its library writes beside it, and its owner may lock it."""
        paths = [path for path in self._links if is_below(path, directory) and not is_companion(path)]
        linked = {path: status(path) for path in paths if path.endswith(SUFFIXES) or not only_databases}
        files = [(stat, path) for path, stat in linked.items() if stat and S_ISREG(stat.st_mode)]
        room = MOST_COPIED
        for stat, path in sorted(files, key=lambda file: -file[0].st_mtime_ns)[:MOST_COPIES]:
            if stat.st_size <= room:
                room -= stat.st_size
                with suppress(OSError):
                    self.copy(path)

    # -- when the code asks

    def reach(self, path: str, *, writing: bool = False) -> None:
        """Add the twins on the way to a path. For `writing`, no folder on that way stays a link."""
        above = ""
        for name in path.split(os.sep)[1:]:
            if above and writing:
                self.open_folder(above)
            if above and os.path.islink(self.twin(above)):
                return
            above = f"{above}{os.sep}{name}"
            if above not in self._added:
                self._added.add(above)
                self._add(above)

    def _add(self, path: str) -> None:
        with suppress(OSError):
            if self._readable.covers(path) and os.path.exists(path):
                os.symlink(path, self.twin(path))
                self._links.append(path)
            elif os.path.isdir(path):
                os.mkdir(self.twin(path))

    def open_folder(self, path: str) -> None:
        """Replace the link to an allowed folder by a folder of links, which can be written to."""
        with suppress(OSError):
            if self._is_link(path) and len(os.listdir(path)) <= MOST_LINKS:
                os.unlink(self.twin(path))
                os.mkdir(self.twin(path))
                self._link_entries(path)

    def _link_entries(self, folder: str) -> None:
        with os.scandir(folder) as entries:
            paths = [entry.path for entry in entries if entry.path not in self._readable.hidden]
        for path in paths:
            os.symlink(path, self.root + path)
        self._added.update(paths)
        self._links += paths

    def open_subfolders(self, path: str) -> None:
        """Open the folders in a folder, because `os.walk` and `rglob` would pass over links."""
        if not os.path.islink(self.twin(path)):
            for name in os.listdir(self.twin(path)):
                self.open_folder(os.path.join(path, name))

    def free(self, path: str) -> None:
        """Remove the link to an allowed file, so that a new file can take its name."""
        if self._is_link(path) and os.path.isfile(path):
            os.unlink(self.twin(path))

    def allowed_file(self, name: str) -> str | None:
        """Return the original of an allowed file that the code names in any way, and give it a twin; else None."""
        path = os.path.abspath(os.path.expanduser(name))
        original = self.original(path) or path
        if not (os.path.isfile(original) and self._readable.covers(original)):
            return None
        self.reach(original)
        return original

    def prepare_database(self, path: str) -> None:
        """Copy an SQLite file that has no index beside it. If it uses a log, even a reader has to make that file."""
        if not os.path.exists(os.path.realpath(path) + INDEX) and _uses_log(path):
            self.reach(path, writing=True)
            self.copy(path)

    def copy(self, path: str) -> None:
        """Replace the link to an allowed file by a copy. Without its log, a database would lack the latest rows."""
        if not (self._is_link(path) and os.path.isfile(path)):
            return
        self.free(path + INDEX)  # SQLite makes a new one of the log
        for _ in range(MAX_COPY_TRIES):
            before = signature_of(path, "file")
            self._copy_file(path, self.twin(path))
            for ending in (*LOGS, JOURNAL):
                with suppress(FileNotFoundError):
                    os.unlink(self.twin(path + ending))
                with suppress(FileNotFoundError):
                    self._copy_file(os.path.realpath(path) + ending, self.twin(path + ending))
            if signature_of(path, "file") == before:
                return

    def _copy_file(self, path: str, twin: str) -> None:
        shutil.copy2(path, f"{twin}.copy~")
        os.replace(f"{twin}.copy~", twin)
        self._copies[twin] = signature(status(twin))

    def is_copy(self, twin: str) -> bool:
        """Return whether a twin has begun as a copy."""
        return twin in self._copies

    def _is_link(self, path: str) -> bool:
        try:
            return os.readlink(self.twin(path)) == path
        except OSError:
            return False

    # -- afterwards

    def written(self) -> Iterator[str]:
        """Yield the originals of the files that the code has made or changed."""
        for entry in entries_below(self.root):
            if entry.is_file(follow_symlinks=False) and self._copies.get(entry.path) != signature(status(entry.path)):
                yield entry.path[len(self.root) :]


def is_closed_with_log(path: str) -> bool:
    """Whether an SQLite file is in WAL mode, and no connection has it open."""
    return not os.path.exists(os.path.realpath(path) + "-wal") and _uses_log(path)


def _uses_log(path: str) -> bool:
    """See https://sqlite.org/fileformat.html#file_format_version_numbers"""
    with open(path, "rb") as file:
        return file.read(20)[18:] == b"\2\2"
