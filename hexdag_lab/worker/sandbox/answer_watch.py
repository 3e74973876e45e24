"""`AnswerWatch`: finds the files that an answer's function has read, in the process that runs it."""

from __future__ import annotations

import glob
import os
import time
from collections.abc import Iterator, Mapping
from typing import Any

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.files import NO_FILES, PATTERNS, Files
from hexdag_lab.worker.files.databases import is_companion
from hexdag_lab.worker.files.mentions import Mentions, mentions_of_source, names_all_its_files
from hexdag_lab.worker.files.stamps import Disk, fixed_part, is_below, status
from hexdag_lab.worker.files.watch import FileRead, Watch, stamps_of

from .access import ReadablePaths, lineage
from .opened_files import OpenedFiles
from .stand_in import StandInFolder


class AnswerWatch(Watch):
    """The stamps are those of the user's files, and not of their twins: DuckDB writes to the copy that it opens.

    Make it before the sandbox is prepared, so that a change after a file was copied counts as one during the call.
    """

    def __init__(self, task: Task, directory: str) -> None:
        super().__init__(task, lambda _: None, own_process=True)
        self._source = task.params.get("source", "")
        self._directory = directory
        self._prepared_at = time.time_ns()
        self._stand_in: StandInFolder | None = None
        self._tops = [directory]  # below which the kernel is asked
        self._opened: OpenedFiles | None = None

    def begin(self, stand_in: StandInFolder | None = None, readable: ReadablePaths | None = None) -> None:
        """Call this in the code's working directory, with the sandbox's files if it has one."""
        self._folder = os.getcwd()
        self._stand_in = stand_in
        if readable is not None:
            self._tops = [path for path in (*readable.spelled, *readable.link_targets()) if not is_companion(path)]
        if not names_all_its_files(self._source):
            self._opened = OpenedFiles(self._tops if stand_in is None else [*self._tops, stand_in.root])

    def _mentions_of(self, fn: Any, arguments: Mapping[str, Any]) -> Mentions:
        return mentions_of_source(self._source, arguments["inputs"])

    def _may_have_written(self) -> bool:
        return self._stand_in is None and self._mentions.writes

    def files(self) -> Files | None:
        """The files that the function has read. Those that have changed meanwhile make its result stale at once."""
        site = self._task.site
        if site is None or self._failed:
            return None
        disk = Disk(site)
        opened = None if self._opened is None else self._opened.paths()
        if opened is None and self._opened is not None and self._stand_in is not None:
            self._declared_files = self._tops  # the kernel cannot tell, so the code may have read any allowed file
        reads = self._reads_of_originals(disk)
        if opened is not None:
            reads = self._correct_reads(reads, {path for path in opened if self._is_input(path, disk)})
        stamps = stamps_of(reads, self._directory, disk)
        # Only now, because a stamp may have the content of a moment after the code has read the file.
        if late_changes := [read for read in reads if self._is_recent(read, disk)]:
            stamps = stamps_of(reads | dict.fromkeys(late_changes, True), self._directory, disk)
        return Files(stamps, self._directory, site.host, site.home) if stamps else NO_FILES

    def _reads_of_originals(self, disk: Disk) -> dict[FileRead, bool]:
        reads: dict[FileRead, bool] = {}
        for (path, kind), has_changed in self.reads(disk).items():
            if not self._is_by_product(path):
                read = self._original(path), kind
                is_copy = self._stand_in is not None and self._stand_in.is_copy(path)
                reads[read] = reads.get(read) or (has_changed and not is_copy)
        return reads

    def _correct_reads(self, reads: dict[FileRead, bool], opened: set[str]) -> dict[FileRead, bool]:
        """Return the reads with the files that were opened, in place of those that were only guessed."""
        opened = set(map(self._original, opened))
        certain = opened.union(map(self._original, [*self._named, *(path for path, _ in self.read)]))
        corrected = {
            (path, kind): has_changed
            for (path, kind), has_changed in reads.items()
            if kind != "file" or path in certain or not any(is_below(path, top) for top in self._tops)
        }
        for path in opened - {path for path, _ in reads}:
            corrected |= dict.fromkeys(self._with_neighbours(path), False)
        return corrected

    def _with_neighbours(self, path: str) -> Iterator[FileRead]:
        """A file that the code does not mention may be the match of a pattern, so a new one of its kind counts too."""
        folder = os.path.dirname(path)
        ending = os.path.splitext(path)[1]
        yield path, "file"
        yield os.path.join(glob.escape(folder), f"*{glob.escape(ending)}"), "matches"
        yield from ((above, "listing") for above in lineage(folder)[1:] if not is_below(self._directory, above))

    def _is_input(self, path: str, disk: Disk) -> bool:
        """Whether an opened path counts. Jupyter saves its notebook at any time."""
        if os.path.isdir(path) or path.endswith(".ipynb") or self._is_by_product(path):
            return False
        twin = path if self._stand_in is None else self._stand_in.twin(self._original(path))
        return self._counts((twin, "file"), disk) and not (self._may_have_written() and self._is_new(path))

    def _is_by_product(self, path: str) -> bool:
        """Whether the code or a database has made a file."""
        original = self._original(path)
        return is_companion(original) or (os.path.isfile(path) and not os.path.exists(original))

    def _original(self, path: str) -> str:
        return (self._stand_in and self._stand_in.original(path)) or path

    def _is_recent(self, read: FileRead, disk: Disk) -> bool:
        """Whether a file, its log or a folder was written since this process began to prepare the call."""
        path, kind = read
        top = fixed_part(path) if kind in PATTERNS else path
        own = status(top) or status(os.path.dirname(top))  # its folder tells when a file was deleted
        statuses = [own, *(stat for _, stat in disk.members(path, kind))]
        return any(stat and self._prepared_at <= stat.st_ctime_ns <= time.time_ns() for stat in statuses)
