"""Takes the stamp of a file, folder or pattern, and compares it with the disk later.

A comparison costs a `stat` for each file and each log that it may have. A file is only read if its `stat` differs, and
then once in each process.
"""

from __future__ import annotations

import errno
import glob
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache, lru_cache, partial
from hashlib import sha256
from itertools import count, islice
from stat import S_ISREG
from typing import BinaryIO

from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.wording import and_more
from hexdag_lab.core.dag.code.own_code import PACKAGE_FOLDERS
from hexdag_lab.core.runs.files import PATTERNS, Files, LabLocation, Stamp, StampKind

from .databases import LOGS, SUFFIXES, is_companion, may_be_locked
lazy from .given import Contents, contents_of  # most runs give no path to an agent
lazy from .logged_databases import hash_of_rows

MOST_BYTES = 2**30  #: that are hashed for one attempt; further files are compared by size and time
MOST_STAMPS = 1500  #: of one result, so that its event fits into every store; also the most files hashed in a tree
MOST_IN_TREE = 250_000  #: files of one folder that are compared
MAX_QUICK_FILES = 200  #: that are compared in a few milliseconds
UNSTEADY = "unsteady"  #: the digest of a file that changed while it was read; it equals no other
BY_TIME = "t"  #: the first letter of a digest of sizes and times
BY_ROWS = "r"  #: the same for a digest of what databases hold, which stays when their logs are moved into their files
MAX_BY_ROWS = 2**28  #: bytes of a database with its log
_SINGLE = ("file", "database")  #: the kinds of stamps that cover one file
_BLOCK = 2**20
_TICK = 20_000_000  #: nanoseconds within which a second write may leave a file's times as they are

FolderMembers = list[tuple[str, os.stat_result | None]]
"""The files that a stamp covers. Those of which only the name counts have no `stat`."""


def status(path: str) -> os.stat_result | None:
    """The `stat` of a path; None if it is absent or cannot be reached."""
    try:
        return os.stat(path)
    except OSError, ValueError:
        return None


def signature(found: os.stat_result | None) -> str:
    """Text that changes whenever a file is written or replaced."""
    return "" if found is None else f"{found.st_size}:{found.st_mtime_ns}:{found.st_ctime_ns}:{found.st_ino}"


def signature_of(path: str, kind: StampKind) -> str:
    """The `signature` of a file now; of a database, with that of its log."""
    logs = _logs_of(path) if kind in ("file", "database") else []
    return signature(status(path)) + "".join(signature(stat) for _, stat in logs)


def _logs_of(path: str) -> FolderMembers:
    """Any file may be a database. An empty log does not count, since each connection makes one."""
    target = os.path.realpath(path) if os.path.islink(path) else path  # SQLite keeps its log beside a link's target
    return [(target + ending, stat) for ending in LOGS if (stat := status(target + ending)) and stat.st_size]


def _with_logs(contents: Contents) -> FolderMembers:
    is_single = len(contents.files) == 1  # a database that is given by itself may have any name
    databases = [path for path, _ in contents.files if is_single or path.endswith(SUFFIXES)]
    return [*contents.files, *(log for path in databases for log in _logs_of(path))]


def signature_of_all(listings: Iterable[Contents]) -> str:
    """Text that changes whenever a file below some given paths is added or removed, or an open one is written."""
    members: FolderMembers = []
    for contents in listings:
        members += _with_logs(contents)
        members += dict.fromkeys(contents.withheld).items()
    return _stat(members)


def has_many_files(files: Files) -> bool:
    """Whether it takes a noticeable time to compare some files with the disk."""
    # An older stamp has no count, but that of a large folder is made of times.
    is_large = any(
        not stamp.file_count and stamp.digest.startswith(BY_TIME) for stamp in files.stamps if stamp.kind not in _SINGLE
    )
    return is_large or sum(stamp.file_count or 1 for stamp in files.stamps) > MAX_QUICK_FILES


def is_below(path: str, folder: str) -> bool:
    """Whether a path is a folder or inside it. Both are absolute and normalized."""
    return path == folder or path.startswith(folder.rstrip(os.sep) + os.sep)


