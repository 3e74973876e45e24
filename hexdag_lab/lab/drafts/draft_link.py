"""How a draft reaches its other copies: through the store, or as a file.

Writes that the store has not accepted yet wait here. A copy in use reports what it has seen: within a second after
news, otherwise now and then. Its own writes contain this, too. A copy that has been silent for long is no longer
listed, until it reports again.
"""

from __future__ import annotations

import asyncio
import hashlib
import time
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.errors import SchemaError, StoreUnavailable
from hexdag_lab.core.base.limits import MOST_FILE
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.replica.clock import Clock
from hexdag_lab.core.replica.copies import CopyStatus
from hexdag_lab.core.replica.packing import (
    clock_from_data,
    from_bytes,
    moment,
    pack,
    reading,
    to_bytes,
    unpack,
    writes_from_data,
    writes_to_data,
)
from hexdag_lab.core.replica.replica import Replica, Write
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.ports import Blobs, CommitRefused, Row, Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.export_import import add_part
from hexdag_lab.runtime.leader.store_retry import Asked

ROW = 48 * 1024  #: bytes of a row of the store; larger edits take more rows
PAGE = 1000  #: rows that are read at a time
TELL_SOON, TELL_EVERY = 1.0, 10.0  #: seconds between two reports of a copy, and of one without news
SILENT_FOR = 7 * 86_400_000  #: milliseconds after which a copy is not named any more
REPLACED_AFTER = 600_000  #: the same, for a copy whose owner has a newer one
MOST_COPIES = 200  #: that are named, the latest
TRIES = 5  #: at telling while others do the same; the next look tries again


class DraftLink:
    """A copy's way to the store of its lab. All methods but `send_apart` raise `StoreUnavailable`."""

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection, self._name, self._read = connection, name, 0
        self._listed = False  #: that this draft is in the list of drafts
        self._told, self._told_at = Clock(), float("-inf")
        self.unsent = list[Write]()
        self._sending, self._sends = asyncio.Lock(), False

    def fresh(self) -> Iterator[list[Write]]:
        """Read the writes of others since the last read, many rows at a time. Raises `SchemaError` for a damaged
        row."""
        stream, more = store_schema.draft(self._name), True
        while more:  # a page that is not full is the last: one question to the store a look
            rows = self._connection.in_store(lambda store: store.read(stream, self._read, PAGE))
            writes: list[Write] = []
            for row in rows:
                writes += self._writes_of(row)
            yield writes
            self._read = rows[-1].seq if rows else self._read
            more = len(rows) == PAGE

    def _writes_of(self, row: Row) -> tuple[Write, ...]:
        try:
            writes: tuple[Write, ...] = reading("it", writes_from_data, unpack(row.data))
        except SchemaError as error:
            raise SchemaError(
                f"row {row.seq} of draft {self._name} is damaged, or from a newer hexdag_lab: {error}. draft.save(path)"
                " writes what a notebook has read of it, and lab.draft(another_name).merge(path) continues from there"
            ) from error
        return writes

    def send(self, writes: Sequence[Write] = ()) -> None:
        """Send these writes, after the waiting ones."""
        self.unsent += writes
        while self.unsent:
            self._connection.in_store(self._send_row)

    def send_apart(self, writes: Sequence[Write]) -> None:
        """Send these writes in the background, together with later ones. If the store does not accept them, the next
        read sends them."""
        self.unsent += writes
        self._connection.in_store_apart(self._send_all)

    async def _send_all(self, asked: Asked) -> None:
        if self._sends:  # the running task also sends the writes that have been added since
            return
        self._sends = True
        try:
            with suppress(StoreUnavailable):
                while self.unsent:
                    await asked(self._send_row)
        finally:
            self._sends = False

    async def _send_row(self, store: Store) -> None:
        """Send as many waiting writes as fit into one row. Only one task does this at a time, so that each is sent
        once, in order."""
        async with self._sending:
            if not self.unsent:
                return
            count, data = _row(self.unsent)
            rows = {store_schema.draft(self._name): [data]}
            rows |= {} if self._listed else {store_schema.DRAFTS: [self._name.encode()]}
            said = await store.commit(append=rows)
            assert not isinstance(said, CommitRefused)  # nothing guards it
            self._listed = True
            del self.unsent[:count]

    def tell(self, replica: str, by: str, seen: Clock) -> None:
        """Report the writes that this copy has seen."""
        if time.monotonic() < self._told_at + (TELL_EVERY if seen == self._told else TELL_SOON):
            return
        word = CopyStatus(by, seen, int(time.time() * 1000))
        if self._connection.in_store(lambda store: _tell(store, self._name, replica, word)):
            self._told, self._told_at = seen, time.monotonic()

    def told(self) -> Mapping[str, CopyStatus]:
        """The reports of all copies, by replica."""
        found = self._connection.in_store(lambda store: store.get(store_schema.copies(self._name)))
        return {} if found is None else _told(found.data)


