"""Finds the author of a file's version when an approved change has reached the file without a pull.

The user may copy it by hand, or approve it in an open notebook that was renamed meanwhile.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import changed_regions
from hexdag_lab.core.evidence.file_history import VersionOrigin
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.lab.pull.commit_subject import authors_of

from .code import FileCode, changed_settings, code_lines, is_prose
from .log import HistoryLog
from .old_runs import state_of
from .proposals import approved_change

MAX_STUDIES = 3  #: the latest ones are read for each new version


class Credit(NamedTuple):
    """The authors of a version. It has a title only if it is an approved change and nothing else."""

    by: str
    title: str = ""
    origin: VersionOrigin = "edit"


class _ChangedLines(NamedTuple):
    """The lines of code that a change adds and removes."""

    added: Counter[str]
    removed: Counter[str]

    @classmethod
    def between(cls, old: Counter[str], new: Counter[str]) -> _ChangedLines:
        return cls(new - old, old - new)

    def includes(self, other: _ChangedLines) -> bool:
        return any(other) and other.added <= self.added and other.removed <= self.removed


def credit_for(log: HistoryLog, old: FileCode, new: FileCode) -> Credit:
    """Return who has made an edit: the owner, the authors of an approved change that it brings, or both."""
    edit = _ChangedLines.between(_lines_of_file(old), _lines_of_file(new))
    for state in _recent_runs(log):
        base, *versions = _versions_to_pull(state)
        for start, before in enumerate([base, *versions[:-1]] if versions else []):
            change = _change_between(before, versions[-1])
            if edit == change and any(change) and not changed_settings(old, new):
                approved = approved_change(state, versions[start:])
                return Credit(approved.by, approved.title, "pull")
            if edit.includes(change):
                authors = (name for version in versions[start:] for name in authors_of(state, version))
                return Credit(", ".join(dict.fromkeys([*authors, log.owner])))
    return Credit(log.owner)


def _versions_to_pull(state: RunState) -> Sequence[Version]:
    from hexdag_lab.judge.file_changes.pulling.pull import versions_to_pull  # libcst is slow to load

    return versions_to_pull(state)


def versions_missing_in(code: FileCode, state: RunState) -> Sequence[Version]:
    """Return the versions of a run that a pull brings: not those that an earlier pull has brought."""
    versions = _versions_to_pull(state)
    lines = _lines_of_file(code)
    for index in reversed(range(1, len(versions) - 1)):
        added = _change_between(versions[0], versions[index]).added
        if added and added <= lines:
            return versions[index + 1 :]
    return versions[1:]


def _recent_runs(log: HistoryLog) -> Iterator[RunState]:
    of_versions = dict.fromkeys(run for version in log.versions.values() for run in version.runs)
    studies = [run for run in of_versions if run not in log.fix_runs]
    for run in [*reversed(studies[-MAX_STUDIES:]), *log.fix_runs[-1:]]:
        with log.connect() as connection:
            state = state_of(connection, run)
        if state is not None and state.started:  # a deleted run has no journal
            yield state


def _change_between(old: Version, new: Version) -> _ChangedLines:
    regions = changed_regions(old.dag.nodes.get(CELLS), new.dag.nodes.get(CELLS)).values()
    before = _counted(line for text, _ in regions for line in text.splitlines())
    after = _counted(line for _, text in regions for line in text.splitlines())
    return _ChangedLines.between(before, after)


def _lines_of_file(code: FileCode) -> Counter[str]:
    of_modules = (line for text in code.modules.values() for line in text.splitlines())
    return _counted([*code_lines(code.cells), *of_modules])


def _counted(lines: Iterable[str]) -> Counter[str]:
    """Count each line of code, ignoring blanks and the style of quotes, which a formatter may have changed."""
    return Counter("".join(line.split()).replace("'", '"') for line in lines if not is_prose(line))
