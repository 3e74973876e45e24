"""Finds a lab's blobs from its store, which is the only source for their place.

The store has their URL, signed with the lab's key, and their path from the lab's folder, which still holds after the
project was moved. An SQLite store without a URL has its blobs beside it. Only an explicit `blobs=` changes the place,
and the blobs that the lab uses are then copied there.
"""

from __future__ import annotations

import asyncio
import logging
import os
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from hexdag_lab.blobs import FileBlobs, blobs_of
from hexdag_lab.core.base.errors import HexdagError, NotAllowed, Refused, StoreUnavailable
from hexdag_lab.ports import Blobs, Store, StoreAway
from hexdag_lab.runtime.journal import blob_collection, store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.leader.leader_lease import led
from hexdag_lab.runtime.process_ids import owner_id

from .blob_users import BlobUser, file_id, forget, register, sqlite_path, user_of
from .paths import ignore_keys

POLL_INTERVAL = 2.0  #: seconds between a follower's checks for a new place
NAME_IT = "give their location with hx.Lab(blobs=…) or --blobs"
_log = logging.getLogger(__name__)


def initial_blobs(given: str | os.PathLike[str] | Blobs | None, home: Path) -> Blobs:
    """Return the blobs that the user has named, or else those in the lab's folder."""
    return blobs_of(home / "blobs" if given is None else given)


