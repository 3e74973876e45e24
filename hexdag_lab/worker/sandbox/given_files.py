"""`GivenFiles`: the files that one task may read, because a person has given it their paths."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from hexdag_lab.core.base.errors import NoRetry, Refused
from hexdag_lab.core.runs.files import NO_FILES, Files, LabLocation, StampKind
from hexdag_lab.serialization.data_sources import PathOrDatabase, paths_of
from hexdag_lab.worker.execute import check_folder
from hexdag_lab.worker.files.given import Contents, check_path, contents_of
from hexdag_lab.worker.files.stamps import Disk, signature_of_all, working_directory
from hexdag_lab.worker.files.watch import FileRead, stamps_of
from hexdag_lab.worker.services import WorkerServices

#: Bytes that are hashed. Reading more would delay each try, so larger files are compared by their size and times.
MAX_HASHED = 16 * 2**20
MAX_NAMED = 50  #: files that also get a stamp of their own, so that a change can be named
MAX_PATHS = 1000  #: that get a stamp each; more, as from a `glob`, are covered by patterns


class GivenFiles:
    """The given files as they are now. Make a new one before each run of code, since a folder may have changed."""

    def __init__(self, sources: Mapping[str, Sequence[PathOrDatabase]], site: LabLocation | None) -> None:
        self._site = site or LabLocation()
        paths = (path for group in sources.values() for source in group for path in paths_of(source))
        self.paths = tuple(dict.fromkeys(map(os.path.abspath, paths)))
        self.contents: dict[str, Contents] = {path: contents_of(path, self._site.own) for path in self.paths}
        self._signature = signature_of_all(self.contents.values())
        self.files = self._stamped(has_changed=False)

    @property
    def closed(self) -> tuple[str, ...]:
        return tuple(path for contents in self.contents.values() for path in contents.closed)

    def add_to(self, files: Files | None) -> Files | None:
        """Return the files that some code has read, with these. If these have changed since, it is stale at once."""
        if files is None or not self.paths:
            return files
        signature = signature_of_all(contents_of(path, self._site.own) for path in self.paths)
        given = self.files if signature == self._signature else self._stamped(has_changed=True)
        stamps = {(stamp.path, stamp.kind): stamp for stamp in (*files.stamps, *given.stamps)}
        return replace(given, stamps=tuple(stamps[key] for key in sorted(stamps)), ran_at=files.ran_at)

    def _stamped(self, *, has_changed: bool) -> Files:
        if not self.paths:
            return NO_FILES
        site, folder = self._site, working_directory()
        reads: dict[FileRead, bool] = {(path, self._kind_of(path)): has_changed for path in self.paths}
        stamps = stamps_of(reads, folder, Disk(site, MAX_HASHED))
        files = [file for contents in self.contents.values() for file in contents.files]
        if not has_changed and len(files) <= MAX_NAMED:
            stamps += stamps_of({(path, "file"): False for path, _ in files}, folder, Disk(site, MAX_HASHED))
        return Files(tuple(sorted(stamps, key=lambda stamp: (stamp.path, stamp.kind))), folder, site.host, site.home)

    def _kind_of(self, path: str) -> StampKind:
        return "given" if len(self.paths) <= MAX_PATHS or Path(path).is_dir() else "file"


def check_sources(
    sources: Mapping[str, Sequence[PathOrDatabase]], site: LabLocation | None, services: WorkerServices
) -> None:
    """Fail a node whose paths this worker lacks, or must not open."""
    own = site.own if site else ()
    for variable, group in sources.items():
        for path in (path for source in group for path in paths_of(source)):
            try:
                check_folder(path, variable, site, services)
                check_path(path, own, f"the input {variable}", place=f" on worker {services.worker}")
            except Refused as refusal:
                raise NoRetry(refusal) from None
