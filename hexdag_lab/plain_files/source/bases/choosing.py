"""Turns what she names as the base into its code."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from ....core.base.errors import Refused
from ....core.base.wording import listed
from ....core.dag.cells import is_notebook
from ....core.evidence.finding import Finding, caution, remark
from ....core.runs.files import Files, Site
from ....lab.history.code import FileCode, is_same_version
from ....lab.history.history import FileHistory
from ....lab.history.reading import read_code
from ....lab.history.version import FileVersion
from ....lab.pull.changed_cells import cells_that_run
from ....worker.files.stamps import Disk
from .base_code import BaseCode
from .committed import committed_file, committed_modules
from .revision import GitRevision

BaseName = int | str | os.PathLike[str]
_VERSION = re.compile(r"v?([0-9]{1,6})")  # a longer number is the start of a commit's id
_SETTINGS = (".yaml", ".yml", ".toml", ".ini", ".cfg")  #: a .json file may just as well be data
MAX_NAMED_FILES = 3


class ChosenBase(NamedTuple):
    """The code that her file is compared with, and where it is from.

    Attributes:
        version: Its version, if it is from the file's history.
        revision: Its commit, if it is from git.
    """

    code: BaseCode
    version: FileVersion | None = None
    revision: GitRevision | None = None

    def settings(self, sources: Files | None) -> dict[str, bytes]:
        """Return the settings files among today's `sources` as its commit has them, if they differ."""
        if self.revision is None or sources is None:
            return {}
        paths = (path for path in _paths_of(sources) if path.suffix.lower() in _SETTINGS)
        return {str(path): self.revision.read(path) or b"" for path in paths if self.revision.has_other_content(path)}

    def remarks_on_files(self, sources: Files | None, code: FileCode) -> Iterator[Finding]:
        """Tell her which of today's `sources` were different for the base, and which of the two it has read."""
        yield from self._warn_if_behind(sources, code)
        if sources is None:
            return
        name = self.code.name
        settings = self.settings(sources)
        modules = {os.path.normpath(code.path.parent / module) for module in (*code.modules, *self.code.modules)}
        data = (path for path in _paths_of(sources) if str(path) not in modules and str(path) not in settings)
        if changed := [path.name for path in data if self._had_other(path, sources)]:
            files = listed(changed, most=MAX_NAMED_FILES)
            yield remark("data_changed", f"{files} changed since {name}. Both versions ran on today's files")
        if settings:
            files = listed([Path(path).name for path in settings], most=MAX_NAMED_FILES)
            yield remark("data_changed", f"{files} changed since {name}. Each version ran with its own settings")

    def _warn_if_behind(self, sources: Files | None, code: FileCode) -> Iterator[Finding]:
        """On a branch that is behind its base, a colleague's gain would count as the user's loss."""
        if self.revision is None or (fork := self.revision.find_fork()) is None:
            return
        modules = [Path(os.path.normpath(code.path.parent / module)) for module in (*code.modules, *self.code.modules)]
        paths = dict.fromkeys([code.path, *modules, *map(Path, self.settings(sources))])
        if changed := [path.name for path in paths if self.revision.differs_from(fork, path)]:
            name = self.code.name
            files = listed(changed, most=MAX_NAMED_FILES)
            text = f"Your branch lacks commits of {name} that change {files}, so the difference may not be yours"
            yield caution("behind_base", text, f"merge {name}, or take {fork.name} as the base, where the two part")

    def _had_other(self, path: Path, today: Files) -> bool:
        if self.revision is not None:
            return self.revision.has_other_content(path)
        check = None if self.version is None else self.version.check
        if check is None or check.sources is None:
            return False
        stamps = tuple(stamp for stamp in check.sources.stamps if Path(today.folder, stamp.path) == path)
        return bool(Disk(Site(today.host)).change(Files(stamps, today.folder, today.host)))


def _paths_of(sources: Files) -> list[Path]:
    return [Path(os.path.normpath(Path(sources.folder, path))) for path in sources.paths]


def choose_base(name: BaseName | None, code: FileCode, history: FileHistory | None) -> ChosenBase | None:
    """Return the base of her present `code`. Without a name, it is the last version that differs, if there is one.

    Raises:
        Refused: If there is no such base, or it lacks the file.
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


def _of_number_or_revision(name: str, number: int, code: FileCode, history: FileHistory | None) -> ChosenBase:
    """Reports call a version "v2", and so do many projects their release. A branch may be called "2024"."""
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
    return ChosenBase(BaseCode(f"v{version.number}", code.cells, code.modules, code.prompts, version.number), version)


def _of_file(path: Path, code: FileCode) -> ChosenBase:
    path = path.expanduser()
    if not path.exists() and (code.path.parent / path).exists():
        path = code.path.parent / path
    if not path.exists():
        raise Refused(f"there is no file {path} to be the base", rule="base", fix="name a .ipynb or .py file")
    other = read_code(path)
    name = os.path.relpath(path) if path.name == code.path.name else path.name
    return ChosenBase(BaseCode(name, _in_form_of(code.path, other.cells), other.modules))


def _of_revision(revision: GitRevision, code: FileCode) -> ChosenBase:
    cells = cells_that_run(committed_file(revision, code.path, code.cells))
    modules = committed_modules(revision, code.path.parent, cells.values(), code.modules)
    return ChosenBase(BaseCode(revision.name, cells, modules), revision=revision)


def _in_form_of(path: Path, cells: Mapping[int, str]) -> Mapping[int, str]:
    """A script is one cell, so it can stand for a notebook as it is."""
    if is_notebook(path.name):
        return cells
    return {1: "\n\n".join(cells.values())}
