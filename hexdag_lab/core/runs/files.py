"""The files that a result was made of, as they were when its node ran."""

from __future__ import annotations

from typing import Literal, NamedTuple

from hexdag_lab.core.base.codec import record

StampKind = Literal["file", "database", "listing", "matches", "tree", "trees", "given"]
"""What a stamp covers: the content of a file; that of an SQLite file with its log; the names in a folder; the names
that match a glob pattern; all files below a folder; all files that match a pattern or are below a match; or the files
that a path opens to a task."""
PATTERNS = ("matches", "trees")  #: the kinds whose path is a glob pattern


@record
class Stamp:
    """The state of one file, folder or pattern.

    Attributes:
        path: Relative to the attempt's working directory if it is below it, else absolute.
        digest: Identifies the content. Empty if the file was absent.
        stat: Identifies sizes, times and inodes. While it stays the same, the content is not read again.
        kind: A `StampKind`.
        file_count: How many files a folder or pattern covers. 0 for a single file, and before release 0.13.
        withheld: Identifies the names of the files that a given folder withholds. None before release 0.13.
    """

    path: str
    digest: str = ""
    stat: str = ""
    kind: str = "file"
    file_count: int = 0
    withheld: str | None = None


@record
class Files:
    """The files that an attempt has read. A result that has None in its place is not watched.

    Attributes:
        stamps: Sorted by path.
        folder: The attempt's working directory.
        host: The machine that has the files.
        home: The lab's folder at that time. If it is elsewhere now, the project was moved.
        ran_at: When an answer has read what cannot be watched, such as the clock, in unix seconds; else 0.
        variables: The environment variables that its code names, each with its `pinned.variable_digest`.
        cut_results: The tools of whose results its agent's model has got only a part, so that it has not read them all.
        filtered_tables: The tables of servers that an answer has read, and of which row security shows only some rows.
        is_watched: False if its files are not known, and this record is only there for `cut_results`.
    """

    stamps: tuple[Stamp, ...] = ()
    folder: str = ""
    host: str = ""
    home: str = ""
    ran_at: float = 0.0
    variables: tuple[tuple[str, str], ...] = ()
    cut_results: tuple[str, ...] = ()
    filtered_tables: tuple[str, ...] = ()
    is_watched: bool = True

    @property
    def paths(self) -> tuple[str, ...]:
        """The paths of the files and folders, and the glob patterns, sorted."""
        return tuple(dict.fromkeys(stamp.path for stamp in self.stamps))

    def agrees_with(self, other: Files | None) -> bool:
        """Whether all that both attempts have read was the same."""
        digests = {(stamp.path, stamp.kind): stamp.digest for stamp in (other.stamps if other else ())}
        return all(digests.get((stamp.path, stamp.kind), stamp.digest) == stamp.digest for stamp in self.stamps)


def unwatched_files(cut_results: tuple[str, ...]) -> Files | None:
    """Return the `Files` of a result whose files cannot be watched. Its cut results have to be told all the same."""
    return Files(cut_results=cut_results, is_watched=False) if cut_results else None


NO_FILES = Files()
FileMarks = tuple[tuple[str, int, int, str], ...]
"""How the files of some results have changed. Each has a node, the fence and version of its result, and the change."""


class LabLocation(NamedTuple):
    """Where a lab is.

    Attributes:
        host: The name of its machine.
        home: The folder of its store; empty unless that is a file.
        own: The lab's own files and folders, which no result depends on.
        folder: In a task, the working directory of the run's owner. A relative path among its inputs begins there.
    """

    host: str = ""
    home: str = ""
    own: tuple[str, ...] = ()
    folder: str = ""
