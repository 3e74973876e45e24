"""The code of a file that jupytext pairs with another. If the two differ, the newer one counts."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.judge.file_changes.pulling.changed_cells import FileEdit, cells_that_run, paired_edit, read_cells
from hexdag_lab.lab.pull.cells import SourceCell
from hexdag_lab.lab.pull.documents import document_of, read_document
from hexdag_lab.lab.pull.pairs import paired_with

from .code import statement_keys
from .settings import text_of

SAVED_TOGETHER = 1.0  #: seconds between the two files of one save, as jupytext allows them
_MARKER = re.compile(r"^# %%(?![^\s])(.*)\n?", re.MULTILINE)
_NOT_RUN = re.compile(r"\[(markdown|md|raw)\]|skip-execution")
_LANGUAGE = re.compile(r'language="(\w+)"')
_COMMENTED_MAGIC = re.compile(r"^([ \t]*)# ?(?=(\w+ *= *)?(%{1,2}[A-Za-z]|![\w./~$])|cd [\w./~-]+$)", re.MULTILINE)
_FENCED_CODE = re.compile(r"^```(?:python|\{python|\{code-cell\}).*\n((?:.*\n)*?)```", re.MULTILINE)
_TEXT_SUFFIXES = (".py", ".md", ".rmd", ".qmd")


class PresentCells(NamedTuple):
    """The cells of a file. `source` is the paired file that they are from; None if they are its own."""

    cells: dict[int, str]
    source: Path | None = None


def present_cells(path: Path) -> PresentCells:
    """Return the cells that count for a notebook or script. Raises `Refused`."""
    own = read_cells(path)
    for partner in sorted(paired_with(path), key=_saved_at, reverse=True):
        with suppress(Refused, OSError):  # Jupyter could not read it either
            if _is_ahead(partner, path):
                return PresentCells(cells_as(path, partner.name, partner.read_bytes()), partner.resolve())
    return PresentCells(own)


def cells_as(path: Path, name: str, content: bytes) -> dict[int, str]:
    """Return the code of one half of a pair, in the form of the other half at `path`. Raises `Refused`."""
    cells = _cells_of(name, content)
    if is_notebook(path.name):
        return cells
    return {1: "\n".join(f"# %%\n{text}\n" for text in cells.values())}


def _saved_at(path: Path) -> float:
    return path.stat().st_mtime


def _is_ahead(partner: Path, path: Path) -> bool:
    """Whether the paired file is the newer of the two and has other code than `path`."""
    lead = _saved_at(partner) - _saved_at(path)
    # Of two files with the same time, as after a checkout, Jupyter takes the text file.
    if lead < 0 or (lead == 0 and is_notebook(partner.name)):
        return False
    if not is_notebook(partner.name) and partner.suffix.lower() not in _TEXT_SUFFIXES:
        return False
    contents = {file.name: file.read_bytes() for file in (partner, path)}
    # Only the percent format is read exactly enough to tell an edit from what one save has written.
    is_exact = all(is_notebook(name) or _MARKER.search(text_of(data)) for name, data in contents.items())
    if lead <= SAVED_TOGETHER and not is_exact:
        return False
    keys = [statement_keys(_cells_of(file.name, file.read_bytes())) for file in (partner, path)]
    return keys[0] != keys[1]


def _cells_of(name: str, content: bytes) -> dict[int, str]:
    if is_notebook(name):
        return cells_that_run(document_of(name, content))
    text = text_of(content).replace("\r\n", "\n")
    if not name.lower().endswith(".py"):
        return dict(enumerate((code.rstrip() for code in _FENCED_CODE.findall(text)), 1))
    return {number: code for number, code in enumerate(_script_cells(text), 1) if code is not None}


def _script_cells(text: str) -> Iterator[str | None]:
    """Yield the code of each cell; None for one that does not run."""
    head, *parts = _MARKER.split(text)
    head = _COMMENTED_MAGIC.sub(r"\1", head)
    if statement_keys({1: head}):  # a script without markers is one cell
        yield head.strip()
    for options, body in zip(parts[::2], parts[1::2], strict=True):
        if _NOT_RUN.search(options):
            yield None
        elif language := _LANGUAGE.search(options):
            yield f"%%{language[1]}\n" + re.sub(r"(?m)^# ?", "", body).strip()
        else:
            yield _COMMENTED_MAGIC.sub(r"\1", body).strip()


def edits_of_pair(of_file: Sequence[FileEdit], path: Path) -> tuple[list[FileEdit], list[str]]:
    """Return the edits of a restore for both halves of a pair, and name each half that stays old. Raises `Refused`."""
    from hexdag_lab.judge.file_changes.pulling.pull import with_pair  # libcst is slow to load

    present = present_cells(path) if path.exists() else PresentCells({})
    if present.source is None:
        return with_pair(of_file, path)
    document = read_document(path)
    edit = next(iter(of_file), FileEdit(document, document.data, ""))  # it is written anyway, to be the newer half
    if not is_notebook(path.name) or present.source.suffix != ".py":
        return with_pair([edit], path)
    # The script has other code than the notebook, so its change begins at its own cells.
    as_in_script = edit._replace(document=document._replace(cells=_source_cells(path, present.cells)))
    try:
        return [edit, paired_edit(as_in_script, present.source)], []
    except Refused:
        return with_pair([edit], path)


def _source_cells(path: Path, cells: Mapping[int, str]) -> tuple[SourceCell, ...]:
    return tuple(SourceCell(str(path), number - 1, text, in_notebook=True) for number, text in cells.items())
