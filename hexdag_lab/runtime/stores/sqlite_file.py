"""The SQLite file of a `SqliteStore`: its schema, and every read and write. Only one thread uses it.

A commit is one `BEGIN IMMEDIATE` transaction in WAL mode with synchronous=FULL. It costs about one fsync, and saved
data survives a crash, and on Linux a power cut. WAL needs shared memory, so the file must be on a local disk,
and cannot be shared by several hosts.
"""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.ports import CommitRefused, Lease, Row, Value
from hexdag_lab.runtime.process_ids import process_gone

from .common import boot_id, host_clock

APPLICATION = 0x68784C42  # "hxLB", in the file's header
SCHEMA = 1
BUSY_TIMEOUT = 4.5  # seconds to wait for another writer; `ports.Store` promises an answer within 5 s
BATCH = 1000
AT_ONCE = 256  # rows per INSERT statement; SQLite allows ten times as many
CHECKPOINT_AFTER = 256  # commits, or 4 MiB
SHRINK_PAGES = 4096  # that one transaction gives back to the disk
MOST_REWRITTEN = 128 * 2**20  # bytes; rewriting a larger file could keep other writers waiting until they give up
LOCK_TIMEOUT = 0.25  # seconds that a checkpoint waits for other writers
_FILE = " file"  # in place of the name of a lease: the row with the inode of the file in which the leases were taken

TABLES = (
    "CREATE TABLE meta (rev INTEGER NOT NULL)",
    "CREATE TABLE kv (key TEXT PRIMARY KEY, rev INTEGER NOT NULL, data BLOB NOT NULL) WITHOUT ROWID",
    # This table needs rowids. Without them, SQLite copies whole rows to compare their keys, and the first row of a run
    # contains its graph. Files of commit c121443 have no rowids here; the same statements work on both.
    "CREATE TABLE log (stream TEXT NOT NULL, seq INTEGER NOT NULL, data BLOB NOT NULL, PRIMARY KEY (stream, seq))",
    "CREATE TABLE lease (name TEXT PRIMARY KEY, owner TEXT NOT NULL, token INTEGER NOT NULL,"
    " boot TEXT NOT NULL, expires REAL NOT NULL, ttl REAL NOT NULL) WITHOUT ROWID",
    "INSERT INTO meta VALUES (0)",
    f"PRAGMA application_id = {APPLICATION}",
    f"PRAGMA user_version = {SCHEMA}",
)


class _Holder(NamedTuple):
    owner: str
    token: int


