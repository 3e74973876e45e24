"""Parameter values of nodes: plain data, and values that can be written as plain data without losing their type.

`as_data` writes a value as plain data, where dates, paths and objects become `Typed`. That form is hashed, journaled
and sent. `as_given` makes the value again. The class of an object always comes from code: the node's own code on a
worker, or its function when a graph is read with a catalog. It is never looked up by a name that a text contains.

A `Typed` is a record of a value's `kind`, such as a date, and its content as plain `data`. The kind `OBJECT` is for
objects of users' classes, which also have their attributes in `fields`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from enum import Enum, Flag
from types import MemberDescriptorType
from typing import Any

from hexdag_lab.core.base.canon import SCALAR_BASES, not_plain, plain
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import DirectedNumber
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.stored_names import name_in_params
from hexdag_lab.core.base.typed import OBJECT, Typed, kind_of
from hexdag_lab.core.dag.code.identity.function_code import class_digest

ClassOf = Callable[[Typed], Any]
"""The class of an object, or None if it is not known."""

_CONTAINERS = (tuple, frozenset, list, set, dict)


def as_data(value: Any) -> tuple[Any, Any]:
    """Return two deep copies of a value: one written as data, and one with the original types.

    For `[date(2024, 1, 31)]` these are a list with a `Typed` for the date, and a new list with an equal date.
    If the value is plain data, both are one object. Raises `SchemaError` if the value cannot be written as data."""
    is_plain_data = True

    def convert(item: Any, copy: Callable[[Any], Any]) -> Any:
        """Return the data for an item. `plain` calls this only for items that are not of a builtin type."""
        nonlocal is_plain_data
        is_plain_data = False
        return _converted(item, copy)

    data = plain(value, other=convert)
    if is_plain_data:
        return data, data
    return data, as_given(data)


def params_of(node: str, params: Any) -> tuple[FrozenDict[Any], FrozenDict[Any]]:
    """Return two frozen copies of a node's parameter values: one written as data, and one with the original types.

    Raises `SchemaError`, which names the `node`, unless `params` maps names to values that can be written as data."""
    if not isinstance(params, Mapping) or not all(isinstance(name, str) for name in params):
        raise SchemaError(f"{node}: params must be a dict of parameter names and values, not {params!r}")
    try:
        with_normalized_names = {composed(name): value for name, value in params.items()}  # Unicode's composed form
        data, given = as_data(with_normalized_names)
    except SchemaError as error:
        raise SchemaError(f"{node}: {error}") from error
    frozen_data = FrozenDict[Any](data)
    if given is data:  # all values are plain data, so one dict serves as both
        return frozen_data, frozen_data
    return frozen_data, FrozenDict(given)


def with_stored_classes(
    params: Mapping[str, Any], old: Mapping[str, Any], old_data: Mapping[str, Any]
) -> dict[str, Any]:
    """Return a stored node's new parameters, in which each object that was left alone keeps its class as it is stored.

    Written again, such an object would get its class as it is now, with any draft that its methods read."""
    kept = {}
    for name, value in params.items():
        is_old_object = name in old and value is old[name] and any(objects_in(old_data[name]))
        if is_old_object and repr(as_data(value)[0]) == repr(old_data[name]):  # it may have been changed in place
            kept[name] = old_data[name]
    return {**params, **kept}


def _converted(value: Any, copy: Callable[[Any], Any]) -> Any:
    """Return a value that is not of a builtin type as `Typed` or plain data. Raises `SchemaError` if it is neither.

    `copy` converts a nested value in the same way."""
    cls = type(value)
    if cls is Typed:
        return value
    if isinstance(value, DirectedNumber):  # a float that also says whether more or less is better
        return float(value)
    if (kind := kind_of(cls)) is not None:  # a known type, such as a date or a path
        return Typed(kind.name, copy(kind.write(value)))
    if isinstance(value, Enum):  # combined flags have no single name
        return _typed_object(cls, data=value.value if isinstance(value, Flag) else value.name, fields=None)
    if is_value(cls):  # a dataclass or the like, or a subclass of a builtin type
        fields = _fields(value)
        return _typed_object(cls, data=copy(_builtin_value(value)), fields=copy(fields) if fields else None)
    if isinstance(value, Mapping):
        return copy(dict(value))
    if getattr(value, "shape", None) == ():  # an array or a tensor with a single number
        return copy(value.item())
    raise not_plain(cls)


def _typed_object(cls: type, data: Any, fields: Any) -> Typed:
    """Return the `Typed` for an object of a user's class: its builtin value, its attributes and its class."""
    class_name = f"{name_in_params(cls.__module__)}:{cls.__qualname__}"
    return Typed(kind=OBJECT, data=data, fields=fields, of=class_name, code=class_digest(cls).hex(), cls=cls)


