"""Sends asyncio's semaphores and locks so that they still limit: all nodes of a run on one machine share each.

Nodes are pickled one by one, and run on several event loops and in several processes. So the original cannot serve.
"""

from __future__ import annotations

import asyncio
import errno
import os
import sys
import tempfile
import threading
from collections import deque
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from types import MethodType
from typing import Any, Literal
from uuid import uuid4
from weakref import WeakKeyDictionary, WeakValueDictionary

from hexdag_lab.core.dag.code.identity.clients.finding import variable_of

from .clients import building_scope

with suppress(ImportError):  # Windows has none, and must get as far as the advice to use WSL
    import fcntl

POLL_INTERVAL = 0.01  #: seconds between two tries for a place that other processes hold
_KINDS = (asyncio.Semaphore, asyncio.BoundedSemaphore, asyncio.Lock)

_lock = threading.RLock()
_invented_names: WeakKeyDictionary[Any, str] = WeakKeyDictionary()
_shared: WeakValueDictionary[tuple[str, str, str, int], _Limiter] = WeakValueDictionary()


def reduced(value: Any) -> tuple[Any, ...] | None:
    """Return how to pickle a semaphore or lock of asyncio; None for any other value."""
    if type(value) is MethodType and type(value.__self__) in _KINDS:  # a Condition or Barrier keeps those of its lock
        return getattr, (value.__self__, value.__name__)
    if type(value) not in _KINDS:
        return None
    name = variable_of(value)
    if not name and type(value) is asyncio.Lock:  # it guards the inside of an object, of which each node has a copy
        return asyncio.Lock, ()
    name = name or _invented_names.setdefault(value, uuid4().hex)
    limit = getattr(value, "_bound_value", getattr(value, "_value", 1))
    return shared, (type(value).__name__, name, limit)


def shared(kind: str, name: str, limit: int) -> _Limiter:
    """Return the run's semaphore or lock of this name. Stored code names this."""
    key = building_scope(), kind, name, limit
    cls = _Lock if kind == "Lock" else _Semaphore
    with _lock:
        return _shared.get(key) or _shared.setdefault(key, cls(*key))


class _Limiter:
    """A semaphore for any number of event loops. Within a process, tasks get their places in the order of asking."""

    def __init__(self, scope: str, kind: str, name: str, limit: int) -> None:
        self._kind, self._name, self._limit = kind, name, limit
        self._value = limit
        self._queue = deque[asyncio.Future[None]]()
        # Without a scope, all nodes run in this process.
        self._places = _MachinePlaces(f"{scope} {kind} {name} {limit}", limit if scope else 0)

    def __reduce__(self) -> tuple[Any, ...]:
        return shared, (self._kind, self._name, self._limit)

    def __repr__(self) -> str:
        return f"<shared {self._kind} {self._name}: {self._value} of {self._limit} free>"

    def locked(self) -> bool:
        return self._value == 0

    async def acquire(self) -> Literal[True]:
        await self._wait_for_turn()
        try:
            while not self._places.take():  # noqa: ASYNC110  # another process cannot wake this one
                await asyncio.sleep(POLL_INTERVAL)
        except BaseException:
            self._pass_turn()
            raise
        return True

    def release(self) -> None:
        if self._kind != "Semaphore" and self._value >= self._limit:
            error = RuntimeError if self._kind == "Lock" else ValueError
            raise error(f"{self._kind} released too many times")
        self._places.give_back()
        self._pass_turn()

    async def _wait_for_turn(self) -> None:
        """Acquire the semaphore, from any thread's event loop."""
        with _lock:
            if self._value > 0:
                self._value -= 1
                return
            turn = asyncio.get_running_loop().create_future()
            self._queue.append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            with _lock:
                if turn in self._queue:
                    self._queue.remove(turn)
                else:  # its turn had just come
                    self._pass_turn()
            raise

    def _pass_turn(self) -> None:
        with _lock:
            while self._queue:
                turn = self._queue.popleft()
                with suppress(RuntimeError):  # its loop is closed
                    turn.get_loop().call_soon_threadsafe(_wake, turn)
                    return
            self._value += 1


class _Semaphore(_Limiter, asyncio.Semaphore):
    pass


class _Lock(_Limiter, asyncio.Lock):
    pass


def _wake(turn: asyncio.Future[None]) -> None:
    if not turn.done():
        turn.set_result(None)


class _MachinePlaces:
    """Places that the processes of a machine share. Each is a locked byte of a file, so a dead worker frees its own."""

    def __init__(self, name: str, count: int) -> None:
        self._file = _lock_file() if count else None
        first = int.from_bytes(sha256(name.encode()).digest()[:7])
        self._offsets = range(first, first + count)
        self._held: set[int] = set()

    def take(self) -> bool:
        """Take a place if one is free, and return whether the caller may go on."""
        with _lock:
            # A semaphore that was released more often than acquired has more turns than places.
            if self._file is None or len(self._held) == len(self._offsets):
                return True
            for offset in self._offsets:
                if offset not in self._held and _try_lock(self._file, offset):
                    self._held.add(offset)
                    return True
            return False

    def give_back(self) -> None:
        with _lock:
            if self._file is not None and self._held:
                fcntl.lockf(self._file, fcntl.LOCK_UN, 1, self._held.pop())


def _try_lock(file: int, offset: int) -> bool:
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, offset)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EAGAIN):
            raise
        return False
    return True


@cache
def _lock_file() -> int | None:
    """Return the user's empty file for locks; None where there is none. Closing it would free all places."""
    if sys.platform != "win32":
        with suppress(OSError):
            path = Path(tempfile.gettempdir(), f"hexdag-limits-{os.getuid()}")
            file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
            fcntl.lockf(file, fcntl.LOCK_SH | fcntl.LOCK_NB, 1)  # some file systems have no locks
            return file
    return None
