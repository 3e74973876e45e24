"""Reads the surroundings of this process, and gives a worker process those of a notebook."""

from __future__ import annotations

import importlib
import os
import pickle
import socket
import sys
import tempfile
import time
from collections.abc import Hashable, Iterable, Mapping
from contextlib import suppress
from functools import cache, lru_cache
from hashlib import sha256
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from types import ModuleType

import psutil

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.runs.settings import AssignedSetting
from hexdag_lab.core.runs.surroundings import RunNotice, Surroundings
from hexdag_lab.pickling.ship import is_own

from . import applied as applied_settings
from . import assigned, held_modules, settings

FILE_PREFIX = "surroundings-"
#: prefixes of variables that IPython, pytest and libraries set for themselves
_NOT_THE_USERS = (
    "CLICOLOR", "FORCE_COLOR", "GIT_PAGER", "KMP_", "LC_CTYPE", "MPLBACKEND", "PAGER", "PYDEVD_", "PYTEST_", "TERM",
    "_PYVIZ_", "_RJEM_", "__DASK_",
)  # fmt: skip
_HOMES = ("joblib.externals.loky.reusable_executor", "loky.reusable_executor")


def here(
    *, of_main_thread: bool = True, has_program: bool = True, known: Iterable[AssignedSetting] = ()
) -> Surroundings:
    """Return the surroundings of this process. Some settings differ by thread: see `of_main_thread`.

    Without `has_program`, its code is not searched for assignments. `known` is for `assigned.read`."""
    environment, at_start = dict(os.environ), _environment_at_start()
    names = {name for name in environment.keys() | at_start.keys() if not name.startswith(_NOT_THE_USERS)}
    assignments = assigned.read(known) if has_program else ()
    listed = settings.read(of_main_thread=of_main_thread)
    for setting in assignments:
        if setting.by_program or setting.importers:
            listed.get(setting.place.module, {}).pop(setting.place.name, None)
    return Surroundings(
        directory=_directory(),
        environment=environment,
        changed=tuple(sorted(name for name in names if environment.get(name) != at_start.get(name))),
        path=tuple(entry for entry in sys.path if isinstance(entry, str)),  # type: ignore[redundant-expr]
        settings=listed,
        host=socket.gethostname(),
        python=sys.prefix,
        pid=os.getpid(),
        assigned=assignments,
    )


def _directory() -> str:
    try:
        return str(Path.cwd())
    except OSError:  # it was deleted
        return ""


@cache
def _environment_at_start() -> Mapping[str, str]:
    try:
        return psutil.Process().environ()
    except psutil.Error:
        return dict(os.environ)


def save(surroundings: Surroundings, folder: Path) -> str:
    """Write surroundings to a file that only this user can read, and return its name."""
    data = pickle.dumps(surroundings)
    path = folder / f"{FILE_PREFIX}{sha256(data).hexdigest()[:24]}"
    if not path.exists():
        with tempfile.NamedTemporaryFile(dir=folder, delete=False) as file:
            file.write(data)
        Path(file.name).replace(path)
    return path.name


@lru_cache(maxsize=32)
def saved(folder: str, name: str) -> Surroundings:
    """Read the surroundings that `save` has written."""
    found: Surroundings = pickle.loads(Path(folder, name).read_bytes())
    return found


