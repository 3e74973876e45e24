"""The keys of a queue's cases. They are texts, so a case has the same key in Python, in a table and in a file."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date
from decimal import Decimal
from enum import Enum
from numbers import Integral, Real
from pathlib import PurePath
from typing import Any
from uuid import UUID

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.wording import first_few

from .item_source import source_of

MAX_KEY = 300  #: characters
MAX_EXACT_FLOAT = 2**53  #: from here on, different ids can be the same float
MAX_NAMED = 8  #: fields in an error
_GIVE_RECORDS = "; give records, such as dicts"


def case_key(raw: Any) -> str:
    """Return the text of a key: "17" for 17 and 17.0, and "T1/2" for ("T1", 2). Raises `SchemaError`."""
    parts = [_text_of(part) for part in raw] if isinstance(raw, tuple) and raw else [_text_of(raw)]
    if len(parts) > 1:  # ("a/b", "c") is not ("a", "b/c")
        parts = [part.replace("\\", "\\\\").replace("/", "\\/") for part in parts]
    key = "/".join(parts)
    if len(key) > MAX_KEY:
        raise SchemaError(f"its key has {len(key):,} characters, and the limit is {MAX_KEY}; use an id as the key")
    return key


def _text_of(part: Any) -> str:
    if type(part) is str and part.isascii() and part.isalnum():  # most keys
        return part
    if isinstance(part, Enum):
        part = part.value
    is_number = isinstance(part, Real | Decimal) and not isinstance(part, bool)
    if _is_missing(part):
        raise SchemaError("its key is missing; give each case an id")
    if is_number:
        return _number_text(part)
    if not isinstance(part, str | UUID | date | PurePath):
        raise SchemaError(f"its key is {brief(part)}; use a text or a whole number")
    text = composed(str(part)).strip()
    if not text:
        raise SchemaError("its key is empty; give each case an id")
    if any(character < " " or "\ud800" <= character <= "\udfff" for character in text):
        raise SchemaError(f"its key {brief(text)} has a line break or another unprintable character; remove that")
    return text


def _is_missing(value: Any) -> bool:
    """Whether `value` is None, or one of a table's ways to say so: NaN, NA or NaT."""
    is_nan = isinstance(value, Real | Decimal) and value != value
    return value is None or is_nan or type(value).__name__ in ("NAType", "NaTType")


def group_of(record: Any, field: str) -> str:
    """Return the group of a case, as text; empty if it stands alone. Raises `SchemaError`."""
    try:
        group = _field(record, field)
    except SchemaError as error:
        fix = f"the queue has group={field!r}, so give each case that field, with None if it stands alone"
        raise SchemaError(f"{str(error).removesuffix(_GIVE_RECORDS)}; {fix}") from None
    if _is_missing(group) or (isinstance(group, str) and not group.strip()):
        return ""
    try:
        return case_key(group)
    except SchemaError as error:
        raise SchemaError(f"its field {field!r} names its group, and is read like a key, but {error}") from None


def _number_text(number: Any) -> str:
    if isinstance(number, Integral):
        return str(int(number))
    if abs(number) >= MAX_EXACT_FLOAT:
        raise SchemaError(f"its key {number} may have lost digits; read the ids as text, as with dtype=str")
    if number == int(number):  # one gap turns a column of whole numbers into floats
        return str(int(number))
    return str(number)


def keyed_cases(
    cases: Any,
    key: str | Sequence[str] | None = None,
    *,
    place: Callable[[int], str] = "the case at position {}".format,
) -> dict[str, Any]:
    """Return cases by their keys, in the given order. Raises `SchemaError` unless each has a key of its own.

    Args:
        cases: A dict, or with `key`, records or a table.
        key: The field, or the fields, of the key.
        place: Names the case at a position, for errors.
    """
    fields = key_fields(key)
    by_key: dict[str, Any] = {}
    for position, (given, value) in enumerate(_entries(cases, fields)):
        try:
            text = record_key(value, fields) if fields else case_key(given)
        except SchemaError as error:
            raise SchemaError(f"{place(position)}: {error}") from None
        if text in by_key:
            both = f"{place(list(by_key).index(text))} and {place(position)} have the same key, {text!r}"
            raise SchemaError(f"{both}; drop one of them, or add a second field to the key, such as the message's id")
        by_key[text] = value
    return by_key


def record_key(record: Any, fields: Sequence[str]) -> str:
    return case_key(tuple(_field(record, name) for name in fields))


def key_fields(key: object) -> tuple[str, ...]:
    if key is None:
        return ()
    if isinstance(key, str):
        return (key,)
    if isinstance(key, list | tuple) and key and all(isinstance(name, str) for name in key):
        return tuple(key)
    raise SchemaError(f'key must name fields, as in key="id" or key=("ticket", "message"), not {brief(key)}')


def _entries(cases: Any, fields: tuple[str, ...]) -> Iterable[tuple[Any, Any]]:
    """The given cases as pairs: (key, value) for a dict, and (position, record) for records or a table."""
    if isinstance(cases, Mapping):
        if fields and fields[0] in cases:
            raise SchemaError("with key=, the cases are a list of records; put a single one into a list")
        return cases.items()
    if hasattr(cases, "iloc") and cases.ndim == 2 and set(cases.index.names) & (set(fields) - set(cases.columns)):
        cases = cases.reset_index()
    if isinstance(cases, Iterator | type({}.values())):
        cases = list(cases)
    if isinstance(cases, str | bytes | set) or not hasattr(cases, "__len__"):
        raise SchemaError(f'the cases must be a dict, as {{"T1": ticket}}, records or a table, not {brief(cases)}')
    records = source_of(cases, "the table of cases").values
    if records and not fields:
        raise SchemaError('these cases have no keys; give a dict by id, or name the field in add(cases, key="id")')
    return enumerate(records)


def _field(record: Any, name: str) -> Any:
    if not hasattr(record, "keys"):
        if not hasattr(record, name) or isinstance(record, str):
            raise SchemaError(f"{brief(record)} has no field {name!r}{_GIVE_RECORDS}")
        return getattr(record, name)
    names = record.keys()  # a row of sqlite3 has them too
    if name not in names:
        raise SchemaError(f"it has no field {name!r}; its fields are {first_few(list(names), MAX_NAMED) or 'none'}")
    return record[name]
