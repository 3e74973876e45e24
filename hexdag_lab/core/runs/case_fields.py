"""Tells in which fields two values of a case differ, without loading either."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from hashlib import sha256
from typing import Any

from .cases import CaseRecord, FieldDigests, NewCase
from .value import ValueRef

WHOLE_VALUE = ""  #: stands for a field, if a value has none that could be compared
MAX_FIELDS = 200  #: of a record that is compared field by field; its digests have to fit into a row of the journal
DIGEST_LENGTH = 12


def field_digests(record: Mapping[Any, Any], identify: Callable[[Any], str] = repr) -> FieldDigests:
    """Return the name and a digest of each field. `identify` gives a text for a field that is no JSON."""
    if len(record) > MAX_FIELDS:
        return ()
    return tuple((str(name), _digest(field, identify)) for name, field in record.items())


def _digest(field: Any, identify: Callable[[Any], str]) -> str:
    try:
        text = json.dumps(field, sort_keys=True)
    except TypeError, ValueError, RecursionError:
        text = identify(field)
    return sha256(text.encode(errors="replace")).hexdigest()[:DIGEST_LENGTH]


def is_inline_json(value: ValueRef) -> bool:
    """Whether the core can read a value itself, so that the journal needs no digests of its fields."""
    return value.codec == "json" and value.inline is not None


def digests_of(case: CaseRecord | NewCase) -> FieldDigests:
    """Return the digests of a case's fields; none if its value is no record, or they were not stored."""
    if case.value is None or not is_inline_json(case.value):
        return case.field_digests
    try:
        record = json.loads(case.value.inline or b"")
    except ValueError, RecursionError:  # it comes from another process
        return ()
    return field_digests(record) if isinstance(record, dict) else ()


def edited_fields(old: CaseRecord | NewCase, new: NewCase, ignore: tuple[str, ...]) -> tuple[str, ...]:
    """Return the fields in which two unequal values differ; none if all of those are in `ignore`."""
    before = dict(digests_of(old))
    after = dict(digests_of(new))
    differing = [name for name in after | before if before.get(name) != after.get(name)]
    if not (before and after and differing):
        return (WHOLE_VALUE,)
    return tuple(name for name in differing if name not in ignore)
