"""Her file and its modules as a commit has them, also under an earlier name."""

from __future__ import annotations

import ast
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from pathlib import Path

from ....core.base.errors import Refused
from ....core.dag.cells import statements_of
from ....lab.pull.changed_cells import cells_that_run
from ....lab.pull.documents import Document, document_of
from .revision import GitRevision

MIN_SIMILARITY = 0.5  #: of a renamed file's lines, as for git


def committed_file(revision: GitRevision, path: Path, cells: Mapping[int, str]) -> Document:
    """Return her file in a commit. `cells` is its present code. Raises `Refused` if the commit lacks it."""
    data = revision.read(path)
    if data is not None:
        return document_of(f"{revision.name}:{path.name}", data)
    similarities = {old: _similarity(cells, cells_that_run(old)) for old in _deleted_files(revision, path.suffix)}
    renamed = max(similarities, key=similarities.__getitem__, default=None)
    if renamed is None or similarities[renamed] < MIN_SIMILARITY:
        text = (
            f"the base {revision.name} has no file {os.path.relpath(path, revision.root)}, not even under another name"
        )
        raise Refused(text, rule="base", fix="a new file has nothing to be compared with, so check it without a base")
    return renamed


def _deleted_files(revision: GitRevision, suffix: str) -> Iterator[Document]:
    """Git knows of a rename only after `git add`."""
    for path in revision.paths:
        if path.suffix == suffix and not path.exists():
            with suppress(Refused):
                yield document_of(f"{revision.name}:{path.name}", revision.read(path) or b"")


def _similarity(cells: Mapping[int, str], other: Mapping[int, str]) -> float:
    return SequenceMatcher(None, _lines(cells), _lines(other), autojunk=False).ratio()


def _lines(cells: Mapping[int, str]) -> list[str]:
    return [line.strip() for text in cells.values() for line in text.splitlines() if line.strip()]


def committed_modules(revision: GitRevision, home: Path, cells: Iterable[str], today: Iterable[str]) -> dict[str, str]:
    """Return the modules that some cells of a commit import, by their path from `home`, the folder of her file.

    Args:
        revision: The commit.
        home: The folder of her file.
        cells: The code of her file in that commit.
        today: The paths of the modules that her present file imports. They show where Python looks for hers.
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
    """An import also runs the packages above its module."""
    for part in filter(None, name.split(".")):
        yield start / f"{part}.py"
        start /= part
        yield start / "__init__.py"
