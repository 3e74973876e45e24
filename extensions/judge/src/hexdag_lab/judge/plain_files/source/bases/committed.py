"""The user's file, its modules and its settings as a commit has them, also under an earlier name."""

from __future__ import annotations

import ast
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.history.paired import cells_as, present_cells
from hexdag_lab.judge.file_changes.history.settings import (
    ARGUMENTS,
    MAX_SETTINGS_BYTES,
    FileSettings,
    is_secret_file,
    is_small_text,
    name_of,
    path_of,
)
from hexdag_lab.judge.file_changes.pulling.changed_cells import cells_that_run
from hexdag_lab.lab.pull.documents import Document, document_of

from .base_code import BaseCode
from .base_settings import TABLE_SUFFIXES
from .revision import GitRevision

MIN_SIMILARITY = 0.5  #: of a renamed file's lines, as for git
_OF_COMMIT = "of the commit"  #: the digest of a file that differs from today's
_WORD = re.compile(r"[\w.-]+")


def committed_cells(revision: GitRevision, code: FileCode) -> dict[int, str] | None:
    """Return the cells that the user's file has in a commit; None if that lacks it. Raises `Refused`."""
    path = code.path
    newer_half = present_cells(path).source
    # A fresh checkout does not tell which half of a pair is newer. If the other one is as committed, this was edited.
    if newer_half is not None and revision.has_other_content(newer_half):
        return cells_as(path, f"{revision.name}:{newer_half.name}", revision.read(newer_half) or b"")
    data = revision.read(path)
    if data is not None:
        return cells_that_run(document_of(f"{revision.name}:{path.name}", data))
    similarities = {old: _similarity(code.cells, cells_that_run(old)) for old in _deleted_files(revision, path.suffix)}
    renamed = max(similarities, key=similarities.__getitem__, default=None)
    if renamed is None or similarities[renamed] < MIN_SIMILARITY:
        return None
    return cells_that_run(renamed)


def explain_edit_of_older_half(revision: GitRevision, path: Path) -> str:
    """Return why there is no verdict if only that half of a pair was edited which does not count; else ""."""
    newer_half = present_cells(path).source
    if newer_half is None or not revision.has(newer_half) or revision.has_other_content(newer_half):
        return ""
    return (
        f"{path.name} and {newer_half.name} are a pair with different code, and {newer_half.name} has not changed "
        f"since {revision.name}. Give both the same code, as with `jupytext --sync`."
    )


def committed_settings(revision: GitRevision, base: BaseCode, present: FileCode, data: Iterable[Path]) -> FileSettings:
    """Return the settings of a commit, as far as today's run shows which files count. Raises `Refused`.

    `data` are the files that have today's scored rows."""
    home = present.path.parent
    today = present.settings
    files = dict(today.files)
    digests = dict(today.digests)
    for name in today.digests:
        path = path_of(name, home)
        if name == ARGUMENTS:
            continue
        if revision.has_other_content(path):
            digests[name] = _OF_COMMIT
            files.pop(name, None)
            files.update(_small_text(revision, path, home))
        elif not revision.has(path) and revision.is_tracked(path):  # a checkout would remove it
            del digests[name]
            files.pop(name, None)
    tables = {name: _OF_COMMIT for name in today.tables if revision.has_other_content(path_of(name, home))}
    rows = _OF_COMMIT if list(filter(revision.has_other_content, data)) else today.rows
    own = dict(_only_named_by(base, revision, present))
    digests |= dict.fromkeys(own, _OF_COMMIT)
    return FileSettings(files | own, digests, {**today.tables, **tables}, rows, today.is_whole)


def _only_named_by(base: BaseCode, revision: GitRevision, present: FileCode) -> Iterator[tuple[str, bytes]]:
    """Yield the settings files that only the code of a commit names. Today they may be gone, or have changed."""
    home = present.path.parent
    todays_words = _WORD.findall("\n".join([*present.cells.values(), *present.modules.values()]))
    words = set(_WORD.findall(base.text)).difference(todays_words)
    for path in revision.paths:
        name = name_of(path, home) if path.name in words else ""
        is_data = path.suffix.lower() in TABLE_SUFFIXES and path.exists()  # both versions read today's
        if name and not is_data and name not in (*present.settings.digests, *base.modules):
            yield from _small_text(revision, path, home)


def _small_text(revision: GitRevision, path: Path, home: Path) -> Iterator[tuple[str, bytes]]:
    if is_secret_file(path) or is_secret_file(path.resolve()) or revision.size_of(path) > MAX_SETTINGS_BYTES:
        return
    content = revision.read(path)
    if content is not None and is_small_text(content):
        yield name_of(path, home), content


def _deleted_files(revision: GitRevision, suffix: str) -> Iterator[Document]:
    """Yield a revision's files that no longer exist. One may be renamed, which git knows only after `git add`."""
    for path in revision.paths:
        if path.suffix == suffix and not path.exists():
            with suppress(Refused):
                yield document_of(f"{revision.name}:{path.name}", revision.read(path) or b"")


def _similarity(cells: Mapping[int, str], other: Mapping[int, str]) -> float:
    return SequenceMatcher(None, _lines(cells), _lines(other), autojunk=False).ratio()


def _lines(cells: Mapping[int, str]) -> list[str]:
    return [line.strip() for text in cells.values() for line in text.splitlines() if line.strip()]


def committed_modules(revision: GitRevision, home: Path, cells: Iterable[str], today: Iterable[str]) -> dict[str, str]:
    """Return the modules that some cells of a commit import, by their path from `home`. Raises `Refused`.

    Args:
        revision: The commit.
        home: The folder of the user's file.
        cells: The code of the file in that commit.
        today: The paths of the modules that the present file imports. They show where Python looks for modules.
    """
    present = [Path(os.path.normpath(home / path)) for path in today]
    parents = (parent for path in present for parent in path.parents if parent.is_relative_to(revision.root))
    roots = list(dict.fromkeys([home, revision.root, *parents]))
    waiting = [*present, *(path for text in cells for path in _imported_paths(text, home, roots))]
    texts: dict[Path, str] = {}
    while waiting:
        path = waiting.pop()
        if path in texts or (data := revision.read(path)) is None:
            continue
        texts[path] = document_of(f"{revision.name}:{path.name}", data).cells[0].text
        waiting += _imported_paths(texts[path], path.parent, roots)
    return {Path(os.path.relpath(path, home)).as_posix(): text for path, text in sorted(texts.items())}


def _imported_paths(text: str, folder: Path, roots: list[Path]) -> Iterator[Path]:
    """Yield every file that an import of some code may mean. `folder` is where that code is."""
    for node in _imports(text):
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
            starts = roots
        else:
            names = [f"{node.module or ''}.{alias.name}" for alias in node.names]
            starts = [folder, *folder.parents][node.level - 1 : node.level] if node.level else roots
        for start in starts:
            for name in names:
                yield from _files_of(name, start)


def _imports(text: str) -> Iterator[ast.Import | ast.ImportFrom]:
    with suppress(SyntaxError):  # the comparison says that it does not run
        for statement in statements_of(text):
            yield from (node for node in ast.walk(statement) if isinstance(node, ast.Import | ast.ImportFrom))


def _files_of(name: str, start: Path) -> Iterator[Path]:
    """Yield the files that an import of this name may run, including the packages above its module."""
    for part in filter(None, name.split(".")):
        yield start / f"{part}.py"
        start /= part
        yield start / "__init__.py"
