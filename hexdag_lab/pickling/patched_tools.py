"""Finds a tool that a notebook has marked and then put into an imported module, as in `shop.refund = hx.tool(…)`.

A worker imports that module afresh. There the plain function would run, without a record and without a vote.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from itertools import islice
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ..core.dag.code.own_code import is_own

MAX_PARTS = 20_000  #: values of one module that are searched, the nearest first
MAX_ITEMS = 1000  #: of one container; a longer one holds data

_marked_in = WeakKeyDictionary[Callable[..., Any], str]()


class PatchedTool(NamedTuple):
    """The name of a tool, and that of the module which holds it."""

    name: str
    module: str


def note_marked(tool: Callable[..., Any], module: str) -> None:
    """The code of a module has marked a tool."""
    _marked_in[tool] = module


def find_patched(scripts: Collection[str], own: Iterable[str], imported: Iterable[str]) -> PatchedTool | None:
    """Return a tool that a worker would lose.

    Args:
        scripts: The modules whose statements a worker does not run.
        own: The user's modules that it imports.
        imported: All modules that their files and the node import.
    """
    tools = {id(tool): tool for tool, module in list(_marked_in.items()) if module in scripts}
    if not tools:
        return None
    for module in own:
        for part in islice(_parts_of(module), MAX_PARTS):
            if id(part) in tools:
                return PatchedTool(part.__name__, module)
    # A library is too large to search, but a patch of one stands under the name of the function.
    packages = {module.partition(".")[0] for module in imported}
    for tool in tools.values():
        home = str(tool.__module__)
        if home in scripts or is_own(home):  # it travels with its values, or was searched above
            continue
        if home.partition(".")[0] in packages and _replaces_its_function(tool):
            return PatchedTool(tool.__name__, home)
    return None


def _parts_of(module: str) -> Iterator[Any]:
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
    if issubclass(kind, ModuleType | FunctionType):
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
