"""Says what takes the room of a lab. A blob that several results or runs share counts once."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from ...core.machine.execution.pruning import blobs_in, prunable
from ...core.machine.state import RunState
from ...core.votes.study import is_study, parent_of
from ...runtime.journal.blob_collection import names_in_run, names_outside_runs
from ...runtime.journal.journal import Damaged
from ...runtime.journal.run_list import listed_runs
from ..connection.blob_users import sqlite_path
from .storage_admin import LabStorage


class RunUsage(NamedTuple):
    """The bytes of a run with its studies.

    Attributes:
        current: The results of its latest version.
        replaced: The results that pruning all runs would free.
        other: Results that pruning keeps, inputs, code, previews, and archived events.
        journal: Its events in the store.
    """

    run: str
    versions: int
    current: int
    replaced: int
    other: int
    journal: int


class LabUsage(NamedTuple):
    """The bytes of a lab. `unused`: blobs that this lab does not need; `store`: its SQLite files, if it has any."""

    runs: list[RunUsage]
    unused: int
    blobs: int
    store: int | None


class _Names(NamedTuple):
    versions: int
    current: set[str]
    replaced: set[str]
    other: set[str]
    journal: int


async def usage(storage: LabStorage, keep: int) -> LabUsage:
    """Measure a lab. Results are replaced if only versions before the latest `keep` have them."""
    sizes = {blob.sha256: blob.size for blob in await asyncio.to_thread(lambda: list(storage.swept.listed()))}
    total, ids = sum(sizes.values()), await listed_runs(storage.store)
    runs = {run: await _names(storage, run, ids, keep) for run in ids if not is_study(run)}

    def take(names: Iterable[str]) -> int:
        return sum(sizes.pop(name, 0) for name in names)

    current = {run: take(names.current) for run, names in runs.items()}
    other = {run: take(names.other) for run, names in runs.items()}
    take(await names_outside_runs(storage.store))
    rows = [
        RunUsage(run, names.versions, current[run], take(names.replaced), other[run], names.journal)
        for run, names in runs.items()
    ]
    return LabUsage(rows, sum(sizes.values()), total, _file_size(storage.place.url))


async def _names(storage: LabStorage, run: str, ids: list[str], keep: int) -> _Names:
    store, journal = storage.store, storage.journal
    try:
        state, _ = await journal.state(run)
    except Damaged:  # it cannot be pruned
        state = RunState()
    replaced, other, size = set(prunable(state, keep).blobs), set[str](), 0
    for id_ in (id_ for id_ in ids if parent_of(id_) == run):
        other |= await names_in_run(store, journal, id_) - (replaced if id_ == run else set())
        archived = (await journal.archive(id_)).archive.seq
        size += sum(len(row.data) for row in await journal.rows(id_, archived))
    return _Names(state.version, blobs_in(rec.result for rec in state.nodes.values()), replaced, other, size)


def _file_size(url: str) -> int | None:
    if (path := sqlite_path(url)) is None:
        return None
    return sum(file.stat().st_size for ending in ("", "-wal", "-shm") if (file := Path(f"{path}{ending}")).exists())
