"""Stores a value with large buffers as several blobs, so that equal columns are stored once.

The first blob has a line of JSON with the `Layout` of each buffer, and then the pickle. The others, one after the
other, are the bytes of the buffers. Readers do not depend on where those are cut.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import SchemaError

from .columns import LARGE
from .memory import Bytes, bytes_of

MOST_PARTS = 512  #: their names stand in the journal; beyond that, neighbours share a blob
MOST_COLUMNS = 256  #: of a table of rows that is stored by columns
PIECE = 16 * 2**20  #: bytes at which a long column is cut
SMALL_PIECE = 2**20  #: bytes at which a buffer without long columns is cut
BAND = 256 * 1024  #: bytes that are transposed at a time, so that they stay in the processor's cache


class Layout(NamedTuple):
    """How a buffer is stored: as `columns` of equal length, or with 0 as it is.

    If its rows lie together in memory, `item` is the size of a number, and it is transposed."""

    size: int
    columns: int = 0
    item: int = 0


def layout_of(buffer: Any) -> Layout:
    """Return the layout in which the columns of a buffer have the same bytes as they have on their own."""
    view = memoryview(buffer)
    size, shape = view.nbytes, view.shape or ()
    if len(shape) == 1:
        return Layout(size, 1)
    if len(shape) == 2 and size > LARGE * shape[0]:
        return Layout(size, shape[0])
    if len(shape) == 2 and size > LARGE * shape[1] and shape[1] <= MOST_COLUMNS and view.itemsize in (1, 2, 4, 8):
        return Layout(size, shape[1], view.itemsize)
    return Layout(size)


def write(data: bytes, buffers: Sequence[Any], layouts: Sequence[Layout], put: Callable[[bytes], str]) -> list[str]:
    """Store a pickle and its buffers, and return the names of the blobs."""
    names = [put(json.dumps(layouts).encode() + b"\n" + data)]
    count, share = sum(len(_cuts(layout)) for layout in layouts), 1
    while count > share * (MOST_PARTS - 1):
        share *= 2
    pieces = chain.from_iterable(map(_pieces, buffers, layouts, strict=False))
    while group := list(islice(pieces, share)):
        names.append(put(b"".join(piece.data for piece in group)))
    return names


def read(blobs: Iterable[bytes]) -> tuple[bytes, list[Bytes]]:
    """Return the pickle and its buffers, in new memory, from the bytes of the blobs that `write` has named."""
    following = iter(blobs)
    line, _, data = next(following).partition(b"\n")
    buffers, left = [], bytes_of(b"")
    for layout in (Layout(*fields) for fields in json.loads(line)):
        buffer, done = np.empty(layout.size, np.uint8), 0
        while done < layout.size:
            if not left.size and not (left := bytes_of(next(following, b""))).size:
                raise SchemaError("a stored value is damaged: some of its parts are missing")
            count = min(left.size, layout.size - done)
            buffer[done : done + count] = left[:count]
            left, done = left[count:], done + count
        buffers.append(_transposed(buffer, layout, to_columns=False) if layout.item else buffer)
    return data, buffers


def _cuts(layout: Layout) -> list[slice]:
    length, step = (layout.size // layout.columns, PIECE) if layout.columns else (layout.size, SMALL_PIECE)
    return [
        slice(column + at, column + min(at + step, length))
        for column in range(0, layout.size, length)
        for at in range(0, length, step)
    ]


def _pieces(buffer: Any, layout: Layout) -> Iterator[Bytes]:
    whole = _transposed(bytes_of(buffer), layout, to_columns=True) if layout.item else bytes_of(buffer)
    return (whole[cut] for cut in _cuts(layout))


def _transposed(source: Bytes, layout: Layout, *, to_columns: bool) -> Bytes:
    """Reorder an array's bytes from rows to columns or back, in bands that fit into the cache."""
    made, number = np.empty_like(source), f"u{layout.item}"
    by_rows, by_columns = (source, made) if to_columns else (made, source)
    rows, columns = (
        by_rows.view(number).reshape(-1, layout.columns),
        by_columns.view(number).reshape(layout.columns, -1),
    )
    origin, target = (rows, columns.T) if to_columns else (columns.T, rows)
    band = BAND // (layout.columns * layout.item)
    for at in range(0, len(rows), band):
        target[at : at + band] = origin[at : at + band]
    return made
