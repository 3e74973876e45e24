"""The journals of the histories of files: a list of them, and for each its rows under a signed hash chain.

A history has no leader. Any process appends to it, with a guard on its head, and tries again if another was faster.
So `check` works beside a kernel that leads the lab, and never takes the lead from one that is about to.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.ports import CommitRefused, Store

from . import hash_chain, store_schema
from .hash_chain import Link


class HistoryEntry(NamedTuple):
    """A file that has a history.

    Attributes:
        id: The name that the file first had, with a number if another history has it.
        path: Where the file was last seen.
        relative: The same from the lab's folder, which still holds after both have moved.
    """

    id: str
    path: str
    relative: str


class HistoryIndex(NamedTuple):
    """The files that have a history, and the revision of their list."""

    entries: tuple[HistoryEntry, ...]
    rev: int


def present_path(entry: HistoryEntry, home: Path) -> Path:
    """Return where a file is now. In a copy of a project, that is the copy of the file."""
    moved = Path(os.path.normpath(home / entry.relative))
    stayed = Path(entry.path)
    return stayed if stayed.exists() and not moved.exists() else moved


async def read_index(store: Store) -> HistoryIndex:
    """Return the files that have a history. Raises `SchemaError` if their list is damaged."""
    value = await store.get(store_schema.HISTORIES)
    if value is None:
        return HistoryIndex((), 0)
    try:
        return HistoryIndex(tuple(HistoryEntry(*entry[:3]) for entry in json.loads(value.data)), value.rev)
    except (ValueError, TypeError, LookupError) as error:
        text = f"the list of the files that have a history is damaged ({error})"
        raise SchemaError(f"{text}; restore the store from a backup, or use another store") from error


async def write_index(store: Store, old: HistoryIndex, entries: Iterable[HistoryEntry]) -> bool:
    """Replace the list. Return False if another process has changed it since it was read."""
    key = store_schema.HISTORIES
    done = await store.commit({key: old.rev}, {key: json.dumps(list(entries)).encode()})
    return not isinstance(done, CommitRefused)


def first_link(id_: str) -> Link:
    """Return the link from which the chain of a history starts."""
    return hash_chain.begin(store_schema.history(id_))
