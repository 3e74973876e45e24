"""Prepares libraries for forks and for the sandbox. Nothing here may run OpenMP: its forks would hang."""

from __future__ import annotations

import ctypes
import mmap
import multiprocessing
import random
import re
import sys
from collections.abc import Iterable
from contextlib import suppress
from importlib import import_module
from typing import Any

from ..cell.imports import on_import

_semaphores: list[object] = []  # never freed, because `SemLock` would close them as named ones

#: Libraries that take seconds to import, and do nothing else then. The server is not confined, so proposed code
#: cannot make it import anything but these and their public subpackages.
_WELL_KNOWN = r"numpy|pandas|scipy|sklearn|statsmodels|matplotlib|seaborn|xgboost|lightgbm"
_IMPORT = re.compile(rf"^[ \t]*(?:from|import)[ \t]+((?:{_WELL_KNOWN})(?:\.[a-z][a-z_]{{0,30}})?)\b", re.MULTILINE)
_NOT_LIBRARY = ("test", "tests", "testing", "conftest", "setup", "distutils", "experimental", "f2py")
MOST_IMPORTS = 20


def well_known(source: str) -> tuple[str, ...]:
    """Return the modules in a text's imports that the server may import for it."""
    names = dict.fromkeys(_IMPORT.findall(source))
    return tuple(name for name in names if name.rpartition(".")[2] not in _NOT_LIBRARY)[:MOST_IMPORTS]


def warm_up(preload: Iterable[str]) -> None:
    """In the server: import what attempts will need, as far as that works."""
    for name in preload:
        with suppress(Exception, SystemExit):  # the attempt that needs it gets the error
            import_module(name)
    with suppress(Exception):
        import_module("..cell.shell", __package__).prepare()
    with suppress(Exception):
        if "matplotlib" in sys.modules:
            import_module("matplotlib.pyplot")  # otherwise each attempt would search for fonts
    with suppress(Exception):
        sys.modules["joblib"].cpu_count(only_physical_cores=True)  # it runs a program, and remembers the answer


def reseed() -> None:
    """In a child: do not repeat the random numbers of other children."""
    random.seed()
    if (numpy := sys.modules.get("numpy.random")) is not None:
        numpy.seed()
    if (torch := sys.modules.get("torch")) is not None:
        torch.default_generator.seed()


def avoid_shared_folder() -> None:
    """In a confined child: work without /dev/shm, where other programs keep their data."""
    native: Any = import_module("_multiprocessing")
    native.SemLock = _unnamed(native.SemLock)
    multiprocessing.set_start_method("fork", force=True)
    on_import("joblib.parallel", _use_threads)


def _unnamed(named: Any) -> Any:
    """Return a `SemLock` whose semaphores lie in anonymous memory, which threads and forks share."""

    def make(cls: Any, kind: int, value: int, maxvalue: int, name: str, unlink: bool) -> Any:
        memory = ctypes.c_char.from_buffer(mmap.mmap(-1, mmap.PAGESIZE))
        ctypes.CDLL(None).sem_init(ctypes.byref(memory), 1, value)
        lock = named._rebuild(ctypes.addressof(memory), kind, maxvalue, None)
        _semaphores.append((memory, lock))
        return lock

    return type(named.__name__, (named,), {"__new__": make})


def _use_threads(parallel: Any) -> None:
    with suppress(AttributeError, KeyError):  # a release that keeps its backends elsewhere
        parallel.BACKENDS["loky"] = parallel.BACKENDS["multiprocessing"] = parallel.BACKENDS["threading"]
