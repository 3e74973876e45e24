"""`Depot`: a lab's store, blobs and key, for maintenance without opening the lab or needing a leader."""

from __future__ import annotations

import asyncio
import os
import shlex
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

from ...core.base.errors import NotAllowed, Refused, SchemaError, StoreUnavailable
from ...ports import Blobs, ListedBlobs, Store, StoreAway
from ...runtime.journal import store_schema
from ...runtime.journal.hmac_key import Seal
from ...runtime.journal.journal import Journal
from ...runtime.process_ids import process_gone
from ...runtime.stores import open_store
from ...worker.results.blobs import FileBlobs
from ..connection import blob_users
from ..connection.blob_place import BlobPlace, initial_blobs
from ..connection.blob_users import BlobUser, file_id, sqlite_path, user_of, users_of
from ..connection.paths import home_of, key_of


class Depot(NamedTuple):
    """A lab's store, blobs and key.

    Attributes:
        seal: None if the lab's key is not here.
        place: Finds and changes the place of the blobs. Call `claim_for_command` before you add blobs.
        unknown_place: Why the place cannot be taken from the store, if so. `blobs` is then the default place.
    """

    store: Store
    blobs: Blobs
    seal: Seal | None
    place: BlobPlace
    unknown_place: str = ""

    @property
    def journal(self) -> Journal:
        """The remembered data of its runs."""
        return Journal(self.store, self.blobs, self.seal)

    @property
    def swept(self) -> ListedBlobs:
        """The blobs, as far as they can be listed and removed. Raises `SchemaError` if they cannot."""
        if not isinstance(self.blobs, ListedBlobs):
            raise SchemaError(f"{type(self.blobs).__name__} cannot list its blobs, so unused ones cannot be deleted")
        return self.blobs


@asynccontextmanager
async def depot_of(store: Any, blobs: Any = None) -> AsyncIterator[Depot]:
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
        seal, unknown = await _seal(opened, home), ""
        url = "" if temporary else key_of(store)
        place = BlobPlace(opened, url, home, seal, initial_blobs(blobs, home), explicit=blobs is not None)
        try:
            await place.find()
        except StoreAway:
            raise
        except (NotAllowed, StoreUnavailable) as error:
            unknown = str(error)
        yield Depot(opened, place.blobs, seal, place, unknown)


@asynccontextmanager
async def depots_of(
    store: Any, blobs: Any = None, also: Iterable[str] = (), *, gone: Iterable[str] = (), dry: bool = False
) -> AsyncIterator[list[Depot]]:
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
    async with depot_of(store, blobs) as first, sharing_with(first, also, gone=gone, dry=dry) as depots:
        yield depots


@asynccontextmanager
async def sharing_with(
    first: Depot, also: Iterable[str] = (), *, gone: Iterable[str] = (), dry: bool = False
) -> AsyncIterator[list[Depot]]:
    """Open the labs that share the blobs of an open one, as `depots_of` does."""
    given, forgotten = {key_of(url): url for url in also}, {_name_of(url) for url in gone}
    async with AsyncExitStack() as stack:
        users = await _users(first)
        others, errors = {first.place.url: first}, dict[str, Exception]()
        for url in sorted({*given, *(user.store for user in users if user.store)} - others.keys()):
            try:
                others[url] = await stack.enter_async_context(_sharing(given.get(url, url), first))
            except (StoreUnavailable, ValueError) as error:
                if url in given:
                    raise StoreUnavailable(f"nothing is deleted, because {url} cannot be read: {error}") from error
                errors[url] = error
        entries = {url: await user_of(depot.store) for url, depot in others.items()}
        unread = [user for user in users if not _is_read(user, entries, first.blobs)]
        if wrong := sorted(forgotten - {_name(user) for user in unread}):
            text = f"{wrong[0]} can still be read, or does not use these blobs"
            raise Refused(text, rule="lab-not-gone", fix="pass --forget only the URL of a lab that gc cannot read")
        for user in unread:
            if _name(user) not in forgotten:
                raise _unreadable(user, errors.get(user.store))
        if not dry and isinstance(first.blobs, FileBlobs):
            for user in unread:
                await asyncio.to_thread(blob_users.forget, first.blobs, user)
        yield list(others.values())