class Disk:
    """The files of this machine, without those of the lab itself. Use one for one attempt or comparison."""

    def __init__(self, site: LabLocation, most_bytes: int | None = None) -> None:
        self._site, self._own = site, frozenset(site.own)
        self._bytes_left = MOST_BYTES if most_bytes is None else most_bytes

    def stamp(self, path: str, kind: StampKind, *, name: str) -> Stamp:
        """The stamp of an absolute path as it is now, under another `name`."""
        members, withheld = self._look_up(path, kind)
        size = sum(_bytes_to_read(found) for _, found in members if found)
        by_time = size > self._bytes_left or len(members) > MOST_STAMPS
        self._bytes_left -= 0 if by_time else size
        settled = all(_is_settled(found) for _, found in members if found)
        has_log = any(found and is_companion(member) for member, found in members)
        if has_log and size <= MAX_BY_ROWS and (not by_time or len(members) == 2):
            digest = _digest_by_rows(path, kind, members)
        else:
            digest = _digest(path, kind, members, by_time)
        stat = _stat(members) if settled else ""
        return Stamp(name, digest, stat, kind, 0 if kind in _SINGLE else len(members), withheld)

    def change(self, files: Files) -> str | None:
        """How files have changed, as in "data/a.csv changed". Empty if they have not; None if they cannot be seen."""
        if not files.stamps:
            return ""
        if (folder := self._folder_of(files)) is None:
            return None
        return self._changes(files.stamps, files, folder)

    def change_for_reuse(self, files: Files, folder: str) -> str | None:
        """The same for a node that would now run in `folder`, where its relative paths may name other files."""
        change = self.change(files)
        if change is None and files.host == self._site.host:  # its working directory is gone
            return self._changes(files.stamps, files, folder)
        if change != "" or folder == self._folder_of(files):
            return change
        others = [stamp for stamp in files.stamps if self.members(_located(stamp, folder), stamp.kind)]
        return self._changes(others, files, folder)

    def members(self, path: str, kind: str) -> FolderMembers:
        """The files that a stamp of an absolute path covers now."""
        if kind in ("file", "database"):
            stat = status(path)
            return [(path, stat), *_logs_of(path)] if stat and S_ISREG(stat.st_mode) else []
        if kind == "listing":
            return [(entry.path, None) for entry in self._entries(path)]
        if kind == "matches":
            return [(match, None) for match in self.matches(path)]
        if kind == "given":
            return self._look_up(path, kind)[0]
        below = dict.fromkeys(islice(self.files_of(path, kind), MOST_IN_TREE))
        logs = [log for file in below if file.endswith(SUFFIXES) for log in _logs_of(file)]
        return [(file, stat) for file in below if (stat := status(file)) and S_ISREG(stat.st_mode)] + logs

    def _look_up(self, path: str, kind: str) -> tuple[FolderMembers, str | None]:
        """The `members` of a stamp, and its `withheld`. Code sees the names of withheld files, and may fail on them."""
        if kind != "given":
            return self.members(path, kind), None
        contents = contents_of(path, self._site.own)
        names = "\0".join(file.removeprefix(path) for file in contents.withheld)
        return _with_logs(contents), names and _short(names)

    def files_of(self, path: str, kind: str) -> Iterator[str]:
        """The files of a "tree" or of "trees"."""
        for top in self.matches(path) if kind == "trees" else [path]:
            yield from self._walk(top) if os.path.isdir(top) else [top]

    def matches(self, pattern: str) -> list[str]:
        """The paths that match an absolute glob pattern, sorted."""
        found = islice(glob.iglob(pattern, recursive=True), MOST_IN_TREE)
        return sorted(path for path in found if not ("__pycache__" in path or self.is_own(path) or is_companion(path)))

    def is_own(self, path: str) -> bool:
        """Whether a path belongs to the lab."""
        return path.startswith(self._site.own) and any(is_below(path, own) for own in self._own)

    def _entries(self, folder: str) -> list[os.DirEntry[str]]:
        """The entries of a folder, sorted, without hidden ones: editors and tools leave those everywhere."""
        try:
            with os.scandir(folder) as entries:
                found = [e for e in entries if e.name[0] != "." and e.name != "__pycache__" and e.path not in self._own]
        except OSError:
            return []
        return sorted((entry for entry in found if not is_companion(entry.path)), key=lambda entry: entry.name)

    def _walk(self, top: str) -> Iterator[str]:
        for entry in self._entries(top):
            if entry.is_dir(follow_symlinks=False):
                yield from self._walk(entry.path)
            else:
                yield entry.path

    def _changes(self, stamps: Iterable[Stamp], files: Files, folder: str) -> str:
        """The first change in words. Folders and patterns are only named if no single file has changed."""
        found = [(stamp.kind, change) for stamp in stamps if (change := self._change(stamp, files, folder))]
        changes = [change for kind, change in found if kind == "file"] or [change for _, change in found]
        more = f" ({and_more(len(changes) - 1)})" if len(changes) > 1 else ""
        return encodable(changes[0] + more) if changes else ""

    def _change(self, stamp: Stamp, files: Files, folder: str) -> str:
        """Says how a stamped file or folder has changed since it was read; empty if it has not."""
        path = self.moved(stamp.path, files) if os.path.isabs(stamp.path) else _located(stamp, folder)
        members, withheld = self._look_up(path, stamp.kind)
        if stamp.withheld not in (None, withheld):
            return f"{stamp.path} changed"
        if stamp.stat and _stat(members) == stamp.stat:
            return ""
        if stamp.digest == UNSTEADY:
            return f"{stamp.path} changed while it was read"
        if stamp.kind in ("file", "database") and bool(members) != bool(stamp.digest):
            return f"{stamp.path} was {'created' if members else 'deleted'}"
        if stamp.digest.startswith(BY_ROWS):
            return "" if _digest_by_rows(path, stamp.kind, members) == stamp.digest else f"{stamp.path} changed"
        same_size = int(stamp.digest.lstrip(BY_TIME).partition(":")[0] or 0) == _size(members)
        if same_size and _digest(path, stamp.kind, members, stamp.digest.startswith(BY_TIME)) == stamp.digest:
            return ""
        return f"{stamp.path} changed"

    def _folder_of(self, files: Files) -> str | None:
        """Where the working directory of an attempt is now; None if this process cannot see it."""
        if files.host != self._site.host and not (files.home and self._site.home):
            return None  # a store in a file moves with its project, also to another machine
        if os.path.isdir(folder := self.moved(files.folder, files)):
            return folder
        folder = working_directory()  # the project may have been renamed while its lab is elsewhere
        return folder if any(self.members(_located(stamp, folder), stamp.kind) for stamp in files.stamps) else None

    def moved(self, path: str, files: Files) -> str:
        """Where an absolute path is now, if it has moved together with the lab's folder."""
        old, new = files.home, self._site.home
        if old == new or not old or not new:
            return path
        while not is_below(path, old) and os.path.basename(old) == os.path.basename(new) != "":
            old, new = os.path.dirname(old), os.path.dirname(new)
        moved = os.path.normpath(os.path.join(new, os.path.relpath(path, old))) if is_below(path, old) else path
        return moved if os.path.exists(moved) or not os.path.exists(path) else path


