"""Removes blobs that are no longer used. Only replaced snapshots and results of polls are deleted elsewhere.

A blob is in use if its name occurs anywhere in the journals and archives of all runs, in drafts, in the histories
of files, or in waiting commands, unless that journal has given it up since. To be safe, every text that looks like a
name counts. So do the names inside the try that an agent may still propose as its answer.

A blob is written before a journal names it. So an unused one is kept for a grace period, unless it was *released*: a
person has pruned it or deleted its run, or its experiment has lost, and nobody has written it since the last row that
named it.
"""

from __future__ import annotations

import asyncio
import json
import re
import time
from collections.abc import Container, Iterable, Mapping
from contextlib import suppress
from math import inf
from typing import NamedTuple

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.replica.packing import unpack
from hexdag_lab.ports import Blobs, ListedBlob, ListedBlobs, Store

from . import store_schema
from .command_log import are_answered, read_commands
from .file_journal import read_index
from .journal import Journal, drafts_of, rows_of
from .missing_blobs import dropped_by, poll_copy_in, rows_of_old_polls
from .run_list import all_deletions, listed_runs
from .tried_results import standing_tries

GRACE = 24 * 3600.0  #: seconds for which an unused blob stays, by default
_NAME = re.compile(rb"(?<![0-9a-f])[0-9a-f]{64}(?![0-9a-f])")


class Swept(NamedTuple):
    """The result of a collection.

    Attributes:
        named: The number of blobs in use.
        young: The number of unused blobs that stay for now.
        gone: The blobs that were removed, or would be.
        rewritten: The released blobs that stay, because they were written again.
    """

    named: int
    young: int
    gone: tuple[ListedBlob, ...]
    rewritten: tuple[ListedBlob, ...] = ()


def names_of(texts: Iterable[bytes]) -> set[str]:
    """All possible names of blobs in some texts."""
    return {name.decode() for text in texts for name in _NAME.findall(text)}


def names_in_journal(
    rows: Iterable[bytes], released: dict[str, float] | None = None, *, blobs: Blobs | None = None
) -> set[str]:
    """All possible names of the blobs that one journal still uses.

    `released` gets those that it has given up, each with the time of the last row that used it. Only with
    `blobs` does it find the results of tries."""
    last = dict[str, bytes]()
    rows = list(rows)
    old_polls = rows_of_old_polls(rows)
    tries = {} if blobs is None else standing_tries(rows, blobs)
    for position, row in enumerate(rows):
        if position in old_polls:
            continue
        dropped = dropped_by(row)
        for name in dropped if released is not None else ():
            if name in last and released is not None:
                released[name] = max(released.get(name, 0.0), time_of(last[name]))
        last |= dict.fromkeys(names_of([row, tries.get(position, b"")]), row)
        for name in dropped:
            last.pop(name, None)
    copies = list(filter(None, map(poll_copy_in, rows)))
    return set(last).difference(copies).union(copies[-1:])


def time_of(row: bytes) -> float:
    """When a row was journaled, in unix seconds; 0 if it is damaged."""
    try:
        return float(json.loads(row)["at"])
    except ValueError, LookupError, TypeError, RecursionError:
        return 0.0


async def names_in(store: Store, journal: Journal, blobs: Blobs, released: dict[str, float] | None = None) -> set[str]:
    """All possible names of blobs in a store. Raises `StoreUnavailable` if something cannot be read."""
    blob_names = await names_outside_runs(store)  # first, because a command that is answered meanwhile is in a journal
    for run in await listed_runs(store):
        blob_names |= await names_in_run(store, journal, blobs, run, released)
    return blob_names


async def names_in_run(
    store: Store, journal: Journal, blobs: Blobs, run: str, released: dict[str, float] | None = None
) -> set[str]:
    """All possible names of the blobs that a run uses."""
    values = [await store.get(key) for key in (store_schema.archive(run), store_schema.moved_code(run))]
    rows = [row.data for row in await journal.rows(run)]
    named = names_of(value.data for value in values if value is not None)
    return named | await asyncio.to_thread(names_in_journal, rows, released, blobs=blobs)


