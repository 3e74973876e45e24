"""`install`: hooks the HTTP libraries of this process. Only code that has a `Recorder` is affected."""

from __future__ import annotations

import threading

from ..import_hooks import on_import
from .recorder import follow_threads
from .stacks import STACKS

_lock = threading.Lock()
_installed = threading.Event()


def install() -> None:
    """Hook each library now if it is imported, and otherwise when it is. Further calls do nothing."""
    if _installed.is_set():
        return
    with _lock:
        if _installed.is_set():
            return
        follow_threads()
        for module, hook in STACKS.items():
            on_import(module, hook)
        _installed.set()
