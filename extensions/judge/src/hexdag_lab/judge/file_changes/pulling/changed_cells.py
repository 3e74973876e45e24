"""Reads the cells of an ordinary notebook or script, and pulls a run's regions into it and its modules."""

from __future__ import annotations

import difflib
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import CELLS, files_in, is_notebook, is_run
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.regions import tidied_regions
from hexdag_lab.core.machine.state import Version
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.prompt_literals import is_code
from hexdag_lab.lab.pull.documents import Document, document_of, read_document, text_document
from hexdag_lab.lab.pull.notebook_json import source_of, without_outputs
from hexdag_lab.lab.source_check import module_path

from .region_merge import TextsOverTime, contains, merge_blocks, merge_cells, merge_module, merge_text_file


class FileEdit(NamedTuple):
    """A file as it was read, its new bytes, and the diff. `is_merged`: what it changes has the owner's edits too."""

    document: Document
    data: bytes
    diff: str
    is_merged: bool = False


def read_cells(path: Path) -> dict[int, str]:
    """Return the cells of a notebook that run, by number, or a script as the cell 1. Raises `Refused`."""
    return cells_that_run(read_document(path))


def cells_that_run(document: Document) -> dict[int, str]:
    """Return the cells of a notebook that run, by number, or a script as the cell 1."""
    if not is_notebook(document.name):
        return {1: document.cells[0].text}
    cells = json.loads(document.data)["cells"]
    return {number: source_of(cell) for number, cell in enumerate(cells, 1) if is_run(cell)}


def cell_edits(steps: Sequence[Version], file: Path, plan: FilePlan | None = None) -> list[FileEdit]:
    """Return the edit that gives a file the last version's cells, if any. Raises `Refused` for a conflict."""
    document = read_document(file)
    versions = tidied_regions(*(version.dag.nodes.get(CELLS) for version in steps))
    last = {key: text for key, text in versions[-1].items() if isinstance(key, int)}
    history = {number: [cells.get(number, text) for cells in versions] for number, text in last.items()}
    data, diff = merged_cells(document, history, plan)
    if not diff:
        return []
    cells = [cell.text for cell in document_of(document.name, data).cells]
    changed = [texts[-1] for texts in history.values() if len(set(texts)) > 1]
    if is_notebook(file.name):
        is_merged = any(text not in cells for text in changed)
    else:
        is_merged = not all(contains(cells[0], text) for text in changed)
    return [FileEdit(document, data, diff, is_merged)]


def paired_edit(notebook: FileEdit, script: Path) -> FileEdit:
    """Return the edit that gives jupytext's script the change of its notebook. Raises `Refused` for a conflict."""
    sides = (notebook.document, document_of(notebook.document.name, notebook.data))
    texts = ["\n\n".join(cell.text for cell in side.cells) for side in sides]
    return _module_edit(script, texts)._replace(is_merged=False)


def module_edits(steps: Sequence[Version], file: Path) -> list[FileEdit]:
    """Return the edits that give a file's modules the last version's text. Raises `Refused` for a conflict."""
    versions = tidied_regions(*(version.dag.nodes.get(CELLS) for version in steps))
    edits = []
    for name, original in files_in(
        steps[0].dag.nodes.get(CELLS)
    ).items():  # no later version can add a path to write to
        texts = [files.get(name, original) for files in versions]
        if len(set(texts)) > 1:
            edits.append(_module_edit(module_path(file, name), texts))
    return [edit for edit in edits if edit.data != edit.document.data]


def _module_edit(path: Path, texts: Sequence[str]) -> FileEdit:
    """Merge the run's `texts` of a module or text file with the file on disk. Nothing is written yet."""
    if not path.is_file():
        text = f"the change includes {path}, which does not exist, so nothing was written"
        raise Refused(text, rule="pull-file", fix="restore it, or pull into the file in its own project")
    document = read_document(path) if is_code(path.name) else text_document(str(path), path.read_bytes())
    old = document.cells[0].text
    new = (merge_module if is_code(path.name) else merge_text_file)(document.name, old, texts)
    diff = "".join(_diff(document.name, {1: old}, {1: new}))
    is_merged = new.rstrip().splitlines() != texts[-1].rstrip().splitlines()
    data = encode_script(document, new) if is_code(path.name) else new.encode(document.encoding)
    return FileEdit(document, data, diff, is_merged)


def encode_script(document: Document, text: str) -> bytes:
    """Return the bytes of a script with another text, in its encoding. Raises `Refused`."""
    data = document.with_cells([replace(document.cells[0], text=text)])
    with suppress(Refused):
        if document_of(document.name, data).cells[0].text == text:
            return data
    why = f"the change alters the coding comment of {document.name}, so Python would read other code than was approved"
    raise Refused(why, rule="pull-file", fix="copy the change by hand, without that line")


def merged_cells(document: Document, history: TextsOverTime, plan: FilePlan | None = None) -> tuple[bytes, str]:
    """Return a file's bytes with the last of each cell's texts in place of an earlier one, and the diff."""
    old = {(cell.index or 0) + 1: cell.text for cell in document.cells}
    if is_notebook(document.name):
        new = old | merge_cells(document.name, old, history, plan.cell_names.prompts if plan else ())
    else:
        new = {1: merge_blocks(document.name, old[1], history, plan)}
    if new == old:
        return document.data, ""
    if is_notebook(document.name):
        data = document.with_cells([replace(cell, text=new[(cell.index or 0) + 1]) for cell in document.cells])
        indexes = [number - 1 for number in new if new[number] != old[number]]
        data = without_outputs(data.decode(document.encoding), indexes).encode(document.encoding)
    else:
        data = encode_script(document, new[1])
    return data, "".join(_diff(document.name, old, new))


def _diff(file: str, old: Mapping[int, str], new: Mapping[int, str]) -> Iterator[str]:
    for number in new:
        label = f"{file}, cell {number}" if is_notebook(file) else file
        sides = ([line.rstrip("\r\n") + "\n" for line in lines_of(masked_code(texts[number]))] for texts in (old, new))
        yield from difflib.unified_diff(next(sides), next(sides), label, label)
