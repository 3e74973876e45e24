"""`Watch`: finds the files that one attempt has read, from what was observed, mentioned, handed on and declared.

It reads the disk, so it must never run on the controller's loop.
"""

from __future__ import annotations

import glob
import logging
import os
import re
import socket
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from stat import S_ISDIR, S_ISREG
from typing import Any

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.files import NO_FILES, PATTERNS, Files, Stamp, StampKind, unwatched_files
from hexdag_lab.core.runs.pinned import variable_digest
from hexdag_lab.core.runs.surroundings import RunNotice

from .audit_hook import Accesses, current_accesses
from .mentions import Mentions, mentions_of
from .stamps import (
    MOST_STAMPS,
    UNSTEADY,
    Disk,
    fixed_part,
    is_below,
    is_ignored,
    signature,
    signature_of,
    status,
    working_directory,
)

MOST_JOINED = 2000  #: paths that are put together from the folders, names and endings that a function mentions
MAX_VARIABLES = 100  #: of the environment, for one result
_ENDING = re.compile(r"\.\w{1,10}")
_FILE_NAME = re.compile(r"[^\s{}%*]*\w\.[A-Za-z]\w{0,9}")
_NO_MENTIONS = Mentions()
_log = logging.getLogger(__name__)

FileRead = tuple[str, StampKind]
"""An absolute path or pattern, and what of it counts."""


