"""`ImportClock`: measures how long an attempt imports installed libraries, which is not the node's work.

Python has no public hook for the end of an import, so `install` wraps the function that it calls for each new module.
Because of this file's name, warnings skip its frames like those of importlib, and still name the line that imports.
"""

from __future__ import annotations

import gc
import sys
import time
from collections.abc import Callable
from contextvars import ContextVar
from functools import cache, partial
from typing import Any

from .ship import is_own

YOUNG = 1_000_000  #: objects between two garbage collections during an import, which makes many and little garbage
MANY = 50_000  #: new objects of an import that the next collections should not have to visit
STACK_SLOTS = 2**16  #: Python rounds the memory of such a frame up to 1 MiB, which leaves half of it for deeper calls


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

    def _time(self, name: str, load: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
        outer = self._current
        if outer is not None and not _is_users(outer[0]):  # a part of a library's import
            return load(name, *arguments)
        known, self._current = len(sys.modules), (name, time.perf_counter())
        try:
            module = load(name, *arguments)
            if len(sys.modules) != known:
                self._loaded()
            self._ended, self._current = self.seconds(), None
            return module
        finally:
            self._current = outer


clock: ContextVar[ImportClock | None] = ContextVar("hexdag_lab_import_clock", default=None)


def _is_users(name: str) -> bool:
    """A module of the user's may do real work when it is imported."""
    module = sys.modules.get(name)
    return module is not None and is_own(name, module)


def _on_large_stack(call: Callable[[], Any]) -> Any:
    """Call a function with room for all frames below it.

    Python keeps frames in chunks of 16 KiB, and frees a chunk as soon as it is empty. A loop at the edge of one asks
    the system for memory in each call, which can add half a second to the import of scikit-learn."""
    return call()


_on_large_stack.__code__ = _on_large_stack.__code__.replace(co_stacksize=STACK_SLOTS)


def _age_all_objects() -> None:
    """Put all objects into the oldest generation, so that collections of the younger ones skip them."""
    gc.freeze()
    gc.unfreeze()


@cache
def install() -> None:
    """Let the clocks of this process run, and make its imports quicker. Only for processes that belong to the lab."""
    bootstrap: Any = sys.modules["_frozen_importlib"]
    load: Any = getattr(bootstrap, "_find_and_load", None)

    def find_and_load(name: str, *arguments: Any) -> Any:
        running, young = clock.get(), gc.get_threshold()[0]
        call = partial(load, name, *arguments) if running is None else partial(running._time, name, load, arguments)
        if not 0 < young < YOUNG:  # as within another import
            return call()
        gc.set_threshold(YOUNG)
        try:
            return _on_large_stack(call)
        finally:
            if gc.get_count()[0] > MANY:
                _age_all_objects()
            if gc.get_threshold()[0] == YOUNG:  # unless the module has set its own
                gc.set_threshold(young)

    if load is not None:
        bootstrap._find_and_load = find_and_load
