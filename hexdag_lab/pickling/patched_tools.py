"""Finds a tool that a notebook or its helper has put into an imported module, as in `shop.refund = hx.tool(…)`.

A worker imports that module afresh. There the plain function would run, without a record and without a vote.
"""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from itertools import islice
from logging import Logger
from traceback import walk_stack
from types import CellType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.dag.code.identity.live_objects import is_live
from hexdag_lab.core.dag.code.own_code import is_own, package_of

MAX_PARTS = 20_000  #: values of one module that are searched, the nearest first
MAX_ITEMS = 1000  #: of one container; a longer one holds data


class PatchedTool(NamedTuple):
    """The name of a tool, and that of the module which holds it."""

    name: str
    module: str


class _Origin(NamedTuple):
    """The modules whose code was running when a tool was marked, and those of them that were being imported."""

    callers: frozenset[str]
    importing: frozenset[str]


_origins = WeakKeyDictionary[Callable[..., Any], _Origin]()


def note_marked(tool: Callable[..., Any]) -> None:
    """The code on the stack has marked a tool."""
    stack = walk_stack(sys._getframe())
    frames = [(str(frame.f_globals.get("__name__")), frame.f_code.co_name) for frame, _ in stack]
    callers = frozenset(module for module, _ in frames)
    importing = frozenset(module for module, function in frames if function == "<module>")
    if all(map(is_own, importing)):  # a library marks its tools wherever it is imported
        _origins[tool] = _Origin(callers, importing)


def find_patched(own: Collection[str], imported: Iterable[str]) -> PatchedTool | None:
    """Return a tool that a worker would lose.

    Args:
        own: The user's modules that a worker imports.
        imported: All modules that their files and the node import.
    """
    origins = {tool: origin for tool, origin in list(_origins.items()) if origin.importing.isdisjoint(own)}
    if not origins:
        return None
    for module in own:
        # A mark that the module's own function has made, as for an agent on first use, is made again on a worker.
        foreign = {id(tool) for tool, origin in origins.items() if module not in origin.callers}
        if not foreign:
            continue
        for part in islice(_parts_of(module), MAX_PARTS):
            if id(part) in foreign:
                return PatchedTool(part.__name__, module)
    # A library is too large to search, but a patch of one stands under the name of the function.
    packages = set(map(package_of, imported))
    for tool, origin in origins.items():
        home = str(tool.__module__)
        if is_own(home):  # it travels with its values, or was searched above
            continue
        if package_of(home) in packages and home not in origin.callers and _replaces_its_function(tool):
            return PatchedTool(tool.__name__, home)
    return None


def _parts_of(module: str) -> Iterator[Any]:
    """All values that a module holds, directly or inside other values, each once."""
    namespace = getattr(sys.modules.get(module), "__dict__", {})
    parts = [value for name, value in list(namespace.items()) if not name.startswith("__")]
    seen = set(map(id, parts))
    for part in parts:  # grows during the loop
        yield part
        for inner in _inner_values(part, module):
            if id(inner) not in seen:
                seen.add(id(inner))
                parts.append(inner)


def _inner_values(value: Any, module: str) -> list[Any]:
    kind = type(value)  # `isinstance` would run the code of a lazy proxy
    if issubclass(kind, dict):
        return list(islice(dict.values(value), MAX_ITEMS))
    if kind in (list, tuple, set, frozenset):
        return list(islice(value, MAX_ITEMS))
    if kind in (MethodType, staticmethod, classmethod):
        return [value.__func__]
    if kind is partial:
        return [value.func]
    if issubclass(kind, type):
        return list(vars(value).values()) if value.__module__ == module else []
    if kind is FunctionType:  # a decorator keeps the tool in its closure
        return list(value.__closure__ or ())
    if kind is CellType:
        return gc.get_referents(value)  # `cell_contents` would raise for an empty one
    if issubclass(kind, ModuleType | Logger) or is_live(value):  # these belong to the whole process
        return []
    try:
        return list(object.__getattribute__(value, "__dict__").values())
    except AttributeError:
        return []


def _replaces_its_function(tool: Callable[..., Any]) -> bool:
    holder: Any = sys.modules.get(tool.__module__)
    for name in tool.__qualname__.split("."):
        holder = getattr(holder, "__dict__", {}).get(name)
    return getattr(holder, "__func__", holder) is tool
