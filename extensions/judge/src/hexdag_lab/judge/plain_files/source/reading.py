"""Reads the file that its owner names, or the notebook that is running, and checks what is said about it."""

from __future__ import annotations

import os
import re
import warnings
from itertools import takewhile
from os import PathLike
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.judge.file_changes.history.paired import present_cells
from hexdag_lab.lab.pull.interrupted import recover

from .cell_names import prompts_of
from .cells import PlainFile
from .lfs import explain_pointer
from .namesakes import find_namesakes
from .packages import needs_root, package_of_script, root_of
from .request import FileRequest
from .running_cell import RunningCell, cells_above, running_notebook
from .saved_outputs import outdated_outputs

MAX_FOLDS = 20

CellNumbers = int | str | tuple[int, int] | list[int] | range


def file_request(
    file: str | PathLike[str] | None,
    score: int | str | None,
    cells: CellNumbers | None,
    folds: int | None = None,
    running: RunningCell | None = None,
) -> FileRequest:
    """Read a file, and check the options. Raises `Refused`, or `ValueError` for an option."""
    named = re.fullmatch(r"\s*(\d*)\s*:?\s*([A-Za-z]\w*(?::\w+)?|)\s*", "" if score is None else str(score))
    if named is None:
        raise ValueError(f'score must be a cell, a metric or both, as in 7 or "7:f1_score", not {score!r}')
    if folds is not None and (type(folds) is not int or not 1 <= folds <= MAX_FOLDS):
        raise ValueError(f"folds must be a whole number from 1 to {MAX_FOLDS}, not {folds!r}")
    running = running or RunningCell.now()
    path = running_notebook(running) if file is None else Path(file).expanduser()
    for note in recover(path.resolve().parent):  # or half of a killed pull would be studied
        warnings.warn(safe(note), stacklevel=3)
    if not path.exists() and (namesakes := find_namesakes([path.name], Path.cwd())):
        raise Refused(f"there is no file {path}", rule="no-file", fix=f"did you mean {namesakes}?")
    if pointer := explain_pointer([path]):
        raise pointer
    texts, newer_half = present_cells(path)
    if file is None:
        texts = cells_above(path, texts, running) if newer_half is None else _above(texts, running)
    path = path.resolve()
    cell = int(named[1]) if named[1] else None
    prompts = prompts_of(path, texts, runs_here=file is None)
    source = PlainFile(path.name, texts, prompts, outdated_outputs(path, texts))
    if newer_half is not None:  # the saved counts and outputs are those of other code
        source = source._replace(prompts=(), outdated_outputs=tuple(texts))
    package = "" if is_notebook(path.name) else package_of_script(path, texts[1])
    directory = str(_directory(path, source, package))
    return FileRequest(source, str(path), directory, cell, named[2], _cell_range(cells), folds, package=package)


def _above(texts: dict[int, str], running: RunningCell) -> dict[int, str]:
    """Return the cells above the running one, found by its text, since the newer file of a pair may have moved it."""
    return dict(takewhile(lambda cell: cell[1].strip() != running.text.strip(), texts.items()))


def _cell_range(cells: CellNumbers | None) -> tuple[int, int] | None:
    """Parse a cell number or range, such as 7 or "6-7", into its first and last number."""
    if cells is None:
        return None
    text = f"{min(cells)}-{max(cells)}" if isinstance(cells, tuple | list | range) and cells else str(cells)
    numbers = re.fullmatch(r"\s*(\d+)\s*(?:[-–]\s*(\d+)\s*)?", text)
    if numbers is not None:
        first = int(numbers[1])
        last = int(numbers[2] or numbers[1])
        if first <= last:
            return first, last
    raise ValueError(f'cells must be a number or a range, as in 7 or "6-7", not {cells!r}')


def _directory(path: Path, source: PlainFile, package: str) -> Path:
    """Return the folder to run in: the file's, or for a script the present one if a path exists only from there."""
    if is_notebook(path.name):
        return path.parent
    usual = path.parent
    if needs_root(path, source.texts[1], package):  # `python -m` runs above the package, or above its src folder
        root = root_of(path, package)
        usual = root.parent if root.name == "src" else root
    for text in re.findall(r"""["']([\w.][\w./ -]{0,200})["']""", source.texts[1]):
        if os.path.isfile(text) and not (usual / text).exists():  # noqa: PTH113
            return Path.cwd()
    return usual
