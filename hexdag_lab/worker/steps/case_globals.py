"""Finds the globals from which a tool learns whose case it is, such as `CUSTOMER` or `CONFIG["account_id"]`.

`core.runs.injected_fields` says which names count. What the tool assigns itself is its state, and names no case.
"""

from __future__ import annotations

import dis
import os
import re
import threading
from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from contextvars import ContextVar
from functools import lru_cache, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.identity.definition_source import parts_of
from hexdag_lab.core.dag.code.own_code import is_library_file, is_own
from hexdag_lab.core.runs.injected_fields import last_words, names_case

from .arguments import describe, digest_of, text_of
from .fresh_values import FreshValues
from .injected import FIELD_ID_LENGTH, MAX_DEPTH, MAX_FIELDS, SCALARS, may_change, members_of
from .tool_code import nested_code

#: Settings whose last word looks like that of a case: `MAX_ITEMS`, `MODEL_NAME`.
_SETTING_NAME = re.compile(r"^(max|min|n|num)_|(^|_)(app|file|log|model|tool)_")
#: The methods with which a tool keeps a log in a list, or takes its work from one.
_CHANGES_LIST = frozenset({"append", "clear", "extend", "insert", "pop", "remove"})


class _CodeNames(NamedTuple):
    """The variables, attributes and keys that some code mentions."""

    read: frozenset[str]
    written: frozenset[str]
    variables: frozenset[str] = frozenset()  #: the globals among them: `order.name` reads no global `name`
    whole: frozenset[str] = frozenset()  #: the globals that it passes on, as in `post(json=BODY)`


def read_case_globals(
    function: Callable[..., Any], secrets: list[str], fresh_values: FreshValues
) -> tuple[tuple[str, str], ...]:
    """Return `StepIntent.case_globals` for a tool."""
    functions = _own_functions(function)
    # What `__init__` assigns is not the tool's state, and need not be read by the tool.
    all_names = [_names_in(each.__code__) for each in functions if each.__name__ != "__init__"]
    if not all_names:
        return ()
    names = _CodeNames(*(frozenset[str]().union(*sets) for sets in zip(*all_names, strict=True)))
    fields = dict[str, Any]()
    if not names.read.isdisjoint({"environ", "getenv"}):
        environment = {name: os.environ[name] for name in names.read if name.isidentifier() and name in os.environ}
        fields.update(_case_fields(("environ",), environment, names))
    for each in functions:
        for name, value in _variables_of(each).items():
            fields.update(_case_fields((name,), value, names))
    ids = []
    for name in sorted(fields)[:MAX_FIELDS]:
        masked, _ = text_of({name: describe(fields[name], is_strict=False)}, secrets)
        steady, _ = fresh_values.blank(masked)
        ids.append((name, digest_of(steady)[:FIELD_ID_LENGTH]))
    return tuple(ids)


def _own_functions(tool: Callable[..., Any]) -> list[FunctionType]:
    """Return the user's functions and methods that a tool may call, itself included."""
    functions = []
    classes: list[type] = []
    names = {"__call__", "__init__"}
    visited = dict[int, Any]()  # it keeps the objects, or their ids could be used again
    pending: list[Any] = [tool]
    while pending:
        value = pending.pop()
        if id(value) in visited:
            continue
        visited[id(value)] = value
        if isinstance(value, FunctionType) and is_library_file(value.__code__.co_filename):
            pending.append(vars(value).get("__wrapped__"))
        elif isinstance(value, FunctionType):
            functions.append(value)
            names |= _names_in(value.__code__).read
            pending += _variables_of(value).values()
            pending += _methods_among(classes, names)
        elif isinstance(value, MethodType):
            pending += [value.__func__, value.__self__]
        elif isinstance(value, partial):
            pending.append(value.func)
        elif isinstance(value, property | staticmethod | classmethod):
            pending += parts_of(value)
        elif not isinstance(value, type):
            pending.append(type(value))
        elif is_own(value.__module__):
            classes.append(value)
            pending += [*value.__bases__, *_methods_among([value], names)]
    return functions


def _methods_among(classes: list[type], names: set[str]) -> list[Any]:
    members = (member for kind in classes for name, member in vars(kind).items() if name in names)
    return [member for member in members if isinstance(member, FunctionType | property | staticmethod | classmethod)]


def _variables_of(function: FunctionType) -> dict[str, Any]:
    """Return what a function reads of its module, of the user's other modules and of its closure."""
    code_names = _names_in(function.__code__)
    names = sorted(code_names.read)
    global_names = sorted(code_names.variables.intersection(function.__globals__))
    variables = {name: function.__globals__[name] for name in global_names}
    for module in list(variables.values()):
        if isinstance(module, ModuleType) and is_own(module.__name__):
            variables |= {name: vars(module)[name] for name in names if name in vars(module)}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # it is not assigned yet
            variables[name] = cell.cell_contents
    return variables


