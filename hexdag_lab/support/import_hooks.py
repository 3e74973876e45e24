"""Adapts a library without importing it before the user does."""

from __future__ import annotations

import sys
from collections.abc import Callable, Container, Iterator, Sequence
from contextlib import contextmanager
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType


def on_import(name: str, patch: Callable[[ModuleType], None]) -> None:
    """Call `patch` with a module: now if it is imported, and otherwise when it is."""
    if name in sys.modules:
        patch(import_module(name))  # waits if another thread is importing it
    else:
        after_import(name, patch)


def after_import(name: str, patch: Callable[[ModuleType], None]) -> None:
    """Call `patch` with a module after each import that executes it from now on."""
    after_imports({name}, patch)


def after_imports(names: Container[str], patch: Callable[[ModuleType], None]) -> None:
    """Like `after_import`, for a set of modules that may grow."""
    sys.meta_path.insert(0, _PatchOnImport(names, patch))


@contextmanager
def watching_imports(names: Container[str], patch: Callable[[ModuleType], None]) -> Iterator[None]:
    """Like `after_imports`, for the imports in this block."""
    finder = _PatchOnImport(names, patch)
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)


class _PatchOnImport:
    def __init__(self, names: Container[str], patch: Callable[[ModuleType], None]) -> None:
        self._names, self._patch = names, patch

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in self._names:
            return None
        later_finders = sys.meta_path[sys.meta_path.index(self) + 1 :]
        specs = (finder.find_spec(name, path, target) for finder in later_finders if hasattr(finder, "find_spec"))
        spec = next(filter(None, specs), None)
        if spec is None or spec.loader is None:
            return spec
        execute = spec.loader.exec_module

        def execute_and_patch(module: ModuleType) -> None:
            execute(module)
            if module.__name__ == name:  # one loader may serve several modules
                self._patch(module)

        spec.loader.exec_module = execute_and_patch  # type: ignore[method-assign]
        return spec
