"""What a process of the cells imports before they run, and when that must not be done ahead of time."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

#: The libraries that our own code loads in each such process.
CORE_LIBRARIES = ("numpy", "pandas", "scipy", "sklearn")
#: Their import runs no OpenMP, and leaves no thread that a fork would miss. torch, TensorFlow, LightGBM and all others
#: are imported after the fork.
FORK_SAFE_LIBRARIES = (*CORE_LIBRARIES, "matplotlib", "seaborn")
#: scikit-learn sets these for itself when it is imported.
SET_BY_LIBRARIES = ("KMP_DUPLICATE_LIB_OK", "KMP_INIT_AT_FORK")


class Imports(NamedTuple):
    """How some code loads its libraries.

    Attributes:
        libraries: The modules that the warm parent may import for it.
        folder: Where it finds its own modules first.
        needs_cold_start: Whether it could behave otherwise in a fork than in a new interpreter.
        prologue: The statements that set environment variables above its imports, with the imports between them.
    """

    libraries: tuple[str, ...] = ()
    folder: str = ""
    needs_cold_start: bool = False
    prologue: tuple[str, ...] = ()


def run_prologue(prologue: tuple[str, ...]) -> None:
    """Load the core libraries with the variables that they would find in a plain run. They read them only once."""
    if not prologue:
        return
    before = dict(os.environ)
    names: dict[str, object] = {}
    for statement in prologue:
        with suppress(Exception):  # it fails again in its cell
            exec(statement, names)
    for library in (*CORE_LIBRARIES, "scipy.linalg"):  # the last has a BLAS of its own
        import_module(library)
    # The cells set them again, and may append to one.
    for variable in os.environ.keys() - before.keys() - set(SET_BY_LIBRARIES):
        del os.environ[variable]
    os.environ.update(before)


def modules_in(folders: Iterable[str]) -> set[str]:
    """Return the names of the modules and packages that lie directly in some folders."""
    names = set()
    for folder in folders:
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                if entry.name.endswith(".py"):
                    names.add(entry.name.removesuffix(".py"))
                elif entry.is_dir() and os.access(Path(entry, "__init__.py"), os.F_OK):
                    names.add(entry.name)
    return names - {"__main__", __name__.partition(".")[0], *sys.builtin_module_names}