class CallWatch(Accesses):
    """Enter it around a call, tell it the function with `expect`, and ask for `reads` afterwards.

    Args:
        declared: The paths and patterns that the call is said to read.
    """

    def __init__(self, declared: Sequence[str] = (), *, own_process: bool) -> None:
        super().__init__(own_process=own_process)
        self._declared_files, self._folder, self._began = declared, working_directory(), time.time_ns()
        self._mentions = _NO_MENTIONS
        self._named: dict[str, os.stat_result | None] = {}  # paths that may be read unobserved, before the call

    def expect(self, fn: Any, arguments: Mapping[str, Any]) -> None:
        """Note the files that a call mentions, before it is made. The user's values may raise anything."""
        self._began = time.time_ns()  # the attempt may have paused since it has loaded its code
        self._mentions = mentions = self._mentions_of(fn, arguments)
        if mentions.texts or mentions.paths or self._declared_files:
            self._look_up([*mentions.texts, *mentions.paths, *self._declared_files])
            self._look_up(islice(self._joined(), MOST_JOINED))

    def _mentions_of(self, fn: Any, arguments: Mapping[str, Any]) -> Mentions:
        return mentions_of(fn, arguments)

    def changed(self) -> set[str]:
        """The files that the call names or opens, and that were written, created or deleted during it."""
        named = {path for path in self._named if self._has_changed(path) and not os.path.isdir(path)}
        return named | {path for (path, kind), before in self.read.items() if _was_rewritten(path, kind, before)}

    @property
    def _reads_in_processes(self) -> bool:
        return self.uses_processes and self._mentions.opens

    # -- before the call

    def _absolute_path(self, text: str) -> str:
        return os.path.normpath(os.path.join(self._folder, os.path.expanduser(text)))

    def _look_up(self, texts: Iterable[str]) -> None:
        paths = [self._absolute_path(text) for text in texts]
        self._named |= {path: status(path) for path in paths if path not in self._named}

    def _joined(self) -> Iterable[str]:
        """The paths that `ROOT / "raw" / name` and `f"data/{name}.parquet"` may be."""
        texts = sorted(self._mentions.texts)
        endings = ["", *filter(_ENDING.fullmatch, texts)]
        names = [text + ending for ending in endings for text in texts if not os.path.isabs(text)]
        yield from names
        folders = [path for path, found in self._named.items() if found and S_ISDIR(found.st_mode)]
        for folder in folders:  # the list grows meanwhile
            for name in (*names, *(text.lstrip("/") for text in texts if os.path.isabs(text))):
                yield (path := os.path.join(folder, name))
                if os.pardir not in name and os.path.isdir(path):
                    folders.append(path)

    # -- after the call

    def reads(self, disk: Disk) -> dict[FileRead, bool]:
        """What the call has read and not written, each with whether it has changed meanwhile."""
        observed = {read: before for read, before in self.read.copy().items() if self._counts(read, disk)}
        reads = self._observed(observed, disk)
        elsewhere = [read for read in self._read_elsewhere(list(reads), disk) if self._counts(read, disk)]
        known = [path for path, _ in (*observed, *elsewhere)]
        declared = dict.fromkeys(self._declared(disk))
        for path, kind in (*elsewhere, *self._mentioned(disk, known), *declared):
            if (path, "database") in observed or (path, kind) in observed or self.has_written(path):
                continue
            changed = kind == "file" and self._has_changed(path)
            by_a_process = self.uses_processes and (path, kind) not in declared
            if not changed or not (by_a_process or self._may_have_written()):
                reads[path, kind] = changed
        return reads

    def _counts(self, read: FileRead, disk: Disk) -> bool:
        path = fixed_part(read[0]) if read[1] in PATTERNS else read[0]
        written = self.has_written(path) if read[1] in ("file", "database") else self.is_scratch(path)
        return not (written or path in self._mentions.sources or disk.is_own(path) or is_ignored(path, self._folder))

    def _observed(self, observed: Mapping[FileRead, str], disk: Disk) -> dict[FileRead, bool]:
        """The observed reads, each with whether the file has changed since it was opened."""
        found: dict[FileRead, bool] = {}
        for (path, kind), before in observed.items():
            if kind in ("listing", "matches"):
                names = disk.members(path, kind) if self.written else []
                if not names or not all(self.has_written(name) for name, _ in names):
                    found[path, kind] = False
            elif (now := status(path)) and not S_ISREG(now.st_mode):
                continue
            elif kind == "file":
                found[path, kind] = signature_of(path, kind) != before
            elif before and not (self._mentions.writes and signature_of(path, kind) != before):
                found[path, kind] = False
        return found

    def _read_elsewhere(self, observed: list[FileRead], disk: Disk) -> Iterable[FileRead]:
        """The files that other processes or native code may have read: those that were handed on, or listed."""
        may_read = self._mentions.native or self._reads_in_processes
        for path, found in self.handed.copy().items():
            if S_ISREG(found.st_mode):
                self._named.setdefault(path, found)
                yield path, "file"
            elif may_read and S_ISDIR(found.st_mode) and self._is_data(path, disk):
                inside = self._expanded(path, "tree", disk)
                yield from [] if any(self._is_new(path) for path, _ in inside) else inside
        for top, kind in observed if may_read else ():
            if (kind == "matches" and self._is_narrow(top)) or (kind == "listing" and self._is_data(top, disk)):
                yield from ((path, "file") for path, _ in disk.members(top, kind) if os.path.isfile(path))

    def _is_data(self, folder: str, disk: Disk) -> bool:
        """Whether all files of a folder may count. The working directory also has the notebook and its outputs."""
        return not is_below(self._folder, folder) and self._counts((folder, "tree"), disk)

    def _mentioned(self, disk: Disk, observed: list[str]) -> list[FileRead]:
        """The files that the call mentions, and the folders of which it mentions no file."""
        said = self._mentions
        named = {path: found for path, found in self._named.items() if self._counts((path, "file"), disk)}
        paths = {self._absolute_path(path) for path in said.paths}
        files = [path for path, found in named.items() if found and S_ISREG(found.st_mode)]
        reads: list[FileRead] = [(path, "file") for path in files]
        if said.tests:
            wanted = paths | {self._absolute_path(text) for text in said.texts if _FILE_NAME.fullmatch(text)}
            reads += [(path, "file") for path in wanted if named.get(path, True) is None and not status(path)]
        folders = {path for path, found in named.items() if found and S_ISDIR(found.st_mode)}
        if said.native or self._reads_in_processes:
            patterns = filter(self._is_pattern, said.texts)
            unseen = [text for text in patterns if not any(path.endswith(os.sep + text) for path in observed)]
            for pattern in map(self._pattern, unseen):  # where a glob was seen, its folder is known
                if self._counts((pattern, "trees"), disk) and "*" in pattern and self._is_narrow(pattern):
                    reads += self._expanded(pattern, "trees", disk) if disk.matches(pattern) else []
            beginnings = [text for text in said.texts if "/" in text.strip("/") and not os.path.splitext(text)[1]]
            paths = {path for path in map(self._absolute_path, beginnings) if self._named[path] is None}
            folders |= set(map(os.path.dirname, paths))  # of f"data/part_{number}.parquet"
        else:
            folders &= paths if said.reads and not observed else set()
        known = [*observed, *self.written, *(path for path, _ in reads)]
        for folder in sorted(folders, reverse=True):  # inner ones first
            used = is_below(self._folder, folder) or any(is_below(path, folder) for path in known)
            if not used and os.path.isdir(folder) and self._counts((folder, "tree"), disk):
                known.append(folder)
                inside = self._expanded(folder, "tree", disk)
                reads += [] if said.writes and any(self._is_new(path) for path, _ in inside) else inside
        return reads

    def _declared(self, disk: Disk) -> Iterable[FileRead]:
        for text in self._declared_files:
            path = self._absolute_path(text)
            if self._is_pattern(text):
                yield from self._expanded(self._pattern(text), "trees", disk)
            elif os.path.isdir(path):
                yield from self._expanded(path, "tree", disk)
            else:
                yield path, "file"

    def _expanded(self, top: str, kind: StampKind, disk: Disk) -> list[FileRead]:
        """A folder or a pattern as single files, so that a change can be named; as a whole if there are too many."""
        files = list(islice(disk.files_of(top, kind), MOST_STAMPS))
        if len(files) == MOST_STAMPS:
            return [(top, kind)]
        reads: list[FileRead] = [(path, "file") for path in files]
        if kind == "trees":
            reads.append((top, "matches"))
        tops = disk.matches(top) if kind == "trees" else [top]
        folders = [path for one in tops for path in disk.matches(os.path.join(glob.escape(one), "**", ""))]
        return reads + [(os.path.normpath(path), "listing") for path in folders if os.path.isdir(path)]

    def _is_pattern(self, text: str) -> bool:
        return glob.escape(text) != text and not os.path.lexists(self._absolute_path(text))

    def _is_narrow(self, pattern: str) -> bool:
        """Whether a pattern has an ending or a folder of its own, which a regular expression would not."""
        return bool(_ENDING.fullmatch(os.path.splitext(pattern)[1])) or not is_below(self._folder, fixed_part(pattern))

    def _pattern(self, text: str) -> str:
        return os.path.normpath(os.path.join(glob.escape(self._folder), os.path.expanduser(text)))

    def _has_changed(self, path: str) -> bool:
        """Whether a file was written, created or deleted during the call."""
        return signature(self._named[path]) != signature(status(path)) if path in self._named else self._is_new(path)

    def _is_new(self, path: str) -> bool:
        found = status(path)
        return found is not None and self._began <= found.st_ctime_ns <= time.time_ns()

    def _may_have_written(self) -> bool:
        """Whether a file that changed during the call is taken as its output, and not as an input that was replaced."""
        return self._mentions.writes or not (self._mentions.native or self._declared_files)


