"""Completes the answer to `ctx.earlier`. A worker unpickles these values, so they must be signed."""

from __future__ import annotations

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.queues.earlier import content_of
from hexdag_lab.core.runs.earlier import EarlierRecord
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish.past_cases import steps_in_page, whole_row


def checked_record(record: EarlierRecord, shipping: Shipping) -> EarlierRecord:
    """Return a record as a worker may read it. One with a `small_row` reads the archive, which blocks."""
    content, row = record.content, record.small_row
    try:
        if row is not None:
            content = content_of(whole_row(row, shipping.read), steps_in_page(row, shipping.read))
        for kept in () if content is None else content.values:
            shipping.key.check_value(kept, f"a value of case {record.key!r}")
    except HexdagError as error:
        return record._replace(content=None, small_row=None, why_not=str(error))
    return record._replace(content=content, small_row=None)
