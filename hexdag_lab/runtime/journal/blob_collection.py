"""Removes blobs that are no longer used.

A blob is in use if its name occurs anywhere in the journals and archives of all runs, in drafts, or in waiting
commands, unless a study has dropped it since. To be safe, every text that looks like a name counts. Blobs that are
younger than a grace period are kept, because they may be used soon.
"""

from __future__ import annotations

import asyncio
import json
import re
import time
from collections.abc import Iterable
from typing import NamedTuple

from ...core.replica.packing import unpack
from ...ports import ListedBlob, ListedBlobs, Store
from . import store_schema
from .journal import Journal, drafts_of, rows_of
from .missing_blobs import dropped_by

_NAME = re.compile(rb"(?<![0-9a-f])[0-9a-f]{64}(?![0-9a-f])")


class Swept(NamedTuple):
    """The result of a collection: the number of used blobs, of young ones, and those that were (or would be)
    removed."""

    named: int
    young: int
    gone: tuple[ListedBlob, ...]


def names_of(texts: Iterable[bytes]) -> set[str]:
    """All possible names of blobs in some texts."""
    return {name.decode() for text in texts for name in _NAME.findall(text)}


def names_in_journal(rows: Iterable[bytes]) -> set[str]:
    """All possible names of the blobs that one journal still uses."""
    found = set[str]()
    for row in rows:
        found |= names_of([row])
        found.difference_update(dropped_by(row))
    return found


async def names_in(store: Store, journal: Journal) -> set[str]:
    """All possible names of blobs in a store. Raises `StoreUnavailable` if something cannot be read."""
    found = names_of(row.data for row in await rows_of(store, store_schema.INBOX))
    for row in await rows_of(store, store_schema.RUNS):
        run = row.data.decode()
        archive = await store.get(store_schema.archive(run))
        found |= names_of([archive.data] if archive is not None else [])
        found |= names_in_journal(row.data for row in await journal.rows(run))
    for draft in await drafts_of(store):
        rows = await rows_of(store, store_schema.draft(draft))
        found |= names_of(json.dumps(unpack(row.data)).encode() for row in rows)
    return found


async def swept(blobs: ListedBlobs, stores: Iterable[tuple[Store, Journal]], grace: float, dry: bool) -> Swept:
    """Remove the blobs that none of these stores uses; with `dry`, only list them.

    A process that is about to use an old blob first writes it again, which makes it young. So the age is checked again
    right before the removal."""
    before = {blob.sha256: blob for blob in await asyncio.to_thread(lambda: list(blobs.listed()))}
    named = set[str]()
    for store, journal in stores:
        named |= await names_in(store, journal)
    old = {name for name, blob in before.items() if blob.at < time.time() - grace}
    now = await asyncio.to_thread(lambda: list(blobs.listed()))
    gone = tuple(blob for blob in now if blob.sha256 in old - named and blob.at == before[blob.sha256].at)
    if not dry:
        for blob in gone:
            await asyncio.to_thread(blobs.remove, blob.sha256)
    return Swept(len(before.keys() & named), len(before.keys() - named - old), gone)
