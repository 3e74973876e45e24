"""Reads the rows of a map's earlier attempts. They still name its items after a rerun has dropped their results."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.items import ItemIds, ItemRow
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization import stored


def read_rows(batches: Iterable[ValueRef], fetch: stored.ReadBlob) -> Iterator[tuple[ItemRow, ItemIds | None]]:
    """Yield the rows that can still be read, with their ids. Those of release 0.6 have none."""
    width = len(ItemRow._fields)
    for batch in batches:
        if batch.codec in ("json", "json+zlib"):  # a pickle would run code
            with suppress(HexdagError, OSError):
                for fields in stored.read(batch, fetch):
                    ids = fields[width:]
                    yield ItemRow(*fields[:width]), ItemIds(*ids) if ids else None


def former_contents(batches: Iterable[ValueRef], fetch: stored.ReadBlob) -> dict[str, str]:
    """Return the latest content of each key that has had a result, by its scope."""
    ended = (ids for row, ids in read_rows(batches, fetch) if row.state in ("done", "rescued"))
    return {ids.key: ids.content.partition(".")[0] for ids in ended if ids is not None and ids.key}
