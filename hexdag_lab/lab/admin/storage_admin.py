"""Opens a lab's store, blobs and key for maintenance, without opening the lab or needing a leader."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.errors import NotAllowed, SchemaError, StoreUnavailable
from hexdag_lab.core.votes.signed import Proof
from hexdag_lab.lab.connection.blob_place import BlobPlace, initial_blobs
from hexdag_lab.lab.connection.blob_users import sqlite_path
from hexdag_lab.lab.connection.paths import home_of, key_of
from hexdag_lab.lab.connection.storage import LabStorage as LabStorage
from hexdag_lab.lab.connection.storage import sharing_with
from hexdag_lab.ports import Store, StoreAway
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.agent_keys import public_half
from hexdag_lab.runtime.journal.audit import AuditReport, audited
from hexdag_lab.runtime.journal.file_journal import HistoryEntry, present_path, read_index
from hexdag_lab.runtime.journal.file_journal_copy import audit_history
from hexdag_lab.runtime.journal.hash_chain import packed_head, unpacked_head
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.stores import open_store
from hexdag_lab.support.text_files import read_text


@asynccontextmanager
async def storage_of(store: Any, blobs: Any = None) -> AsyncIterator[LabStorage]:
    """Open a lab for maintenance.

    Args:
        store: The lab's store.
        blobs: The place of its blobs. Defaults to the one that the store names.

    Raises:
        StoreUnavailable: If the store cannot be opened.
    """
    home, temporary = home_of(store)
    async with AsyncExitStack() as stack:
        if temporary is not None:
            stack.callback(temporary.cleanup)
        opened = await stack.enter_async_context(open_store(store))
        hmac_key, unknown = await _seal(opened, home), ""
        url = "" if temporary else key_of(store)
        place = BlobPlace(opened, url, home, hmac_key, initial_blobs(blobs, home), explicit=blobs is not None)
        try:
            await place.find()
        except StoreAway:
            raise
        except (NotAllowed, StoreUnavailable) as error:
            unknown = str(error)
        yield LabStorage(opened, place.blobs, hmac_key, place, unknown)


@asynccontextmanager
async def storages_of(
    store: Any, blobs: Any = None, also: Iterable[str] = (), *, gone: Iterable[str] = (), dry: bool = False
) -> AsyncIterator[list[LabStorage]]:
    """Open all labs that share one place for blobs, that of `store` first.

    Args:
        store: One of the labs.
        blobs: The place. Defaults to the one that the store names.
        also: The URLs of stores that need a password, or that have moved.
        gone: The URLs of labs that no longer exist. They are unregistered.
        dry: Whether to leave the labs of `gone` registered.

    Raises:
        StoreUnavailable: If one of the labs cannot be read, because it may need any of the blobs.
        Refused: If a lab of `gone` still exists, or is not registered.
    """
    async with storage_of(store, blobs) as first, sharing_with(first, also, gone=gone, dry=dry) as storages:
        yield storages


def check_not_own(path: Path, store: str) -> None:
    """Raise `ValueError` if writing a file would destroy the store or a key of the lab."""
    home, database, target = home_of(store)[0].resolve(), sqlite_path(key_of(store)), path.resolve()
    own = {home / "key", *(Path(f"{database}{suffix}") for suffix in ("", "-wal", "-shm") if database)}
    if target in own or (target.exists() and target.parent == home / "keys"):
        raise ValueError(f"{path} is one of the lab's own files, and would be overwritten; choose another name")


async def _seal(store: Store, home: Path) -> HmacKey | None:
    """The key in the lab's folder, unless it is missing, damaged, or that of another lab."""
    try:
        hmac_key = HmacKey.of_file(home / "key") if (home / "key").exists() else None
    except SchemaError:
        return None
    known = await store.get(store_schema.LAB)
    return hmac_key if hmac_key and (known is None or known.data == hmac_key.fingerprint) else None


# -- Audits a run from its store alone, without opening a lab or needing a leader.


def audit(store: Any, run: str, head: Path | str | None = None, blobs: Any = None) -> AuditReport:
    """Whether a run's journal is as it was written, and who approved what. The path of a file names its history.

    head   a file that `save_head` has written, kept where whoever can write the store cannot
    blobs  where the blobs are; default: the location recorded in the store

    Raises `Refused` if there is no such run, `SchemaError` if the file holds no head, `StoreUnavailable`.
    """
    saved = None if head is None else _head_of(Path(head))
    return asyncio.run(_audit(store, run, saved, blobs))


async def _audit(store: Any, run: str, saved: Proof | None, blobs: Any) -> AuditReport:
    async with storage_of(store, blobs) as storage:
        lab_key = None if storage.hmac_key is None else public_half(storage.hmac_key.signer)
        report = await _audit_run_or_file(storage, run, lab_key, saved)
    if storage.unknown_place and report.missing:  # they may well exist where the lab has them
        findings = tuple(finding for finding in report.findings if finding not in report.missing)
        note = f"the blobs were not checked: {storage.unknown_place}"
        return report._replace(findings=findings, missing=(), notes=(*report.notes, note))
    return report


async def _audit_run_or_file(storage: LabStorage, name: str, lab_key: str | None, saved: Proof | None) -> AuditReport:
    """Audit the run or the file history called `name`, or both."""
    # The run of a file's fixes has the file's name, and a saved head is then that of the run.
    store, blobs = storage.store, storage.blobs
    entry = await history_named(storage, name)
    if entry is None:
        return await audited(store, name, lab_key, saved, blobs)
    is_of_history = saved is not None and saved.claims.get("run") == store_schema.history(entry.id)
    if is_of_history or await store.get(store_schema.summary(name)) is None:
        return await audit_history(store, entry.id, blobs, lab_key, saved)
    of_run = await audited(store, name, lab_key, saved, blobs)
    of_file = await audit_history(store, entry.id, blobs, lab_key)
    return of_run._replace(findings=of_run.findings + of_file.findings, missing=of_run.missing + of_file.missing)


async def history_named(storage: LabStorage, name: str) -> HistoryEntry | None:
    """Return the history of the file with this path; None if there is none."""
    path, home = await asyncio.to_thread(lambda: (Path(name).resolve(), storage.place.home.resolve()))
    entries = (await read_index(storage.store)).entries
    return next((entry for entry in entries if present_path(entry, home) == path), None)


def save_head(report: AuditReport, path: Path | str) -> None:
    """Write a report's head to a file. Raises `SchemaError` if the journal is not as it was written, or has no head."""
    if set(report.findings) - set(report.missing) or report.head is None:
        raise SchemaError(f"the head of {report.run} is not saved: its journal was changed, or has no hash chain")
    Path(path).write_text(json.dumps(packed_head(report.head), indent=1) + "\n", "utf-8")


def _head_of(path: Path) -> Proof:
    try:
        return unpacked_head(json.loads(read_text(path)))
    except (ValueError, RecursionError, OSError) as error:
        why = str(error).removeprefix(f"{path}: ")
        raise SchemaError(f"{path}: {why}; `hexdag-lab audit RUN --save FILE` writes such a file") from error