class BlobPlace:
    """The blobs of one lab.

    Args:
        store: The lab's store. It must be open when a method is called.
        url: The store's URL without a password, or "" if no other process can open it.
        home: The folder with the lab's key.
        hmac_key: The lab's key, if this process has it.
        blobs: The result of `initial_blobs`. Unless `explicit`, this object is switched to the store's place.
        explicit: Whether the user has named the blobs.
    """

    def __init__(
        self, store: Store, url: str, home: Path, hmac_key: HmacKey | None, blobs: Blobs, *, explicit: bool
    ) -> None:
        self._store, self._url, self._home, self._hmac_key = store, url, home, hmac_key
        self.blobs, self._explicit = blobs, explicit
        self._default = FileBlobs(home / "blobs")

    @property
    def url(self) -> str:
        """The store's URL without a password, or "" if no other process can open it."""
        return self._url

    @property
    def home(self) -> Path:
        """The lab's folder."""
        return self._home

    # -- readers

    async def find(self) -> None:
        """Use the place that the store names, unless the user has named one.

        Raises:
            NotAllowed: If the place is not signed with this process's key.
            StoreUnavailable: If the lab was last opened with a blob store that has no URL.
        """
        if not self._explicit and self._url:
            self._use(await self._recorded())

    async def join(self) -> None:
        """Find the place as a follower, which can watch and vote even without the blobs."""
        recorded = await self._old_place() if self._url else None
        if recorded is None:
            return
        self._use(recorded)
        if not _same(recorded, self.blobs):
            if await self._store.get(store_schema.BLOBS) is not None or await self._has_runs():
                text = f"this lab keeps large values at {recorded.where}, but this process uses {self.blobs!r}"
                fix = "runs fail unless both are the same location; leave out blobs= to use the lab's"
                warnings.warn(f"{text}: {fix}", stacklevel=2)
            return
        user = await user_of(self._store) if sqlite_path(self._url) else None
        moved = user is not None and (user.store, user.file) != (self._url, file_id(self._url))
        if moved and await self._is_ours(recorded):
            with suppress(StoreUnavailable):  # the store may be read-only
                await register(self._store, self._url, self.blobs)

    async def follow(self, leads: Callable[[], bool]) -> None:
        """Switch to the new place whenever another leader changes it, until this process `leads`."""
        while self._url and not self._explicit:
            await asyncio.sleep(POLL_INTERVAL)
            if leads():
                return
            with suppress(HexdagError):  # the reader of the journal reports a store that does not answer
                await self.find()

    async def is_recorded(self) -> bool:
        """Return whether the blobs in use are those that the store names."""
        old = await self._old_place() if self._url else None
        return old is not None and _same(old, self.blobs)

    # -- writers

    async def claim(self) -> None:
        """Prepare the place for a leader. An explicit place becomes the lab's place.

        Raises:
            NotAllowed: If the store's place is not signed with the lab's key, and none was named.
            StoreUnavailable: If the store's place cannot be reached from here, and none was named.
        """
        if not self._url:
            if self._explicit and isinstance(self.blobs, FileBlobs):
                with suppress(StoreUnavailable):  # reported when the first blob is written
                    await asyncio.to_thread(self.blobs.add_lab, self.private_user().dumps())
            return None
        if self._explicit:
            if (old := await self._old_place()) is not None:
                await self._move_from(old)
        else:
            self._use(recorded := await self._recorded())
            self._check_reachable(recorded)
            if await self._is_elsewhere():
                _log.warning("%s; earlier runs lack their code and large results here", self._not_here())
                return await register(self._store, self._url, self.blobs)
        await register(self._store, self._url, self.blobs)
        return await self._record()

    async def claim_for_command(self) -> None:
        """Prepare the place for a command that adds blobs. It must write them where the lab will look for them.

        Raises:
            Refused: If the user has named another place than the one that the lab uses.
        """
        if self._explicit and self._url and not await self.is_recorded():
            old = await self._old_place()
            in_use = old is not None and await self._has_runs() and await asyncio.to_thread(old.exists)
            keyless = self._hmac_key is None and await self._store.get(store_schema.LAB) is not None
            if in_use or keyless or await led(self._store):
                text = f"this lab does not keep its blobs in {self.blobs!r}, and would not find new ones there"
                fix = "leave out --blobs, or move the lab's blobs first with hx.Lab(blobs=…) or hexdag-lab up --blobs"
                raise Refused(text, rule="other-blobs", fix=fix)
        elif not self._explicit:
            await self.find()
            if await self._is_elsewhere():
                raise Refused(self._not_here(), rule="other-blobs", fix="run the command where the lab is")
        if self._url:
            ignore_keys(self._home)  # the key of an imported run is copied there next
        await self.claim()

    def release(self) -> None:
        """Unregister a lab that ends with this process."""
        if not self._url and self._explicit and isinstance(self.blobs, FileBlobs):
            with suppress(StoreUnavailable):
                self.blobs.remove_lab(self.private_user().dumps())

    def private_user(self) -> BlobUser:
        """Return the entry under which a lab registers that only this process can read."""
        return BlobUser("", f"{owner_id()}:{self._home.name}")  # each such lab has a temporary folder of its own

    def _check_reachable(self, recorded: FileBlobs) -> None:
        folder = recorded.folder
        if folder is None or folder.exists() or recorded.url == self._default.url:
            return
        text = f"this lab keeps its blobs in {folder}, which does not exist"
        if not folder.parent.exists():
            raise StoreUnavailable(f"{text}; mount it, or if they were moved, {NAME_IT}")
        _log.warning("%s, so it starts empty; hexdag-lab doctor lists the missing blobs", text)

    async def _is_elsewhere(self) -> bool:
        """Whether a lab on a server has its blobs in the `.hexdag` of another folder or host."""
        if sqlite_path(self._url) or not _same(self._default, self.blobs) or not await self._has_runs():
            return False
        value = await self._store.get(store_schema.BLOBS)
        if value is None:  # last led by an earlier release
            return not self._default.exists()
        url = value.data.decode(errors="replace").partition(" ")[2]
        return url.startswith("file:") and url != self._default.url and not await self._is_ours(self._default)

    def _not_here(self) -> str:
        return f"this lab's blobs are in another folder or on another host, not in {self._default.folder}"

    async def _move_from(self, old: FileBlobs) -> None:
        """Copy the blobs that the lab uses to the new place. The old place keeps its files."""
        if _same(old, self.blobs):
            return
        try:
            there = await asyncio.to_thread(lambda: {blob.sha256 for blob in old.listed()})
        except StoreUnavailable as error:
            _log.warning("no blobs are copied from the lab's old location: %s", error)
            return
        with suppress(HexdagError):  # if a journal cannot be read, any blob may be in use
            there &= await blob_collection.names_in(self._store, Journal(self._store, old), old)
        if there:
            text = "copying %d blobs from %s to the lab's new location, %s; delete the old one if no other lab uses it"
            _log.warning(text, len(there), old.where, getattr(self.blobs, "where", self.blobs))
            await asyncio.to_thread(_copy, sorted(there), old, self.blobs)
        user = await user_of(self._store)
        if user is not None and user.file == file_id(self._url):  # the entry in a copy is that of its original
            with suppress(StoreUnavailable):
                await asyncio.to_thread(forget, old, user)

    # -- the record in the store

    async def _recorded(self) -> FileBlobs:
        """The place that the store names, as seen from this process."""
        value = await self._store.get(store_schema.BLOBS)
        if value is None:
            return self._default
        mac, _, url = value.data.decode(errors="replace").partition(" ")
        if not await self._trusts(mac, "blobs", url):
            text = f"the location of this lab's blobs is not signed with the key in {self._home / 'key'}"
            raise NotAllowed(text, rule="no-key", fix=f"copy the lab's key there, or {NAME_IT}")
        if not url:
            raise StoreUnavailable("this lab keeps its blobs in an object without a URL; pass it as hx.Lab(blobs=…)")
        named, nearby = FileBlobs(url), await self._nearby()
        if url.startswith("memory:") and not named.exists():  # they ended with their process
            return self._default
        if nearby is None or nearby.url == named.url:
            return named
        # A copy of an SQLite file is another lab, with its own copy of the blobs. A server has only one lab.
        for place in (nearby, named) if sqlite_path(self._url) else (named, nearby):
            if await self._is_ours(place):
                return place
        return nearby if nearby.url == self._default.url and not named.exists() else named

    async def _old_place(self) -> FileBlobs | None:
        """The place that the store names, or None if this process cannot use it."""
        try:
            return await self._recorded()
        except StoreAway:
            raise
        except NotAllowed, StoreUnavailable:
            return None

    async def _nearby(self) -> FileBlobs | None:
        """The place at the recorded path from the lab's folder."""
        value = await self._store.get(store_schema.BLOBS_PATH)
        if value is None:
            return None
        mac, _, path = value.data.decode(errors="replace").partition(" ")
        return self._at(path) if await self._trusts(mac, "blobs-path", path) else None

    async def _trusts(self, mac: str, what: str, text: str) -> bool:
        if self._hmac_key is not None and self._hmac_key.good(mac, what, text):
            return True
        # `import` creates an SQLite store before its key is copied there.
        return sqlite_path(self._url) is not None and await self._store.get(store_schema.LAB) is None

    async def _record(self) -> None:
        """Write the blobs' address to the store, unless it is there already. The default place needs none."""
        url = getattr(self.blobs, "url", "")
        beside = url == self._default.url and sqlite_path(self._url) is not None
        path = None if beside else self._path()
        puts = {
            store_schema.BLOBS: None if beside else self._signed("blobs", url),
            store_schema.BLOBS_PATH: None if path is None else self._signed("blobs-path", path),
        }
        # A server is used from many folders, so the path stays that from the folder where the place was set.
        compared = list(puts) if sqlite_path(self._url) else [store_schema.BLOBS]
        known = [await self._store.get(key) for key in compared]
        if [value and value.data for value in known] != [puts[key] for key in compared]:
            await self._store.commit(puts=puts)

    def _path(self) -> str | None:
        """The path of local blobs from the lab's folder."""
        folder = self.blobs.folder if isinstance(self.blobs, FileBlobs) else None
        return None if folder is None else os.path.relpath(folder, self._home)

    def _at(self, path: str) -> FileBlobs:
        return FileBlobs(os.path.normpath(self._home / path))

    def _signed(self, what: str, text: str) -> bytes:
        return f"{self._hmac_key.mac(what, text) if self._hmac_key else '-'} {text}".encode()

    async def _is_ours(self, place: FileBlobs) -> bool:
        """Whether this lab has registered in a place."""
        user = await user_of(self._store)
        with suppress(StoreUnavailable):
            entries = await asyncio.to_thread(place.labs, strict=False)
            return user is not None and any(BlobUser.loads(text).id == user.id for text in entries)
        return False

    async def _has_runs(self) -> bool:
        return any([await self._store.read(stream, 0, 1) for stream in (store_schema.RUNS, store_schema.DRAFTS)])

    def _use(self, place: FileBlobs) -> None:
        if not self._explicit and isinstance(self.blobs, FileBlobs) and self.blobs.url != place.url:
            self.blobs.turn_to(place.url)


def _same(place: FileBlobs, other: Blobs) -> bool:
    if place.folder is not None and isinstance(other, FileBlobs) and other.folder is not None:
        return place.folder.resolve() == other.folder.resolve()
    return place.url.rstrip("/") == getattr(other, "url", "").rstrip("/")


def _copy(names: list[str], old: Blobs, new: Blobs) -> None:
    for name in names:
        if not new.has(name):
            new.put(old.get(name))