def check_not_own(path: Path, store: str) -> None:
    """Raise `ValueError` if writing a file would destroy the store or a key of the lab."""
    home, database, target = home_of(store)[0].resolve(), sqlite_path(key_of(store)), path.resolve()
    own = {home / "key", *(Path(f"{database}{suffix}") for suffix in ("", "-wal", "-shm") if database)}
    if target in own or (target.exists() and target.parent == home / "keys"):
        raise ValueError(f"{path} is one of the lab's own files, and would be overwritten; choose another name")


async def _users(depot: Depot) -> list[BlobUser]:
    """The labs that use the blobs of a depot. The depot's own entry is brought up to date first."""
    blobs = depot.swept
    await depot.place.find()
    await asyncio.to_thread(users_of, blobs)  # a damaged entry may be that of another lab
    there = await asyncio.to_thread(lambda: any(True for _ in blobs.listed()))
    if there and await depot.place.is_recorded():
        await blob_users.register(depot.store, depot.place.url, blobs)
    users = await asyncio.to_thread(users_of, blobs)
    if there and not users and depot.place.url:
        text = f"nothing is deleted, because no lab is registered as a user of {blobs!r}"
        raise Refused(text, rule="other-blobs", fix="open each lab that keeps its blobs there once")
    others = (user for user in users if user != depot.place.private_user())
    return [user for user in others if user.store or not process_gone(user.id)]


def _is_read(user: BlobUser, entries: dict[str, BlobUser | None], blobs: Blobs) -> bool:
    """Whether a registered lab is among the opened stores. `entries` has the entry in each of them, by URL."""
    if user.file:  # an SQLite file is recognized wherever it is now
        return any(entry and (entry.id, file_id(url)) == (user.id, user.file) for url, entry in entries.items())
    if user.store not in entries:
        return False
    entry = entries[user.store]
    return not isinstance(blobs, FileBlobs) or user.id == (entry.id if entry else "")


def _name(user: BlobUser) -> str:
    return user.store or f"process:{':'.join(user.id.split(':')[:2])}"


def _name_of(url: str) -> str:
    return url if url.startswith("process:") else key_of(url)


def _unreadable(user: BlobUser, error: Exception | None) -> StoreUnavailable:
    name, host = _name(user), user.file.rpartition(":")[0]
    if not user.store:
        what, fix = f"a lab that only {name} can read", "Close that lab first"
    else:
        why = error or "another lab or a copy is there now"
        what = f"the store {name}{f' on {host}' if host else ''}, which cannot be read: {why}"
        fix = "If it was moved, open it once in its new location. If it needs a password, pass --also URL"
    return StoreUnavailable(
        f"nothing is deleted, because these blobs are shared with {what}. {fix}. If that lab is gone for good, pass"
        f" --forget {shlex.quote(name)}, which deletes the blobs that only it used"
    )


@asynccontextmanager
async def _sharing(url: str, first: Depot) -> AsyncIterator[Depot]:
    """Open another lab that uses the same blobs. A missing SQLite file is not created."""
    if (path := sqlite_path(url)) is not None and not await asyncio.to_thread(os.path.isfile, path):
        raise StoreUnavailable("there is no such file on this host")
    async with open_store(url) as store:
        known = await store.get(store_schema.LAB) or await user_of(store) or await store.read(store_schema.RUNS, 0, 1)
        if not known:
            raise StoreUnavailable("it is empty")
        yield first._replace(store=store, seal=None)


async def _seal(store: Store, home: Path) -> Seal | None:
    """The key in the lab's folder, unless it is missing, damaged, or that of another lab."""
    try:
        seal = Seal.of_file(home / "key") if (home / "key").exists() else None
    except SchemaError:
        return None
    known = await store.get(store_schema.LAB)
    return seal if seal and (known is None or known.data == seal.fingerprint) else None
