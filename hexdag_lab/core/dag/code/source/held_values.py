"""Finds the values that a node's code holds although no statement of its source assigns them.

In `@hx.tool(approve=over(limit))`, `limit` may be a parameter of a function that has long returned. The text of the
tool is then the same for any limit, so a diff needs the value itself. Such values sit in closures, defaults, `partial`s
and the attributes of objects and classes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import partial
from itertools import islice
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple, Protocol

from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.dag.code.references import cells_of, module_of, plain_function

from .definitions import HeldValue

MAX_OBJECTS = 300  #: that are visited for one definition, since a library's object can lead anywhere
MAX_ITEMS = 50  #: of one container that are searched for functions

_SCALARS = (str, bytes, int, float, bool, type(None))
#: The names of Python's own attributes begin so. An enum of Python 3.11 lacks the last two, and must still be equal.
_OF_PYTHON = ("__", "_abc_", "_hashable_values_", "_unhashable_values_map_")


class SourceWriter(Protocol):
    """What the search needs of the `Capture` that has written the node's definitions."""

    def is_users(self, value: Any) -> bool: ...

    def is_defined(self, name: str, value: Any) -> bool:
        """Return whether a definition shows this value already."""

    def values_used_by(self, function: FunctionType) -> Mapping[str, Any]:
        """Return the globals and closure variables that a function uses."""

    def held_text(self, name: str, value: Any) -> str | None:
        """Return a value as text, with its secrets masked; None if it cannot be written out."""


class _Part(NamedTuple):
    name: str
    value: Any
    is_users: bool  #: whether the user has chosen it; the insides of a library are only searched


def held_values(owner: str, value: Any, writer: SourceWriter) -> Iterator[HeldValue]:
    """Yield what the value of the definition `owner` holds, in an order that is the same in every process."""
    todo = [("", value)]
    seen = {id(value)}
    for prefix, holder in islice(todo, MAX_OBJECTS):  # the list grows during the loop
        for name, part, is_users in _parts_of(holder, writer):
            part = plain_function(part)
            if isinstance(part, ModuleType) or writer.is_defined(name, part):
                continue
            is_shown_by_parts = _is_shown_by_parts(part, writer)
            if is_users and not is_shown_by_parts and (text := writer.held_text(name, part)):
                yield HeldValue(owner, prefix + name, text)
            if type(part) not in _SCALARS and id(part) not in seen:
                seen.add(id(part))
                todo.append((f"{prefix}{name}." if name and is_shown_by_parts else "", part))


def _is_shown_by_parts(value: Any, writer: SourceWriter) -> bool:
    """Return whether the parts of a value are listed, so that its own text would repeat them."""
    if isinstance(value, FunctionType | type | Enum):
        return False
    has_attributes = type(value).__dictoffset__ != 0
    return isinstance(value, partial | MethodType) or (has_attributes and writer.is_users(value))


def _parts_of(holder: Any, writer: SourceWriter) -> list[_Part]:
    """The values directly inside a function, class, container or object; none if reading them raises."""
    with suppress(Exception):  # a user's object may raise anything
        is_users = writer.is_users(holder)
        if isinstance(holder, FunctionType):
            return _parts_of_function(holder, writer.values_used_by if is_users else cells_of, is_users=is_users)
        if isinstance(holder, MethodType):
            return _parts(
                {"self": holder.__self__, "method": holder.__func__}, is_users=writer.is_users(holder.__func__)
            )
        if isinstance(holder, partial):
            arguments = {f"argument {number}": value for number, value in enumerate(holder.args, 1)}
            return _parts({"function": holder.func, **arguments, **holder.keywords}, is_users=True)
        if isinstance(holder, type):
            return _parts(_attributes_of(holder), is_users=True) if is_users else []
        if isinstance(holder, tuple) and hasattr(holder, "_asdict") and package_of(module_of(holder)) == THIS:
            options = {name: value for name, value in holder._asdict().items() if value is not None}  # of `hx.tool`
            return _parts(options, is_users=True)
        if isinstance(holder, Enum):
            return []
        if isinstance(holder, dict | list | tuple):
            items = holder.values() if isinstance(holder, dict) else holder
            return [_Part("", item, is_users=False) for item in islice(items, MAX_ITEMS)]
        return _parts({"class": type(holder), **_attributes_of(holder)}, is_users=is_users)
    return []


def _parts_of_function(
    function: FunctionType, used_by: Callable[[FunctionType], Mapping[str, Any]], *, is_users: bool
) -> list[_Part]:
    code = function.__code__
    positional_names = code.co_varnames[: code.co_argcount]
    defaults = dict(zip(reversed(positional_names), reversed(function.__defaults__ or ()), strict=False))
    values = {**used_by(function), **defaults, **(function.__kwdefaults__ or {})}
    return _parts(values, is_users=is_users)


def _attributes_of(holder: Any) -> dict[str, Any]:
    """Return the attributes of an object or a class, without Python's own. No `__getattr__` is called."""
    attributes = vars(holder) if isinstance(holder, type) else object.__getattribute__(holder, "__dict__")
    return {name: value for name, value in attributes.items() if not name.startswith(_OF_PYTHON)}


def _parts(values: Mapping[str, Any], *, is_users: bool) -> list[_Part]:
    return [_Part(name, values[name], is_users) for name in sorted(values)]
