"""Lets a shared client serve several event loops, by giving each loop its own connections.

A connection belongs to the loop that opened it. But `agent.run_sync()` and `asyncio.run()` in a node use other loops
than async nodes do, and would fail on a connection that one of those has left open.
"""

from __future__ import annotations

import asyncio
import copy
import threading
from collections.abc import Callable
from typing import Any

from hexdag_lab.core.dag.code.identity.clients.libraries import held_by

_lock = threading.Lock()


def separate_by_loop(client: Any) -> None:
    """Give each async transport of httpx in a client a pool for each loop. Unknown transports stay as they are."""
    for part in held_by(client):
        # A provider of pydantic-ai makes a new HTTP client whenever it has closed its last one.
        factory = getattr(part, "__dict__", {}).get("_http_client_factory")
        if factory is not None and not isinstance(factory, _SeparatingFactory):
            part._http_client_factory = _SeparatingFactory(factory)
        if any(base.__name__ == "AsyncHTTPTransport" for base in type(part).__mro__):
            with _lock:
                pool = vars(part).get("_pool")  # httpx has no public way to replace it
                if {"_connections", "_requests"} <= getattr(pool, "__dict__", {}).keys():
                    part._pool = _PoolByLoop(pool)


class _SeparatingFactory:
    """Makes HTTP clients that have a pool for each loop."""

    def __init__(self, make: Callable[[], Any]) -> None:
        self._make = make

    def __call__(self) -> Any:
        client = self._make()
        separate_by_loop(client)
        return client


class _PoolByLoop:
    """Stands for the running loop's copy of a connection pool."""

    def __init__(self, original: Any) -> None:
        self._original = original
        self._copies: dict[asyncio.AbstractEventLoop, Any] = {}

    def __getattr__(self, name: str) -> Any:
        if name in ("_original", "_copies"):  # a copy of this object has none yet
            raise AttributeError(name)
        return getattr(self._current(), name)

    def _current(self) -> Any:
        """The running event loop's own connection pool, which begins as an empty copy of the original."""
        try:
            loop = asyncio.get_running_loop()
        except RuntimeError:  # no loop, or one of trio
            return self._original
        with _lock:
            if loop not in self._copies:
                self._copies = {other: pool for other, pool in self._copies.items() if not other.is_closed()}
                pool = self._copies[loop] = copy.copy(self._original)
                pool._connections = []
                pool._requests = []
            return self._copies[loop]
