"""Audits, exports and imports the history of a file, as `audit.py` and `export_import.py` do for a run."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import accumulate
from pathlib import Path

from hexdag_lab.core.base.errors import Refused, SchemaError, StoreUnavailable
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.evidence.file_history import HistoryEvent, blobs_of
from hexdag_lab.core.votes.signed import Proof
from hexdag_lab.ports import Blobs, CommitRefused, Row, Store
from hexdag_lab.runtime.stores.common import packed, unpacked

from . import hash_chain, store_schema
from .audit import AuditFinding, AuditReport
from .export_import import Moved, batches, checked_parts, put_blobs, reading, write_package
from .file_journal import HistoryEntry, first_link, read_index, write_index
from .journal import TRIES, rows_of

_WHAT = "hexdag-lab history"


async def _read_whole(store: Store, id_: str) -> tuple[list[Row], bytes]:
    """Return the rows of a history and its head, although a check may be recording."""
    key = store_schema.history_head(id_)
    for _ in range(TRIES):
        head = await store.get(key)
        rows = await rows_of(store, store_schema.history(id_))
        if await store.get(key) == head:
            return rows, b"{}" if head is None else head.data
    raise StoreUnavailable(f"the history of {id_} changes too fast to read a consistent copy; try again")


# -- audit


async def audit_history(
    store: Store, id_: str, blobs: Blobs | None, lab_key: str | None, saved: Proof | None = None
) -> AuditReport:
    """Check the rows of a history against its signed head and a saved one, and look for its blobs."""
    rows, data = await _read_whole(store, id_)
    links = list(accumulate((row.data for row in rows), _next_link, initial=first_link(id_)))
    ends = [(store_schema.history(id_), link.seq, link.hash) for link in links]
    problems = []
    head = None
    try:
        head = hash_chain.unpacked_head(json.loads(data).get("head"))
    except ValueError, AttributeError, RecursionError:
        problems.append("the signed head of the history is missing, forged or damaged")
    if head is not None and _end_of(head) != ends[-1]:
        problems.append("the rows of the history do not give its signed head: one was changed, added or removed")
    if head is not None and lab_key not in (None, head.key):
        problems.append("the head of the history is not signed with the lab's key")
    if saved is not None and _end_of(saved) not in ends:
        problems.append("the history does not contain the saved head: it was rewritten, or an old copy was restored")
    missing = () if blobs is None else tuple(await asyncio.to_thread(lambda: list(_missing(rows, blobs))))
    findings = (*(AuditFinding(len(rows), text) for text in problems), *_unreadable(rows), *missing)
    notes = () if lab_key else ("whether the lab's key has signed the history cannot be checked without that key",)
    return AuditReport(f"history of {id_}", len(rows), len(rows), 1, head, (), {}, findings, notes, missing)


def _next_link(link: hash_chain.Link, row: bytes) -> hash_chain.Link:
    return hash_chain.linked(link, [row])


def _end_of(head: Proof) -> tuple[object, ...]:
    return tuple(head.claims.get(name) for name in ("run", "seq", "hash"))


def _unreadable(rows: Sequence[Row]) -> Iterator[AuditFinding]:
    for row in rows:
        with suppress(SchemaError):
            if isinstance(loads(row.data), HistoryEvent):
                continue
        yield AuditFinding(row.seq, "this row of the history cannot be read")


def _missing(rows: Sequence[Row], blobs: Blobs) -> Iterator[AuditFinding]:
    for name, seq in _blobs_in(rows).items():
        try:
            blobs.get(name)  # this compares its hash
        except StoreUnavailable:
            yield AuditFinding(seq, f"the history's blob {name} is missing or damaged")


def _blobs_in(rows: Sequence[Row]) -> dict[str, int]:
    """Return the first row that names each blob. The keys of results and of test rows only look like names."""
    first_rows: dict[str, int] = {}
    for row in reversed(rows):
        with suppress(SchemaError):
            if isinstance(event := loads(row.data), HistoryEvent):
                first_rows |= dict.fromkeys(blobs_of(event), row.seq)
    return first_rows


# -- export and import


async def export_history(
    store: Store, entry: HistoryEntry, blobs: Blobs, path: Path, *, allow_missing: bool = False
) -> Moved:
    """Write a history with its blobs to a file. Raises `StoreUnavailable` if it lacks some, unless `allow_missing`."""
    rows, head = await _read_whole(store, entry.id)
    names = sorted(_blobs_in(rows))
    present = await asyncio.to_thread(lambda: list(filter(blobs.has, names)))
    if len(present) < len(names) and not allow_missing:
        raise StoreUnavailable(
            f"the history of {entry.id} is not exported, because {len(names) - len(present)} of its blobs are missing"
            f" in {blobs!r}. If they are elsewhere, pass --blobs; to export the rest, pass --allow-missing"
        )
    parts = {"journal": packed([row.data for row in rows]), "head": head}
    await asyncio.to_thread(write_package, path, {"what": _WHAT, "file": entry}, parts, present, blobs)
    return Moved(entry.id, len(rows), len(present))


def is_exported_history(path: Path) -> bool:
    """Return whether a file has a history. The import of a run says what is wrong with any other."""
    with suppress(SchemaError), reading(path) as archive:
        return bool(json.loads(archive.read("manifest.json"))["what"] == _WHAT)
    return False


async def import_history(store: Store, blobs: Blobs, path: Path) -> Moved:
    """Import a history. If this is interrupted, it can be repeated. Raises `SchemaError` or `Refused`."""
    with reading(path) as archive:
        manifest, parts, _ = checked_parts(archive, _WHAT)
        entry = HistoryEntry(*map(str, manifest["file"]))
        rows = [row.data for row in unpacked(0, parts["journal"])]
        head = parts["head"]
    stream = store_schema.history(entry.id)
    key = store_schema.history_head(entry.id)
    index = await read_index(store)
    begun = [row.data for row in await rows_of(store, stream)]
    is_taken = any(other.id == entry.id or other.relative == entry.relative for other in index.entries)
    if is_taken or begun != rows[: len(begun)]:
        text = f"this store has a history of {entry.id} already"
        raise Refused(text, rule="run-exists", fix="import it into another store")
    await asyncio.to_thread(put_blobs, path, manifest["blobs"], blobs)
    for batch in batches(rows[len(begun) :]):
        value = await store.get(key)
        done = await store.commit({key: 0 if value is None else value.rev}, {key: head}, {stream: batch})
        if isinstance(done, CommitRefused):
            raise _at_the_same_time()
    if not await write_index(store, index, [*index.entries, entry]):  # last, so that nobody reads a part of it
        raise _at_the_same_time()
    return Moved(entry.id, len(rows), len(manifest["blobs"]))


def _at_the_same_time() -> Refused:
    return Refused("another process has recorded a history at the same time", rule="run-exists", fix="import it again")
