"""`ImportClock`: measures how long an attempt imports installed libraries, which is not the node's work.

Python has no public hook for the end of an import, so `install_clock` wraps the lock that it holds during each. A lock
adds no frame below the module, so a library's warning still names the line that imports it.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar
from functools import cache, partial
from typing import Any

from hexdag_lab.pickling.ship import is_own

_LOCKS = ("_ModuleLockManager", "_HierarchicalLockManager")  #: in `importlib`; the second is for a name with a dot


class ImportClock:
    """The imports of one attempt, while it is entered. `loaded` is called on the importing thread after each."""

    def __init__(self, loaded: Callable[[], None]) -> None:
        self._loaded = loaded
        self._ended = 0.0
        self._current: tuple[str, float] | None = None

    def __enter__(self) -> None:
        self._token = clock.set(self)

    def __exit__(self, *_: object) -> None:
        clock.reset(self._token)

    def seconds(self) -> float:
        """Return the seconds of importing so far; from any thread."""
        current = self._current
        if current is None or _is_users(current[0]):
            return self._ended
        return self._ended + time.perf_counter() - current[1]

    @contextmanager
    def timing(self, name: str) -> Iterator[None]:
        """Count the time of one module's import."""
        outer = self._current
        if outer is not None and not _is_users(outer[0]):  # a part of a library's import
            yield
            return
        module_count = len(sys.modules)
        self._current = (name, time.perf_counter())
        try:
            yield
            if len(sys.modules) != module_count:
                self._loaded()
            self._ended, self._current = self.seconds(), None
        finally:
            self._current = outer


clock: ContextVar[ImportClock | None] = ContextVar("hexdag_lab_import_clock", default=None)


def _is_users(name: str) -> bool:
    """Whether a module is the user's own, whose import may do real work."""
    while name not in sys.modules and "." in name:  # its package is imported first
        name = name.rpartition(".")[0]
    module = sys.modules.get(name)
    return module is not None and is_own(name, module)


@cache
def install_clock() -> None:
    """Let the clocks of this process run. Only for processes that belong to the lab."""
    bootstrap: Any = sys.modules["_frozen_importlib"]
    for name in _LOCKS:
        if (lock := getattr(bootstrap, name, None)) is not None:
            setattr(bootstrap, name, partial(_timed_lock, lock))


@contextmanager
def _timed_lock(lock: Callable[[str], AbstractContextManager[object]], name: str) -> Iterator[None]:
    running = clock.get()
    with running.timing(name) if running else nullcontext(), lock(name):
        yield
