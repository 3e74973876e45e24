"""Stores the values of new cases, and splits them into batches that fit into a row of the journal."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import date
from hashlib import sha256
from math import isnan
from numbers import Number
from typing import Any
from uuid import UUID

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.runs.cases import NewCase
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.value import ValueRef

from . import stored, values
from .case_keys import group_of, keyed_cases
from .content_ids import ID_LENGTH, UNSTABLE, ContentIds
from .shown_fields import with_fields

MAX_CASE = 10_000_000  #: bytes of one case's value
MAX_INLINE = 8_000  #: bytes of a value in the journal; a larger one is a blob
MAX_ROW = 60_000  #: bytes that every store takes
CASE_OVERHEAD = 460  #: bytes of a case in a row, without its key and its value
GROUP_OVERHEAD = 100  #: further bytes of a case with a group or a failure, without their texts
_DECIMAL = re.compile(r"-?\d+\.\d+")


def new_cases(cases: Mapping[str, Any], keep: Callable[[Any], ValueRef], group: str = "") -> list[NewCase]:
    """Raises `SchemaError`, with the key, for a value that cannot be stored or is too large.

    `group` is the field that names a case's group. A case without it gets a `failure`."""
    ids = ContentIds()
    offers = []
    for key, value in cases.items():
        try:
            kept = keep(value)
        except SchemaError as error:
            raise SchemaError(f"case {key!r}: {error}") from error
        if kept.size > MAX_CASE:
            problem = f"case {key!r} has {size(kept.size)}, and the limit is {size(MAX_CASE)}"
            raise SchemaError(f"{problem}; give the case a path or an id, and load the data in its first stage")
        fields = field_texts(value, ids)
        text_digest = sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()[:ID_LENGTH] if fields else ""
        offer = NewCase(key, with_fields(kept, value), _stable_id(value, ids), text_digest)
        offers.append(_with_group(offer, value, group) if group else offer)
    return offers


def _with_group(offer: NewCase, value: Any, field: str) -> NewCase:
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
        if batch and used + needed > max_bytes:
            yield tuple(batch)
            batch = []
            used = 0
        batch.append(case)
        used += needed
    if batch:
        yield tuple(batch)


def polled_cases(result: Any, put: stored.WriteBlob | None, group: str = "") -> tuple[tuple[NewCase, ...], ...]:
    """Return the cases in the result of a source node, in batches. Raises `SchemaError`."""
    if not isinstance(result, Mapping):
        problem = f"the source of a queue must return a dict by key, not {type(result).__name__}"
        raise SchemaError(f'{problem}; return {{ticket["id"]: ticket for ticket in tickets}}, or {{}} for no case')

    def keep(value: Any) -> ValueRef:
        if put is None:
            return values.encode(value)
        kept = stored.keep(value, put)
        return kept if len(kept.inline or b"") <= MAX_INLINE else stored.as_blob(kept, put)

    return tuple(batches(new_cases(keyed_cases(result), keep, group), MAX_ROW))
