"""Turns what the user names as the base into its code."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.finding import Finding, caution, remark
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.judge.file_changes.history.code import FileCode, changed_settings, has_same_statements, is_same_version
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.settings import path_of
from hexdag_lab.judge.file_changes.history.version import FileVersion
from hexdag_lab.worker.files.stamps import Disk

from .base_code import BaseCode
from .base_settings import spell_names, with_own_settings
from .committed import committed_cells, committed_modules, committed_settings, explain_edit_of_older_half
from .revision import GitRevision

BaseName = int | str | os.PathLike[str]
_VERSION = re.compile(r"v?([0-9]{1,6})")  # a longer number is the start of a commit's id


class ChosenBase(NamedTuple):
    """The code that the user's file is compared with, and where it is from.

    Attributes:
        version: Its version, if it is from the file's history.
        revision: Its commit, if it is from git.
    """

    code: BaseCode
    version: FileVersion | None = None
    revision: GitRevision | None = None

    def after_run(self, present: FileCode, read: Files) -> ChosenBase:
        """Return it with its own settings, now that a run of the present code has shown which files are `read`."""
        code = self.code
        if self.revision is not None:
            try:
                modules = committed_modules(self.revision, present.path.parent, code.cells.values(), present.modules)
                code = code._replace(modules=modules)
                data = _data_of(read, present)
                code = code._replace(all_settings=committed_settings(self.revision, code, present, data))
            except Refused as error:  # the commit has a file, but this clone lacks its content
                code = code._replace(uncompared=_explain_unreadable(code.name, error))
        return self._replace(code=with_own_settings(code, present))

    def changed_data(self, read: Files, present: FileCode) -> list[str]:
        """Return the names of the data files among those `read` that were different for the base."""
        paths = [*_data_of(read, present), *(path_of(name, present.path.parent) for name in present.settings.tables)]
        changed = [path for path in paths if self._had_other(path, read)]
        if self.revision is not None and has_same_statements(self.code.as_file(present.path), present):
            changed += _added_or_removed(self.revision, paths, read)  # the same code finds them by a pattern
        return [path.name for path in changed]

    def remarks_on_files(self, read: Files, present: FileCode) -> Iterator[Finding]:
        """Say which of the files that were `read` were different for the base, and which of the two it has read."""
        yield from self._warn_if_behind(read, present)
        name = self.code.name
        if self.code.uncompared:
            return
        if changed := self.changed_data(read, present):
            text = f"{spell_names(changed)} changed since {name}. Both versions ran on today's files"
            yield remark("data_changed", text)
        if self.version is not None and not self.code.all_settings.is_known and present.settings.files:
            files = spell_names(list(present.settings.files))
            yield remark("data_changed", f"{name} has not kept {files}, so it ran with today's settings")
        if settings := changed_settings(self.code.as_file(present.path), present):
            text = f"{spell_names(settings)} changed since {name}. Each version ran with its own settings"
            yield remark("data_changed", text)

    def _warn_if_behind(self, read: Files, present: FileCode) -> Iterator[Finding]:
        """Yield a warning if the branch is behind its base: a colleague's gain would count as the user's loss."""
        if self.revision is None or (fork := self.revision.find_fork()) is None:
            return
        names = (*present.modules, *self.code.modules, *self.code.all_settings.files)
        paths = dict.fromkeys([present.path, *(path_of(name, present.path.parent) for name in names), *_paths_of(read)])
        if changed := [path.name for path in paths if self.revision.differs_from(fork, path)]:
            name = self.code.name
            files = spell_names(changed)
            text = f"Your branch lacks commits of {name} that change {files}, so the difference may not be yours"
            yield caution("behind_base", text, f"merge {name}, or take {fork.name} as the base, where the two part")

    def _had_other(self, path: Path, today: Files) -> bool:
        """Whether a file that the run has read had other content at the time of the base."""
        if self.revision is not None:
            return self.revision.has_other_content(path)
        check = None if self.version is None else self.version.check
        if check is None or check.sources is None:
            return False
        stamps = (stamp for stamp in check.sources.stamps if path_of(stamp.path, Path(today.folder)) == path)
        return bool(Disk(LabLocation(today.host)).change(Files(tuple(stamps), today.folder, today.host)))


def _paths_of(read: Files) -> list[Path]:
    return [path_of(path, Path(read.folder)) for path in read.paths]


def _data_of(read: Files, present: FileCode) -> list[Path]:
    """Return the files that may have scored rows."""
    settings = present.settings
    others = {path_of(name, present.path.parent) for name in (*present.modules, *settings.digests, *settings.tables)}
    return [path for path in _paths_of(read) if path not in others and path.is_file()]


def _added_or_removed(revision: GitRevision, data: Iterable[Path], read: Files) -> Iterator[Path]:
    yield from (path for path in data if not revision.has(path) and revision.is_tracked(path))
    for stamp in read.stamps:
        named = path_of(stamp.path, Path(read.folder))
        if stamp.kind != "file":
            members = (path for path in revision.paths if path.parent == named or path.match(str(named)))
            yield from (path for path in members if not path.exists())


def _explain_unreadable(name: str, error: Refused) -> str:
    return f"{name} cannot run with its own files, because {error.message}. For a verdict, {error.fix}."


def choose_base(name: BaseName | None, code: FileCode, history: FileHistory | None) -> ChosenBase | None:
    """Return the base of the present `code`. Without a name, it is the last version that differs.

    Returns:
        None if there is no such version, or if a git revision lacks the file.

    Raises:
        Refused: If the name is that of no base.
    """
    if name is None:
        earlier = (version for version in reversed(history or []) if not is_same_version(version.code, code))
        return next(map(base_of_version, earlier), None)
    if isinstance(name, bool) or not (isinstance(name, str | os.PathLike) or hasattr(name, "__index__")):
        raise TypeError(f'base must be a git revision, the number of a version or a file, as in "HEAD", not {name!r}')
    if isinstance(name, os.PathLike):
        return _of_file(Path(name), code)
    if not isinstance(name, str):
        return _of_number(int(name), code, history)
    if not name.strip() or "\0" in name:
        raise Refused(f"the base {name!r} has no name", rule="base", fix="name a git revision, a version or a file")
    if Path(name).suffix.lower() in (".py", ".ipynb"):
        return _of_file(Path(name), code)
    if number := _VERSION.fullmatch(name):
        return _of_number_or_revision(name, int(number[1]), code, history)
    return _of_revision(GitRevision.find(name, code.path.parent), code)


def _of_number_or_revision(name: str, number: int, code: FileCode, history: FileHistory | None) -> ChosenBase | None:
    """Return the base for a name such as "v2" or "2024": a version or a git revision. Refuse one that is both.

    Reports call a version "v2", as many projects do a release. A branch may be called "2024".
    """
    is_version = any(version.number == number for version in history or [])
    revision = None
    if name.startswith("v") or not is_version:
        with suppress(Refused):
            revision = GitRevision.find(name, code.path.parent)
    if revision is None:
        return _of_number(number, code, history)
    if is_version:
        fix = f"name the version as {number}, or the revision as {name}~0"
        raise Refused(f"{name} is both a version of {code.path.name} and a git revision", rule="base", fix=fix)
    return _of_revision(revision, code)


def _of_number(number: int, code: FileCode, history: FileHistory | None) -> ChosenBase:
    if history is None:
        text = f"{code.path.name} has no version {number}, because its history cannot be opened"
        raise Refused(text, rule="base", fix="name a git revision or another file")
    return base_of_version(history.version(number))


def base_of_version(version: FileVersion) -> ChosenBase:
    """Return a version of the file's history as a base."""
    code = version.code
    base = BaseCode(f"v{version.number}", code.cells, code.modules, code.prompts, version.number)
    return ChosenBase(base._replace(all_settings=code.settings), version)


