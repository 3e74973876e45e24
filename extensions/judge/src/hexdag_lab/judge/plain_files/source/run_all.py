"""Tells whether a call of `hx.improve()` only repeats the last one, as in *Restart and run all*."""

from __future__ import annotations

import re
from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path

from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import tidied_regions
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.lab import Study

from .cells import PlainFile
from .request import FileRequest

_OWN_CALL = re.compile(r"\b(hx|hexdag_lab)\.improve\(")


def digest_of(*values: object) -> str:
    """Return a short digest of plain values. A plan keeps it instead of them, since they may have secrets."""
    return sha256(repr(values).encode(errors="replace")).hexdigest()[:16]


def options_digest(request: FileRequest) -> str:
    """Return a digest of a script's arguments, and of the files and columns that were named; "" without any."""
    options = (request.args, request.may_change, request.allow_columns, *request.hide_columns)
    return digest_of(*options) if any(options) else ""


def code_digest(texts: Iterable[str]) -> str:
    """Return a digest of a file's code. Empty cells and the places of the others do not count."""
    return digest_of(*(text.strip() for text in texts if text.strip()))


def _has_same_code(study: Study, file: PlainFile) -> bool:
    """Return whether a file has the code on which a study began, apart from what that study has changed."""
    assert study.plan is not None
    before, approved = tidied_regions(study.baseline.dag.nodes[CELLS], study.run.view.dag.nodes[CELLS])
    original = {approved[number].strip(): text for number, text in before.items()}
    taken_back = (original.get(text.strip(), text) for text in file.texts.values())
    return study.plan.request.code_digest in (code_digest(file.texts.values()), code_digest(taken_back))


def is_edited_since(study: Study, request: FileRequest) -> bool:
    """Return whether a file is known to differ from the one on which a study began."""
    if study.plan is None or not study.plan.request.code_digest:
        return False
    # A cell reads the cells above it. The command has read them all, perhaps before the user added our call.
    whole = PlainFile(request.file.name, read_cells(Path(request.path)))
    user_cells = {number: text for number, text in whole.texts.items() if not _OWN_CALL.search(text)}
    readings = (request.file, whole, PlainFile(whole.name, user_cells))
    return not any(_has_same_code(study, file) for file in readings)


def is_repeat(study: Study, file: PlainFile, arguments: str) -> bool:
    """Return whether a study had the same arguments, and nothing but that study has changed the file since."""
    return study.plan is not None and study.plan.request.arguments == arguments and _has_same_code(study, file)