def working_directory() -> str:
    """The working directory; the root folder if it was deleted."""
    try:
        return os.getcwd()
    except OSError:
        return os.sep


def _located(stamp: Stamp, folder: str) -> str:
    if stamp.path == os.curdir:
        return folder
    return os.path.join(glob.escape(folder) if stamp.kind in PATTERNS else folder, stamp.path)


def _is_settled(found: os.stat_result) -> bool:
    """Whether a file is old enough for its next write to change its times. Some file systems count whole seconds."""
    tick = _TICK if found.st_ctime_ns % 10**9 else 2 * 10**9
    return abs(time.time_ns() - found.st_ctime_ns) > tick


def _size(members: FolderMembers) -> int:
    return sum(found.st_size for _, found in members if found)


def _bytes_to_read(found: os.stat_result) -> int:
    """The size of a file without its holes, where the system can skip them."""
    return min(found.st_size, found.st_blocks * 512) if hasattr(os, "SEEK_DATA") else found.st_size


def _short(text: str) -> str:
    return sha256(os.fsencode(text)).hexdigest()[:32]


def _stat(members: FolderMembers) -> str:
    if len(members) == 1:
        return signature(members[0][1])
    return _short("\0".join([f"{path}\0{signature(found)}" for path, found in members]))


def _digest(top: str, kind: str, members: FolderMembers, by_time: bool) -> str:
    """The total size, and a hash of the contents or times with the names below `top`."""
    if not members:
        return ""
    shared = len(fixed_part(top) if kind in PATTERNS else top)
    parts = []
    for path, found in members:
        content = ""
        if found is not None:
            content = _times(found, kind) if by_time else _content(path, found)
        parts += [path[shared:], content]
    whole = _short("\0".join(parts))
    return f"{BY_TIME * by_time}{_size(members)}:{whole}"


def _digest_by_rows(top: str, kind: str, members: FolderMembers) -> str:
    shared = len(fixed_part(top) if kind in PATTERNS else top)
    files = [(path, found) for path, found in members if found and not is_companion(path)]
    parts = []
    for path, found in files:
        is_database = len(files) == 1 or path.endswith(SUFFIXES)
        rows = hash_of_rows(path, signature_of(path, "file")) if is_database else ""
        parts += [path[shared:], rows or _digest(path, "file", [(path, found), *_logs_of(path)], by_time=False)]
    return BY_ROWS + _short("\0".join(parts))