@lru_cache(maxsize=1024)
def _names_in(outer_code: CodeType) -> _CodeNames:
    read = set[str]()
    written = set[str]()
    variables = set[str]()
    whole = set[str]()
    for code in nested_code(outer_code):
        read.update(code.co_names)
        read.update(constant for constant in code.co_consts if isinstance(constant, str))
        written.update(_assigned_names(code, outer_code.co_freevars))
        instructions = list(dis.get_instructions(code))
        for first, second, third in zip(instructions, instructions[1:], [*instructions[2:], None], strict=False):
            if first.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
                variables.add(first.argval)
                if not _takes_part(second, third):
                    whole.add(first.argval)
    return _CodeNames(frozenset(read), frozenset(written), frozenset(variables), frozenset(whole))


def _takes_part(second: dis.Instruction, third: dis.Instruction | None) -> bool:
    """Whether the two instructions after the load of a variable take only an attribute or an item of it."""
    return second.opname.endswith(("_ATTR", "_METHOD")) or (third is not None and _is_subscript(third))


def _is_subscript(instruction: dis.Instruction) -> bool:
    is_operator = instruction.opname == "BINARY_OP" and instruction.argrepr == "[]"  # since Python 3.14
    return is_operator or instruction.opname.endswith("_SUBSCR") or instruction.opname == "COPY"


def _assigned_names(code: CodeType, enclosed_names: tuple[str, ...]) -> Iterator[str]:
    """Yield the variables that some code assigns, and "STATE.order" for `STATE["order"] = …` or `STATE.order += …`."""
    instructions = list(dis.get_instructions(code))
    for first, second, third in zip(instructions, instructions[1:], instructions[2:], strict=False):
        owner = first.argval[-1] if first.opname.count("LOAD_FAST") == 2 else first.argval  # since Python 3.13
        is_enclosed = second.opname == "STORE_DEREF" and second.argval in enclosed_names
        is_key = second.opname == "LOAD_CONST" and third.opname in ("STORE_SUBSCR", "COPY")
        if is_enclosed or second.opname == "STORE_GLOBAL":
            yield second.argval
        elif is_key or second.opname == "STORE_ATTR":
            yield f"{owner}.{second.argval}"
        elif second.opname == "COPY" and third.opname == "LOAD_ATTR":
            yield f"{owner}.{third.argval}"


def _case_fields(path: tuple[str, ...], value: Any, names: _CodeNames) -> Iterator[tuple[str, Any]]:
    """Yield the plain values in a variable that name the case, with names such as "CONFIG.account_id"."""
    name = path[-1]
    is_state = ".".join(path[-2:]) in names.written or (len(path) > 1 and f"self.{name}" in names.written)
    is_private = name.startswith("__" if len(path) == 1 else "_")
    if is_state or is_private or len(path) > MAX_DEPTH:
        return
    if isinstance(value, ContextVar):
        value = value.get(None)
    if type(value) is list and names.read.isdisjoint(_CHANGES_LIST) and len(value) <= MAX_FIELDS:
        value = tuple(value)  # `RECIPIENTS`, and not a log that a replay does not fill
    if _is_plain(value):
        if _names_case(name) and not may_change(path, value):
            yield ".".join(path), value
        return
    members = _members(value)
    is_passed_on = len(path) == 1 and name in names.whole and isinstance(value, dict)
    if (_names_case(name) or is_passed_on) and len(members) <= MAX_FIELDS:  # the tool may send the whole of `CUSTOMER`
        keys = [key for key, member in list(members.items()) if key in names.read or _is_plain(member)]
    else:
        keys = [key for key in names.read if key in members]
    for key in keys:
        yield from _case_fields((*path, str(key)), members.get(key), names)


def _members(value: Any) -> Mapping[Any, Any]:
    if isinstance(value, threading.local | Namespace) or (isinstance(value, type) and is_own(value.__module__)):
        return vars(value)
    return members_of(value)


def _is_plain(value: Any) -> bool:
    """A flag names nobody."""
    if type(value) is tuple:
        return len(value) <= MAX_FIELDS and all(isinstance(part, SCALARS) for part in value)
    return isinstance(value, SCALARS) and not isinstance(value, bool)


def _names_case(name: str) -> bool:
    words = last_words(name).removesuffix("_key")  # `STRIPE_KEY` may be renewed, while `CUSTOMER_KEY` still counts
    return names_case(words) and not _SETTING_NAME.search(words)
