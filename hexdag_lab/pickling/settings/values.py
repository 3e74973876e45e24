"""Reads and writes the value at a `Place`, and tells plain values and secrets from others."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from itertools import islice
from pathlib import PosixPath, WindowsPath
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.secrets import has_key_or_login, is_named_secret
from hexdag_lab.core.runs.settings import PathStep, SettingPlace

MISSING: Any = object()
MAX_PARTS = 2000  #: of a plain value; a larger one is data
CONTAINERS = (dict, list, set)
SCALARS = frozenset(
    {type(None), bool, int, float, str, bytes, Decimal, date, datetime, time, timedelta, PosixPath, WindowsPath}
)


def attributes_of(value: Any) -> dict[str, Any]:
    """Return the `__dict__` of a value, without running the code of a lazy proxy."""
    try:
        attributes: dict[str, Any] = object.__getattribute__(value, "__dict__")
    except AttributeError:
        return {}
    return attributes


def backing_field(owner: Any, step: PathStep) -> str:
    """Return `_llm` for the property `llm`, if the owner has both. The getter might make a default."""
    is_property = isinstance(step, str) and isinstance(getattr(type(owner), step, None), property)
    return f"_{step}" if is_property and f"_{step}" in attributes_of(owner) else ""


def read(owner: Any, path: Iterable[PathStep]) -> Any:
    """Return the value at the end of a path, or `MISSING`."""
    for step in path:
        if owner is MISSING:
            break
        try:
            owner = _read_step(owner, step)
        except Exception:  # a property may raise anything
            return MISSING
    return owner


def value_at(place: SettingPlace) -> Any:
    """Return the value at a place in this process, or `MISSING`. It imports nothing."""
    return read(sys.modules.get(place.module, MISSING), place.path)


def _read_step(owner: Any, step: PathStep) -> Any:
    if not isinstance(step, str):
        return owner.get(step[0], MISSING) if isinstance(owner, dict) else owner[step[0]]
    if (field := backing_field(owner, step)) and attributes_of(owner)[field] is None:
        return MISSING
    if issubclass(type(owner), type | ModuleType) and step in vars(owner):
        return vars(owner)[step]  # a static method stays one
    return getattr(owner, step)


def write(owner: Any, step: PathStep, value: Any, *, in_place: bool = False) -> None:
    """Assign a value, or delete it if it is `MISSING`. `in_place` refills a container, which may have other names."""
    old = read(owner, [step]) if in_place else None
    if isinstance(old, list) and isinstance(value, list):
        old[:] = value
    elif isinstance(old, dict | set) and isinstance(old, type(value)):
        old.clear()
        old.update(value)
    elif isinstance(step, str) and value is MISSING:
        delattr(owner, step)
    elif isinstance(step, str):
        setattr(owner, step, value)
    elif value is MISSING:
        del owner[step[0]]
    else:
        owner[step[0]] = value


def _parts(name: str, value: Any) -> list[tuple[str, Any]]:
    """Return a value and what its containers hold, each with its nearest name. It stops beyond `MAX_PARTS`."""
    parts = [(name, value)]
    for label, part in parts:  # grows during the loop
        if len(parts) > MAX_PARTS:
            break
        if type(part) is dict:
            for key, item in list(islice(part.items(), MAX_PARTS)):
                parts += [("", key), (key if type(key) is str else label, item)]
        elif type(part) in (list, tuple, set, frozenset):
            parts += [(label, item) for item in islice(part, MAX_PARTS)]
    return parts


def is_plain(value: Any) -> bool:
    """Return whether a value is small, and made only of Python's own types for data."""
    parts = _parts("", value)
    return len(parts) <= MAX_PARTS and {type(part) for _, part in parts} <= {*SCALARS, *CONTAINERS, tuple, frozenset}


def secrets_in(name: str, value: Any) -> Iterator[str]:
    """Yield the keys and passwords in a value and its containers."""
    for label, part in _parts(name, value):
        text = part.decode(errors="replace") if type(part) is bytes else part
        if type(text) is str and (is_named_secret(label, text) or has_key_or_login(text)):
            yield text
