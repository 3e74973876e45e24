"""`whole_case` reads the record of any case of a queue, from the state or from a page of the archive.

A page is JSON that has a text for each part of each case, so that a search decodes the rows, and none of the steps.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.machine.queues.archive import PageEntry, WholeCase, gather_case
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.cases import CaseRecord

from .item_list import ReadBatch

MAX_CACHED_PAGES = 8


def whole_case(state: RunState, key: str, read: ReadBatch) -> WholeCase:
    """Return the value, results, steps and model calls of a case, archived or not.

    Args:
        state: That of a queue.
        key: The key of the case.
        read: Loads a stored value, as `Shipping.read` does. It may block.

    Raises:
        KeyError: If there is no such case.
        StoreUnavailable: If its page cannot be read.
    """
    queue = queue_of(state)
    if key in queue.cases:
        return gather_case(state, key)
    return read_case(queue.archived[key], read)


def read_case(row: CaseRecord, read: ReadBatch) -> WholeCase:
    """Return the case that the page of a small row has."""
    return WholeCase(whole_row(row, read), *(_read_part(row, name, read) for name in WholeCase._fields[1:]))


def whole_row(row: CaseRecord, read: ReadBatch) -> CaseRecord:
    """Return a row with its value and results, which a small one lacks."""
    if row.page is None:
        return row
    stored: CaseRecord = _read_part(row, "row", read)
    return stored._replace(has_changed=row.has_changed, facts=row.facts)  # these change at any time


def steps_in_page(row: CaseRecord, read: ReadBatch) -> tuple[StepEntry, ...]:
    """Return the steps of an archived case, without its model calls."""
    steps: tuple[StepEntry, ...] = _read_part(row, "steps", read)
    return steps


def all_calls(state: RunState, read: ReadBatch) -> Iterator[CallEntry]:
    """Yield the model calls of any run, with those of its archived cases."""
    yield from state.ledger.entries.values()
    if state.queue is not None and state.ledger.totals.calls:
        for row in state.queue.small_rows():
            yield from _read_part(row, "calls", read)


def _read_part(row: CaseRecord, name: str, read: ReadBatch) -> Any:
    assert row.page is not None
    entries = _cached_entries(row.page.sha256)
    if not entries:
        try:
            entries.update(read(row.page))
        except (HexdagError, OSError) as error:
            raise StoreUnavailable(f"case {row.key!r} is archived, and its record cannot be read: {error}") from error
    return loads(entries[row.key][name])


@lru_cache(maxsize=MAX_CACHED_PAGES)
def _cached_entries(sha256: str) -> dict[str, PageEntry]:
    """The first reader fills it. Each snapshot of a run has another `read`, so that cannot be a part of the key."""
    return {}
