"""Holds the result of a queue's last poll in memory during an export, because the next poll deletes its blob."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.ports import Blobs

from .missing_blobs import poll_copy_in


def with_poll_copy(blobs: Blobs, rows: Sequence[bytes]) -> Blobs:
    """Return blobs in which the copy that a journal names last stays as it is now: present or absent."""
    name = next(filter(None, map(poll_copy_in, reversed(rows))), "")
    if not name:
        return blobs
    data = None
    with suppress(StoreUnavailable):
        data = blobs.get(name)
    return _HeldCopy(blobs, name, data)


@dataclass(repr=False)
class _HeldCopy:
    blobs: Blobs
    name: str
    data: bytes | None

    def put(self, data: bytes) -> str:
        return self.blobs.put(data)

    def get(self, sha256: str) -> bytes:
        if sha256 == self.name and self.data is not None:
            return self.data
        return self.blobs.get(sha256)

    def has(self, sha256: str) -> bool:
        if sha256 == self.name:
            return self.data is not None
        return self.blobs.has(sha256)

    def __repr__(self) -> str:
        return repr(self.blobs)
