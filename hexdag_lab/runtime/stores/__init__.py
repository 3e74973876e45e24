"""Stores keep a lab's journal, ballots and leases. `store_of` returns the store for a URL.

`ports.Store` documents what every store guarantees, and `testing.conformance` checks it.

Begin with `memory`, the simplest store. `sqlite` is the default.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from importlib import import_module
from pathlib import Path
from typing import cast

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.ports import Store
from hexdag_lab.runtime.process_ids import owner_id, process_gone

from .common import LARGEST, Wakeups, boot_id, check_sizes, host_clock, woken

__all__ = [
    "LARGEST",
    "Wakeups",
    "boot_id",
    "check_sizes",
    "host_clock",
    "owner_id",
    "process_gone",
    "store_of",
    "where",
    "woken",
]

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


def checked_store(store: object) -> str | Store:
    """The `store=` of a lab as a URL or a store. A path names a SQLite file. Raises `TypeError`, `ValueError`."""
    if isinstance(store, os.PathLike):
        path = Path(os.fsdecode(store))
        if path.parts and path.parts[0].removesuffix(":") in {"sqlite", "memory", *SERVERS} - {path.parts[0]}:
            raise ValueError("store= is a URL inside a path; pass the URL as a string")
        if path.is_dir():
            raise ValueError(f"store= names the folder {path}; name a file in it, such as {path / 'lab.db'}")
        return f"sqlite:///{path}"
    if not isinstance(store, str) and not hasattr(store, "commit"):
        raise TypeError(f"store= takes a URL, the path of a SQLite file or a store, not {type(store).__name__}")
    return cast("str | Store", store)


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
    """Creates the store class `name` from the optional module `extra`, or says which package to install."""
    try:
        module = import_module(f".{extra}", __name__)
    except ModuleNotFoundError as error:
        if error.name is not None and error.name.startswith(__name__):
            raise
        package = str(error.name).partition(".")[0]
        text = f"a store in {extra} needs the package {package}: in a clone, run pip install '.[{extra}]'"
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