async def _tell(store: Store, name: str, replica: str, word: CopyStatus) -> bool:
    """Write a report. Returns False if other copies have changed the key each time."""
    key = store_schema.copies(name)
    for _ in range(TRIES):
        found = await store.get(key)
        known = {**({} if found is None else _told(found.data)), replica: word}
        data = pack({"copies": {id_: [*told] for id_, told in _named(known, replica).items()}})
        said = await store.commit(guards={key: 0 if found is None else found.rev}, puts={key: data})
        if not isinstance(said, CommitRefused):
            return True
    return False


def _told(data: bytes) -> dict[str, CopyStatus]:
    """The content of the key; empty if it cannot be read, because all copies report again soon."""

    def read(found: Any) -> dict[str, CopyStatus]:
        return {
            str(id_): CopyStatus(str(by), clock_from_data(seen), moment(at))
            for id_, (by, seen, at) in found["copies"].items()
        }

    try:
        told: dict[str, CopyStatus] = reading("what copies told", read, unpack(data))
    except SchemaError:
        return {}
    return told


def _named(known: Mapping[str, CopyStatus], teller: str) -> dict[str, CopyStatus]:
    """The copies that stay in the list, as of the time of this report."""
    now = known[teller]

    def lasts(id_: str, told: CopyStatus) -> bool:
        return now.at - told.at < (REPLACED_AFTER if told.by == now.by else SILENT_FOR) or id_ == teller

    latest = sorted(known.items(), key=lambda one: (-one[1].at, one[0]))[:MOST_COPIES]
    return {id_: told for id_, told in sorted(latest) if lasts(id_, told)}


def _row(writes: Sequence[Write]) -> tuple[int, bytes]:
    """Pack as many of the writes as fit in one row, and return their count and the bytes."""
    count = len(writes)
    while True:
        data = pack(writes_to_data(writes[:count]))
        if len(data) <= ROW or count == 1:
            return count, data
        count = max(1, count // 2)


# -- A draft as a file that travels: the copy, and the code that its nodes name.
# Code is named by its SHA-256 and checked against it, so taking it in can replace nothing. That it may run is another
# matter: the reference in the draft is signed with the key of the lab that wrote it.


DRAFT, CODE = "draft", "code/"


def written(replica: Replica, blobs: Blobs, path: Path) -> None:
    """Write a copy into a file. Code that is not available here is left out, because its author has it."""
    with zipfile.ZipFile(path, "w") as archive:
        add_part(archive, DRAFT, to_bytes(replica))
        for digest in sorted(set(_code(replica))):
            if blobs.has(digest):
                add_part(archive, f"{CODE}{digest}", blobs.get(digest))


def taken_in(path: Path, blobs: Blobs) -> Replica:
    """Read a copy from a file, and store its code with the lab's. Raises `SchemaError` if it is not a draft."""
    with path.open("rb") as file:
        with _damage_said(path):
            archive = zipfile.ZipFile(file)
            replica = from_bytes(_part(archive, DRAFT))
        for name in archive.namelist():
            if name.startswith(CODE):
                with _damage_said(path):
                    code = _checked(name, _part(archive, name))
                blobs.put(code)
    return replica


@contextmanager
def _damage_said(path: Path) -> Iterator[None]:
    """Turns every error while a part of the file is read into a `SchemaError` that names the file."""
    try:
        yield
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}") from error
    except Exception as error:  # a damaged archive makes `zipfile` raise a dozen kinds, OSError among them
        raise SchemaError(f"{path} is not a file that draft.save wrote, or is damaged ({error})") from error


def _code(replica: Replica) -> Iterator[str]:
    for write in replica.log.values():
        if isinstance(write.value, NodeSpec) and write.value.blob:
            yield write.value.blob.partition(".")[0]


def _part(archive: zipfile.ZipFile, name: str) -> bytes:
    if archive.getinfo(name).file_size > MOST_FILE:
        raise SchemaError(f"its part {name} is larger than {MOST_FILE:,} bytes; a draft has no such part")
    return archive.read(name)


def _checked(name: str, data: bytes) -> bytes:
    if hashlib.sha256(data).hexdigest() != name.removeprefix(CODE):
        raise SchemaError(f"its part {name} does not match its digest; save and send the draft again")
    return data
