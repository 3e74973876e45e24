"""Finds the history of a file, also after its project has moved or it was renamed."""

from __future__ import annotations

import itertools
import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.runtime.journal.file_journal import HistoryEntry, present_path

from .code import FileCode, statement_keys

MIN_SHARED = 0.6  #: of their statements, for a new file to be one that is gone; git takes half of the bytes


def entry_of(
    entries: Sequence[HistoryEntry], path: Path, home: Path, latest_code: Callable[[HistoryEntry], FileCode | None]
) -> HistoryEntry | None:
    """Return the history of a file, or else that of the most similar file that is gone."""
    for entry in entries:
        if present_path(entry, home) == path:
            return entry
    gone = [entry for entry in entries if _is_gone(present_path(entry, home), path.suffix)]
    with suppress(HexdagError, OSError):
        keys = set(statement_keys(read_cells(path))) if gone else set()
        shares = {entry: _shared_part(keys, latest_code(entry)) for entry in gone}
        best = max(shares, key=shares.__getitem__, default=None)
        if best is not None and shares[best] >= MIN_SHARED:
            return best
    return None


def _is_gone(path: Path, suffix: str) -> bool:
    return path.suffix == suffix and not path.exists()


def _shared_part(keys: set[bytes], code: FileCode | None) -> float:
    """Return the share of their statements that a file and a version have in common."""
    known = set() if code is None else set(statement_keys(code.cells))
    return len(keys & known) / max(len(keys), len(known), 1)


def entry_at(id_: str, path: Path, home: Path) -> HistoryEntry:
    """Return the entry of a file that is here now."""
    return HistoryEntry(id_, str(path), os.path.relpath(path, home))


def free_id(path: Path, entries: Iterable[HistoryEntry]) -> str:
    """Return the id for a new history. It is part of a store's keys, so it has only plain letters."""
    name = "".join(c if c.isascii() and (c.isalnum() or c in "-_.") else "-" for c in path.name)[-80:]
    taken = {entry.id for entry in entries}
    names = itertools.chain([name], (f"{name}-{number}" for number in itertools.count(2)))
    return next(candidate for candidate in names if candidate not in taken)
