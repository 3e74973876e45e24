"""Lets a program load only the features that it uses.

A package asks for this with `load_on_use(__name__)`. Among our modules, the form of an import then says when it loads:

    from .queues import walkers            # at the first `walkers.dispatch`, or other attribute
    from .queues.walkers import dispatch   # now

Type checkers and the import contracts see both as ordinary imports. Python 3.15 has a keyword for this:
https://peps.python.org/pep-0810/. After a change, run `tests/test_loading.py`.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext
from importlib import import_module
from importlib.util import find_spec, resolve_name
from types import ModuleType
from typing import Any

_HOME = __name__.partition(".")[0] + "."
_pending: list[str] = []  # the modules whose import was put off since the last `load_pending`
_turn: Callable[[], AbstractContextManager[None]] = nullcontext


def take_turns_with(turn: Callable[[], AbstractContextManager[None]]) -> None:
    """Register the lock for `load_module`, because the core knows no threads."""
    global _turn
    _turn = turn


def load_module(name: str, package: str | None = None) -> ModuleType:
    """Import a module of ours at its first use. Unlike `import_module`, several threads may do that at once."""
    full_name = resolve_name(name, package)
    if full_name in sys.modules:
        return import_module(full_name)  # waits if another thread is importing it
    with _turn():
        return import_module(full_name)


class _Placeholder:
    """Stands for a module among an importer's globals. Its first use puts the module there, so later ones are free."""

    __slots__ = ("_importer_globals", "_module_name")

    def __init__(self, module_name: str, importer_globals: dict[str, Any]) -> None:
        object.__setattr__(self, "_module_name", module_name)
        object.__setattr__(self, "_importer_globals", importer_globals)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._load(), name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._load(), name, value)

    def _load(self) -> ModuleType:
        module = load_module(self._module_name)
        for global_name, value in self._importer_globals.copy().items():
            if value is self:
                self._importer_globals[global_name] = module
        return module

    def __reduce__(self) -> tuple[Any, ...]:
        return import_module, (self._module_name,)  # a lambda travels to a worker with the globals that it reads


def load_on_use(package: str, **exports: str) -> None:
    """Make the modules of a package load when they are used. Users' code never gets a placeholder.

    `exports` are names that the package offers, each with its module, as in `Study=".study.study"`."""

    def find(name: str) -> Any:
        if name in exports:
            return getattr(load_module(exports[name], package), name)
        module_name = f"{package}.{name}"
        caller = sys._getframe(1)
        if caller.f_code.co_name == "_handle_fromlist":  # `from … import` asks first, and would load a missing name
            return None
        if caller.f_code.co_name == "<module>" and caller.f_globals.get("__name__", "").startswith(_HOME):
            _pending.append(module_name)
            return _Placeholder(module_name, caller.f_globals)
        if name.isidentifier() and not name.startswith("__") and find_spec(module_name) is not None:
            return load_module(module_name)
        raise AttributeError(f"module {package!r} has no attribute {name!r}")

    _pending.extend(package + module for module in exports.values())
    namespace = vars(sys.modules[package])
    namespace["__getattr__"] = find
    namespace["__dir__"] = lambda: sorted({*namespace, *exports})


def first_entry[T](tables: Iterable[Mapping[type, T]], kind: type) -> T:
    """Return the entry for a class from the first table that has one. A generator does not build the later tables."""
    for table in tables:
        if kind in table:
            return table[kind]
    raise KeyError(kind)


def load_pending() -> None:
    """Load every module that the loaded ones may use, for a process whose forks would each load them again."""
    while _pending:
        load_module(_pending.pop())
