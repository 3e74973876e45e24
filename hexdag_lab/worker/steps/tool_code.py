"""Identifies the code of a tool on a worker, where its globals may have changed since they were sent.

The digest of a node's code cannot serve: it covers each list that the tool appends to.
"""

from __future__ import annotations

import dis
import inspect
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from types import CodeType, FunctionType, ModuleType, SimpleNamespace
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.own_code import is_library_file, is_own

from .arguments import Undescribable, describe, digest_of

MAX_SETTINGS = 100  #: in a dict; a larger one holds data
_CONSTANTS = (bool, int, float, str, bytes, tuple, frozenset)


class ToolCode(NamedTuple):
    """`reads_state` is whether the tool can learn its case from elsewhere than its arguments.

    `settings` identifies the plain values in the dicts and objects that it names, such as a rate or an address.
    `fixed_digest` is `StepIntent.fixed_code`."""

    digest: str
    reads_state: bool
    settings: str
    fixed_digest: str = ""


def read_code(function: Callable[..., Any], *, with_data: bool) -> ToolCode:
    """Look at a function, and at the user's helpers and constants that it names.

    `with_data` adds their lists, dicts and tables, in which a read-only tool looks things up.
    """
    parts, objects = _walk(function, frozenset(), with_data=with_data)
    code = ToolCode(digest_of(parts), any(map(_is_state, objects)), digest_of(*map(_settings_in, objects)))
    if (variables := frozenset(_assigned_globals(objects))) or with_data:
        parts, objects = _walk(function, variables, with_data=False)
        code = code._replace(fixed_digest=digest_of(parts), settings=digest_of(*map(_settings_in, objects)))
    return code


def _walk(function: Callable[..., Any], skipped: frozenset[str], *, with_data: bool) -> tuple[list[Any], list[Any]]:
    """Return what identifies a function without some of its globals, and the objects that it names."""
    parts: list[Any] = []
    seen: dict[int, Any] = {}
    todo: list[Any] = [function if inspect.isroutine(function) else type(function)]
    while todo:
        value = todo.pop()
        if isinstance(value, _CONSTANTS):
            parts.append(_data_of(value))
        elif id(value) not in seen:
            seen[id(value)] = value
            todo += _named_by(value, skipped)
            if isinstance(value, FunctionType):
                parts += map(_instructions_of, nested_code(value.__code__))
            elif with_data:
                parts.append(_data_of(value))
    return parts, list(seen.values())


def _assigned_globals(objects: list[Any]) -> Iterator[str]:
    functions = (each for each in objects if isinstance(each, FunctionType))
    for code in (code for function in functions for code in nested_code(function.__code__)):
        if dis.opmap["STORE_GLOBAL"] in code.co_code[::2]:  # to disassemble is slow
            yield from (each.argval for each in dis.get_instructions(code) if each.opname == "STORE_GLOBAL")


def _settings_in(value: Any) -> Any:
    if isinstance(value, FunctionType):
        return constants_among(value.__defaults__ or ())
    if isinstance(value, SimpleNamespace) or is_own(type(value).__module__):
        value = getattr(value, "__dict__", None)
    if not isinstance(value, dict) or len(value) > MAX_SETTINGS:
        return None
    return constants_among(list(value.values()))


def enclosed_values(function: Callable[..., Any]) -> list[Any]:
    """Return the plain values that tell functions of one code apart: in a closure, defaults, a `partial` or `self`."""
    values = [function, getattr(function, "__self__", None), *closure_of(function)]
    if isinstance(function, partial):
        values += [function.keywords, *function.args]
    return [*constants_among(values), *map(_settings_in, values)]


def constants_among(values: Iterable[Any]) -> list[Any]:
    return [_data_of(value) for value in values if isinstance(value, _CONSTANTS)]


def _is_state(value: Any) -> bool:
    if isinstance(value, FunctionType):
        return value.__closure__ is not None or {"context", "values"}.issubset(value.__code__.co_names)
    return isinstance(value, ContextVar | threading.local | dict | SimpleNamespace) or is_own(type(value).__module__)


def _data_of(value: Any) -> Any:
    with suppress(Undescribable):
        return describe(value, is_strict=False)
    return None


def nested_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from nested_code(constant)


def _instructions_of(code: CodeType) -> list[Any]:
    return [code.co_code.hex(), code.co_names, _data_of(code.co_consts)]


def _named_by(value: Any, skipped: frozenset[str]) -> list[Any]:
    """The globals, methods and enclosed functions that the code of `value` refers to."""
    if inspect.ismethod(value):
        return [value.__func__]
    if isinstance(value, type):
        return [member for _, member in sorted(vars(value).items()) if isinstance(member, FunctionType)]
    if not isinstance(value, FunctionType):
        return []
    if is_library_file(value.__code__.co_filename):
        return [inspect.unwrap(value)]
    names = sorted({name for code in nested_code(value.__code__) for name in code.co_names} - skipped)
    found = [value.__globals__[name] for name in names if name in value.__globals__]
    for module in [each for each in found if isinstance(each, ModuleType) and is_own(each.__name__)]:
        found += [vars(module)[name] for name in names if name in vars(module)]
    return [*found, *(each for each in closure_of(value) if isinstance(each, FunctionType))]


def closure_of(function: Callable[..., Any]) -> list[Any]:
    """Return the variables that a function has of the one that made it."""
    found = []
    for cell in getattr(function, "__closure__", None) or ():
        with suppress(ValueError):  # it is not assigned yet
            found.append(cell.cell_contents)
    return found
