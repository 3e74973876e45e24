"""`SqliteStore`, the default, keeps everything in one SQLite file that several processes of a host can share.

`sqlite_file` reads and writes the file. One thread owns it, and all calls here go through that thread. Watchers are
woken by commits of this process; one poll of `PRAGMA data_version` for all of them finds those of other processes.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
import sys
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import TypeVar, TypeVarTuple

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.ports import CommitRefused, Durability, Lease, Limits, Row, StoreFull, Value

from .common import LARGEST, Wakeups, check_sizes, woken
from .sqlite_file import BATCH, BUSY_TIMEOUT, SqliteFile

T = TypeVar("T")
Ts = TypeVarTuple("Ts")

BUSY_POLL, IDLE_POLL = 0.01, 0.04  # seconds between two checks for commits of other processes
SCRUB_TRIES = 50  # to empty the log, while other processes read and write

ADVICE = (
    ("SQLITE_NOTADB", "the file is not a database; give another path, or move the file away"),
    ("SQLITE_CORRUPT", "the file is damaged; keep a copy, then try `sqlite3 FILE .recover` or a backup"),
    ("SQLITE_FULL", "the disk is full; free some space, then continue: no committed data is lost"),
    ("SQLITE_IOERR", "the disk rejects writes (full, over quota, or failing); no committed data is lost"),
    ("SQLITE_READONLY", "it cannot be written; give this user write access to the file and its directory"),
    ("SQLITE_CANTOPEN", "it cannot be opened; give this user write access to the file and its directory"),
    ("SQLITE_PERM", "it cannot be opened; give this user write access to the file and its directory"),
    (
        "SQLITE_BUSY",
        f"another process has been writing for {BUSY_TIMEOUT} s; find it with `lsof FILE`, or try again",
    ),
)
#: A quota also fails a write, and a full disk the growth of the index. After other faults a commit may have been done.
NO_ROOM = ("SQLITE_FULL", "SQLITE_IOERR_WRITE", "SQLITE_IOERR_SHMSIZE")


class SqliteStore:
    """A store in one file. A relative path is resolved immediately; `open` creates missing directories."""

    # On macOS, fsync leaves data in the drive's cache.
    durability: Durability = Durability(crash=True, power=sys.platform != "darwin", failover=False)
    limits: Limits = Limits(LARGEST)

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.path = Path(path).absolute()
        self._thread: ThreadPoolExecutor | None = None
        self._wakeups = Wakeups()
        self._polls: dict[asyncio.AbstractEventLoop, asyncio.Task[None]] = {}
        self._file = SqliteFile(self.path)  # only used in the thread

    def __repr__(self) -> str:
        return f"SqliteStore({str(self.path)!r})"

    # -- life

    async def open(self) -> None:
        """Open the file, or create it."""
        if self._thread is None:
            self._thread = ThreadPoolExecutor(1, thread_name_prefix="hexdag-sqlite")
        opened = False
        try:
            await self._run(self._file.connect)  # a second caller of `open` also waits here
            opened = True
        finally:
            if not opened:
                self._stop_thread()

    async def close(self) -> None:
        """Finish all calls, then close the file."""
        done = self._stop_thread()
        if done is not None:
            await asyncio.wrap_future(done)

    def _stop_thread(self) -> Future[None] | None:
        thread, self._thread = self._thread, None
        if thread is None:
            return None
        done = thread.submit(self._file.disconnect)
        thread.shutdown(wait=False)
        return done

    async def _run(self, call: Callable[[*Ts], T], *args: *Ts) -> T:
        """Call a function in the thread that owns the connection."""
        if self._thread is None:
            raise self._file.closed()
        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, call, *args)
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

    def _unavailable(self, error: sqlite3.Error) -> StoreUnavailable:
        name = getattr(error, "sqlite_errorname", "")
        advice = next((advice for start, advice in ADVICE if name.startswith(start)), "try again")
        kind = StoreFull if name in NO_ROOM else StoreUnavailable
        return kind(f"the store {self.path} does not work: {error} ({name}); {advice}")

    # -- calls

    async def get(self, key: str) -> Value | None:
        """The value under a key, or None."""
        return await self._run(self._file.get, key)

    async def get_all(self, keys: Sequence[str]) -> list[Value | None]:
        """The value under each key, or None."""
        return await self._run(lambda: [self._file.get(key) for key in keys])

    async def commit(
        self,
        guards: Mapping[str, int] = {},
        puts: Mapping[str, bytes | None] = {},
        append: Mapping[str, Sequence[bytes]] = {},
        fence: Lease | None = None,
    ) -> int | CommitRefused:
        """Commit everything in one transaction, or nothing and return the reason."""
        check_sizes(self.limits, guards, puts, append)
        return await self._run(self._commit, guards, puts, append, fence)

    def _commit(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused:
        done = self._file.commit(guards, puts, append, fence)
        if not isinstance(done, CommitRefused):
            self._wakeups.wake(append)
        return done

    async def read(self, stream: str, after: int = 0, limit: int = 1000) -> list[Row]:
        """The rows after `after`, at most `limit`."""
        return await self._run(self._file.read, stream, after, limit)

    async def trim(self, stream: str, upto: int) -> None:
        """Delete the rows up to `upto`, but never the last one. The file reuses their space."""
        await self._run(self._file.trim, stream, upto)

    async def drop(self, stream: str) -> None:
        """Delete a whole stream."""
        await self._run(self._file.drop, stream)

    async def shrink(self) -> None:
        """Give the file's free space back to the disk, in steps between which others can commit."""
        while await self._run(self._file.shrink):  # noqa: ASYNC110 (the pause is for other writers)
            await asyncio.sleep(BUSY_POLL)

    async def scrub(self) -> bool:
        """Remove what is left of deleted rows in the file and its log. Returns False if a reader prevents that."""
        await self._run(self._file.shrink, True)
        await self.shrink()
        for _ in range(SCRUB_TRIES):
            if await self._run(self._file.cut_log):
                return True
            await asyncio.sleep(IDLE_POLL)
        return False

    async def watch(self, stream: str, after: int = 0) -> AsyncGenerator[Row]:
        """The rows after `after`, endlessly."""
        with self._wakeups.of(stream) as grown:
            loop = asyncio.get_running_loop()
            if loop not in self._polls:
                self._polls[loop] = loop.create_task(self._poll())
            while True:
                rows = await self.read(stream, after, BATCH)
                for row in rows:
                    after = row.seq
                    yield row
                if len(rows) < BATCH:
                    await woken(grown, 1.0)  # read again now and then, in case a change was missed

    async def _poll(self) -> None:
        """Wake the watchers of streams that other processes extend: one look serves all, however many they are."""
        seen, heads, pause = 0, dict[str, int](), BUSY_POLL
        try:
            while streams := self._wakeups.watched:
                before = heads
                with suppress(StoreUnavailable):  # the watchers find out, and tell
                    seen, heads = await self._run(self._file.heads, streams, seen, before)
                grown = [stream for stream, head in heads.items() if before.get(stream) != head]
                self._wakeups.wake(grown)
                pause = BUSY_POLL if grown else min(pause * 1.1, IDLE_POLL)
                await asyncio.sleep(pause)
        finally:
            del self._polls[asyncio.get_running_loop()]

    async def acquire(self, name: str, owner: str, ttl: float) -> Lease | None:
        """Acquire the lease; None if another live process holds it."""
        return await self._run(self._file.acquire, name, owner, ttl)

    async def renew(self, lease: Lease) -> bool:
        """Extend the lease by its ttl; False if it is no longer held."""
        return await self._run(self._file.renew, lease)

    async def release(self, lease: Lease) -> None:
        """Release the lease, if it is still held."""
        await self._run(self._file.release, lease)

    async def holder(self, name: str) -> str | None:
        """The owner of the lease; None if nobody holds it, or its process has ended."""
        return await self._run(self._file.holder, name)
