"""Finds the project's modules for confined code, whose `sys.path` lacks the project. Landlock guards their files.

A module that is loaded by name is read from disk. Its classes are not the copies that came with the node's code, so
`isinstance` may tell them apart. A new interpreter, as with "spawn", does not find it.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Iterator, Sequence
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec, PathFinder
from importlib.util import spec_from_file_location
from pathlib import Path
from traceback import walk_stack

from hexdag_lab.core.dag.code.own_code import is_library_file

from .access import ReadablePaths
from .observer import RequestLog
from .stand_in import StandInFolder


class ProjectFinder:
    """Comes last in `sys.meta_path`. It finds the modules that the sandbox allows, and logs the others.

    Python's own finder would have to list their folders. `path` is the owner's `sys.path`."""

    def __init__(self, path: Iterable[str], readable: ReadablePaths, stand_in: StandInFolder, log: RequestLog) -> None:
        self._path, self._readable, self._stand_in, self._log = tuple(path), readable, stand_in, log

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> ModuleSpec | None:
        """Find a module or a package of the project."""
        places = list(self.places(name, path))
        for place in places:
            marker = place / "__init__.py"
            if marker.is_file() and not marker.stat().st_size:  # it need not be readable
                return _bare_package(name, [place])
            if marker.is_file():
                return self._spec(name, marker, advised=place)
            for file in (Path(f"{place}{suffix}") for suffix in (*EXTENSION_SUFFIXES, ".py")):
                if file.is_file():
                    return self._spec(name, file, advised=file)
        folders = [place for place in places if place.is_dir()]
        return _bare_package(name, folders) if folders else None

    def places(self, name: str, path: Sequence[str] | None) -> Iterator[Path]:
        """Yield the paths, without a suffix, at which the owner's process would look for a module."""
        candidates = [Path(entry, name.rpartition(".")[2]) for entry in path or ()]
        if not any(is_library_file(str(candidate)) for candidate in candidates):  # not a part of an installed package
            candidates += [Path(entry, *name.split(".")) for entry in (*sys.path, *self._path)]
        for candidate in dict.fromkeys(map(os.path.abspath, candidates)):
            if not is_library_file(candidate):
                yield Path(self._stand_in.original(candidate) or candidate)

    def _spec(self, name: str, file: Path, *, advised: Path) -> ModuleSpec | None:
        if self._readable.covers(str(file)):
            return spec_from_file_location(name, file)
        self._log.add("file", str(advised), routine=_is_numbas_lookup())
        return None


def _is_numbas_lookup() -> bool:
    """numba tries to import the module of each function that it compiles, and does the same without it."""
    return any(frame.f_globals.get("__name__") == "numba.core.funcdesc" for frame, _ in walk_stack(sys._getframe()))


class SentFinder:
    """Comes before `sys.path`, so that the modules that a study has sent to `folder` win over the project's files."""

    def __init__(self, folder: Path, files: Iterable[str], project: ProjectFinder) -> None:
        self._folder, self._project = folder, project
        self._top_names = {Path(file).parts[0].removesuffix(".py") for file in files}

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> ModuleSpec | None:
        """Find a module that was sent."""
        if name.partition(".")[0] not in self._top_names:
            return None
        spec = PathFinder.find_spec(name, [str(self._folder.joinpath(*name.split(".")[:-1]))])
        if spec is None or spec.origin is None:
            return None
        if spec.submodule_search_locations is None:  # a package is sent as a module if none of its modules is
            is_package = any((place / "__init__.py").is_file() for place in self._project.places(name, path))
            spec.submodule_search_locations = [] if is_package else None
        return spec


def _bare_package(name: str, folders: list[Path]) -> ModuleSpec:
    spec = ModuleSpec(name, None, is_package=True)
    spec.submodule_search_locations = list(map(str, folders))
    return spec
