"""Parameter values of nodes: plain data, and values that can be written as plain data without losing their type.

`as_data` writes a value as plain data, where dates, paths and objects become `Typed`. That form is hashed, journaled
and sent. `as_given` makes the value again. The class of an object always comes from code: the node's own code on a
worker, or its function when a graph is read with a catalog. It is never looked up by a name that a text contains.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from enum import Enum, Flag
from types import MemberDescriptorType
from typing import Any

from ....base.canon import SCALAR_BASES, not_plain, plain
from ....base.encoding import composed
from ....base.errors import SchemaError
from ....base.field_types import DirectedNumber
from ....base.frozen import FrozenDict
from ....base.typed import OBJECT, Typed, kind_of
from ..identity.function_code import class_digest

ClassOf = Callable[[Typed], Any]
"""The class of an object, or None if it is not known."""

_CONTAINERS = (tuple, frozenset, list, set, dict)


def as_data(value: Any) -> tuple[Any, Any]:
    """Return a value as plain data and `Typed`, and a deep copy of the value made from that.

    Raises `SchemaError` if the value cannot be restored from plain data."""
    met = []

    def typed(item: Any, copy: Callable[[Any], Any]) -> Any:
        met.append(item)
        return _typed(item, copy)

    data = plain(value, typed)
    return data, as_given(data) if met else data


def params_of(node: str, params: Any) -> tuple[FrozenDict[Any], FrozenDict[Any]]:
    """Return the parameter values of a node as data, and as they were given. Raises `SchemaError`."""
    if not isinstance(params, Mapping) or not all(isinstance(name, str) for name in params):
        raise SchemaError(f"{node}: params must be a dict of parameter names and values, not {params!r}")
    try:
        data, given = as_data({composed(name): value for name, value in params.items()})
    except SchemaError as error:
        raise SchemaError(f"{node}: {error}") from error
    frozen = FrozenDict[Any](data)
    return frozen, frozen if given is data else FrozenDict(given)


def _typed(value: Any, copy: Callable[[Any], Any]) -> Any:
    cls = type(value)
    if cls is Typed:
        return value
    if isinstance(value, DirectedNumber):
        return float(value)
    if (kind := kind_of(cls)) is not None:
        return Typed(kind.name, copy(kind.write(value)))
    if isinstance(value, Enum):
        return _object(cls, value.value if isinstance(value, Flag) else value.name, None)
    if not is_value(cls):
        if isinstance(value, Mapping):
            return copy(dict(value))
        if getattr(value, "shape", None) == ():  # an array or a tensor with a single number
            return copy(value.item())
        raise not_plain(cls)
    fields = _fields(value)
    return _object(cls, copy(_builtin_value(value)), copy(fields) if fields else None)


def _object(cls: type, data: Any, fields: Any) -> Typed:
    return Typed(OBJECT, data, fields, f"{cls.__module__}:{cls.__qualname__}", class_digest(cls).hex(), cls)


def is_value(cls: type) -> bool:
    """Return whether objects of a class can be written as data: it has a builtin base type, or declared fields."""
    declared = ("__dataclass_fields__", "__pydantic_fields__", "__attrs_attrs__")
    return _base(cls) is not None or any(hasattr(cls, name) for name in declared)


def _base(cls: type) -> type | None:
    """Return the builtin type that a class derives from."""
    if cls.__module__ == "hexdag_lab.core.base.frozen":  # a FrozenDict is written as a plain dict
        return None
    return next((base for base in (*(kind for kind, _ in SCALAR_BASES), *_CONTAINERS) if issubclass(cls, base)), None)


def _builtin_value(value: Any) -> Any:
    """Return the value as its builtin base type; None if it has none."""
    for base, bare in SCALAR_BASES:
        if isinstance(value, base):
            return bare(value)
    return next((base(value) for base in _CONTAINERS if isinstance(value, base)), None)


def _fields(value: Any) -> dict[str, Any]:
    """Return the attributes of an object, as a pickle would store them."""
    state = object.__getstate__(value)
    own, slots = state if isinstance(state, tuple) else (state, None)
    return {**(own or {}), **(slots or {})}


def as_given(data: Any, class_of: ClassOf = lambda value: value.cls) -> Any:
    """Return the value that `as_data` was given, in containers of its own. An object without a class stays `Typed`."""
    kind = type(data)
    if kind in (list, tuple, set, frozenset):
        return kind([as_given(item, class_of) for item in data])
    if isinstance(data, dict):
        return {as_given(key, class_of): as_given(item, class_of) for key, item in data.items()}
    if kind is not Typed:
        return data
    if data.kind == OBJECT:
        cls = class_of(data)
        return data if cls is None else _restored(cls, as_given(data.data, class_of), as_given(data.fields, class_of))
    known = kind_of(data.kind)
    if known is None:
        raise SchemaError(f"unknown kind of value: {data.kind!r}; was it written by a newer hexdag_lab?")
    return known.read(as_given(data.data, class_of))


def _restored(cls: Any, data: Any, fields: Any) -> Any:
    """Restore an object without running its `__init__`, as a pickle does."""
    if issubclass(cls, Enum):
        return cls(data) if issubclass(cls, Flag) else cls[data]
    base = _base(cls)
    if base in (None, list, set, dict):
        restored = cls.__new__(cls)
        if base is dict:
            for key, item in data.items():
                restored[key] = item
        elif base is not None:
            (restored.extend if base is list else restored.update)(data)
    else:
        restored = base.__new__(cls, data)
    for name, item in (fields or {}).items():
        if isinstance(getattr(cls, name, None), MemberDescriptorType):
            object.__setattr__(restored, name, item)
        else:
            vars(restored)[name] = item
    return restored


def objects_in(data: Any) -> Iterator[Typed]:
    """Yield the objects of users' classes in data that `as_data` has written."""
    if type(data) is Typed:
        if data.kind == OBJECT:
            yield data
        yield from objects_in((data.data, data.fields))
    elif isinstance(data, dict):
        for pair in data.items():
            yield from objects_in(pair)
    elif isinstance(data, list | tuple | set | frozenset):
        for item in data:
            yield from objects_in(item)
