"""The result of a poll in the journal, which says only which cases the source has listed.

It has the count of the cases, and then a gap and a length for each range of their numbers: 7, 8, 9, 20 is
[4, 7, 3, 10, 1]. So an unchanged source takes a few bytes for each poll, however large its tickets are.

Its `parts` name a blob with a copy of what the source has returned, which lasts until the next poll replaces it.
Without that copy, as in a store of 0.9, readers rebuild the result from the listed cases.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence
from hashlib import sha256

from hexdag_lab.core.runs.value import ValueRef

from .state import QueueState

LISTING = "cases"  #: `ValueRef.codec` of such a result
INT_LISTING = "cases:int"  #: the same, if the source's keys were all ints, which a reader expects back
MAX_LISTING = 1000  #: bytes; beyond that, the order is given up, and then all but the count


def listing_of(numbers: Sequence[int], *, codec: str = LISTING, copy: str = "") -> ValueRef:
    """Return the result of a poll that has listed the cases with these numbers."""
    data = _pack_ranges(numbers)
    if len(data) > MAX_LISTING:
        data = _pack_ranges(sorted(numbers))
    if len(data) > MAX_LISTING:
        data = _pack([len(numbers)])
    return ValueRef(codec, len(data), sha256(data).hexdigest(), data, parts=(copy,) if copy else ())


def _pack_ranges(numbers: Sequence[int]) -> bytes:
    ranges: list[int] = []
    expected = 0
    for number in numbers:
        if ranges and number == expected:
            ranges[-1] += 1
        else:
            ranges += [number - expected, 1]
        expected = number + 1
    return _pack([len(numbers), *ranges])


def is_listing(result: ValueRef | None) -> bool:
    return result is not None and result.codec in (LISTING, INT_LISTING)


def copy_of(result: ValueRef | None) -> str:
    """Return the name of the blob with a poll's own result; empty if it has none, or for any other result."""
    if result is None or not is_listing(result) or not result.parts:
        return ""
    return result.parts[0]


def has_only_count(result: ValueRef | None) -> bool:
    """Whether a result is that of a poll whose cases were too scattered to be listed."""
    if result is None or not is_listing(result):
        return False
    count, *ranges = _unpack(result)
    return count > 0 and not ranges


def listed_count(listing: ValueRef) -> int:
    return _unpack(listing)[0]


def listed_keys(queue: QueueState, listing: ValueRef) -> list[str] | None:
    """Return the keys of a poll in their order; None if they were too many to keep."""
    count, *ranges = _unpack(listing)
    numbers: list[int] = []
    end = 0
    for gap, length in zip(ranges[::2], ranges[1::2], strict=True):
        start = end + gap
        end = start + length
        numbers += range(start, end)
    return [queue.key_at(number) for number in numbers] if len(numbers) == count else None


def _pack(numbers: list[int]) -> bytes:
    return zlib.compress(json.dumps(numbers, separators=(",", ":")).encode())


def _unpack(listing: ValueRef) -> list[int]:
    numbers: list[int] = json.loads(zlib.decompress(listing.inline or b""))
    return numbers
