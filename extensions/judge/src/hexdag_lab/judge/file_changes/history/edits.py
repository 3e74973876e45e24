"""The new bytes of a file, its modules and its settings for a restore. Encodings and line endings stay."""

from __future__ import annotations

import io
import json
import os
import tokenize
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.secrets import HIDDEN, is_same_but_for_masks
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.judge.file_changes.pulling.changed_cells import FileEdit, cells_that_run, encode_script
from hexdag_lab.lab.pull.cells import SourceCell
from hexdag_lab.lab.pull.documents import Document, document_of, read_document
from hexdag_lab.lab.pull.notebook_json import with_cells, without_outputs

from .code import FileCode, code_lines, is_same_version, statement_keys
from .diffs import head_like
from .old_runs import BELOW
from .settings import encoding_of, masked_text_of, path_of
from .splice import RestoredCell, splice_cells, splice_script

_EMPTY_NOTEBOOK = {"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}
_BLANK_CELL = {"cell_type": "code", "source": ""}


def edits_to(wanted: FileCode, number: int, *, has_secrets: bool) -> tuple[list[FileEdit], list[FileEdit]]:
    """Return the edit of a file, if it needs one, and those of its modules and settings. Raises `Refused`.

    The edits restore the code `wanted`, which is version `number` of the file's history. Unless that code
    `has_secrets`, they were masked when it was stored, and are filled in from the present files."""
    of_modules = []
    for name, text in wanted.modules.items():
        document = _read(Path(os.path.normpath(wanted.path.parent / name)), text)
        present = document.cells[0].text
        exact = text if has_secrets else _with_secrets({1: text}, [present], number)[1]
        of_modules.append(_script_edit(document, splice_script(present, exact) if present else exact))
    for name, content in wanted.settings.files.items():
        of_modules.append(_settings_edit(path_of(name, wanted.path.parent), content, number, has_secrets=has_secrets))
    document = _read(wanted.path, wanted.cells.get(1, ""))
    cells = cells_that_run(document) if document.data or not is_notebook(document.name) else {}
    if not has_secrets:
        wanted = wanted._replace(cells=_with_secrets(wanted.cells, cells.values(), number))
    if wanted.is_partial:
        wanted = _complete(wanted, FileCode(wanted.path, cells, {}), number)
    of_file = _file_edit(document, cells, wanted.cells, number)
    return _without_unchanged([of_file]), _without_unchanged(of_modules)


def _settings_edit(path: Path, content: bytes, number: int, *, has_secrets: bool) -> FileEdit:
    """Return the edit that restores a settings file. Masked secrets get their values from the present file."""
    try:
        present = path.read_bytes() if path.exists() else b""
    except OSError as error:
        text = f"cannot read {path}: {error.strerror}, so nothing was restored"
        raise Refused(text, rule="pull-file", fix="move it away, or make it readable") from error
    encoding = encoding_of(content)
    if not has_secrets:
        mask = partial(masked_text_of, path.name)
        texts = _with_secrets({1: content.decode(encoding)}, [present.decode(encoding_of(present))], number, mask)
        content = texts[1].encode(encoding)
    return FileEdit(Document(str(path), present, encoding, ()), content, "")


def _without_unchanged(edits: Iterable[FileEdit]) -> list[FileEdit]:
    return [edit for edit in edits if edit.data != edit.document.data or not Path(edit.document.name).exists()]


def _read(path: Path, wanted: str) -> Document:
    """Read a file. A deleted one is an empty document, in the encoding that the `wanted` text declares."""
    if path.exists():
        return read_document(path)
    encoding = "utf-8"
    if not is_notebook(path.name):
        encoding, _ = tokenize.detect_encoding(io.BytesIO(wanted.encode("ascii", "replace")).readline)
    return Document(str(path), b"", encoding, (SourceCell(str(path), 0, ""),))


def _file_edit(document: Document, present: Mapping[int, str], wanted: Mapping[int, str], number: int) -> FileEdit:
    if is_notebook(document.name):
        edit = _notebook_edit(document, present, splice_cells(present, wanted))
    else:
        edit = _script_edit(document, splice_script(present[1], wanted[1]) if present[1] else wanted[1])
    if statement_keys(cells_that_run(document_of(document.name, edit.data))) != statement_keys(wanted):
        text = f"the code of v{number} does not fit around the calls of hexdag-lab in {Path(document.name).name}"
        raise Refused(text, rule="restore", fix="take those calls out, save the file, and restore again")
    return edit


def _script_edit(document: Document, text: str) -> FileEdit:
    is_same = text == document.cells[0].text
    return FileEdit(document, document.data if is_same else encode_script(document, text), "")


def _notebook_edit(document: Document, present: Mapping[int, str], cells: list[RestoredCell]) -> FileEdit:
    """Return the edit that gives a notebook the restored cells, and clears the outputs of those that change."""
    if document.data and cells == [RestoredCell(*cell) for cell in present.items()]:
        return FileEdit(document, document.data, "")
    text = document.data.decode(document.encoding) or json.dumps(_EMPTY_NOTEBOOK)
    if not (notebook := json.loads(text))["cells"]:  # a new cell takes its layout from another
        text = json.dumps(notebook | {"cells": [_BLANK_CELL]}, indent=1) + "\n"
    changed = [cell.position - 1 for cell in cells if cell.position and cell.text != present[cell.position]]
    listed = [(None if cell.position is None else cell.position - 1, cell.text) for cell in cells]
    moved = [cell.position - 1 for cell in cells if cell.position and cell.is_moved]
    # A cell that is tagged not to run belongs to no version. It stays where it is.
    skipped = [(cell.index, cell.text) for cell in document.cells if (cell.index or 0) + 1 not in present]
    text = with_cells(without_outputs(text, changed), [*listed, *(skipped if document.data else ())], moved)
    return FileEdit(document, text.encode(document.encoding), "")


def _mask_code(text: str) -> str:
    return masked_code(text, keep_lines=True)


def _with_secrets(
    cells: Mapping[int, str], present: Iterable[str], number: int, mask: Callable[[str], str] = _mask_code
) -> dict[int, str]:
    """Take each line whose secret was not kept from the present code."""
    originals: dict[str, set[str]] = {}
    for text in present:
        for masked, line in zip(lines_of(mask(text)), lines_of(text), strict=False):
            originals.setdefault(masked.strip(), set()).add(line.strip())
    restored = {}
    for position, text in cells.items():
        restored[position] = "".join(_unmask(line, originals, number) for line in lines_of(text))
    return restored


def _unmask(line: str, originals: Mapping[str, set[str]], number: int) -> str:
    """Return a line with its secret. `originals` has the present lines, by their masked text."""
    if HIDDEN not in line:
        return line
    present = (original for lines in originals.values() for original in lines)
    # The release that has stored the line may have masked it in another way.
    candidates = originals.get(line.strip()) or {one for one in present if is_same_but_for_masks(line.strip(), one)}
    if len(candidates) == 1:
        return line.replace(line.strip(), next(iter(candidates)))
    # A guess could give one connection the password of another.
    where = "that differs from another only in its secret" if candidates else "that you have changed since"
    why = f"v{number} has a secret that this lab cannot read, in a line {where}"
    raise Refused(why, rule="restore", fix="copy the code from its diff by hand")


def _complete(partial: FileCode, present: FileCode, number: int) -> FileCode:
    """Add what follows the end of partial code in the file today."""
    if is_same_version(partial, present) or not present.cells:
        return present if present.cells else partial
    if not is_notebook(partial.path.name):
        tail = present.cells[1].removeprefix(head_like(present, partial).cells[1])
        return partial._replace(cells={1: partial.cells[1].rstrip() + "\n" + tail})
    known = {position: text for position, text in partial.cells.items() if not text.startswith(BELOW)}
    head = head_like(present, partial._replace(cells=known)).cells if known else {}
    tail_cells = [text for position, text in present.cells.items() if position not in head]
    completed = partial._replace(cells=dict(enumerate([*known.values(), *tail_cells], 1)))
    lines = code_lines(partial.cells)
    if code_lines(completed.cells)[: len(lines)] != lines:
        why = f"v{number} comes from an earlier release, which has not kept the cells below the changeable ones"
        raise Refused(why, rule="restore", fix="copy the code from its diff by hand")
    return completed