def is_value(cls: type) -> bool:
    """Return whether objects of a class can be written as data: it has a builtin base type, or declared fields."""
    declared = ("__dataclass_fields__", "__pydantic_fields__", "__attrs_attrs__")
    return _builtin_base(cls) is not None or any(hasattr(cls, name) for name in declared)


def _builtin_base(cls: type) -> type | None:
    """Return the builtin scalar or container type that a class derives from; None if there is none."""
    if cls.__module__ == "hexdag_lab.core.base.frozen":  # a FrozenDict is written as a plain dict, not as an object
        return None
    scalars = [base for base, _ in SCALAR_BASES]
    return next((base for base in (*scalars, *_CONTAINERS) if issubclass(cls, base)), None)


def _builtin_value(value: Any) -> Any:
    """Return the value as its builtin base type; None if it has none."""
    for base, convert in SCALAR_BASES:
        if isinstance(value, base):
            return convert(value)
    return next((base(value) for base in _CONTAINERS if isinstance(value, base)), None)


def _fields(value: Any) -> dict[str, Any]:
    """Return the attributes of an object, as a pickle would store them."""
    state = object.__getstate__(value)
    in_dict, in_slots = state if isinstance(state, tuple) else (state, None)  # a pair only if it has `__slots__`
    return {**(in_dict or {}), **(in_slots or {})}


def as_given(data: Any, class_of: ClassOf = lambda value: value.cls) -> Any:
    """Return the original value for data that `as_data` has written. All containers in it are new.

    `class_of` returns the class of a `Typed` object. If it returns None, the object stays `Typed`."""
    if type(data) in (list, tuple, set, frozenset):
        return type(data)([as_given(item, class_of) for item in data])
    if isinstance(data, dict):
        return {as_given(key, class_of): as_given(item, class_of) for key, item in data.items()}
    if type(data) is not Typed:
        return data
    if data.kind == OBJECT:  # of a user's class
        cls = class_of(data)
        if cls is None:
            return data
        return _restored(cls, data=as_given(data.data, class_of), fields=as_given(data.fields, class_of))
    if (kind := kind_of(data.kind)) is None:  # anything else should be a known type, such as a date or a path
        raise SchemaError(f"unknown kind of value: {data.kind!r}; was it written by a newer hexdag_lab?")
    return kind.read(as_given(data.data, class_of))


def _restored(cls: Any, data: Any, fields: Any) -> Any:
    """Return an object of a class, made without its `__init__`, as `pickle` does.

    `data` is its value as a builtin type, if the class derives from one. `fields` are its attributes."""
    if issubclass(cls, Flag):  # stored by its number
        return cls(data)
    if issubclass(cls, Enum):  # stored by its name
        return cls[data]
    restored = _new_object(cls, data)
    for name, item in (fields or {}).items():
        is_slot = isinstance(getattr(cls, name, None), MemberDescriptorType)
        if is_slot:
            object.__setattr__(restored, name, item)  # not `setattr`, which a frozen class refuses
        else:
            vars(restored)[name] = item
    return restored


def _new_object(cls: Any, data: Any) -> Any:
    """Return an object of a class, without attributes. If the class derives from a builtin type, it holds `data`."""
    base: Any = _builtin_base(cls)
    if base not in (None, list, set, dict):  # an immutable type such as `str` or `tuple` cannot be filled later
        return base.__new__(cls, data)
    instance = cls.__new__(cls)
    if base is list:
        instance.extend(data)
    elif base is set:
        instance.update(data)
    elif base is dict:
        for key, item in data.items():
            instance[key] = item
    return instance


def objects_in(data: Any) -> Iterator[Typed]:
    """Yield the objects of users' classes in data that `as_data` has written."""
    if type(data) is Typed:
        if data.kind == OBJECT:
            yield data
        yield from objects_in((data.data, data.fields))
    elif isinstance(data, dict):
        yield from objects_in(list(data.items()))
    elif isinstance(data, list | tuple | set | frozenset):
        for item in data:
            yield from objects_in(item)
