"""The user's own modules: finds those that a run has imported, and imports them instrumented, from files or text."""

from __future__ import annotations

import ast
import linecache
import os
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import decode_source, spec_from_file_location
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.own_code import is_library_file, package_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of, parsed
from hexdag_lab.pickling.module_files import NEVER_OWN
from hexdag_lab.pickling.settings.library_globals import installed_in

from . import hooks
from .instrument import instrument


class OwnModule(NamedTuple):
    """A module's path from the folder of the file, its text without secrets, and whether it had any."""

    path: str
    text: str
    has_secret: bool = False


class _InstrumentingLoader(SourceFileLoader):
    def __init__(self, name: str, path: str, text: str | None, traces_assignments: bool) -> None:
        super().__init__(name, path)
        self.text = decode_source(self.get_data(path)) if text is None else text
        self._traces_assignments = traces_assignments

    def exec_module(self, module: ModuleType) -> None:
        """Run the module's text with the tracing hooks written into it."""
        linecache.cache[self.path] = (len(self.text), None, lines_of(self.text), self.path)
        try:
            tree = parsed(self.text)
        except SyntaxError as error:
            error.filename = self.path
            raise
        rewrite = module_finder().rewrite or partial(instrument, traces_assignments=self._traces_assignments)
        tree = rewrite(tree, self.path)
        vars(module)[hooks.NAME] = hooks
        exec(compile(tree, self.path, "exec", dont_inherit=True), vars(module))


class OwnModuleFinder:
    """Comes first in `sys.meta_path`. `module_finder` installs it.

    Attributes:
        rewrite: Gets the tree and the path of each module, in place of the usual `instrument`.
    """

    def __init__(self) -> None:
        self.rewrite: Callable[[ast.Module, str], ast.Module] | None = None
        self._given: Mapping[str, OwnModule] = {}
        self._home = ""
        self._folder: Path | None = None
        self._traces_assignments = False
        self._loaders: dict[str, _InstrumentingLoader] = {}

    def provide(self, modules: Mapping[str, OwnModule], home: str, *, traces_assignments: bool = False) -> None:
        """Import these texts from now on, as if the file were in `home`. A module may keep state, so all start anew."""
        if modules != self._given:
            self._write(modules)
        self._given = modules
        self._home = home
        self._traces_assignments = traces_assignments
        if not modules:
            return
        packages = set(map(package_of, modules))
        for name in [name for name in sys.modules if package_of(name) in packages]:
            del sys.modules[name]

    def _write(self, modules: Mapping[str, OwnModule]) -> None:
        """Write the modules to a folder on the path, for child processes and packages without an `__init__.py`."""
        if self._folder is None:
            self._folder = Path(tempfile.mkdtemp())
            sys.path.insert(0, str(self._folder))
        for name, module in modules.items():
            ending = "/__init__.py" if module.path.endswith("__init__.py") else ".py"
            path = self._folder / (name.replace(".", "/") + ending)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(module.text, "utf-8")

    def imported(self, home: str) -> dict[str, OwnModule]:
        """Return the user's modules that are imported, by name."""
        modules = {}
        for name, loader in self._loaders.items():
            if name in sys.modules:
                text = masked_code(loader.text, keep_lines=True)
                has_secret = text.split() != loader.text.split()
                text = text if has_secret else loader.text
                modules[name] = OwnModule(os.path.relpath(loader.path, home), text, has_secret)
        return modules

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Return the spec of a module, with our loader if it is one of the user's."""
        if name in self._given:
            return self._given_spec(name)
        if self._home or (package_of(name) in sys.modules and path and all(map(_is_library_folder, path))):
            return None
        later_finders = sys.meta_path[sys.meta_path.index(self) + 1 :]
        specs = (finder.find_spec(name, path, target) for finder in later_finders if hasattr(finder, "find_spec"))
        spec = next(filter(None, specs), None)
        if spec is not None and spec.origin and _is_own(name, spec.origin):
            spec.loader = self._loaders[name] = _InstrumentingLoader(name, os.path.normpath(spec.origin), None, False)
        return spec

    def _given_spec(self, name: str) -> ModuleSpec | None:
        module = self._given[name]
        file = os.path.normpath(Path(self._home, module.path))
        # The stubs ask for `load_module`, which Python has removed.
        loader: Any = _InstrumentingLoader(name, file, module.text, self._traces_assignments)
        spec = spec_from_file_location(name, file, loader=loader)
        if spec is not None and spec.submodule_search_locations and self._folder is not None:
            spec.submodule_search_locations = [str(self._folder / name.replace(".", "/"))]
        return spec


@cache
def module_finder() -> OwnModuleFinder:
    """Instrument the user's modules in this process from now on."""
    finder = OwnModuleFinder()
    sys.meta_path.insert(0, finder)
    return finder


def _is_library_folder(folder: str) -> bool:
    return is_library_file(f"{folder}/")


def _is_own(name: str, file: str) -> bool:
    if not file.endswith(".py") or is_library_file(file) or package_of(name) in NEVER_OWN:
        return False
    # The text alone of a package from `pip install --target` would not run.
    folders = (Path(entry).absolute() for entry in sys.path if not _is_library_folder(entry))
    return Path(file).is_file() and not any(Path(file) in installed_in(folder) for folder in folders)
