"""Finds the blobs that a run needs but that do not exist.

`blob_collection` errs on the safe side and counts every hash as a name. This module counts only real references: stored
code, and values that are marked as blobs.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from hexdag_lab.core.base.codec import decode
from hexdag_lab.core.base.errors import SchemaError, StoreUnavailable
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.machine.events import EvaluationsDropped, NodeSucceeded, PollStarted, ResultsPruned
from hexdag_lab.core.machine.queues.listing import LISTING, copy_of
from hexdag_lab.ports import Blobs, Row

FIX = "restore the files from a copy; or run.reload(function) restores code, and run.rerun(node) a result"
SHOWN = 5  #: blobs that a message names
_CODE = re.compile(r"([0-9a-f]{64})\.[0-9a-f]{64}")
_MAY_REFER = re.compile(rb'"blob"|[0-9a-f]\.[0-9a-f]{64}"')
_VALUE = "a value"
_LISTING = f'"{LISTING}'.encode()
_CODE_FIELDS = ("blob", "code", "runs")  # of a node, a custom policy and a seat


class Reference(NamedTuple):
    """A blob, what it contains, and the first row of the journal that refers to it."""

    sha256: str
    what: str
    seq: int

    def __str__(self) -> str:
        return f"{self.what} (blob {self.sha256})"


def missing_blobs(rows: Iterable[Row], blobs: Blobs, *, verify: bool = False) -> list[Reference]:
    """Return the blobs that these rows of a journal refer to, and that do not exist.

    With `verify`, each blob is read, and a damaged one counts as missing."""
    found: dict[str, Reference] = {}
    rows = list(rows)
    old_polls = rows_of_old_polls([row.data for row in rows])
    for row in (row for position, row in enumerate(rows) if position not in old_polls):
        for sha256 in dropped_by(row.data):
            found.pop(sha256, None)
        if _MAY_REFER.search(row.data):
            try:
                for sha256, what in _references(json.loads(row.data), ""):
                    found.setdefault(sha256, Reference(sha256, what, row.seq))
            except ValueError, TypeError, RecursionError:
                continue  # the audit reports damaged rows
    exists = partial(_is_whole, blobs) if verify else blobs.has
    return [reference for reference in found.values() if not exists(reference.sha256)]


def dropped_by(row: bytes) -> tuple[str, ...]:
    """Return the blobs that a run or a study gives up with this row. Only a later row can need them again."""
    if b"EvaluationsDropped" not in row and b"ResultsPruned" not in row:
        return ()
    try:
        event = loads(row)
    except SchemaError:
        return ()
    return event.blobs if isinstance(event, EvaluationsDropped | ResultsPruned) else ()


def rows_of_old_polls(rows: Sequence[bytes]) -> set[int]:
    """Return the positions of the results of a source that a later poll has replaced. Up to 0.8, they were blobs.

    The last result of each version is not among them, because a revert brings it back."""
    old = set[int]()
    if not any(b"PollStarted" in row for row in rows):
        return old
    latest: dict[tuple[str, int], int] = {}
    for position, row in enumerate(rows):
        if (b"PollStarted" in row and latest) or (b"NodeSucceeded" in row and b'"blob"' in row):
            with suppress(SchemaError):
                match loads(row):
                    case NodeSucceeded(node=node, version=version):
                        latest[node, version] = position
                    case PollStarted(node=node, version=version) if (node, version) in latest:
                        old.add(latest.pop((node, version)))
    return old


def poll_copy_in(row: bytes) -> str:
    """Return the blob with the result of the poll that ends in this row; empty for other rows.

    It never counts as missing: a backup may lack it, and the next poll makes up for that."""
    if b"NodeSucceeded" not in row or _LISTING not in row:
        return ""
    try:
        event = loads(row)
    except SchemaError:
        return ""
    return copy_of(event.result) if isinstance(event, NodeSucceeded) else ""


def values_in(row: bytes) -> list[str]:
    """Return the blobs of the values that a row refers to, without those of code."""
    try:
        found = _references(json.loads(row), "") if b'"blob"' in row else ()
        names = [sha256 for sha256, what in found if what.startswith(_VALUE)]
    except ValueError, TypeError, RecursionError:
        return []
    if copy := poll_copy_in(row):
        names.append(copy)
    return names


def _is_whole(blobs: Blobs, sha256: str) -> bool:
    try:
        return blobs.has(sha256) and hashlib.sha256(blobs.get(sha256)).hexdigest() == sha256
    except StoreUnavailable:
        return False


def listed(missing: Sequence[Reference]) -> str:
    """Return the first few missing blobs as text."""
    return first_few(missing, SHOWN)


def _references(data: Any, owner: str) -> Iterator[tuple[str, str]]:
    """The name and a description of each blob in an encoded event. `owner` is the nearest node, input or agent."""
    match data:
        case {"!": "Kept", "v": [_, _, str(), _, _, "blob", *_]}:
            for sha256 in decode(data).blobs:
                yield sha256, f"{_VALUE} of {owner!r}" if owner else _VALUE
        case list():
            for item in data:
                yield from _references(item, owner)
        case {"!": _} | {"name": str(), "code": dict()}:  # a record or a node
            owner = next((data[key] for key in ("node", "name", "id") if isinstance(data.get(key), str)), owner)
            for key, item in data.items():
                if key in _CODE_FIELDS and isinstance(item, str) and (code := _CODE.fullmatch(item)):
                    yield code[1], f"the code of {owner!r}"
                elif key != "params":  # users' data
                    yield from _references(item, owner)
        case dict():  # by node or input
            for key, item in data.items():
                yield from _references(item, key)
