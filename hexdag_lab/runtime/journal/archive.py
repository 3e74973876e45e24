"""The format of archived rows. The first rows of a long journal are moved to blobs, and an `Archive` in the store lists
them.

A segment has unchanged rows of the journal and the links of their hash chain. `journal.Journal` reads archived and
other rows alike. An archive can also have a snapshot of the state at one row, so that earlier rows need not be folded,
see `snapshots.py`. `compaction.py` creates both.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence
from itertools import chain
from typing import NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.ports import Row
from hexdag_lab.runtime.stores.common import length_line, unpacked

FORMAT = 1
_AT_ONCE = 64  #: rows that are compressed in one call
_MAGIC = b"hexdag-lab segment 1"


class Segment(NamedTuple):
    """A blob (SHA-256, hexadecimal) with the rows of a journal from `after` + 1 to `seq`, and with the links of its
    chain up to row `links` of that stream."""

    after: int
    seq: int
    links: int
    blob: str


class Saved(NamedTuple):
    """The snapshot of the state at `seq`: its blob, the digest of the code that can read it, and the lab's HMAC."""

    seq: int
    blob: str
    code: str
    mac: str


class Archive(NamedTuple):
    """The segments of a run in order, starting at row 1, and its latest snapshot."""

    segments: tuple[Segment, ...] = ()
    saved: Saved | None = None

    @property
    def seq(self) -> int:
        """The last archived row of the journal; 0 if there is none."""
        return self.segments[-1].seq if self.segments else 0

    @property
    def links(self) -> int:
        """The last archived row of the chain's stream."""
        return self.segments[-1].links if self.segments else 0

    def pack(self) -> bytes:
        """Encodes the archive as JSON, for its key in the store."""
        return json.dumps({"format": FORMAT, "segments": self.segments, "saved": self.saved}).encode()

    @classmethod
    def unpack(cls, data: bytes) -> Archive:
        """The inverse of `pack`. Raises `SchemaError` if the data is damaged, or from a newer hexdag_lab."""
        try:
            said = json.loads(data)
            if said["format"] > FORMAT:
                raise SchemaError(
                    f"the archive has format {said['format']}, and this hexdag_lab reads {FORMAT}; upgrade"
                )
            segments = tuple([Segment(*segment) for segment in said["segments"]])
            return cls(segments, None if said["saved"] is None else Saved(*said["saved"]))
        except (ValueError, TypeError, LookupError, RecursionError) as error:
            raise SchemaError(f"the archive is damaged: {error}") from error


def packed_segment(rows: Sequence[bytes], links: Sequence[bytes]) -> bytes:
    """Rows of a journal and links of its chain as a blob."""
    # Piece by piece: the C library would keep the memory of whole copies, which is tens of megabytes.
    parts = [[_MAGIC], [length_line(map(len, rows)), *rows], [length_line(map(len, links)), *links]]
    pieces = [length_line(sum(map(len, part)) for part in parts), *chain.from_iterable(parts)]
    packer = zlib.compressobj(1)
    blocks = [packer.compress(b"".join(pieces[at : at + _AT_ONCE])) for at in range(0, len(pieces), _AT_ONCE)]
    return b"".join([*blocks, packer.flush()])


def unpacked_segment(segment: Segment, data: bytes) -> tuple[list[Row], list[Row]]:
    """The rows and the links of a segment, numbered as in their streams. Raises `SchemaError` if the blob is wrong."""
    try:
        magic, rows, links = (row.data for row in unpacked(3, zlib.decompress(data)))
        if magic != _MAGIC:
            raise SchemaError("it is not a segment")
        found = unpacked(segment.seq, rows), unpacked(segment.links, links)
        if found[0][0].seq != segment.after + 1:
            raise SchemaError("the number of rows is wrong")
    except (ValueError, LookupError, zlib.error) as error:
        text = f"rows {segment.after + 1} to {segment.seq} cannot be read from blob {segment.blob}: {error}"
        raise SchemaError(text) from error
    return found
