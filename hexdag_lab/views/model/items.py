"""A map on a screen: its progress in a line, and the previews of its first items for a saved report."""

from __future__ import annotations

from textwrap import dedent
from typing import Any

from hexdag_lab.core.runs.items import ItemRow
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.lab.tracebacks import with_cell_names
from hexdag_lab.runtime.publish.item_list import ItemList

from . import wording
from .item_data import ItemFailure

MAX_SAVED = 20  #: items of a map in a report
BAR = 5  #: characters of a progress bar
MAX_KEY, MAX_TEXT = 60, 300  #: characters of a key, and of an item or its result


def progress_line(rec: NodeRecord) -> str:
    """Return "▰▰▰▰▱ 42 of 50, 2 failed"; empty for a map that has not started, and for any other node."""
    items = rec.items
    if items.total is None:
        return ""
    full = BAR if items.done >= items.total else max(0, BAR * items.done // max(1, items.total))
    line = f"{'▰' * full}{'▱' * (BAR - full)} {items.summary}"
    if items.pace is not None and rec.state is NodeState.RUNNING:
        return f"{line}, paced"
    return line


def saved_items(items: ItemList, max_error: int) -> dict[str, Any]:
    """Return the first items of a map. A report cannot ask for their tracebacks, so it has them."""
    return {
        "node": items.node,
        "total": len(items),
        "rows": [_row(row, max_error) for row in items[:MAX_SAVED]],
        "unreadable": wording.clean(items.unreadable, MAX_TEXT),
    }


def _row(row: ItemRow, max_error: int) -> dict[str, Any]:
    texts = {name: wording.clean(getattr(row, name), MAX_TEXT) for name in ("item", "result")}
    return {
        "key": wording.clean(row.key, MAX_KEY) or str(row.position),
        "state": row.state,
        **texts,
        "failure": whole_failure(row, max_error),
    }


def whole_failure(row: ItemRow, most: int) -> ItemFailure | None:
    """Return an item's error and its traceback, each in at most `most` characters; None if it has no error."""
    if not row.error:
        return None
    error = row.error
    trace = dedent(with_cell_names(row.trace))
    if len(error) > most:
        error = f"{error[:most]}…"
    if len(trace) > most:
        trace = f"…{trace[-most:]}"
    return {"error": _plain_lines(error), "trace": _plain_lines(trace)}


def _plain_lines(text: str) -> str:
    return "\n".join(map(wording.plain, text.splitlines()))
