"""Writes dates, paths and other values of the standard library, and numpy scalars, as readable text, and reads them."""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Mapping
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.typed import Kind


def kind_of(class_or_name: type | str) -> Kind | None:
    """The kind for a class, or the one with that name."""
    if isinstance(class_or_name, str):
        return _BY_NAME.get(class_or_name)
    numpy = sys.modules.get("numpy")  # loaded if there is a numpy scalar
    return _NUMPY if numpy is not None and issubclass(class_or_name, numpy.generic) else _BY_CLASS.get(class_or_name)


def _write_moment(value: datetime) -> str:
    """ISO 8601, with the name of the time zone as in RFC 9557: 2026-05-01T12:00:00+02:00[Europe/Berlin]."""
    zone = value.tzinfo
    return value.isoformat() + (f"[{zone.key}]" if isinstance(zone, ZoneInfo) else "")


def _read_moment(text: str) -> datetime:
    moment, _, zone = text.partition("[")
    found = datetime.fromisoformat(moment)
    if not zone:
        return found
    there = found.replace(tzinfo=ZoneInfo(zone.rstrip("]")))
    return (
        there if there.utcoffset() == found.utcoffset() else there.replace(fold=1)
    )  # the hour that repeats when summer time ends


def _write_number(value: Any) -> Any:
    """A numpy scalar as [type, value]."""
    kind, dtype = value.dtype.kind, value.dtype
    if kind in "Mm":  # datetime64 and timedelta64, in any unit
        return [dtype.str, str(value) if kind == "M" else value.astype("int64").item()]
    item = value.item()
    if type(item).__module__ != "builtins" or kind == "V":
        raise SchemaError(f"a numpy {dtype} has no equivalent in Python; pass it as an input of the run")
    return [dtype.str if kind in "US" else dtype.name, item]


def _read_number(data: Any) -> Any:
    import numpy as np  # slow to load, and rarely needed

    return np.array(data[1], dtype=data[0])[()]


_FACTORIES = {made.__name__: made for made in (int, float, str, list, dict, set)}


def _write_defaults(value: defaultdict[Any, Any]) -> Any:
    return [getattr(value.default_factory, "__name__", None), dict(value)]


_KINDS = {
    date: Kind("date", date.isoformat, date.fromisoformat),
    datetime: Kind("datetime", _write_moment, _read_moment),
    time: Kind("time", time.isoformat, time.fromisoformat),
    timedelta: Kind("timedelta", lambda v: [v.days, v.seconds, v.microseconds], lambda d: timedelta(*d)),
    timezone: Kind("timezone", lambda v: v.utcoffset(None).total_seconds(), lambda d: timezone(timedelta(seconds=d))),
    ZoneInfo: Kind("zone", lambda v: v.key, ZoneInfo),
    Decimal: Kind("decimal", str, Decimal),
    type(Path()): Kind("path", str, Path),
    PurePosixPath: Kind("posix-path", str, PurePosixPath),
    PureWindowsPath: Kind("windows-path", str, PureWindowsPath),
    UUID: Kind("uuid", str, UUID),
    defaultdict: Kind("defaultdict", _write_defaults, lambda d: defaultdict(_FACTORIES.get(d[0]), d[1])),
}


def _checked(kind: Kind) -> Kind:
    """A kind that refuses values that cannot be restored exactly, such as times with a user's own tzinfo class."""

    def write(value: Any) -> Any:
        data = kind.write(value)
        if repr(kind.read(data)) != repr(value):
            raise SchemaError(f"{value!r} cannot be written as text; pass it as an input of the run")
        return data

    def read(data: Any) -> Any:
        try:
            return kind.read(data)
        except (TypeError, ValueError, LookupError, ArithmeticError) as error:
            raise SchemaError(f"{data!r} is not a valid {kind.name}: {error}") from error

    return Kind(kind.name, write, read)


_BY_CLASS: Mapping[type, Kind] = {cls: _checked(kind) for cls, kind in _KINDS.items()}
_NUMPY = _checked(Kind("numpy", _write_number, _read_number))
_BY_NAME: Mapping[str, Kind] = {kind.name: kind for kind in (*_BY_CLASS.values(), _NUMPY)}
