"""The registry of this process's open labs: one for each store, so that `Lab(...)` twice returns the same one.

Cells, magics and agents find their lab here. When the process ends, the registry closes labs that are still open. Labs
of other processes are not listed; they are visible through their stores.
"""

from __future__ import annotations

import atexit
import itertools
import json
import os
import sys
import threading
import warnings
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from inspect import signature
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.urls import without_secrets
from hexdag_lab.runtime.stores import where

from .paths import home_of, key_of

LOCK = threading.RLock()  #: held while a lab is looked up, opened and added, so that it is not opened twice
_LIVE: dict[str, AbstractContextManager[object]] = {}
_PARENTS: list[object] = []  # kept, because their finalizers would remove the parent's files
_REGISTERED: list[bool] = []
_ONLY_FOR_SPEED = frozenset({"workers", "threads", "grouping"})  # no result depends on them
ENDING = threading.Event()  #: set when the end of the process closes the labs


def live(store: str) -> object:
    """The open lab of a store, by the store's key."""
    return _LIVE.get(store)


def opened(lab: AbstractContextManager[object], store: str) -> None:
    """Add a lab under its store's key; "" for a store that no other lab can use. The end of the process closes it."""
    _LIVE[store or f"private {id(lab):x}"] = lab
    if not _REGISTERED:
        _REGISTERED.append(True)
        register = getattr(threading, "_register_atexit", atexit.register)
        register(_close_all)  # while a lab's threads can still do so: plain `atexit` comes too late
        os.register_at_fork(after_in_child=_leave_to_parent)


def closed(lab: object) -> None:
    """Forget a lab."""
    for key in [key for key, known in _LIVE.items() if known is lab]:
        del _LIVE[key]


def entries() -> list[object]:
    """The open labs of this process, the latest last."""
    return list(_LIVE.values())


def warn_of_ignored(given: Mapping[str, Any], opened: Mapping[str, Any], function: Callable[..., Any]) -> None:
    """Warn the caller of `function` of arguments that an open lab cannot take, because it was opened with others.
    Arguments with their default values are ignored."""
    usual = signature(function).parameters
    settings = {name: value for name, value in given.items() if name not in _ONLY_FOR_SPEED}
    ignored = [
        _shown(name, value) for name, value in settings.items() if value not in (usual[name].default, opened[name])
    ]
    if ignored:
        text = f"this lab is already open in this process, and keeps its settings: {', '.join(ignored)} is ignored"
        warnings.warn(f"{text}; to change them, call lab.close() first, then hx.Lab(…)", stacklevel=3)


def _shown(name: str, value: object) -> str:
    return without_secrets(f"{name}={value!r}", str(value))


def _leave_to_parent() -> None:
    """In a forked child, set the parent's open labs aside. It lacks their threads, so it cannot use or close them."""
    _PARENTS.extend(_LIVE.values())
    _LIVE.clear()


def _close_all() -> None:
    ENDING.set()
    for lab in list(_LIVE.values()):
        lab.__exit__(None, None, None)


# -- Announces a lab that is led here to other programs of the same user, by a file in Jupyter's runtime directory.
# Only this user can read the file. The JupyterLab extension finds labs by it. It has the store, and the directory and
# the Python to open the lab with. It is removed when the lab is closed, or by any reader that finds that its process
# has ended.


FOLDER = "hexdag-lab"  #: in Jupyter's runtime directory; the JupyterLab extension knows it as well
_COUNT = itertools.count(1)


class Announcement:
    """The file of one lab. It tells nothing of a lab that no other process can open."""

    def __init__(self, store: object, owner: str) -> None:
        self._store, self._owner = store, owner
        self._file: Path | None = None

    def made(self, leads: bool) -> None:
        """Write it, if this process leads."""
        from jupyter_core.paths import jupyter_runtime_dir

        store = self._store
        if not leads or self._file is not None or not isinstance(store, str) or store.startswith("memory:"):
            return
        home = home_of(store)[0]
        url = key_of(store) if store.startswith("sqlite:") else store  # an address that holds in any directory
        about = {
            "store": url, "where": where(url), "owner": self._owner, "pid": os.getpid(), "python": sys.executable,
            "directory": str(home.parent if home.name == ".hexdag" else home),
        }  # fmt: skip
        file = Path(jupyter_runtime_dir(), FOLDER, f"{os.getpid()}-{next(_COUNT)}.json")
        try:
            file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            file.touch(0o600, exist_ok=False)
            file.write_text(json.dumps(about), "utf-8")
        except OSError:
            return  # a lab works as well where nothing can be written beside Jupyter's own files
        self._file = file

    def taken_back(self) -> None:
        """Take it away."""
        if self._file is not None:
            self._file.unlink(missing_ok=True)
            self._file = None
