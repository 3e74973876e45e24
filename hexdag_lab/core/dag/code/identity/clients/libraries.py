"""Which objects belong to libraries for language models, and which of those are clients."""

from __future__ import annotations

import re
from collections.abc import Collection, ItemsView, Iterator, KeysView, ValuesView
from functools import lru_cache
from itertools import islice
from types import CellType, CodeType, FunctionType, MappingProxyType, ModuleType
from typing import Any
from weakref import WeakSet

from ...own_code import is_own, package_of
from ..reading import Reading, is_plain

_PACKAGE = re.compile(
    r"openai|anthropic|agents|cohere|dspy|groq|httpx2?|instructor|litellm|mistralai|ollama|together"
    r"|(langchain|langgraph|llama_index|pydantic_ai)(_\w+)?"
)
_STATEFUL = re.compile(r"(InMemory|Memory)\w*(Saver|Store|History)")
_CODE = (FunctionType, type, ModuleType, CodeType, CellType, property, classmethod, staticmethod)
#: `pickle` refuses these, but cloudpickle does not
_VIEWS: tuple[type, ...] = (MappingProxyType, WeakSet, memoryview, KeysView, ValuesView, ItemsView)
_MAX_PARTS = 20_000  #: of one object that are looked at


def library_of(value: object) -> str:
    """Return the library for language models that a value's class or one of its bases is from; "" if there is none."""
    cls: type = type(value)
    return _library_of_class(cls)


@lru_cache(maxsize=1000)
def _library_of_class(cls: type) -> str:
    for base in cls.__mro__:
        module = str(base.__module__)
        is_listed = _PACKAGE.fullmatch(package_of(module)) or module.startswith("google.genai")
        if is_listed and not is_own(module):  # the user may have an `agents.py`
            return package_of(module)
    return ""


def has_client(values: Collection[Any], reading: Reading) -> bool:
    """Return whether one of many values is a client. Their few classes usually rule that out."""
    classes = set(map(type, values))
    return any(map(_library_of_class, classes)) and any(is_client(value, reading) for value in values)


def is_client(value: Any, reading: Reading) -> bool:
    """Return whether a value is from such a library and cannot be pickled, unlike a prompt or a response."""
    if not library_of(value) or id(value) in reading.picklable:
        return False
    seen = {id(value)}
    parts = [value]
    for part in islice(parts, _MAX_PARTS):  # grows during the loop
        inner = _pickled_with(part, reading)
        if inner is None:
            return True
        for item in inner:
            if id(item) not in seen and id(item) not in reading.picklable:
                seen.add(id(item))
                parts.append(item)
    reading.picklable.update((id(part), part) for part in parts)
    return False


def is_compiled_graph(value: object) -> bool:
    """Return whether a value is a compiled LangGraph. One can be pickled, but the copy fails when it is run."""
    return bool(library_of(value)) and any(base.__name__ == "Pregel" for base in type(value).__mro__)


def _pickled_with(value: Any, reading: Reading) -> list[Any] | None:
    """Return the objects that are pickled as parts of a value; None if it cannot be pickled itself."""
    kind = type(value)
    if issubclass(kind, (*_CODE, *_VIEWS)) or is_plain(value):
        return []
    if kind in (list, tuple, set, frozenset):
        return list(value)
    if kind is dict:
        return list(value.values())
    if is_compiled_graph(value):
        return None
    reduced = reading.reduced(value)
    return [] if isinstance(reduced, str) else reduced


def held_by(client: Any) -> Iterator[Any]:
    """Yield a client and the values in its attributes, the nearest first. Only objects of libraries are entered."""
    seen = {id(client)}
    parts = [client]
    for part in islice(parts, _MAX_PARTS):  # grows during the loop
        yield part
        for item in _attributes_of(part):
            if id(item) not in seen:
                seen.add(id(item))
                parts.append(item)


def _attributes_of(value: Any) -> list[Any]:
    kind = type(value)
    if issubclass(kind, dict):
        return list(islice(dict.values(value), _MAX_PARTS))
    if kind in (list, tuple):
        return list(value[:_MAX_PARTS])
    if library_of(value) or kind.__name__ == "SecretStr":
        return list(getattr(value, "__dict__", {}).values())
    return []


def memory_in(client: Any) -> str:
    """Return the class of a part that keeps state in memory, such as a graph's checkpointer; "" if it has none."""
    names = (type(part).__name__ for part in held_by(client) if library_of(part))
    return next(filter(_STATEFUL.fullmatch, names), "")