async def names_outside_runs(store: Store) -> set[str]:
    """All possible names of blobs in drafts, in the histories of files, and in commands that wait for their answer."""
    commands = await read_commands(store)
    answered = await are_answered(store, commands)
    found = names_of(row.data for row, done in zip(commands, answered, strict=True) if not done)
    for draft in await drafts_of(store):
        rows = await rows_of(store, store_schema.draft(draft))
        found |= names_of(json.dumps(unpack(row.data)).encode() for row in rows)
    return found | await names_in_histories(store)


async def names_in_histories(store: Store) -> set[str]:
    """All possible names of blobs in the histories of files."""
    names = set[str]()
    for entry in (await read_index(store)).entries:
        names |= names_of(row.data for row in await rows_of(store, store_schema.history(entry.id)))
    return names


def release(blobs: Blobs, last_used: Mapping[str, float]) -> str:
    """Store the list of the values that a deleted run gives up, and return its name."""
    return blobs.put(json.dumps(last_used, sort_keys=True).encode()) if last_used else ""


def _released(blobs: Blobs, name: str) -> dict[str, float]:
    with suppress(StoreUnavailable):  # its values are then removed after the grace period
        found: dict[str, float] = json.loads(blobs.get(name))
        return found
    return {}


async def swept(
    blobs: ListedBlobs,
    stores: Iterable[tuple[Store, Journal]],
    grace: float,
    dry: bool,
    settled: Iterable[ListedBlob] = (),
    *,
    only: Container[str] | None = None,
) -> Swept:
    """Remove the blobs that none of these stores uses; with `dry`, only list them.

    A process that is about to use an old blob first renews it. So its time is checked again as it is removed.
    `settled` are rewritten blobs of an earlier collection, whose writers are known to have ended. With `only`, all
    other blobs are left alone."""
    before = {blob.sha256: blob for blob in await asyncio.to_thread(lambda: list(blobs.listed()))}
    if only is not None:
        before = {name: blob for name, blob in before.items() if name in only}
    named, released, lists = set[str](), dict[str, float](), dict[str, dict[str, float]]()
    for store, journal in stores:
        named |= await names_in(store, journal, blobs, released)
        for name in {one.released for one in await all_deletions(store)} & before.keys():
            lists[name] = await asyncio.to_thread(_released, blobs, name)
    for name, at in (item for values in lists.values() for item in values.items()):
        released[name] = max(at, released.get(name, 0.0))
    old, ended = time.time() - grace, set(settled)
    unused = [blob for name, blob in before.items() if name not in named]
    due = {blob for blob in unused if blob.at < old or blob.at <= released.get(blob.sha256, -inf) or blob in ended}
    now = await asyncio.to_thread(lambda: list(blobs.listed()))
    gone = [blob for blob in now if blob in due]
    if not dry:
        gone = await asyncio.to_thread(_remove, blobs, gone)
    left = {blob.sha256 for blob in unused} - {blob.sha256 for blob in gone}
    done = [blob for blob in now if blob.sha256 in left & lists.keys() and left.isdisjoint(lists[blob.sha256])]
    gone += done if dry else await asyncio.to_thread(_remove, blobs, done)  # last, so that a repeat still has them
    rewritten = tuple(blob for blob in now if blob.sha256 in left and blob.sha256 in released)
    return Swept(len(before) - len(unused), len(unused) - len(gone), tuple(gone), rewritten)


def _remove(blobs: ListedBlobs, listed: list[ListedBlob]) -> list[ListedBlob]:
    if isinstance(blobs, FileBlobs):
        return [blob for blob in listed if blobs.remove_unless_renewed(blob)]
    for blob in listed:
        blobs.remove(blob.sha256)
    return listed
