"""Reads the cells of an ordinary notebook or script, and pulls a run's regions into it and its modules."""

from __future__ import annotations

import difflib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from ...core.base.errors import Refused
from ...core.base.limits import check_file
from ...core.dag.cells import CELLS, cells_in, files_in, is_notebook, is_run, place
from ...core.dag.code.secrets import masked_code
from ...core.dag.code.syntax import lines_of
from ...core.machine.state import Version
from ..source_check import module_path
from .documents import Document, document_of
from .notebook_json import source_of, without_outputs


class FileEdit(NamedTuple):
    """A file as it was read, its new bytes, and the diff."""

    document: Document
    data: bytes
    diff: str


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


def cell_edits(steps: Sequence[Version], file: Path) -> list[FileEdit]:
    """Return the edit that gives a file the last version's cells, if any. Raises `Refused` for an edited cell."""
    document = read_document(file)
    versions = [cells_in(version.dag.nodes.get(CELLS)) for version in steps]
    history = {number: [cells.get(number, text) for cells in versions] for number, text in versions[-1].items()}
    data, diff = merged_cells(document, history)
    return [FileEdit(document, data, diff)] if diff else []


def module_edits(steps: Sequence[Version], file: Path) -> list[FileEdit]:
    """Return the edits that give a file's modules the last version's text. Raises `Refused` for an edited one."""
    versions = [files_in(version.dag.nodes.get(CELLS)) for version in steps]
    edits = []
    for name, original in versions[0].items():  # no later version can add a path to write to
        texts = [files.get(name, original) for files in versions]
        if len(set(texts)) > 1:
            edits.append(_module_edit(module_path(file, name), texts))
    return [edit for edit in edits if edit.data != edit.document.data]


def _module_edit(path: Path, texts: Sequence[str]) -> FileEdit:
    if not path.is_file():
        text = f"the change includes {path}, which does not exist, so nothing was written"
        raise Refused(text, rule="pull-file", fix="restore it, or pull into the file in its own project")
    document = read_document(path)
    old = document.cells[0].text
    if _bare_lines(old) not in map(_bare_lines, texts):
        raise _conflict(document.name, "it")
    new = _rewrite(lines_of(old), texts[-1], _line_ending(old))
    return FileEdit(document, _encode_script(document, new), "".join(_diff(document.name, {1: old}, {1: new})))


def _encode_script(document: Document, text: str) -> bytes:
    data = document.with_cells([replace(document.cells[0], text=text)])
    with suppress(Refused):
        if document_of(document.name, data).cells[0].text == text:
            return data
    why = f"the change alters the coding comment of {document.name}, so Python would read other code than was approved"
    raise Refused(why, rule="pull-file", fix="copy the change by hand, without that line")


def merged_cells(document: Document, history: Mapping[int, Sequence[str]]) -> tuple[bytes, str]:
    """Return a file's bytes with the last of each cell's texts in place of an earlier one, and the diff."""
    merge = _in_notebook if is_notebook(document.name) else _in_script
    old = {(cell.index or 0) + 1: cell.text for cell in document.cells}
    new = old | merge(document.name, old, history)
    if new == old:
        return document.data, ""
    if is_notebook(document.name):
        data = document.with_cells([replace(cell, text=new[(cell.index or 0) + 1]) for cell in document.cells])
        indexes = [number - 1 for number in new if new[number] != old[number]]
        data = without_outputs(data.decode(document.encoding), indexes).encode(document.encoding)
    else:
        data = _encode_script(document, new[1])
    return data, "".join(_diff(document.name, old, new))


def _changed_histories(history: Mapping[int, Sequence[str]]) -> dict[int, Sequence[str]]:
    return {number: texts for number, texts in sorted(history.items()) if len(set(texts)) > 1}


