"""Walks over the globals that some code reaches, and over their parts. It runs none of their code."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.identity.clients.unpicklable import SCALARS, attributes_of
from hexdag_lab.core.dag.code.identity.live_objects import is_live
from hexdag_lab.core.dag.code.own_code import THIS, is_own, package_of
from hexdag_lab.core.dag.code.references import cells_of, globals_of, is_own_code, names_in_code, own_variables

MAX_ITEMS = 300  #: of one container; a longer one holds data
MAX_DEPTH = 20
#: These hold data, or lead to much of the process.
_NOT_ENTERED = frozenset({THIS, "asyncio", "logging", "threading", "numpy", "pandas", "opentelemetry"})


class ObjectPart(NamedTuple):
    """A value with its `path`, such as "agent.tools[0]". `name` is the last attribute or key in that."""

    path: str
    name: str
    value: Any
    holder: ObjectPart | None = None
    depth: int = 0

    def holders(self) -> Iterator[ObjectPart]:
        """Yield the parts that lead to this one, from the nearest to its global."""
        part = self.holder
        while part is not None:
            yield part
            part = part.holder


def walk_globals(code: Any, enters: Callable[[ObjectPart], bool], max_parts: int) -> Iterator[list[ObjectPart]]:
    """Yield the parts of some code, and then those of each global that it reaches. A global comes before its parts."""
    roots = [ObjectPart("", "", code)]
    seen = set[tuple[str, int]]()
    for root in roots:  # grows during the loop
        parts = parts_of(root, enters, max_parts)
        yield parts
        functions = (part.value for part in parts if type(part.value) is FunctionType and enters(part))
        for function in filter(is_own_code, functions):
            for name, value in _variables_of(function, enters):
                if type(value) not in SCALARS and (name, id(value)) not in seen:
                    seen.add((name, id(value)))
                    roots.append(ObjectPart(name, name, value))


def _variables_of(function: FunctionType, enters: Callable[[ObjectPart], bool]) -> Iterator[tuple[str, Any]]:
    for name, value in globals_of(function).items():
        if name.startswith("__"):
            continue
        if type(value) is not ModuleType:
            yield name, value
        elif is_own(value.__name__) and enters(ObjectPart(name, name, value)):
            for member in sorted(names_in_code(function) & vars(value).keys()):
                yield f"{name}.{member}", vars(value)[member]


def parts_of(root: ObjectPart, enters: Callable[[ObjectPart], bool], max_parts: int) -> list[ObjectPart]:
    """Return a value and its parts, the nearest first."""
    parts = [root]
    seen = set[int]()
    for part in parts:  # grows during the loop
        if len(parts) > max_parts or part.depth == MAX_DEPTH:
            break
        if type(part.value) in SCALARS or id(part.value) in seen or not enters(part):
            continue
        seen.add(id(part.value))
        for step, name, value in _contents(part.value):
            parts.append(ObjectPart(part.path + step, name, value, part, part.depth + 1))
    return parts


def _contents(value: Any) -> list[tuple[str, str, Any]]:
    kind = type(value)  # `isinstance` would run the code of a lazy proxy
    if issubclass(kind, dict):
        items = list(dict.items(value)) if dict.__len__(value) <= MAX_ITEMS else []
        return [(f"[{key!r}]", str(key), item) for key, item in items if type(key) in SCALARS]
    if kind in (list, tuple, deque):
        values = list(islice(value, MAX_ITEMS)) if len(value) <= MAX_ITEMS else []
        return [(f"[{index}]", "", item) for index, item in enumerate(values) if type(item) not in SCALARS]
    return [(f".{name}", name, item) for name, item in _members(value).items()]


def _members(value: Any) -> dict[str, Any]:
    kind = type(value)
    if kind is FunctionType:
        return own_variables(value) if is_own_code(value) else cells_of(value)
    if kind in (MethodType, staticmethod, classmethod):
        return {"__func__": value.__func__, "__self__": getattr(value, "__self__", None)}
    if kind is partial:
        return {"func": value.func, "args": value.args, "keywords": value.keywords}
    if issubclass(kind, type):
        members = [member for base in value.__mro__[::-1] if is_own_code(base) for member in vars(base).items()]
        return {name: part for name, part in members if type(part) is FunctionType or not name.startswith("__")}
    if issubclass(kind, ModuleType) or package_of(str(kind.__module__)) in _NOT_ENTERED or is_live(value):
        return {}
    if is_own_code(kind):
        return {**attributes_of(value), "__class__": kind}
    return attributes_of(value)


def tool_options(value: Any) -> Any:
    """Return the options of a function that `hx.tool` has made; None for any other value."""
    if type(value) is not FunctionType or "options" not in value.__code__.co_freevars:
        return None
    options = cells_of(value).get("options")
    return options if package_of(type(options).__module__) == THIS and hasattr(options, "approve") else None
