"""Reads values that have outlived the code of their classes: fields were added since, or a class has moved."""

from __future__ import annotations

import dataclasses
import inspect
import io
from collections.abc import Callable, Iterator
from contextlib import suppress
from copy import deepcopy
from functools import partial
from typing import Any

from hexdag_lab.pickling.stored_pickles import StoredUnpickler

_CONTAINERS = (list, tuple, set, frozenset)
_SCALARS = frozenset({str, int, float, bool, bytes, type(None)})
Default = Callable[[], Any]


def with_new_defaults(value: Any) -> Any:
    """Give each record in a value that was just read the defaults of the fields that it lacks, and return the value.

    A pickle restores only the fields that it has. A named tuple gets its defaults by itself, from its constructor."""
    todo = [value]
    seen = set()
    while todo:
        part = todo.pop()
        if type(part) in _SCALARS or id(part) in seen:
            continue
        seen.add(id(part))
        if isinstance(part, dict):
            todo += part.values()
        elif isinstance(part, _CONTAINERS):
            todo += part
        elif not isinstance(part, type):
            todo += _fill_record(part)
    return value


def _fill_record(record: Any) -> Iterator[Any]:
    """Set the missing fields that have a default, and yield the values of all fields."""
    for name, default in _defaults(record).items():
        on_class = inspect.getattr_static(type(record), name, None)
        if name in getattr(record, "__dict__", ()):
            yield vars(record)[name]
        elif inspect.ismemberdescriptor(on_class) and hasattr(record, name):  # a slot
            yield getattr(record, name)
        elif default is not None and not _is_computed(on_class):
            object.__setattr__(record, name, default())  # it may be frozen


def _is_computed(on_class: object) -> bool:
    """Whether code provides a field. That may fail or query a database, as a lazy relationship of SQLAlchemy does."""
    return inspect.isdatadescriptor(on_class) and not inspect.ismemberdescriptor(on_class)


def _defaults(record: Any) -> dict[str, Default | None]:
    """Return what makes the default of each field of a pydantic model, a dataclass or a class of attrs."""
    kind = type(record)
    declared = getattr(kind, "__pydantic_fields__", None)  # pydantic's dataclasses have them too
    if declared is not None:
        options = {"call_default_factory": True, "validated_data": getattr(record, "__dict__", {})}
        return {name: None if f.is_required() else partial(f.get_default, **options) for name, f in declared.items()}
    if dataclasses.is_dataclass(kind):
        return {field.name: _dataclass_default(field) for field in dataclasses.fields(kind)}
    return {field.name: _attrs_default(field, record) for field in getattr(kind, "__attrs_attrs__", ())}


def _dataclass_default(field: dataclasses.Field[Any]) -> Default | None:
    if field.default_factory is not dataclasses.MISSING:
        return field.default_factory
    return None if field.default is dataclasses.MISSING else lambda: field.default


def _attrs_default(field: Any, record: Any) -> Default | None:
    default = field.default
    if hasattr(default, "takes_self"):
        return partial(default.factory, record) if default.takes_self else partial(default.factory)
    return None if repr(default) == "NOTHING" else partial(deepcopy, default)


def describe_lost_class(data: bytes) -> str:
    """Say which class of a pickle cannot be imported, and how to bring it back; empty if that is not the trouble."""
    unpickler = _NamingUnpickler(io.BytesIO(data))
    with suppress(Exception):
        unpickler.load()
    if unpickler.unresolved is None:
        return ""
    module, name = unpickler.unresolved
    line = f"from NEW_MODULE import {name.partition('.')[0]}"
    return (
        f"its class {module}.{name} is not found. If it has moved, keep the old name: write `{line}` in "
        f"{module.replace('.', '/')}.py, restart, and retry. If it is a library's, add that to this environment"
    )


class _NamingUnpickler(StoredUnpickler):
    """Notes the name at which it fails, since the error has only its module."""

    unresolved: tuple[str, str] | None = None

    def find_class(self, module: str, name: str) -> Any:
        self.unresolved = module, name
        member = super().find_class(module, name)
        self.unresolved = None
        return member
