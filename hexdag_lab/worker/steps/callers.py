"""Tells calls of `ctx.receive` apart by the values that their `where=` encloses, such as the sender whom it waits for.

Calls side by side come in any order after a restart, and each must get its own message again. A *caller* has a head,
which identifies the code and its plain variables, and then a digest for each field that lies deeper, joined by "/".
The head has to be equal. The fields need only be the most alike, because some change by themselves, as a log does.
"""

from __future__ import annotations

import re
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import is_dataclass
from datetime import date
from enum import Enum
from functools import partial
from itertools import islice
from numbers import Number
from pathlib import PurePath
from types import FunctionType, MemberDescriptorType, MethodType, SimpleNamespace
from typing import Any
from uuid import UUID

from hexdag_lab.core.dag.code.own_code import is_own

from .arguments import describe, digest_of
from .tool_code import closure_of, enclosed_values

MAX_VALUES = 2000  #: that are looked at, the nearest first
MAX_FIELDS = 24  #: with a digest of their own; the others share one
FIELD_DIGITS = 8
ITEM = "[]"  #: in a path, stands for any position, so that a growing list stays one field

_PLAIN = (str, bytes, Number, date, Enum, PurePath, UUID, type(None))

AttributePath = tuple[str, ...]


def caller_of(where: Callable[..., Any], code: str) -> str:
    """Identify a `where=`, whose code has the digest `code`."""
    head = digest_of(code, enclosed_values(where))
    digests = [digest_of(path, sorted(values)) for path, values in _fields_of(where).items()]
    if len(digests) > MAX_FIELDS:
        digests[MAX_FIELDS:] = [digest_of(digests[MAX_FIELDS:])]
    return "/".join([head, *(digest[:FIELD_DIGITS] for digest in digests)])


def numbers_of(caller: str, earlier_callers: Mapping[int, str]) -> list[int]:
    """Return the numbers of the earlier calls that this caller may have made, the most likely first."""
    head, *fields = caller.split("/")
    distances = {}
    for number, earlier_caller in earlier_callers.items():
        earlier_head, *earlier_fields = earlier_caller.split("/")
        if earlier_head != head:
            continue
        if earlier_fields in (fields, []):  # release 0.10 has stored none
            distances[number] = 0
        else:
            distances[number] = 1 + len(set(fields).difference(earlier_fields))
    return sorted(distances, key=lambda number: (distances[number], number))


def _fields_of(where: Callable[..., Any]) -> dict[AttributePath, list[str]]:
    """Return the plain values that can be reached from a function, by their paths."""
    fields = defaultdict[AttributePath, list[str]](list)
    visited_ids = set[int]()
    pending = deque[tuple[AttributePath, Any]]([((), where)])
    room = MAX_VALUES
    while pending:
        path, value = pending.popleft()
        if isinstance(value, _PLAIN):
            fields[path].append(repr(describe(value, is_strict=False)))
        elif id(value) not in visited_ids:
            visited_ids.add(id(value))
            # A large table must leave room for the values beside it.
            parts = list(islice(_parts_of(value), room // 2))
            room -= len(parts)
            pending.extend(((*path, name), part) for name, part in parts)
    return fields


def _parts_of(value: Any) -> Iterator[tuple[str, Any]]:
    """Yield what a value holds, with names. Collections are copied first, because other threads may change them."""
    if isinstance(value, dict):
        for key, part in list(dict.items(value)):
            yield (repr(key) if isinstance(key, _PLAIN) else ITEM), part
    elif isinstance(value, tuple):
        yield from ((str(place), part) for place, part in enumerate(value))
    elif isinstance(value, list | set | frozenset | deque):
        yield from ((ITEM, part) for part in list(value))
    elif isinstance(value, FunctionType):
        yield from _parts_of((*closure_of(value), value.__defaults__, value.__kwdefaults__))
    elif isinstance(value, MethodType):
        yield "self", value.__self__
    elif isinstance(value, partial):
        yield from _parts_of((value.func, value.args, value.keywords))
    elif isinstance(value, re.Pattern):
        yield "pattern", value.pattern
    elif isinstance(value, SimpleNamespace) or is_own(type(value).__module__) or is_dataclass(type(value)):
        yield from _attributes_of(value)


def _attributes_of(value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the stored attributes of an object. No property is called."""
    with suppress(AttributeError):  # it has only slots
        yield from list(object.__getattribute__(value, "__dict__").items())
    for kind in type(value).__mro__:
        for name, member in list(vars(kind).items()):
            if isinstance(member, MemberDescriptorType):
                with suppress(AttributeError):  # the slot is empty
                    yield name, member.__get__(value)
