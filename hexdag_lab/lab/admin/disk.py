"""Gives disk space back: `prune` and `delete` have the leader journal it, and then collect the blobs."""

from __future__ import annotations

import asyncio
import warnings
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused, StoreUnavailable
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.machine.execution.old_inputs import prunable_old_inputs
from hexdag_lab.core.machine.execution.pruning import blobs_in, has_pruned_inputs, prunable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.file_data import prunable_data
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.lab.connection.blob_users import sqlite_path
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.storage import LabStorage, sharing_with
from hexdag_lab.lab.run_index import run_rows
from hexdag_lab.lab.waiting import answer
from hexdag_lab.runtime.artifacts.results import being_stored
from hexdag_lab.runtime.follower import Remote
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.blob_collection import (
    GRACE,
    names_in_histories,
    names_in_run,
    names_outside_runs,
    swept,
)
from hexdag_lab.runtime.journal.journal import Damaged
from hexdag_lab.runtime.journal.run_list import deletions, listed_runs
from hexdag_lab.runtime.leader.housekeeping import without_leader

STORED_WITHIN = 30.0  #: seconds to wait for results that workers are still writing
SETTLE = 2.0  #: seconds in which a process that has written a value also sends its command


def prune(connection: Connection, run: str, keep: int, by: str, *, inputs: bool = False) -> int:
    """Prune a run, and return the freed bytes."""
    mark_pruned(connection, run, keep, by, inputs=inputs)
    return collect(connection, f"run {run} is pruned")


def mark_pruned(connection: Connection, run: str, keep: int, by: str, *, inputs: bool = False) -> None:
    """Journal which results of a run are pruned, and which `inputs`. `collect` then frees their blobs."""
    if type(keep) is not int or keep < 1:
        raise ValueError(f"keep must be the number of recent versions whose results to keep, at least 1, not {keep!r}")
    if type(inputs) is not bool:  # a list of names would drop all of them
        raise TypeError(f"inputs must be True or False, not {inputs!r}; True drops all inputs of old versions")
    _storage(connection)
    _await_writes(connection, run)
    connection.unread.load(lambda id_, version: id_ == run and version <= connection.feed(run).state.version - keep)
    holders = connection.run(_holders_of_data(_storage(connection), run))
    for id_ in holders or [run]:  # the run first: from then on, nobody can reopen a study
        while _asked(connection, id_, store_schema.PruneRun(by, keep, study_data=bool(holders), inputs=inputs)):
            pass
        if connection.feed(id_).state.started:
            connection.read(id_)


async def _holders_of_data(storage: LabStorage, run: str) -> list[str]:
    """A file's run and then its studies, if nothing needs their data any more; else none."""
    ids = await listed_runs(storage.store)
    if run not in ids:
        return []
    with suppress(Damaged):
        state, _ = await storage.journal.state(run)
        if prunable_data(state).results or has_pruned_inputs(state):
            studies = [id_ for id_ in ids if is_study(id_) and parent_of(id_) == run]
            states = [(await storage.journal.state(id_))[0] for id_ in studies]
            if all(study.resting for study in states):
                return [run, *studies]
    return []


def delete(connection: Connection, run: str, by: str) -> int:
    """Delete a run, and return the freed bytes of its blobs."""
    _storage(connection)
    _await_writes(connection, run)
    connection.unread.load(lambda id_, version: id_ == run)
    _asked(connection, run, store_schema.DeleteRun(by))
    if isinstance(connection.client, Remote):
        connection.run(connection.client.deleted(connection.run(deletions(connection.store))[run]))
    connection.forget(run)
    return collect(connection, f"run {run} is deleted")


def _storage(connection: Connection) -> LabStorage:
    """The lab's store and blobs. Raises `SchemaError` if blobs cannot be removed, so call it before journaling."""
    connection.check_open()
    storage = LabStorage(connection.store, connection.shipping.blobs, connection.shipping.key, connection.place)
    return storage._replace(blobs=storage.swept)


def _await_writes(connection: Connection, run: str) -> None:
    if any(row.id == run and row.led for row in connection.run(run_rows(connection.store, None))):
        with suppress(TimeoutError):  # the others are freed all the same
            connection.read(run)
            connection.feed(run).wait(lambda state: not state.unstored, STORED_WITHIN)
            connection.feed(run).wait(lambda state: not (state.resting and being_stored(state)), STORED_WITHIN)


def _asked(connection: Connection, run: str, request: store_schema.PruneRun | store_schema.DeleteRun) -> Any:
    """The leader's answer. Without one, this process takes the lead for a moment, and starts no workers."""
    if not connection.led:
        connection.run(connection.check_key())
        found = connection.run(without_leader(connection.store, connection.shipping, run, request))
        if isinstance(found, Refused):
            raise found
        if found is not None:
            return found
    return answer(connection.client.command(run, request), None)


