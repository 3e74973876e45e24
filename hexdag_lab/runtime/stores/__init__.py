"""Stores keep a lab's journal, ballots and leases. `store_of` returns the store for a URL.

This module also has what several stores need: the clock for leases, size limits, and wake-ups for watchers in the same
process. `ports.Store` documents what every store guarantees, and `testing.conformance` checks it.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from importlib import import_module
from pathlib import Path
from threading import Lock

from ...core.base.errors import SchemaError, StoreUnavailable
from ...core.base.limits import MOST_CHANGE
from ...core.base.urls import without_password
from ...ports import Limits, Store
from ..process_ids import owner_id, process_gone

__all__ = ["Wakeups", "boot_id", "check_sizes", "host_clock", "owner_id", "process_gone", "store_of", "where", "woken"]

LARGEST = MOST_CHANGE  #: bytes of a value or row, where the store itself has no lower limit

KNOWN = (
    "sqlite:///relative.db or sqlite:////absolute/path.db (a file on a local disk)",
    "memory://name (shared by name in this process) or memory:// (private)",
    "redis://user:password@host:6379/0 (Redis 7 or Valkey)",
    "etcd://host:2379,host:2379,host:2379",
    "consul://:token@host:8500",
)

SERVERS = {
    "redis": ("redis", "RedisStore"), "rediss": ("redis", "RedisStore"),
    "etcd": ("etcd", "EtcdStore"), "etcds": ("etcd", "EtcdStore"),
    "consul": ("consul", "ConsulStore"), "consuls": ("consul", "ConsulStore"),
}  # fmt: skip
"""Scheme of a server -> its module and class. The module's name is also that of the extra that installs its client."""


def store_of(url: str | Store) -> Store:
    """The store for a URL, not opened yet. A store object is returned unchanged."""
    if not isinstance(url, str):
        return url
    scheme, mark, rest = url.partition("://")
    if mark and scheme == "memory":
        from .memory import MemoryStore, named

        return named(rest) if rest else MemoryStore()
    if mark and scheme == "sqlite":
        from .sqlite import SqliteStore

        return SqliteStore(_sqlite_path(url, rest))
    if mark and scheme in SERVERS:
        return _behind_a_server(url, *SERVERS[scheme])
    raise ValueError(f"there is no store for {without_password(url)!r}; use one of: {'; '.join(KNOWN)}")


@asynccontextmanager
async def open_store(url: str | Store) -> AsyncIterator[Store]:
    """Open a store, and close it when the context ends."""
    store = store_of(url)
    await store.open()
    try:
        yield store
    finally:
        await store.close()


def where(url: str) -> str:
    """A URL to show and to compare: with the port of a server, and without the password."""
    shown = without_password(url)
    return str(getattr(store_of(url), "where", shown)) if url.partition("://")[0] in SERVERS else shown


def _behind_a_server(url: str, extra: str, name: str) -> Store:
    try:
        module = import_module(f".{extra}", __name__)
    except ModuleNotFoundError as error:
        if error.name is not None and error.name.startswith(__name__):
            raise
        package = str(error.name).partition(".")[0]
        text = f"a store in {extra} needs the package {package}: pip install 'hexdag-lab[{extra}]'"
        raise StoreUnavailable(text) from error
    store: Store = getattr(module, name)(url)
    return store


def _sqlite_path(url: str, rest: str) -> str:
    if not rest.startswith("/"):
        shown = without_password(url) if "@" in rest or "?" in rest else url
        path = shown.removeprefix("sqlite://") or "relative.db"
        raise ValueError(f"{shown!r} has too few slashes; write sqlite:///{path}")
    path = rest[1:]
    if not path or path.startswith(":memory:"):
        raise ValueError(f"{url!r} names no file; write sqlite:///relative.db, or memory:// for a temporary store")
    return path


def check_sizes(
    limits: Limits, guards: Mapping[str, int], puts: Mapping[str, bytes | None], append: Mapping[str, Sequence[bytes]]
) -> None:
    """Raises `SchemaError` if a value, a row or the whole commit is too large."""
    sizes = {f"the value of {key!r}": len(data) for key, data in puts.items() if data is not None}
    for stream, rows in append.items():
        sizes[f"a row for stream {stream!r}"] = max(map(len, rows), default=0)
    most = min(limits.value, LARGEST)
    for what, size in sizes.items():
        if size > most:
            raise _too_large(what, size, most)
    if limits.commit is not None:
        size = sum(len(data or b"") for data in puts.values()) + sum(sum(map(len, rows)) for rows in append.values())
        if size > limits.commit:
            raise _too_large("a commit", size, limits.commit)
    keys = len(guards.keys() | puts.keys()) + 2 * len(append)
    if limits.keys is not None and keys > limits.keys:
        raise SchemaError(
            f"a commit has {keys} keys (streams count twice), and this store takes at most {limits.keys};"
            " split it into several commits"
        )


def _too_large(what: str, size: int, most: int) -> SchemaError:
    return SchemaError(
        f"{what} has {size:,} bytes, and this store takes at most {most:,}; "
        "make the change smaller, or load large values inside a node"
    )


if sys.platform == "linux":

    def host_clock() -> float:
        """Seconds since the host has booted, including the time it was asleep; the same in all processes."""
        return time.clock_gettime(time.CLOCK_BOOTTIME)

else:
    host_clock = time.monotonic


def boot_id() -> str:
    """Identifies the current boot of the host, because `host_clock` restarts with each. "" on other systems than
    Linux."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    except OSError:
        return ""


class Wakeups:
    """Wakes the watchers of a stream in this process, each in its own event loop."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._waiting: dict[str, list[tuple[asyncio.AbstractEventLoop, asyncio.Event]]] = {}

    @contextmanager
    def of(self, stream: str) -> Iterator[asyncio.Event]:
        """An event that is set when the stream grows. Enter this before the first read, so that no row is missed."""
        watcher = (asyncio.get_running_loop(), asyncio.Event())
        with self._lock:
            self._waiting.setdefault(stream, []).append(watcher)
        try:
            yield watcher[1]
        finally:
            with self._lock:
                self._waiting[stream].remove(watcher)
                if not self._waiting[stream]:
                    del self._waiting[stream]

    @property
    def watched(self) -> tuple[str, ...]:
        """The streams that have watchers."""
        with self._lock:
            return tuple(self._waiting)

    def wake(self, streams: Iterable[str]) -> None:
        """Wake the watchers of streams that have grown. Called from any thread."""
        if not self._waiting:
            return
        with self._lock:
            watchers = [watcher for stream in streams for watcher in self._waiting.get(stream, ())]
        for loop, event in watchers:
            with suppress(RuntimeError):  # the watcher's loop is closed
                loop.call_soon_threadsafe(event.set)


async def woken(event: asyncio.Event, timeout: float) -> None:
    """Wait for a wake-up, or for `timeout` seconds. Read the stream after this returns, not before."""
    timer = asyncio.get_running_loop().call_later(timeout, event.set)
    try:
        await event.wait()
    finally:
        timer.cancel()
    event.clear()