class Watch(CallWatch):
    """The watch of a node's attempt. Ask it for `files` afterwards.

    `environment` is that of the user's program, if the attempt gets it. A cluster's own variables are not watched."""

    def __init__(
        self, task: Task, warn: Callable[[RunNotice], None], *, own_process: bool,
        environment: Mapping[str, str] | None = None,
    ) -> None:  # fmt: skip
        super().__init__(task.files, own_process=own_process)
        self._task, self._warn, self._failed = task, warn, False
        self._environment = environment
        self._variables: dict[str, str | None] = {}  # before the call
        self.sandbox_files: Files | None = NO_FILES  #: what the code of an agent that computes has read

    def expect(self, fn: Any, arguments: Mapping[str, Any]) -> None:
        """Note the files that a call mentions, before it is made."""
        try:
            super().expect(fn, arguments)
        except Exception:  # the user's values may raise anything
            self._fail()
        if (environment := self._environment) is not None:
            # Most texts in lower case are no variables, so those count only if they are set.
            names = sorted(name for name in self._mentions.variables if name.isupper() or name in environment)
            self._variables = {name: environment.get(name) for name in names[:MAX_VARIABLES]}

    def files(self) -> Files | None:
        """The files and environment variables that the attempt has read; None if its files cannot be watched."""
        files = self._read_files()
        cut_results = tuple(sorted(self.cut_results))
        if files is None:
            return unwatched_files(cut_results)
        if cut_results:
            files = replace(files, cut_results=cut_results)
        # A variable that the node or its `setup=` has set is no input.
        given = {name: value for name, value in self._variables.items() if os.environ.get(name) == value}
        digests = ((name, variable_digest(name, value)) for name, value in given.items())
        variables = tuple((name, digest) for name, digest in digests if digest is not None)
        return replace(files, variables=variables) if variables else files

    def _read_files(self) -> Files | None:
        if self._task.computation is not None and self._task.memo is None and self._task.failure is None:
            # What this process has read for such a node only serves the sandbox and the model.
            return with_declared_files(self._task, self.sandbox_files)
        site = self._task.site
        if site is None or self._failed:
            return None
        if not (self.read or self._named or self.handed or self.uses_processes):
            return NO_FILES
        if socket.gethostname() != site.host:
            return None
        try:
            disk = Disk(site)
            stamps = stamps_of(self.reads(disk), self._folder, disk)
        except Exception:  # a result is worth more than the list of its files
            self._fail()
            return None
        if len(stamps) > 2 * MOST_STAMPS:  # thousands of patterns or databases, which are not grouped
            return None
        if not stamps and self._reads_in_processes and not self._task.files:
            text = f"the files that {self._task.node} reads in other processes are not watched; if it reads any, "
            self._warn(RunNotice(f"files {self._task.label}", text + 'name them: @hx.node(files=["data/*.csv"])'))
            return None
        return Files(stamps, self._folder, site.host, site.home) if stamps else NO_FILES

    def _fail(self) -> None:
        self._failed = True
        _log.warning("the files of %s are not watched", self._task.node, exc_info=True)