def _in_notebook(file: str, cells: Mapping[int, str], history: Mapping[int, Sequence[str]]) -> dict[int, str]:
    """A cell is known by its text, because the owner may have added or moved cells."""
    new = {}
    for number, texts in _changed_histories(history).items():
        matching = [number] if cells.get(number) in texts else [key for key, text in cells.items() if text in texts]
        if len(matching) != 1 or matching[0] in new:
            raise _conflict(file, f"the code at {place(file, number)}")
        new[matching[0]] = texts[-1]
    return new


def _in_script(file: str, cells: Mapping[int, str], history: Mapping[int, Sequence[str]]) -> dict[int, str]:
    """A block is known by its text too. Among equal ones, it is the one at its distance from the block before."""
    lines = lines_of(cells[1])
    originals = _bare_lines("".join(texts[0] for _, texts in sorted(history.items())))
    parts: list[str] = []
    end = shift = 0
    for number, texts in _join_adjacent(_changed_histories(history)).items():
        spans = [span for span in _find_spans(_bare_lines(cells[1]), texts) if span.start >= end]
        in_place = [span for span in spans if span.start == number - 1 + shift]
        has_twin = len(_find_spans(originals, texts[:1])) > 1  # which would be taken for it after her edit
        if not in_place and (len(spans) != 1 or has_twin):
            raise _conflict(file, f"the code at {place(file, number)}")
        [span] = in_place or spans
        parts += lines[end : span.start]
        parts.append(_rewrite(lines[span.start : span.stop], texts[-1], _line_ending(cells[1])))
        end = span.stop
        shift = end - (number - 1 + len(lines_of(texts[0])))
    return {1: "".join(parts + lines[end:])}


def _join_adjacent(history: Mapping[int, Sequence[str]]) -> dict[int, Sequence[str]]:
    """Blocks that touch are merged as one, since a change may have moved a line from one into the other."""
    joined: dict[int, Sequence[str]] = {}
    first = following = 0
    for number, texts in history.items():
        if number == following:
            joined[first] = [above + below for above, below in zip(joined[first], texts, strict=True)]
        else:
            first = number
            joined[first] = texts
        following = number + texts[0].count("\n")
    return joined


def _find_spans(lines: list[str], texts: Sequence[str]) -> list[range]:
    """Return where any of the texts stands. One version may contain another, and then only the longer counts."""
    spans: list[range] = []
    for block in sorted(map(_bare_lines, texts), key=len, reverse=True):
        for start in range(len(lines)):
            stop = start + len(block)
            if lines[start:stop] == block and not any(start in span and stop <= span.stop for span in spans):
                spans.append(range(start, stop))
    return spans


def _rewrite(old: Sequence[str], text: str, ending: str) -> str:
    """Return a text in place of some lines. Those that stay keep their line ending, and so does the last."""
    before = _bare_lines("".join(old))
    after = _bare_lines(text)
    old_endings = [line.removeprefix(bare) for line, bare in zip(old, before, strict=True)]
    endings = [ending] * len(after)
    for was, now, size in difflib.SequenceMatcher(None, before, after, autojunk=False).get_matching_blocks():
        endings[now : now + size] = [kept or ending for kept in old_endings[was : was + size]]
    if before and after:
        endings[-1] = old_endings[-1]
    return "".join(line + end for line, end in zip(after, endings, strict=True))


def _bare_lines(text: str) -> list[str]:
    return [line.rstrip("\r\n") for line in lines_of(text)]


def _line_ending(text: str) -> str:
    first = re.search(r"\r\n?|\n", text)
    return first[0] if first else "\n"


def _conflict(file: str, what: str) -> Refused:
    text = f"cannot pull into {file}: {what} was edited since the study began, a conflict"
    return Refused(text, rule="pull-conflict", fix="undo your edit and pull again, or copy the change by hand")


def _diff(file: str, old: Mapping[int, str], new: Mapping[int, str]) -> Iterator[str]:
    for number in new:
        label = f"{file}, cell {number}" if is_notebook(file) else file
        sides = ([line.rstrip("\r\n") + "\n" for line in lines_of(masked_code(texts[number]))] for texts in (old, new))
        yield from difflib.unified_diff(next(sides), next(sides), label, label)
