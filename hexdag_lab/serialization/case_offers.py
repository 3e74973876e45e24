"""Stores the values of new cases, and splits them into batches that fit into a row of the journal."""

from __future__ import annotations

import json
import re
from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import date
from functools import partial
from hashlib import sha256
from math import isnan
from numbers import Number
from typing import Any
from uuid import UUID

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.runs.case_fields import field_digests, is_inline_json
from hexdag_lab.core.runs.cases import NO_VALUE, NOT_READ, NewCase
from hexdag_lab.core.runs.failure import Failure

from . import stored, values
from .case_keys import case_key, group_of, keyed_cases
from .content_ids import ID_LENGTH, UNSTABLE, ContentIds
from .original import Original, UncopiedValue, original
from .shown_fields import fields_of, with_fields

MAX_CASE = 10_000_000  #: bytes of one case's value
MAX_INLINE = 8_000  #: bytes of a value in the journal; a larger one is a blob
MAX_ROW = 60_000  #: bytes that every store takes
CASE_OVERHEAD = 460  #: bytes of a case in a row, without its key and its value
GROUP_OVERHEAD = 100  #: further bytes of a case with a group or a failure, without their texts
_DECIMAL = re.compile(r"-?\d+\.\d+")


def new_cases(cases: Mapping[str, Any], put: stored.WriteBlob, group: str = "") -> list[NewCase]:
    """Raises `SchemaError`, with the key, for a value that cannot be stored or is too large. No blob is written then.

    `group` is the field that names a case's group. A case without it gets a `failure`."""
    encoded = {key: _encode(key, value) for key, value in cases.items()}
    ids = ContentIds()
    return [_with_group(_offer(key, value, encoded.pop(key), put, ids), value, group) for key, value in cases.items()]


def _encode(key: str, value: Any) -> Original:
    """Return the bytes of a case's value. Raises `SchemaError` if it cannot be stored or is too large."""
    try:
        made = original(value)
        if isinstance(made, UncopiedValue):
            made = Original(*values.serialize(value))  # raises the reason
    except SchemaError as error:
        raise SchemaError(f"case {key!r}: {error}") from error
    if made.size > MAX_CASE:
        problem = f"case {key!r} has {size(made.size)}, and the limit is {size(MAX_CASE)}"
        raise SchemaError(f"{problem}; give the case a path or an id, and load the data in its first stage")
    return made


def _offer(key: str, value: Any, made: Original, put: stored.WriteBlob | None, ids: ContentIds) -> NewCase:
    kept = made.kept() if put is None or made.size <= MAX_INLINE else stored.write(made, put)
    fields = field_texts(value, ids)
    text_digest = sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()[:ID_LENGTH] if fields else ""
    record = None if is_inline_json(kept) else fields_of(value)
    digests = field_digests(record or {}, partial(_stable_id, ids=ids))
    return NewCase(key, with_fields(kept, value), _stable_id(value, ids), text_digest, field_digests=digests)


def _with_group(offer: NewCase, value: Any, field: str) -> NewCase:
    if not field:
        return offer
    try:
        return replace(offer, group=group_of(value, field))
    except SchemaError as error:
        return replace(offer, failure=Failure(SchemaError.__name__, f"case {offer.key!r}: {error}"))


def field_texts(record: Any, ids: ContentIds) -> dict[str, str]:
    """Return the fields of a record for a comparison, in which 5, 5.0 and "5.00" are equal. Other values have none."""
    if not isinstance(record, Mapping):
        return {}
    return {str(name): _field_text(value, ids) for name, value in record.items()}


def _field_text(value: Any, ids: ContentIds) -> str:
    if value is None or (isinstance(value, float) and isnan(value)):
        return ""
    if not isinstance(value, str | Number | date | UUID):
        return _stable_id(value, ids)
    text = str(value)
    if _DECIMAL.fullmatch(text):
        return text.rstrip("0").removesuffix(".")
    return text.lower() if text in ("True", "TRUE", "False", "FALSE") else text


def _stable_id(value: Any, ids: ContentIds) -> str:
    digest = ids.of(value)
    return "" if digest.startswith(UNSTABLE) else digest


def batches(cases: Iterable[NewCase], max_bytes: int) -> Iterator[tuple[NewCase, ...]]:
    batch: list[NewCase] = []
    used = 0
    for case in cases:
        # A command from another process is JSON within JSON, which escapes each backslash twice more.
        in_row = len(case.value.inline or b"") + len(case.value.fields)
        needed = CASE_OVERHEAD + 4 * len(json.dumps(case.key)) + 2 * in_row
        if case.group or case.failure is not None:
            needed += GROUP_OVERHEAD + 4 * len(json.dumps([case.group, str(case.failure)]))
        if case.field_digests:
            needed += 4 * len(json.dumps(case.field_digests))
        if batch and used + needed > max_bytes:
            yield tuple(batch)
            batch = []
            used = 0
        batch.append(case)
        used += needed
    if batch:
        yield tuple(batch)


def polled_cases(
    result: Any, put: stored.WriteBlob | None, group: str = "", *, flagged: Container[str] = ()
) -> tuple[tuple[NewCase, ...], ...]:
    """Return the cases in the result of a source node, in batches. A bad case has a `failure`, and no group.

    The values of `flagged` keys are left out. A large one that differs in each poll would be a new blob each time.
    Raises `SchemaError` if the result is no dict, or if none of its keys can be used."""
    if not isinstance(result, Mapping):
        problem = f"the source of a queue must return a dict by key, not {type(result).__name__}"
        raise SchemaError(f'{problem}; return {{ticket["id"]: ticket for ticket in tickets}}, or {{}} for no case')
    ids = ContentIds()
    offers: dict[str, NewCase] = {}
    bad_keys = []
    for given, value in result.items():
        try:
            key = case_key(given)
            if key in offers:
                raise SchemaError(f"another case has the same key, {key!r}; add a second field to the key")
        except SchemaError as error:
            # The same stand-in at each poll, so that the case fails only once.
            stand_in = f"bad-key-{sha256(_stable_id(given, ids).encode()).hexdigest()[:8]}"
            bad_keys.append(_refused(stand_in, f"the source has returned a case under {brief(given)}: {error}"))
            continue
        if key in flagged:
            offers[key] = NewCase(key, values.encode(None), NOT_READ)
            continue
        try:
            made = _encode(key, value)
        except SchemaError as error:
            offers[key] = _refused(key, str(error))
        else:
            offers[key] = _with_group(_offer(key, value, made, put, ids), value, group)
    if bad_keys and not offers:  # the fault is the source's, and no case is kept out
        keyed_cases(result)
    return tuple(batches([*offers.values(), *bad_keys], MAX_ROW))


def _refused(key: str, why: str) -> NewCase:
    return NewCase(key, values.encode(None), NO_VALUE, failure=Failure(SchemaError.__name__, why))