class SqliteFile:
    """The file at a path. `connect` creates it if it does not exist."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._db: sqlite3.Connection | None = None
        self._opened: tuple[int, int] | None = None
        self._boot = boot_id()
        self._unsaved = 0  # commits since the last checkpoint

    def closed(self) -> StoreUnavailable:
        """The error for a call while the file is not open."""
        return StoreUnavailable(f"the store {self.path} is not open; `await store.open()` first")

    @property
    def _sql(self) -> sqlite3.Connection:
        if self._db is None:
            raise self.closed()
        if self._inode() != self._opened:  # SQLite would continue to write to a deleted file
            raise StoreUnavailable(
                f"the store {self.path} was deleted or replaced since it was opened;"
                " restore the file, or close the lab and open it again"
            )
        return self._db

    def _inode(self) -> tuple[int, int] | None:
        """Identifies the file that is at the path now, if any."""
        with suppress(OSError):
            found = self.path.stat()
            return found.st_dev, found.st_ino
        return None

    def connect(self) -> None:
        """Open the file, or create it."""
        if self._db is not None:
            return
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise StoreUnavailable(
                f"the directory of the store {self.path} cannot be created: {error.strerror};"
                " use another path, or make its parent writable"
            ) from error
        with ExitStack() as undo:
            db = sqlite3.connect(self.path, timeout=BUSY_TIMEOUT, isolation_level=None)
            undo.callback(db.close)
            self._prepare(db)
            self._db, self._opened = db, self._inode()
            undo.pop_all()

    def disconnect(self) -> None:
        """Close the file, if it is open."""
        if self._db is not None:
            self._db.close()
            self._db = None

    def _prepare(self, db: sqlite3.Connection) -> None:
        """Checks the file's version, turns on write-ahead logging, and creates the tables if the file is new."""
        db.execute("BEGIN")  # a consistent view, because another process may be creating the file
        try:
            self._version(db)  # before any change, so that the file of another program stays untouched
        finally:
            if db.in_transaction:
                db.execute("ROLLBACK")
        if _one(db, "PRAGMA page_count") == 0:  # only possible before the first write
            _until_free(db, "PRAGMA auto_vacuum = INCREMENTAL")
        mode = _until_free(db, "PRAGMA journal_mode = WAL")
        if mode != "wal":
            raise StoreUnavailable(
                f"the store {self.path} cannot be shared safely: its file system does not support WAL"
                f" (mode {mode}); put it on a local disk"
            )
        db.execute("PRAGMA synchronous = FULL")
        db.execute("PRAGMA secure_delete = FAST")  # zeroes deleted rows; `shrink` cuts off the free pages
        db.execute("PRAGMA wal_autocheckpoint = 0")  # see `_checkpoint`
        with _transaction(db):
            if self._version(db) == 0:
                for statement in TABLES:
                    db.execute(statement)

    def _version(self, db: sqlite3.Connection) -> int:
        """The schema version of the file; 0 if it is empty. Raises `StoreUnavailable` for other programs' files."""
        version = _one(db, "PRAGMA user_version")
        if _one(db, "PRAGMA application_id") != APPLICATION:
            if version or _one(db, "SELECT count(*) FROM sqlite_master"):
                raise StoreUnavailable(f"the store {self.path} is the SQLite file of another program; use another path")
        elif version > SCHEMA:
            raise StoreUnavailable(
                f"the store {self.path} has schema {version}, and this hexdag_lab reads up to {SCHEMA};"
                " upgrade hexdag-lab, or use another path"
            )
        return int(version)

    @contextmanager
    def _writing(self) -> Iterator[sqlite3.Connection]:
        db = self._sql
        with _transaction(db):
            yield db
        self._unsaved += 1
        if self._unsaved >= CHECKPOINT_AFTER:
            self._checkpoint(db)

    def _checkpoint(self, db: sqlite3.Connection) -> None:
        """Move the write-ahead log into the file while no process can write.

        Before 3.51.3, a commit during a checkpoint could corrupt the file in rare cases (sqlite.org/wal.html,
        "WAL-reset bug"). SQLite's automatic checkpoints allow such commits, and so does a FULL one that does not get
        the lock for writing. Therefore a second connection takes this lock first.
        """
        self._unsaved = 0
        with (
            suppress(sqlite3.Error),  # all commits are safe, and a later one tries again
            closing(
                sqlite3.connect(f"{self.path.as_uri()}?mode=rw", timeout=LOCK_TIMEOUT, isolation_level=None, uri=True)
            ) as other,
            _transaction(other),
        ):
            db.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchall()

    # -- values and rows

    def get(self, key: str) -> Value | None:
        row = self._sql.execute("SELECT data, rev FROM kv WHERE key = ?", (key,)).fetchone()
        return None if row is None else Value(*row)

    def commit(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused:
        with self._writing() as db:
            refused = self._refusal(db, guards, fence)
            if refused is not None:
                return refused
            rev = _next_rev(db)
            gone = [(key,) for key, data in puts.items() if data is None]
            kept = [(key, rev, data) for key, data in puts.items() if data is not None]
            if gone:
                db.executemany("DELETE FROM kv WHERE key = ?", gone)
            _insert(db, "INSERT OR REPLACE INTO kv", kept)
            for stream, rows in append.items():
                head = _one(db, "SELECT max(seq) FROM log WHERE stream = ?", stream) or 0
                _insert(db, "INSERT INTO log", [(stream, seq, data) for seq, data in enumerate(rows, head + 1)])
                self._unsaved += sum(map(len, rows)) >> 14
        return rev

    def _refusal(self, db: sqlite3.Connection, guards: Mapping[str, int], fence: Lease | None) -> CommitRefused | None:
        if fence is not None and not self._holds(db, fence):
            return CommitRefused("fence", fence.name)
        for key, wanted in guards.items():
            if (_one(db, "SELECT rev FROM kv WHERE key = ?", key) or 0) != wanted:
                return CommitRefused("guard", key)
        return None

    def read(self, stream: str, after: int, limit: int) -> list[Row]:
        query = "SELECT seq, CAST(data AS BLOB) FROM log WHERE stream = ? AND seq > ? ORDER BY seq LIMIT ?"
        return list(map(Row._make, self._sql.execute(query, (stream, after, limit))))

    def trim(self, stream: str, upto: int) -> None:
        with self._writing() as db:
            last = _one(db, "SELECT max(seq) FROM log WHERE stream = ?", stream) or 0
            db.execute("DELETE FROM log WHERE stream = ? AND seq <= ?", (stream, min(upto, last - 1)))

    def drop(self, stream: str) -> None:
        with self._writing() as db:
            db.execute("DELETE FROM log WHERE stream = ?", (stream,))

    def shrink(self, rewrite: bool = False) -> bool:
        """Give some free pages back to the disk. Returns whether there are more.

        With `rewrite`, a file that is small enough is built anew, so that no page has remains of deleted rows."""
        db = self._sql
        free = _one(db, "PRAGMA freelist_count")
        is_incremental = _one(db, "PRAGMA auto_vacuum")  # not in a file of an earlier release
        is_small = (_one(db, "PRAGMA page_count") - free) * _one(db, "PRAGMA page_size") <= MOST_REWRITTEN
        if is_small and (rewrite or (free and not is_incremental)):
            db.executescript("PRAGMA auto_vacuum = INCREMENTAL; VACUUM")
        elif is_incremental:
            db.executescript(f"PRAGMA incremental_vacuum({SHRINK_PAGES})")  # `execute` would free only one page
        self.cut_log()
        return 0 < _one(db, "PRAGMA freelist_count") < free

    def cut_log(self) -> bool:
        """Empty the write-ahead log, which has old pages. Returns False if another process still reads them."""
        db = self._sql
        self._checkpoint(db)
        db.execute("PRAGMA journal_size_limit = 0")  # the first commit after a checkpoint cuts the log
        try:
            with _transaction(db):
                _next_rev(db)
        finally:
            db.execute("PRAGMA journal_size_limit = -1")
        return Path(f"{self.path.resolve()}-wal").stat().st_size < 2 * _one(db, "PRAGMA page_size")

    def heads(self, streams: Iterable[str], seen: int, known: dict[str, int]) -> tuple[int, dict[str, int]]:
        """The last seq of some streams; the `known` ones if no other process has committed since `seen`. The new value
        of `seen` is taken before the read, so that no commit is missed."""
        now = _one(self._sql, "PRAGMA data_version")
        if now == seen:
            return seen, known
        return now, {s: _one(self._sql, "SELECT max(seq) FROM log WHERE stream = ?", s) or 0 for s in streams}

    # -- leases

    def acquire(self, name: str, owner: str, ttl: float) -> Lease | None:
        with self._writing() as db:
            if self._is_copy(db):
                db.execute("DELETE FROM lease")
            db.execute("INSERT OR IGNORE INTO lease VALUES (?, ?, 0, '', 0, 0)", (_FILE, self._own_inode))
            held = self._current(db, name)
            if held is not None and held.owner != owner and not process_gone(held.owner):
                return None
            token = _next_rev(db)  # tokens are revisions, so they keep growing even if a lease is deleted
            row = (name, owner, token, self._boot, host_clock() + ttl, ttl)
            db.execute("INSERT OR REPLACE INTO lease VALUES (?, ?, ?, ?, ?, ?)", row)
        return Lease(name, owner, token, ttl)

    def renew(self, lease: Lease) -> bool:
        with self._writing() as db:
            if not self._holds(db, lease):
                return False
            row = (host_clock() + lease.ttl, lease.ttl, lease.name)
            db.execute("UPDATE lease SET expires = ?, ttl = ? WHERE name = ?", row)
        return True

    def release(self, lease: Lease) -> None:
        with self._writing() as db:
            db.execute("DELETE FROM lease WHERE name = ? AND token = ?", (lease.name, lease.token))

    def holder(self, name: str) -> str | None:
        held = self._current(self._sql, name)
        return None if held is None or process_gone(held.owner) else held.owner

    def _current(self, db: sqlite3.Connection, name: str) -> _Holder | None:
        """The lease, if it has not expired. It also counts as expired if it is from before a reboot, or would last
        longer than its ttl."""
        query = "SELECT owner, token, boot, expires, ttl FROM lease WHERE name = ?"
        row = db.execute(query, (name,)).fetchone()
        if row is None or self._is_copy(db):
            return None
        owner, token, boot, expires, ttl = row
        return _Holder(owner, token) if boot == self._boot and 0 < expires - host_clock() < ttl + 1 else None

    @property
    def _own_inode(self) -> str:
        """Without the device, whose number can differ between the containers that share the file."""
        return str(self._opened and self._opened[1])

    def _is_copy(self, db: sqlite3.Connection) -> bool:
        """Whether the leases came along with a copy of the file. Their processes may live, but hold the original."""
        return bool(_one(db, "SELECT count(*) FROM lease WHERE name = ? AND owner != ?", _FILE, self._own_inode))

    def _holds(self, db: sqlite3.Connection, lease: Lease) -> bool:
        held = self._current(db, lease.name)
        return held is not None and held.token == lease.token


@contextmanager
def _transaction(db: sqlite3.Connection) -> Iterator[None]:
    """A write transaction. Without changes it costs no fsync, so a refused commit need not be rolled back."""
    db.execute("BEGIN IMMEDIATE")
    try:
        yield
        db.execute("COMMIT")
    finally:
        if db.in_transaction:
            db.execute("ROLLBACK")


def _until_free(db: sqlite3.Connection, statement: str) -> object:
    """Retry a statement that ignores SQLite's busy timeout, while another process opens the same file."""
    deadline = time.monotonic() + BUSY_TIMEOUT
    while True:
        try:
            return next(iter(db.execute(statement).fetchone() or ()), None)
        except sqlite3.OperationalError as error:
            busy = getattr(error, "sqlite_errorname", "").startswith("SQLITE_BUSY")
            if not busy or time.monotonic() > deadline:
                raise
            time.sleep(0.01)


def _one(db: sqlite3.Connection, query: str, *args: str) -> int:
    row = db.execute(query, args).fetchone()
    return 0 if row is None else row[0]


def _next_rev(db: sqlite3.Connection) -> int:
    rev = _one(db, "SELECT rev FROM meta") + 1
    db.execute("UPDATE meta SET rev = ?", (rev,))
    return rev


def _insert(db: sqlite3.Connection, into: str, rows: Sequence[tuple[str, int, bytes]]) -> None:
    """Insert many rows per statement. `executemany` is slower, because it releases the GIL for each row."""
    start = 0
    while left := len(rows) - start:
        count = min(AT_ONCE, 1 << left.bit_length() - 1)  # a power of two, to prepare only a few different statements
        values = [value for row in rows[start : start + count] for value in row]
        db.execute(f"{into} VALUES {', '.join(['(?, ?, ?)'] * count)}", values)
        start += count


# -- Detects an SQLite store on a network file system, where its locks and shared memory do not work reliably.


NETWORK_FIX = "put it on a local disk, as in sqlite:////var/tmp/lab/lab.db, or use a server such as Redis"
_NETWORK = frozenset({
    "9p", "afpfs", "afs", "beegfs", "ceph", "ceph-fuse", "cifs", "davfs", "gcsfuse", "glusterfs", "gpfs", "lustre",
    "nfs", "nfs4", "panfs", "rclone", "s3fs", "smb3", "smbfs", "sshfs", "webdav", "wekafs",
})  # fmt: skip


def network_problem(file: Path) -> str:
    """Return a sentence if a store's file is on a network file system; else empty."""
    path, kinds = file.resolve(), {}
    with suppress(OSError, psutil.Error):  # there is no /proc
        kinds = {Path(disk.mountpoint): disk.fstype for disk in psutil.disk_partitions(all=True)}  # the last one counts
    kind = next((kinds[folder] for folder in path.parents if folder in kinds), "")
    if kind.removeprefix("fuse.") not in _NETWORK:
        return ""
    return f"the store {path} is on a network file system ({kind}), where SQLite can lose data"
