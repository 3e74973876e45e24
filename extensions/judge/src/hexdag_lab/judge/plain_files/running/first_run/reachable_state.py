"""`ReachableState`: all that a statement can change through its variables, to compare before and after it."""

from __future__ import annotations

import datetime
import enum
import logging
from collections.abc import Iterable, Iterator
from functools import partial
from pathlib import PurePath
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.judge.plain_files.rows.tables import is_table
from hexdag_lab.judge.plain_files.running.execution.namespace import is_import
from hexdag_lab.judge.plain_files.running.tracing import hooks

MAX_VALUES = 5_000  #: more are data, and no settings
_IMMUTABLE = (
    str,
    bytes,
    int,
    float,
    complex,
    range,
    PurePath,
    enum.Enum,
    np.generic,
    datetime.date,
    datetime.timedelta,
)


class ReachableState:
    """Follows some values through containers, and through the user's functions, objects and modules.

    Attributes:
        parts: Equal for two moments if nothing that was seen has changed between them.
        words: The texts among the values, and the names and texts in the functions.
        has_data: Whether it has met a table, or code that it cannot follow. It stops there.
        has_opaque: Whether it has met a library's object, such as a connection, whose changes cannot be seen.
    """

    def __init__(self, values: Iterable[Any]) -> None:
        self.parts: list[object] = []
        self.words: set[str] = set()
        self.has_data = False
        self.has_opaque = False
        seen: dict[int, Any] = {}  # it holds the values, so that no id is used twice
        todo = list(values)
        while todo and not self.has_data:
            value = todo.pop()
            if value is None or isinstance(value, _IMMUTABLE):
                self.parts.append(repr(value))
                self.words |= {value} if isinstance(value, str) else set()
            elif id(value) not in seen:
                seen[id(value)] = value
                members = self._members_of(value)
                self.parts.append((id(value), len(members)))
                todo += members
            self.has_data |= len(self.parts) + len(todo) > MAX_VALUES

    def _members_of(self, value: Any) -> list[Any]:
        """Return the objects that can be reached from a value, and note whether it is data or cannot be inspected."""
        if is_import(value) or value is hooks or isinstance(value, logging.Logger):
            return []
        if isinstance(value, dict):
            return [*value, *value.values()]
        if isinstance(value, list | tuple | set | frozenset):
            return list(value)
        if isinstance(value, FunctionType):
            return list(self._members_of_function(value))
        if isinstance(value, MethodType):
            return [value.__self__, value.__func__]
        if isinstance(value, staticmethod | classmethod):
            return [value.__func__]
        if isinstance(value, partial):
            return [value.func, value.args, value.keywords]
        if isinstance(value, ModuleType | type):
            bases = value.__bases__ if isinstance(value, type) else ()
            return [*bases, *_attributes_of(value)]
        if is_table(value):
            self.has_data = True
        elif hasattr(value, "__dict__") and all(is_own(kind.__module__) for kind in type(value).__mro__[:-1]):
            return [type(value), vars(value)]
        elif callable(value) and not hasattr(value, "cursor"):  # SQLite's connections can be called
            self.has_opaque = True
            self.has_data = not hasattr(value, "__wrapped__")  # it may run any code of the user's
            return [getattr(value, "__wrapped__", None)]
        else:
            self.has_opaque = True
        return []

    def _members_of_function(self, function: FunctionType) -> Iterator[Any]:
        yield from (function.__defaults__, function.__kwdefaults__, vars(function))
        yield from (cell.cell_contents for cell in function.__closure__ or ())
        for code in _with_nested(function.__code__):
            self.words.update(code.co_names, (text for text in code.co_consts if isinstance(text, str)))
            yield from (function.__globals__[name] for name in code.co_names if name in function.__globals__)


def _attributes_of(owner: ModuleType | type) -> Iterator[Any]:
    for name, value in vars(owner).items():
        if not name.startswith("__") or isinstance(value, FunctionType):
            yield value


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)
