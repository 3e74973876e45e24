"""`OwnModules`: gives each run its own copy of the user's modules that nodes import while they run.

Without it, a run would see the globals that another run has changed, or a module of the same name from another folder.
"""

from __future__ import annotations

import sys
from collections.abc import Hashable
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from types import ModuleType

from ...pickling.ship import is_own

MOST_RUNS = 8  #: whose modules are kept while another run has the worker

Imported = dict[str, tuple[ModuleType, int]]
"""By name, a module and the time at which its file was changed."""


class OwnModules:
    """Swaps the user's modules in `sys.modules`. For a process that runs one attempt at a time."""

    def __init__(self) -> None:
        self._run: Hashable = None
        self._imported: Imported = {}
        self._others: dict[Hashable, Imported] = {}
        self._seen = set(sys.modules)

    @property
    def any_imported(self) -> bool:
        """Whether the current run has imported such a module."""
        return bool(self._imported)

    def enter(self, run: Hashable) -> None:
        """Show the modules of a run. If one of their files has changed, all are imported again."""
        if run != self._run:
            if self._imported:
                self._others[self._run] = self._imported
            self._run = run
            self._swap(self._others.pop(run, {}))
            if len(self._others) > MOST_RUNS:
                del self._others[next(iter(self._others))]
        if self._imported and any(_changed_at(module) != at for module, at in self._imported.values()):
            self._swap({})

    def leave(self) -> None:
        """Note the modules that an attempt has imported."""
        if len(sys.modules) == len(self._seen):
            return
        new = {name: module for name, module in sys.modules.copy().items() if name not in self._seen}
        self._seen = set(sys.modules)
        own = {name: module for name, module in new.items() if is_own(name, module) and _file(module)}
        # Compiled modules cannot be imported twice, so their packages stay.
        compiled = {_package(name) for name, module in own.items() if _file(module).endswith(tuple(EXTENSION_SUFFIXES))}
        packages = {_package(name) for name in own if _package(name) in new or _package(name) in self._imported}
        self._imported |= {
            name: (module, _changed_at(module)) for name, module in new.items() if _package(name) in packages - compiled
        }

    def _swap(self, imported: Imported) -> None:
        for name in self._imported:
            sys.modules.pop(name, None)
        self._seen = self._seen - self._imported.keys() | imported.keys()
        sys.modules.update({name: module for name, (module, _) in imported.items()})
        self._imported = imported


def _package(name: str) -> str:
    return name.partition(".")[0]


def _file(module: ModuleType) -> str:
    return str(getattr(module, "__file__", None) or "")


def _changed_at(module: ModuleType) -> int:
    try:
        return Path(file).stat().st_mtime_ns if (file := _file(module)) else 0
    except OSError:
        return 0
