"""Finds the files that the statements of a first run read and write, also through compiled libraries."""

from __future__ import annotations

import os
import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from stat import S_ISREG
from types import FunctionType

from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy
from hexdag_lab.judge.plain_files.running.execution.running import Names, compiled
from hexdag_lab.judge.plain_files.source.cells import CellStatement
from hexdag_lab.worker.files.stamps import Disk, is_below, is_ignored, status
from hexdag_lab.worker.files.watch import CallWatch, FileRead

MAX_KEPT_BYTES = 100 * MB  #: of the files that are read below the split, which go into the later runs
_PACKAGED_DATA = re.compile(r"datasets|scikit_learn_data|seaborn-data")


@dataclass
class FileAccesses:
    """What one statement has done with files. The paths are those of the originals.

    Attributes:
        inputs: What it has read, unless an earlier statement has written that.
        written: The paths that it has written or removed.
        folders: The folders that it has made.
        sizes: The size of each data file that it has read or written.
        contents: The content of the files that it has read, if that was asked for.
    """

    inputs: list[FileRead] = field(default_factory=list)
    written: set[str] = field(default_factory=set)
    folders: set[str] = field(default_factory=set)
    sizes: dict[str, int] = field(default_factory=dict)
    contents: dict[str, bytes] = field(default_factory=dict)


class FileRecorder:
    """Records the accesses of one run in its private copy. `code_path` is the file that runs."""

    def __init__(self, copy: PrivateCopy, code_path: Path) -> None:
        self._copy = copy
        self._code_path = str(code_path)
        self._began = time.time_ns()
        self._made: set[str] = set()
        self._room = MAX_KEPT_BYTES

    @contextmanager
    def recording(
        self, statement: CellStatement, names: Names, accesses: FileAccesses, *, keeps_contents: bool
    ) -> Iterator[None]:
        """Fill `accesses` with what happens in the block."""
        with CallWatch(own_process=True) as watch:
            with suppress(Exception):  # the owner's values, or a statement that will fail anyway
                watch.expect(FunctionType(compiled(statement, names), names), {})
            began = time.time_ns()
            yield
        written = set(filter(self._is_user_file, watch.written | watch.scratch | watch.changed()))
        reads = [read for read in watch.reads(Disk(LabLocation())) if self._is_user_file(read[0])]
        # The watch leaves out what a statement reads and then replaces, as when it merges new rows into a table.
        reads += [read for read, before in watch.read.items() if read[0] in written and self._is_older(before)]
        opened = [path for path, kind in reads if kind in ("file", "database")]
        packaged = [path for path, _ in watch.read if _PACKAGED_DATA.search(path)]
        original = self._copy.original
        accesses.inputs = [(original(read[0]), read[1]) for read in reads if self._is_input(read, written, began)]
        accesses.written = set(map(original, written))
        accesses.folders = {original(path) for path in written if Path(path).is_dir()}
        for path in (*opened, *packaged, *written):
            if (on_disk := status(path)) and S_ISREG(on_disk.st_mode):
                accesses.sizes[original(path)] = on_disk.st_size
        if keeps_contents:
            accesses.contents = dict(self._contents(opened))
        self._made |= written

    def _is_user_file(self, path: str) -> bool:
        return not (is_ignored(path, os.getcwd()) or is_below(path, tempfile.gettempdir()))  # noqa: PTH109

    def _is_older(self, signature: str) -> bool:
        """Whether a file with this signature was last written before the run."""
        return bool(signature) and int(signature.split(":")[1]) < self._began

    def _is_input(self, read: FileRead, written: set[str], began: int) -> bool:
        path, kind = read
        if path == self._code_path:  # the source of a function is looked up there, and is no data
            return False
        if kind == "listing":  # the working directory gets new files all the time
            return not Path.cwd().is_relative_to(path)
        on_disk = status(path)
        is_made_unseen = on_disk is not None and path not in written and self._began <= on_disk.st_mtime_ns <= began
        return path not in self._made and not is_made_unseen

    def _contents(self, paths: list[str]) -> Iterator[tuple[str, bytes]]:
        for path in paths:
            with suppress(OSError):
                if Path(path).stat().st_size <= self._room:
                    data = Path(path).read_bytes()
                    self._room -= len(data)
                    yield self._copy.original(path), data
