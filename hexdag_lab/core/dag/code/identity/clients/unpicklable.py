"""Which objects of any library cannot be pickled, and which of those a worker may build again."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import islice
from types import BuiltinFunctionType, FunctionType
from typing import Any

from hexdag_lab.core.dag.code.identity.live_objects import is_live
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.references import cells_of, plain_function

from .libraries import CODE, MAX_PARTS, VIEWS, has_base, is_compiled_graph

SCALARS = frozenset({type(None), bool, int, float, complex, str, bytes})
_NO_INSTANCES = SCALARS | {list, tuple, dict, set, frozenset, BuiltinFunctionType}
#: `pickle` refuses these classes, but the lab's pickler has its own way for them.
_SENT_ANYWAY = frozenset(
    {"BaseRetrying", "cached_property", "getset_descriptor", "singledispatchmethod", "Logger", "PickleBuffer"}
)
_OPEN = re.compile(r"_IOBase|socket|mmap|Popen|Shelf|\w*([Cc]onnection|[Cc]ursor)")
#: A new lock, queue or generator would not be the one that the user's other code uses.
_PRIMITIVES = frozenset({"builtins", "_contextvars", "_thread", "threading", "_queue", "queue", "multiprocessing"})


def is_instance(value: Any) -> bool:
    """Return whether a value is an object with state, and neither code nor plain data."""
    kind = type(value)
    return kind not in _NO_INSTANCES and not issubclass(kind, CODE)


def needs_rebuilding(value: Any, reading: Reading, has_recipe: Callable[[Any], bool]) -> bool:
    """Return whether a value cannot be pickled, and holds nothing that must not be opened a second time."""
    is_primitive = package_of(str(type(value).__module__)) in _PRIMITIVES and not has_base(value, "_local")
    if is_primitive or is_live(value):
        return False
    parts = list(_unpicklable_parts(value, reading, has_recipe))
    return bool(parts) and not any(map(_is_open, parts))


def _is_open(part: Any) -> bool:
    if any(part is stream for stream in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__)):
        return False
    if is_live(part):
        return not has_base(part, "AbstractEventLoop")
    return any(_OPEN.fullmatch(base.__name__) for base in type(part).__mro__)


def _unpicklable_parts(value: Any, reading: Reading, has_recipe: Callable[[Any], bool]) -> Iterator[Any]:
    """Yields the parts of `value` that cannot be pickled and have no recipe; for a connection, its pool."""
    seen = {id(value)}
    parts: list[tuple[Any, Any]] = [(value, None)]
    for part, outer_pool in islice(parts, MAX_PARTS):  # grows during the loop
        if part is not value and is_instance(part) and has_recipe(part):
            continue
        # A client that was used keeps idle connections, which a new one opens when it needs them.
        pool = part if type(part).__name__.endswith(("Pool", "Connector")) else outer_pool
        inner = _pickled_with(part, reading)
        if inner is None:
            yield part if pool is None else pool
            inner = [] if is_live(part) or has_base(part, "_IOBase") else list(attributes_of(part).values())
        for item in inner[:MAX_PARTS]:
            if type(item) not in SCALARS and id(item) not in seen:
                seen.add(id(item))
                parts.append((item, pool))


def _pickled_with(value: Any, reading: Reading) -> list[Any] | None:
    """Return the objects that the lab pickles as parts of a value, without globals; None if it cannot pickle it."""
    kind: type = type(value)
    if kind is dict:
        # pydantic keeps the globals of a function that it validates.
        is_namespace = value is getattr(sys.modules.get("__main__"), "__dict__", None)
        return None if is_namespace else list(islice(value.values(), MAX_PARTS))
    if kind in (list, tuple, set, frozenset):
        return list(islice(value, MAX_PARTS))
    if kind is FunctionType:
        return _closure_of(value)
    if _is_sent_anyway(kind):
        return []
    if kind.__name__ == "ContextVar":  # only a notebook's own is sent
        return [] if id(value) in map(id, list(vars(sys.modules["__main__"]).values())) else None
    if is_compiled_graph(value):
        return None
    reduced = reading.reduced(value)
    return [] if isinstance(reduced, str) else reduced


@lru_cache(maxsize=1000)
def _is_sent_anyway(kind: type) -> bool:
    if issubclass(kind, (*CODE, *VIEWS, BuiltinFunctionType)):
        return True
    return any(base.__name__ in _SENT_ANYWAY for base in kind.__mro__)


def _closure_of(function: FunctionType) -> list[Any]:
    """Return the closure of a function that has no name of its own, so that it travels as a part of its holder."""
    named: Any = sys.modules.get(function.__module__)
    for name in function.__qualname__.split("."):
        named = getattr(named, "__dict__", {}).get(name)
    if plain_function(named) is function or "registry" in vars(function):  # `singledispatch` leaves its cache behind
        return []
    return list(cells_of(function).values())


def attributes_of(value: Any) -> dict[str, Any]:
    """Return the attributes that an object has itself, without running the code of a proxy or a property."""
    attributes: dict[str, Any] = {}
    for holder in ("__dict__", "__pydantic_private__"):
        with suppress(AttributeError, TypeError):
            attributes.update(object.__getattribute__(value, holder))
    for base in type(value).__mro__:
        for slot in vars(base).get("__slots__", ()):
            with suppress(AttributeError, TypeError):
                attributes[slot] = object.__getattribute__(value, slot)
    return {name: part for name, part in attributes.items() if type(name) is str and not name.startswith("__")}
