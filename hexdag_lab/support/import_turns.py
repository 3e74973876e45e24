"""Lets threads take turns at loading the modules that load on their first use.

Python locks a module before its package, while a package's `__init__` imports in the opposite order. If two threads
meet that way, Python hands one of them a module that is half loaded, and that thread gets an `ImportError`.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

#: Python cannot see a deadlock in which this lock takes part, so no thread waits for ever.
MAX_WAIT_SECONDS = 30.0
_HOME = __name__.partition(".")[0] + "."
_LOADING_FUNCTIONS = {"_call_with_frames_removed", "_load_unlocked"}  #: in importlib; they run a module or a loader

_lock = threading.RLock()


@contextmanager
def import_turn() -> Iterator[None]:
    """Wait until no other thread is in such a block."""
    lock = _lock  # a fork inside the block replaces it
    # The thread whose turn it is may need the very module that this one is loading.
    seconds = 0 if _is_loading_our_code() else MAX_WAIT_SECONDS
    has_turn = lock.acquire(timeout=seconds)
    try:
        yield
    finally:
        if has_turn:
            lock.release()


def _is_loading_our_code() -> bool:
    """Return whether this thread is in the middle of importing a module of ours, or in one of our import hooks."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        caller = frame.f_back
        is_loading = caller is not None and caller.f_code.co_name in _LOADING_FUNCTIONS
        if is_loading and frame.f_globals.get("__name__", "").startswith(_HOME):
            return True
        frame = caller
    return False


def _renew_lock() -> None:
    """The thread that held the lock does not exist in a forked process."""
    global _lock
    _lock = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_lock)
