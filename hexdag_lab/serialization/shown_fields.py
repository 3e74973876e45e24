"""The fields of a pickled value as JSON, so that screens, searches and models read it without running its code.

Whoever stores the value makes them, since only that process is sure to have its classes. They enter no digest.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from itertools import islice
from numbers import Number
from pathlib import PurePath
from typing import Any, NamedTuple
from uuid import UUID

from hexdag_lab.core.base.data_secrets import masked_data
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.support.environment_secrets import environment_secrets

from .masks import masked_start
from .value_text import MAX_PART, value_text

MAX_STORED = 8_000  #: compressed bytes; they are part of the journal, which the leader keeps in memory
MAX_WHOLE = 200_000  #: bytes of a pickle whose fields may fit without a cut
MAX_READ = 4_000_000  #: bytes, so that a damaged row cannot fill the memory of its reader
MAX_LEVELS = 12  #: a value may contain itself
#: The characters of a text and the parts of a value that are kept, until the fields fit.
_LIMITS = ((MAX_WHOLE, 5_000), (8_000, 500), (1_000, 200), (100, 50))
_DECIMAL = "!decimal"  # a table sorts it as a number, and shows all its digits
_LISTS = (list, tuple, set, frozenset)
WRITTEN_AS_TEXT = date | time | timedelta | UUID | PurePath | Number


class ShownFields(NamedTuple):
    """A value as dicts, lists and scalars, without secrets. `is_whole` says that nothing of it was cut."""

    data: Any
    is_whole: bool


def fields_of(value: Any) -> Mapping[Any, Any] | None:
    """Return the fields of a dict, a dataclass, a named tuple or a pydantic model; None for any other value."""
    if isinstance(value, Mapping):
        return value
    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name, None) for field in fields(value)}
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return dict(zip(value._fields, value, strict=True))
    if hasattr(type(value), "model_fields") and hasattr(value, "model_extra"):
        return {**vars(value), **(value.model_extra or {})}
    return None


def with_fields(ref: ValueRef, value: Any) -> ValueRef:
    """Add the fields of `value` to its reference, if it is a pickle and has any. It never raises."""
    if ref.codec != "pickle":
        return ref
    with suppress(Exception):  # reading a value runs the code of any class
        if fields_of(value) is None and not isinstance(value, (*_LISTS, WRITTEN_AS_TEXT, Enum, str)):
            return ref
        for max_text, max_parts in _LIMITS[1:] if ref.size > MAX_WHOLE else _LIMITS:
            packed = _FieldWriter(max_text, max_parts).pack(value)
            if len(packed) <= MAX_STORED:
                return ref._replace(fields=packed)
    return ref


def read_fields(ref: ValueRef) -> ShownFields | None:
    """Return what `with_fields` has added; None if there is nothing, or if it is damaged."""
    if not ref.fields:
        return None
    try:
        text = zlib.decompressobj().decompress(ref.fields, MAX_READ)
        return ShownFields(*json.loads(text, object_hook=_with_decimal))
    except zlib.error, ValueError, TypeError, RecursionError:
        return None


def _with_decimal(record: dict[str, Any]) -> Any:
    if len(record) == 1 and isinstance(record.get(_DECIMAL), str):
        with suppress(ArithmeticError):
            return Decimal(record[_DECIMAL])
    return record


class _FieldWriter:
    """Turns one value into data, within limits, and notes whether it had to cut."""

    def __init__(self, max_text: int, max_parts: int) -> None:
        self._max_text = max_text
        self._parts_left = max_parts
        self._is_whole = True

    def pack(self, value: Any) -> bytes:
        data = masked_data("", self._data(value, 0), environment_secrets())
        text = json.dumps([data, self._is_whole], ensure_ascii=False, default=lambda number: {_DECIMAL: str(number)})
        return zlib.compress(text.encode(), 3)

    def _data(self, value: Any, level: int) -> Any:
        if isinstance(value, Enum):
            return self._data(value.value, level + 1)
        if isinstance(value, str):
            return self._text(str(value))  # a subclass may mask itself
        if value is None or isinstance(value, int | float | Decimal):
            return value
        if type(value).__module__ == "numpy" and value.shape == () and value.dtype.kind in "biuf":
            return value.item()
        if level >= MAX_LEVELS:
            self._is_whole = False
            return "…"
        if (record := fields_of(value)) is not None:
            return self._record(record, _hidden_names(value), level)
        if isinstance(value, _LISTS):
            parts = [self._data(part, level + 1) for part in islice(value, self._take(len(value)))]
            return parts if len(parts) == len(value) else [*parts, "…"]
        # pydantic's own types are addresses, and secrets whose text is a mask.
        if isinstance(value, WRITTEN_AS_TEXT) or type(value).__module__.startswith(("pydantic.", "pydantic_core.")):
            return self._text(str(value))
        self._is_whole = False
        if hasattr(value, "shape"):  # the text of a table takes milliseconds
            return f"<{type(value).__name__} of shape {value.shape}>"
        return value_text(value[:MAX_PART] if isinstance(value, bytes) else value, MAX_PART)

    def _record(self, record: Mapping[Any, Any], hidden: set[str], level: int) -> dict[str, Any]:
        count = self._take(len(record))
        taken = islice(record.items(), count)
        data = {self._text(str(name)): self._data(part, level + 1) for name, part in taken if name not in hidden}
        return data if count == len(record) else data | {"…": "…"}

    def _take(self, wanted: int) -> int:
        """Return how many parts of a list or a record still fit."""
        count = min(wanted, self._parts_left)
        self._parts_left -= count
        self._is_whole &= count == wanted
        return count

    def _text(self, text: str) -> str:
        if len(text) <= self._max_text:
            return encodable(text)
        self._is_whole = False
        return encodable(masked_start(text, self._max_text)[: self._max_text]) + "…"


def _hidden_names(record: Any) -> set[str]:
    """Return the fields with `repr=False`, which is how users keep a secret out of logs."""
    if is_dataclass(record):
        return {field.name for field in fields(record) if not field.repr}
    declared = getattr(type(record), "model_fields", {})
    return {name for name, field in declared.items() if not field.repr}
