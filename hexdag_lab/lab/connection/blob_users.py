"""Records which labs use a blob folder, so that `gc` reads all of them before it deletes anything.

A URL does not identify a lab: SQLite files are renamed, copied and replaced, and two hosts can have the same path. So
each lab has a random id, which is both in its store and in the blob folder. A copy of a store gets a new id when it is
first opened. The plain URL is registered as well, because earlier releases read only that.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import socket
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.ports import Blobs, CommitRefused, ListedBlobs, Store
from hexdag_lab.runtime.artifacts.moved_project import store_files
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.worker.files.stamps import working_directory


class BlobUser(NamedTuple):
    """A lab that uses a blob folder.

    Attributes:
        store: The URL of its store, without a password. Empty for a store that only its process can read.
        id: Its random id, or the `owner_id` of that process. Empty if an earlier release registered it.
        file: The host and inode of its SQLite file. They survive a rename, but not a copy.
    """

    store: str
    id: str = ""
    file: str = ""

    def dumps(self) -> str:
        """Return the entry as text."""
        return json.dumps(self._asdict())

    @classmethod
    def loads(cls, text: str | bytes) -> BlobUser:
        """Read an entry. Raises `StoreUnavailable` if it is damaged."""
        try:
            data = json.loads(text)
            return cls(*(str(data[name]) for name in cls._fields))
        except (ValueError, LookupError, TypeError) as error:
            raise StoreUnavailable(f"the entry of a lab that uses these blobs cannot be read: {error!r}") from error


def sqlite_path(url: str) -> Path | None:
    """Return the file of an SQLite store, or None for any other store."""
    return Path(url.removeprefix("sqlite:///")) if url.startswith("sqlite:///") else None


def file_id(url: str) -> str:
    """Return the host and inode of an SQLite store, or "" for any other store."""
    path = sqlite_path(url)
    return "" if path is None else f"{socket.gethostname()}:{path.stat().st_ino}"


async def user_of(store: Store) -> BlobUser | None:
    """Return the entry under which a store last registered."""
    value = await store.get(store_schema.BLOB_USER)
    return None if value is None else BlobUser.loads(value.data)


def users_of(blobs: ListedBlobs) -> list[BlobUser]:
    """Return all labs that use the blobs. Raises `StoreUnavailable` if the list cannot be read."""
    users = [BlobUser.loads(text) for text in blobs.labs()] if isinstance(blobs, FileBlobs) else []
    known = {user.store for user in users}
    return sorted([*users, *(BlobUser(url) for url in blobs.used_by() if url not in known)])


def forget(blobs: FileBlobs, user: BlobUser) -> None:
    """Remove a lab from the users of the blobs."""
    blobs.remove_lab(user.dumps())
    if all(BlobUser.loads(text).store != user.store for text in blobs.labs(strict=False)):
        blobs.remove_store(user.store)


async def register(store: Store, url: str, blobs: Blobs) -> None:
    """Register a store as a user of the blobs. After a rename, this replaces its old entry."""
    if not isinstance(blobs, FileBlobs):
        if isinstance(blobs, ListedBlobs):
            await asyncio.to_thread(blobs.use_for, url)
        return None
    value = await store.get(store_schema.BLOB_USER)
    before = None if value is None else BlobUser.loads(value.data)
    if before is None:
        has_led = await store.get(store_schema.LAB) is not None
        await asyncio.to_thread(_upgrade_entries, blobs, url, has_led)
    same = before is not None and (before.file == file_id(url) or _came_along(blobs, before.store, url))
    user = BlobUser(url, before.id if before and same else secrets.token_hex(8), file_id(url))
    if user != before:
        key = store_schema.BLOB_USER
        puts = {key: user.dumps().encode(), **await _record_of_move(store, before, url)}
        if isinstance(await store.commit({key: value.rev if value else 0}, puts), CommitRefused):
            return await register(store, url, blobs)  # another process was faster
    await asyncio.to_thread(_write_entry, blobs, user)
    return None


async def _record_of_move(store: Store, before: BlobUser | None, url: str) -> dict[str, bytes]:
    """Return what to write if an SQLite file is at another path now. Only its old entry says where it was."""
    old = None if before is None else sqlite_path(before.store)
    new = sqlite_path(url)
    if old is None or new is None or old == new:
        return {}
    if not old.exists() and Path(working_directory()) in (old.parent, old.parent.parent):
        return {}  # the project has stayed where it was
    files, _ = await store_files(store)
    earlier = [file for file in dict.fromkeys((*files, str(old))) if file != str(new)]
    return {store_schema.MOVES: json.dumps([*earlier, str(new)]).encode()}


def _write_entry(blobs: FileBlobs, user: BlobUser) -> None:
    blobs.add_lab(user.dumps())
    blobs.use_for(user.store)
    for other in map(BlobUser.loads, blobs.labs(strict=False)):
        if user.file and other.id == user.id and other != user:  # two servers with one id may be copies
            forget(blobs, other)


def _came_along(blobs: FileBlobs, old_url: str, url: str) -> bool:
    """Whether the blobs were moved or copied together with the store, so that its old entry means this store."""
    old, new, folder = sqlite_path(old_url), sqlite_path(url), blobs.folder
    if old is None or new is None or folder is None or folder.resolve() != new.parent / "blobs":
        return False
    return old.name == new.name


def _upgrade_entries(blobs: FileBlobs, url: str, has_led: bool) -> None:
    """Sort out the plain URLs of earlier releases, before a store registers with an id for the first time."""
    stores = blobs.used_by(strict=False)
    if any(BlobUser.loads(text).store == url for text in blobs.labs(strict=False)):
        return
    if url in stores and not has_led:  # a new store in the place of another one, which may still exist elsewhere
        blobs.add_lab(BlobUser(url, "earlier").dumps())
    elif has_led and len(stores) == 1 and _came_along(blobs, stores[0], url):
        blobs.remove_store(stores[0])  # it registered when it led, so the only entry is its own