def note_sandbox_files(files: Files | None) -> None:
    """Tell the watch of the current attempt which files its result was made of in the sandbox."""
    watch = current_accesses()
    if isinstance(watch, Watch):
        watch.sandbox_files = files


def with_declared_files(task: Task, files: Files | None) -> Files | None:
    """Return the files that a sandbox has read, with those of the node's `files=`; None if they cannot be watched."""
    site = task.site
    if site is None or files is None:
        return None
    if not (files.stamps or task.files):
        return files
    if socket.gethostname() != site.host:
        return None
    disk, folder = Disk(site), working_directory()
    declared = stamps_of(CallWatch(task.files, own_process=False).reads(disk), folder, disk)
    stamps = {(stamp.path, stamp.kind): stamp for stamp in (*declared, *files.stamps)}
    sorted_stamps = tuple(stamps[key] for key in sorted(stamps))
    return replace(files, stamps=sorted_stamps, folder=folder, host=site.host, home=site.home)


def stamps_of(reads: Mapping[FileRead, bool], folder: str, disk: Disk) -> tuple[Stamp, ...]:
    """Return the stamps of what was read in a working directory. `reads` says which changed while they were read."""
    unsteady = sorted(read for read, changed in reads.items() if changed)[:10]
    stamps = [Stamp(_name(path, kind, folder), UNSTEADY) for path, kind in unsteady]
    steady = _grouped([read for read in reads if read not in unsteady], folder)
    stamps += [disk.stamp(path, kind, name=_name(path, kind, folder)) for path, kind in steady]
    return tuple(sorted(stamps, key=lambda stamp: (stamp.path, stamp.kind)))


def _name(path: str, kind: StampKind, folder: str) -> str:
    folder = glob.escape(folder) if kind in PATTERNS else folder
    return (path[len(folder) :].lstrip(os.sep) or os.curdir) if is_below(path, folder) else path


def _was_rewritten(path: str, kind: StampKind, before: str) -> bool:
    return kind in ("file", "database") and signature_of(path, kind) != before


def _grouped(reads: list[FileRead], folder: str) -> list[FileRead]:
    """At most `MOST_STAMPS` reads that cover these: patterns take the place of the largest groups of similar paths."""
    for parts in (4, 3, 2):
        if len(reads) <= MOST_STAMPS:
            break
        groups = defaultdict(list)
        for path, kind in reads:
            groups[_group_of(path, kind, folder)[:parts]].append((path, kind))
        left, reads = len(reads), []
        for group in sorted(groups.values(), key=len, reverse=True):
            if left > MOST_STAMPS and len(group) > 1 and group[0][1] in ("file", "listing"):
                left -= len(group) - 1
                reads.append(_covering(group))
            else:
                reads += group
    return reads


def _group_of(path: str, kind: StampKind, folder: str) -> tuple[StampKind, bool, str, tuple[str, ...]]:
    inside, parent = is_below(path, folder), os.path.dirname(path)
    top = parent[len(folder) :].split(os.sep)[:2] if inside else parent.split(os.sep)[:4]
    return kind, inside, os.path.splitext(path)[1], tuple(top)


def _covering(group: list[FileRead]) -> FileRead:
    if group[0][1] == "listing":
        return os.path.join(glob.escape(os.path.commonpath([path for path, _ in group])), "**"), "matches"
    parents, endings = {os.path.dirname(path) for path, _ in group}, {os.path.splitext(path)[1] for path, _ in group}
    name = "*" + glob.escape(endings.pop() if len(endings) == 1 else "")
    return os.path.join(glob.escape(os.path.commonpath(list(parents))), *["**"] * (len(parents) > 1), name), "trees"
