"""A map on a screen: its progress in a line, its first failed items, and one page of its list as plain data."""

from __future__ import annotations

from textwrap import dedent
from typing import Any, NamedTuple

from ...core.runs.items import ItemRecord, ItemRow
from ...runtime.publish.item_list import ItemList
from . import wording

PAGE = 20  #: items
BAR = 5  #: characters of a progress bar
MAX_KEY, MAX_TEXT = 60, 300  #: characters of a key, and of an item, its result or its error in the list
MAX_OPENED = 50_000  #: characters of the error or the traceback of an opened item


class ItemsAsked(NamedTuple):
    """What a user looks at: the list of `node` from its `first` entry on, with the item at position `opened`."""

    node: str = ""
    first: int = 0
    opened: int | None = None

    @classmethod
    def of(cls, sent: Any) -> ItemsAsked:
        """Return what a page has asked for, with the right types."""
        node, first, opened = sent
        return cls(str(node), int(first), None if opened is None else int(opened))


def progress_line(items: ItemRecord) -> str:
    """Return "▰▰▰▰▱ 42 of 50, 2 failed"; empty for a map that has not started, and for any other node."""
    if items.total is None:
        return ""
    full = BAR if items.done >= items.total else max(0, BAR * items.done // max(1, items.total))
    return f"{'▰' * full}{'▱' * (BAR - full)} {items.summary}"


def item_page(items: ItemList, asked: ItemsAsked) -> dict[str, Any]:
    """Return one page of a map's items. Only the opened item has its whole error."""
    if asked.node != items.node:
        asked = ItemsAsked()
    first = max(0, min(asked.first, len(items) - 1)) // PAGE * PAGE
    rows = items[first : first + PAGE]
    return {
        "node": items.node,
        "first": first,
        "size": PAGE,
        "total": len(items),
        "rows": [_row(row, is_opened=row.position == asked.opened) for row in rows],
        "unreadable": wording.clean(items.unreadable, MAX_TEXT),
    }


def _row(row: ItemRow, *, is_opened: bool) -> dict[str, Any]:
    texts = {name: wording.clean(getattr(row, name), MAX_TEXT) for name in ("item", "result", "error")}
    return {
        "position": row.position,
        "key": wording.clean(row.key, MAX_KEY) or str(row.position),
        "state": row.state,
        **texts,
        "failure": whole_failure(row, MAX_OPENED) if is_opened else None,
        "is_opened": is_opened,
    }


def whole_failure(row: ItemRow, most: int) -> dict[str, str] | None:
    """Return an item's error and its traceback, each in at most `most` characters; None if it has no error."""
    if not row.error:
        return None
    error = row.error
    trace = dedent(row.trace)
    if len(error) > most:
        error = f"{error[:most]}…"
    if len(trace) > most:
        trace = f"…{trace[-most:]}"
    return {"error": _plain_lines(error), "trace": _plain_lines(trace)}


def _plain_lines(text: str) -> str:
    return "\n".join(map(wording.plain, text.splitlines()))
