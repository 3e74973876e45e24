"""Lets an attempt import the user's modules as its version of a queue holds them, whatever is on the disk now."""

from __future__ import annotations

import linecache
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import spec_from_file_location
from types import CodeType, ModuleType
from typing import Any

from hexdag_lab.pickling import module_files


class _TextLoader(SourceFileLoader):
    def __init__(self, name: str, file: module_files.ModuleFile) -> None:
        super().__init__(name, file.path)
        self._text = file.text

    def get_code(self, fullname: str) -> CodeType:
        lines = self._text.splitlines(keepends=True)
        linecache.cache[self.path] = (len(self._text), None, lines, self.path)  # for tracebacks
        return compile(self._text, self.path, "exec", dont_inherit=True)


class HeldModules:
    """A finder for a process whose attempts are all of one version."""

    def __init__(self) -> None:
        self._files: dict[str, module_files.ModuleFile] = {}

    def serve(self, files: bytes) -> None:
        """Import these files from now on, in place of the earlier ones."""
        for file in self._files.values():
            linecache.cache.pop(file.path, None)
        self._files = module_files.loads(files)
        if self._files and self not in sys.meta_path:
            sys.meta_path.insert(sys.meta_path.index(PathFinder), self)  # behind the hooks that wait for an import

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        file = self._files.get(name)
        if file is None or not file.path:
            return None
        loader: Any = _TextLoader(name, file)  # the stubs ask for `load_module`, which Python has removed
        return spec_from_file_location(name, file.path, loader=loader, submodule_search_locations=file.folders)


def is_held(module: ModuleType) -> bool:
    """Return whether a module was made from such a text, so that an edit of its file does not matter."""
    return isinstance(getattr(module, "__loader__", None), _TextLoader)
