"""`install`: hooks the HTTP libraries of this process. Only code that has a `Recorder` is affected."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from functools import partial
from types import ModuleType

from hexdag_lab.support.import_hooks import on_import

from .recorder import follow_threads
from .stacks import STACKS

_log = logging.getLogger(__name__)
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
            on_import(module, partial(_try_hook, hook))
        _installed.set()


def _try_hook(hook: Callable[[ModuleType], None], module: ModuleType) -> None:
    """The hooks use private names. A release that lacks one must still be importable."""
    try:
        hook(module)
    except Exception as error:
        _log.warning("calls of models through this release of %s are not seen: %r", module.__name__, error)