def _times(found: os.stat_result, kind: str) -> str:
    """A copy can keep a file's size and mtime. An answer is cheap to run again, so all times of its files count."""
    return signature(found) if kind == "given" else f"{found.st_size}:{found.st_mtime_ns}"


def fixed_part(pattern: str) -> str:
    """The deepest folder of an absolute pattern that has no wildcard."""
    plain = pattern.replace("[[]", "\0")  # as `glob.escape` writes a bracket
    while glob.escape(plain) != plain:
        plain = os.path.dirname(plain)
    return plain.replace("\0", "[")


def _content(path: str, found: os.stat_result) -> str:
    try:
        return _known_hash(path, signature(found)) if _is_settled(found) else _hash(path)
    except OSError:
        return "unreadable"


@lru_cache(maxsize=20_000)
def _known_hash(path: str, _signature: str) -> str:
    return _hash(path)


def _hash(path: str) -> str:
    """The SHA-256 of a file's blocks. Blocks of zeros are left out, so that holes need not be read."""
    whole = sha256()
    stat = os.stat(path)
    blocks = _blocks_by_other_process(path) if may_be_locked(path, stat) else _blocks(path, stat.st_size)
    for at, block in blocks:
        if block != bytes(len(block)):
            whole.update(at.to_bytes(8))
            whole.update(block)
    return f"{stat.st_size}:{whole.hexdigest()}"


def _blocks(path: str, size: int) -> Iterator[tuple[int, bytes]]:
    at = 0
    with open(path, "rb", buffering=0) as file:
        while at < size and (at := _next_block(file, at, size)) < size:
            file.seek(at)
            yield at, file.read(min(_BLOCK, size - at))
            at += _BLOCK


def _blocks_by_other_process(path: str) -> Iterator[tuple[int, bytes]]:
    """A process that closes a file loses all its locks on it. See https://sqlite.org/howtocorrupt.html, section 2.2."""
    with subprocess.Popen(["cat", path], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as reader:
        assert reader.stdout is not None
        yield from zip(count(0, _BLOCK), iter(partial(reader.stdout.read, _BLOCK), b""))
    if reader.returncode:
        raise OSError(f"cannot read {path}")


def _next_block(file: BinaryIO, at: int, size: int) -> int:
    """The start of the next block that has data."""
    with suppress(AttributeError):  # Windows
        try:
            return os.lseek(file.fileno(), at, os.SEEK_DATA) // _BLOCK * _BLOCK
        except OSError as error:
            return size if error.errno == errno.ENXIO else at
    return at


# -- The files that no result depends on: those of the system, of installed packages, and of caches.


_SYSTEM = ("/proc", "/sys", "/dev", "/run", "/usr", "/etc", "/bin", "/sbin", "/lib", "/lib64", "/var/cache", "/System")
_IN_PREFIX = ("lib", "lib64", "Lib", "bin", "share", "etc", "include", "conda-meta", "pyvenv.cfg")
_IN_HOME = ("Library/Caches", "Library/Fonts", "AppData", "scikit_learn_data", "nltk_data", "seaborn-data")
_VARIABLES = ("XDG_CACHE_HOME", "XDG_CONFIG_HOME", "MPLCONFIGDIR", "HF_HOME", "TORCH_HOME", "SCIKIT_LEARN_DATA")
_FOLDERS = re.compile(
    r"(^|[\\/])((site|dist)-packages|__pycache__|joblib|\.(cache|git|hexdag|ipynb_checkpoints)|.*\.(dist|egg)-info)"
    r"([\\/]|$)"
)


def is_ignored(path: str, folder: str) -> bool:
    """Whether an absolute path never counts for a node that runs in `folder`.

    A project may itself be inside an ignored folder, as in /usr/src/app."""
    home, marked = _home(), path + os.sep
    if marked.startswith(_installations()):
        return True
    if is_below(path, folder) and not is_below(home, folder):
        return _FOLDERS.search(path[len(folder) :]) is not None
    return bool(_FOLDERS.search(path)) or path.startswith(f"{home}{os.sep}.") or marked.startswith(_system())


@cache
def _home() -> str:
    return os.path.expanduser("~")


@cache
def _system() -> tuple[str, ...]:
    roots = [*_SYSTEM, *(os.path.join(_home(), name) for name in _IN_HOME), *map(os.environ.get, _VARIABLES)]
    return tuple(os.path.join(root, "") for root in roots if root)


@cache
def _installations() -> tuple[str, ...]:
    roots = [os.path.join(prefix, name) for prefix in (sys.prefix, sys.base_prefix) for name in _IN_PREFIX]
    return tuple(os.path.join(root, "") for root in (*PACKAGE_FOLDERS, *roots))