def _of_file(path: Path, code: FileCode) -> ChosenBase:
    path = path.expanduser()
    if not path.exists() and (code.path.parent / path).exists():
        path = code.path.parent / path
    if not path.exists():
        raise Refused(f"there is no file {path} to be the base", rule="base", fix="name a .ipynb or .py file")
    other = read_code(path)
    name = os.path.relpath(path) if path.name == code.path.name else path.name
    return ChosenBase(BaseCode(name, _in_form_of(code.path, other.cells), other.modules))


def _of_revision(revision: GitRevision, code: FileCode) -> ChosenBase | None:
    """Return the file and its modules at a git revision as a base, or None if that revision lacks the file."""
    cells = committed_cells(revision, code)
    if cells is None:
        return None
    base = BaseCode(revision.name, cells, {}, uncompared=explain_edit_of_older_half(revision, code.path))
    try:
        base = base._replace(modules=committed_modules(revision, code.path.parent, cells.values(), code.modules))
    except Refused as error:  # the file itself can still be checked
        base = base._replace(modules=code.modules, uncompared=_explain_unreadable(base.name, error))
    return ChosenBase(base, revision=revision)


def _in_form_of(path: Path, cells: Mapping[int, str]) -> Mapping[int, str]:
    """Return the cells in the form of the file at `path`: joined into one for a script, unchanged for a notebook."""
    if is_notebook(path.name):
        return cells
    return {1: "\n\n".join(cells.values())}