class WorkerProcess:
    """A process with one slot, so that each attempt can have its own surroundings. Those that share it are alike."""

    def __init__(self) -> None:
        self._initial = here(has_program=False)
        self._held = held_modules.HeldModules()
        self.assigned = applied_settings.AppliedSettings()
        self._current: Surroundings | None = None
        self._variables: dict[object, object] = {}
        self._path: list[str] = []
        self._folder: os.stat_result | None = None
        self._settings, self._modules = settings.WorkerSettings(), OwnModules()

    def enter(self, wanted: Surroundings | None, scope: str) -> RunNotice | None:
        """Undo what earlier attempts have changed, and take these surroundings; None: those that it started with.

        `scope` identifies the run. Returns a notice if the working directory is gone."""
        wanted = wanted or self._initial
        other, self._current = wanted is not self._current, wanted
        self.assigned.leave_for(wanted.assigned, scope)
        if other:
            self._held.serve(wanted.modules or b"")
            end_joblib_pool()
        if other or _raw_environment() != self._variables:
            set_environment({**wanted.environment, "MPLBACKEND": settings.BACKEND})
            self._variables = dict(_raw_environment())
        notice = self._change_directory(wanted.directory, other)
        if other or sys.path != self._path:
            first = wanted.path if wanted.python == sys.prefix else self._initial.path  # do not mix installations
            sys.path[:] = self._path = list(dict.fromkeys((*first, *wanted.path)))
            importlib.invalidate_caches()
        self._modules.enter((scope, wanted.directory, wanted.path))
        self._settings.apply(wanted.settings)
        return notice

    def leave(self, *, imports_files: bool) -> None:
        """Call this when an attempt has ended. `imports_files`: whether its code imports modules of the user's."""
        self._modules.leave()
        if imports_files or self._modules.any_imported:  # the files may be edited before the next attempt
            end_joblib_pool()

    def _change_directory(self, directory: str, other: bool) -> RunNotice | None:
        try:
            os.chdir(directory)
        except OSError as error:
            if not other and self._folder is not None and os.path.samestat(self._folder, Path().stat()):
                return None  # it was renamed, and this process has moved with it, like the notebook
            self._folder = None
            with suppress(OSError), tempfile.TemporaryDirectory() as nowhere:
                os.chdir(nowhere)  # relative paths must fail, and not find the files of another run
            text = f"nodes cannot enter the working directory {directory or '(deleted)'} ({error.strerror})"
            return RunNotice(f"no directory {directory}", f"{text}; call os.chdir() and run them again")
        if other or self._folder is None:
            self._folder = Path().stat()
        return None


def _raw_environment() -> dict[object, object]:
    """The dict behind `os.environ`, which is a hundred times faster to compare."""
    found: dict[object, object] = os.environ._data  # type: ignore[attr-defined]
    return found


def set_environment(wanted: Mapping[str, str]) -> None:
    """Replace all environment variables of this process."""
    zone = os.environ.get("TZ")
    for name in os.environ.keys() - wanted.keys():
        del os.environ[name]
    os.environ.update({name: value for name, value in wanted.items() if os.environ.get(name) != value})
    if zone != wanted.get("TZ") and hasattr(time, "tzset"):
        time.tzset()


def end_joblib_pool() -> None:
    """End those processes, so that the next call starts new ones. No node may be running."""
    for home in _HOMES:
        if (executor := getattr(sys.modules.get(home), "_executor", None)) is not None:
            with suppress(OSError):  # they have ended already
                getattr(executor, "terminate", executor.shutdown)(kill_workers=True)  # `terminate` removes its files


# -- `OwnModules`: gives each run its own copy of the user's modules that nodes import while they run.
# Without it, a run would see the globals that another run has changed, or a module of the same name from another
# folder.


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
        compiled = {
            package_of(name) for name, module in own.items() if _file(module).endswith(tuple(EXTENSION_SUFFIXES))
        }
        packages = {package_of(name) for name in own if package_of(name) in new or package_of(name) in self._imported}
        self._imported |= {
            name: (module, _changed_at(module))
            for name, module in new.items()
            if package_of(name) in packages - compiled
        }

    def _swap(self, imported: Imported) -> None:
        for name in self._imported:
            sys.modules.pop(name, None)
        self._seen = self._seen - self._imported.keys() | imported.keys()
        sys.modules.update({name: module for name, (module, _) in imported.items()})
        self._imported = imported


def _file(module: ModuleType) -> str:
    return str(getattr(module, "__file__", None) or "")


def _changed_at(module: ModuleType) -> int:
    try:
        return Path(file).stat().st_mtime_ns if (file := _file(module)) and not held_modules.is_held(module) else 0
    except OSError:
        return 0
