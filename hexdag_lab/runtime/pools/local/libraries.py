"""Finds the installed libraries that a notebook or script has imported, so that its workers can `preload` them."""

from __future__ import annotations

import ast
import os
import pickle
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from importlib.machinery import PathFinder
from pathlib import Path
from types import FunctionType, ModuleType
from typing import NamedTuple

from hexdag_lab.core.dag.code.own_code import is_installed, is_library_file
from hexdag_lab.core.dag.code.syntax import body_of
from hexdag_lab.pickling.ship import is_own

from .head_start import running_cell

FILE = "libraries"
FIRST_WORKER = "w0"  #: imports them before the others, and gets the first node
#: libraries for screens, of which nodes have no use
_SCREENS = """IPython PyQt5 PyQt6 PySide2 PySide6 anywidget gi hexdag_lab ipykernel ipywidgets kivy napari panel pygame
pyglet qtpy wx"""
_SKIPPED = frozenset({"__main__", *_SCREENS.split(), *sys.stdlib_module_names})


class Wanted(NamedTuple):
    """What workers should import.

    Attributes:
        modules: By name, the file of each module's top-level package.
        environment: The variables with which the program has imported them, which many libraries read only then.
        in_notebook: Whether the program is an IPython shell.
    """

    modules: Mapping[str, str]
    environment: Mapping[str, str]
    in_notebook: bool


class LibraryList:
    """Keeps the file in a cluster's `folder` up to date."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / FILE
        self._sizes = (0, 0)
        self._modules: dict[str, str] | None = None

    def update(self) -> None:
        """Write the file if the program has imported more. Quick if it has not."""
        main = sys.modules["__main__"]
        if self._sizes == (sizes := (len(sys.modules), len(vars(main)))):
            return
        self._sizes, in_notebook = sizes, "get_ipython" in vars(main)
        modules = libraries_of(main)
        if in_notebook:
            modules |= libraries_in(running_cell())  # workers need not wait until the kernel has imported them
        if modules != self._modules:
            self._modules, new = modules, self._file.with_suffix(".new")
            with suppress(OSError):  # nodes import what they need
                new.write_bytes(pickle.dumps(Wanted(modules, dict(os.environ), in_notebook)))
                new.replace(self._file)


def libraries_of(main: ModuleType) -> dict[str, str]:
    """Return the installed modules that a program names, also in its own modules, as in `Wanted`.

    `sys.modules` would not do: most of it belongs to Jupyter and to the lab."""
    if is_installed(str(vars(main).get("__file__"))):
        return {}  # a tool, such as pytest
    found: dict[str, str] = {}
    own = [main]
    for module in own:
        for name in _modules_named_in(module):
            top = name.partition(".")[0]
            if top in _SKIPPED or (named := sys.modules.get(name)) is None or type(named) is not ModuleType:
                continue
            if is_own(name, named):
                own += [] if named in own else [named]
            elif isinstance(package := sys.modules.get(top), ModuleType) and not is_own(top, package):
                found[name] = str(vars(package).get("__file__"))
    return found


def libraries_in(cell: str) -> dict[str, str]:
    """Return the installed modules of the imports that a cell starts with. Later ones may depend on its other code."""
    names: list[str] = []
    for statement in body_of(cell):
        if isinstance(statement, ast.Import):
            names += [alias.name for alias in statement.names]
        elif isinstance(statement, ast.ImportFrom) and statement.module and not statement.level:
            names += [statement.module, *(f"{statement.module}.{alias.name}" for alias in statement.names)]
        else:
            break
    specs = {name: PathFinder.find_spec(top) for name in names if (top := name.partition(".")[0]) not in _SKIPPED}
    return {name: spec.origin for name, spec in specs.items() if spec and spec.origin and is_library_file(spec.origin)}


def _modules_named_in(module: ModuleType) -> Iterator[str]:
    for value in vars(module).copy().values():
        kind = type(value)  # `isinstance` may run the code of a proxy
        with suppress(Exception):  # a metaclass may raise anything
            if kind is ModuleType:
                yield str(value.__name__)
            else:
                yield str((value if issubclass(kind, type | FunctionType) else kind).__module__)
