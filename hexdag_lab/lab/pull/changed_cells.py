"""Reads the cells of an ordinary notebook or script, and pulls a run's version of them into it."""

from __future__ import annotations

import difflib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from ...core.base.errors import Refused
from ...core.base.limits import check_file
from ...core.dag.cells import CELLS, cells_in, is_notebook, is_run, place
from ...core.dag.code.secrets import masked_code
from ...core.dag.code.syntax import lines_of
from ...core.machine.state import RunState
from .documents import Document, document_of
from .notebook_json import source_of, without_outputs


def read_cells(path: Path) -> dict[int, str]:
    """Return the cells of a notebook that run, by number, or a script as the cell 1. Raises `Refused`."""
    document = read_document(path)
    if not is_notebook(path.name):
        return {1: document.cells[0].text}
    cells = json.loads(document.data)["cells"]
    return {number: source_of(cell) for number, cell in enumerate(cells, 1) if is_run(cell)}


def read_document(path: Path) -> Document:
    """Read a notebook or a script in Python. Raises `Refused`."""
    if path.suffix.lower() not in (".py", ".ipynb") or not path.is_file():
        why = f"{path} is neither a notebook nor a Python script" if path.exists() else f"there is no file {path}"
        raise Refused(why, rule="no-file", fix="name a .ipynb or .py file")
    check_file(str(path), path.stat().st_size)
    document = document_of(str(path), path.read_bytes())
    if is_notebook(path.name):
        notebook = json.loads(document.data.decode(document.encoding))
        for number, cell in enumerate(notebook["cells"], 1):
            if cell["cell_type"] not in ("code", "markdown", "raw"):
                text = f"cell {number} of {path} has the unknown type {cell['cell_type']!r}"
                raise Refused(text, rule="pull-file", fix="repair it, or save it again in Jupyter")
        metadata = notebook.get("metadata")
        for part, key in (("kernelspec", "language"), ("language_info", "name")):
            named = metadata.get(part) if isinstance(metadata, dict) else None
            language = str(named.get(key) or "python") if isinstance(named, dict) else "python"
            if "python" not in language.lower():
                raise Refused(f"{path} is a notebook in {language}", rule="language", fix="a study needs one in Python")
    return document


def with_changed_cells(state: RunState, document: Document) -> tuple[bytes, str]:
    """Return a file's bytes with the run's cells, and the diff. Raises `Refused` if the owner has edited one."""
    versions = [cells_in(version.dag.nodes.get(CELLS)) for version in state.versions]
    history = {number: [cells.get(number, text) for cells in versions] for number, text in versions[-1].items()}
    return merged_cells(document, history)


def merged_cells(document: Document, history: Mapping[int, Sequence[str]]) -> tuple[bytes, str]:
    """Return a file's bytes with the last of each cell's texts in place of an earlier one, and the diff."""
    changed = {number: texts for number, texts in history.items() if len(set(texts)) > 1}
    merge = _in_notebook if is_notebook(document.name) else _in_script
    old = {(cell.index or 0) + 1: cell.text for cell in document.cells}
    new = old | merge(document.name, old, changed)
    if new == old:
        return document.data, ""
    data = document.with_cells([replace(cell, text=new[(cell.index or 0) + 1]) for cell in document.cells])
    if is_notebook(document.name):
        indexes = [number - 1 for number in new if new[number] != old[number]]
        data = without_outputs(data.decode(document.encoding), indexes).encode(document.encoding)
    return data, "".join(_diff(document.name, old, new))


def _in_notebook(file: str, cells: Mapping[int, str], changed: Mapping[int, Sequence[str]]) -> dict[int, str]:
    """A cell is known by its text, because the owner may have added or moved cells."""
    new = {}
    for number, texts in changed.items():
        matching = [number] if cells.get(number) in texts else [key for key, text in cells.items() if text in texts]
        if len(matching) != 1:
            raise _conflict(file, number)
        new[matching[0]] = texts[-1]
    return new


def _in_script(file: str, cells: Mapping[int, str], changed: Mapping[int, Sequence[str]]) -> dict[int, str]:
    lines = lines_of(cells[1])
    bare = [line.rstrip("\r\n") for line in lines]
    for number, texts in changed.items():
        blocks = [[line.rstrip("\r\n") for line in lines_of(text)] for text in dict.fromkeys(reversed(texts))]
        blocks.sort(key=len, reverse=True)  # one version may contain another
        places = (
            [start for start in range(len(bare)) if bare[start : start + len(block)] == block] for block in blocks
        )
        starts, block = next((pair for pair in zip(places, blocks, strict=True) if pair[0]), ([], []))
        if number - 1 not in starts and len(starts) != 1:
            raise _conflict(file, number)
        start = number - 1 if number - 1 in starts else starts[0]
        ending = next(iter(re.findall(r"\r\n?|\n", cells[1])), "\n")
        last_ending = lines[start + len(block) - 1][len(block[-1]) :]
        written = ending.join(line.rstrip("\r\n") for line in lines_of(texts[-1])) + last_ending
        lines[start : start + len(block)] = [written]
    return {1: "".join(lines)}


def _conflict(file: str, number: int) -> Refused:
    text = f"cannot pull into {file}: the code at {place(file, number)} was edited since the study began, a conflict"
    return Refused(text, rule="pull-conflict", fix="undo your edit and pull again, or copy the change by hand")


def _diff(file: str, old: Mapping[int, str], new: Mapping[int, str]) -> Iterator[str]:
    for number in new:
        label = f"{file}, cell {number}" if is_notebook(file) else file
        sides = ([line.rstrip("\r\n") + "\n" for line in lines_of(masked_code(texts[number]))] for texts in (old, new))
        yield from difflib.unified_diff(next(sides), next(sides), label, label)