def collect(connection: Connection, done: str) -> int:
    """Remove the released blobs, and return their bytes. `done` says in messages what is journaled already."""
    try:
        freed, left = connection.run(_swept(_storage(connection)))
    except StoreUnavailable as error:
        raise StoreUnavailable(f"{done}, but `hexdag-lab gc` has to free its disk space: {error}") from error
    if left:
        text = (
            f"{done}, but {size(left)} remain for now, because running nodes may have produced the same results again"
        )
        warnings.warn(f"{text}; try again when they have finished", stacklevel=4)
    return freed


async def _swept(first: LabStorage) -> tuple[int, int]:
    """Collect the blobs. Returns the bytes that were freed, and those of released blobs that stay."""
    async with sharing_with(first) as storages:
        stores = [(storage.store, storage.journal) for storage in storages]
        found = await swept(first.swept, stores, GRACE, dry=False)
        gone = found.gone
        if found.rewritten and not await _at_work(storages):  # copied with a later time, or written in vain
            await asyncio.sleep(SETTLE)
            found = await swept(first.swept, stores, GRACE, dry=False, settled=found.rewritten)
            gone += found.gone
        await first.store.commit(puts={store_schema.DISK_NOTICE: None})
    return sum(blob.size for blob in gone), sum(blob.size for blob in found.rewritten)


async def _at_work(storages: Sequence[LabStorage]) -> bool:
    """Whether a worker of any of these labs may have written a result that is not journaled yet."""
    for storage in storages:
        for row in await run_rows(storage.store, None, studies=True):
            if row.led:
                state, _ = await storage.journal.state(row.id)
                if not state.resting or being_stored(state):
                    return True
    return False


# -- Says what takes the room of a lab. A blob that several results or runs share counts once.


class RunUsage(NamedTuple):
    """The bytes of a run with its studies.

    Attributes:
        current: The results of its latest version.
        replaced: The results that pruning all runs would free.
        other: Results that pruning keeps, inputs, code, previews, and archived events.
        journal: Its events in the store.
        study_data: The part of `other` that pruning frees, because a file's study has ended.
        old_inputs: The part of `other` that pruning frees with `inputs=True`.
    """

    run: str
    versions: int
    current: int
    replaced: int
    other: int
    journal: int
    study_data: int = 0
    old_inputs: int = 0


class LabUsage(NamedTuple):
    """The bytes of a lab. `unused`: blobs that this lab does not need; `store`: its SQLite files, if it has any."""

    runs: list[RunUsage]
    unused: int
    blobs: int
    store: int | None
    histories: int = 0


class _Names(NamedTuple):
    versions: int
    current: set[str]
    replaced: set[str]
    other: set[str]
    journal: int
    study_data: set[str]
    old_inputs: set[str]


async def usage(storage: LabStorage, keep: int) -> LabUsage:
    """Measure a lab. Results are replaced if only versions before the latest `keep` have them."""
    sizes = {blob.sha256: blob.size for blob in await asyncio.to_thread(lambda: list(storage.swept.listed()))}
    total, ids = sum(sizes.values()), await listed_runs(storage.store)
    runs = {run: await _names(storage, run, ids, keep) for run in ids if not is_study(run)}

    def take(names: Iterable[str]) -> int:
        return sum(sizes.pop(name, 0) for name in names)

    current = {run: take(names.current) for run, names in runs.items()}
    other = {run: take(names.other) for run, names in runs.items()}
    histories = take(await names_in_histories(storage.store))
    take(await names_outside_runs(storage.store))
    data = {run: take(names.study_data) for run, names in runs.items()}
    inputs = {run: take(names.old_inputs) for run, names in runs.items()}
    rows = []
    for run, names in runs.items():
        rest = other[run] + data[run] + inputs[run]
        replaced = take(names.replaced)
        rows.append(RunUsage(run, names.versions, current[run], replaced, rest, names.journal, data[run], inputs[run]))
    return LabUsage(rows, sum(sizes.values()), total, _file_size(storage.place.url), histories)


async def _names(storage: LabStorage, run: str, ids: list[str], keep: int) -> _Names:
    """Sort the blobs of a run and its studies into current, replaced and other ones, and size their journals."""
    store, journal = storage.store, storage.journal
    try:
        state, _ = await journal.state(run)
    except Damaged:  # it cannot be pruned
        state = RunState()
    replaced, other, size = set(prunable(state, keep).blobs), set[str](), 0
    for id_ in (id_ for id_ in ids if parent_of(id_) == run):
        other |= await names_in_run(store, journal, storage.blobs, id_) - (replaced if id_ == run else set())
        archived = (await journal.archive(id_)).archive.seq
        size += sum(len(row.data) for row in await journal.rows(id_, archived))
    data = set(prunable_data(state).blobs) if await _holders_of_data(storage, run) else set()
    current = blobs_in(rec.result for rec in state.nodes.values())
    inputs = set(prunable_old_inputs(state, keep).blobs)
    return _Names(state.version, current, replaced, other - data - inputs, size, data, inputs)


def _file_size(url: str) -> int | None:
    if (path := sqlite_path(url)) is None:
        return None
    return sum(file.stat().st_size for ending in ("", "-wal", "-shm") if (file := Path(f"{path}{ending}")).exists())
