"""Hooks the HTTP libraries of this process. Only code that has a `Recorder` or a `Watcher` is affected."""

from __future__ import annotations

import logging
import threading
from functools import partial
from importlib import import_module
from types import ModuleType

from hexdag_lab.support.import_hooks import on_import

from .recorder import follow_threads
from .stacks import STACKS, Hook

_log = logging.getLogger(__name__)
_lock = threading.Lock()
_installed = threading.Event()
_watching = threading.Event()


def install() -> None:
    """Hook each library now if it is imported, and otherwise when it is. Further calls do nothing."""
    if _installed.is_set():
        return
    with _lock:
        if _installed.is_set():
            return
        follow_threads()
        for module, stack in STACKS.items():
            if stack.tap is not None:
                on_import(module, partial(_try_hook, stack.tap))
        on_import("openai._httpx2", _import_httpx2)
        _installed.set()


def watch() -> None:
    """Like `install`, for all that the libraries send. Only a process with an action or a dry run needs that."""
    if _watching.is_set():
        return
    with _lock:
        if _watching.is_set():
            return
        for module, stack in STACKS.items():
            if stack.watch is not None:
                on_import(module, partial(_try_hook, stack.watch, what="requests"))
        _watching.set()


def _import_httpx2(_: ModuleType) -> None:
    # openai 2 takes httpx2 from `sys.modules`, even while the list of prices is importing it on another thread.
    import_module("httpx2")


def _try_hook(hook: Hook, module: ModuleType, what: str = "calls of models") -> None:
    """Apply a hook, and only log a failure. Hooks use private names, and a release without one must still import."""
    try:
        hook(module)
    except Exception as error:
        _log.warning("%s through this release of %s are not seen: %r", what, module.__name__, error)
