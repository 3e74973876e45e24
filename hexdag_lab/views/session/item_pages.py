"""`ItemPages`: the table of items on one screen. It repeats no work while the map and the query stay the same."""

from __future__ import annotations

import io
import shlex
from collections.abc import Iterable, Sequence
from itertools import takewhile, tee
from typing import Any

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.base.spreadsheet import write_csv
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.publish.shown_items import ShownItems
from hexdag_lab.views.model.item_data import ItemQuery, ItemsCsv
from hexdag_lab.views.model.item_table import ItemTable
from hexdag_lab.views.model.messages import ShownParts

MAX_CSV = 50_000_000  #: characters of a file that is sent to a page
MAX_NAMED = 12  #: columns in a remark
NO_TABLE: ShownParts = {"item_table": None, "opened_item": None, "items_csv": None}
_FILTERS = ("search", "only", "since", "tool", "sort", "descending")


def checked_query(sent: Any) -> ItemQuery:
    """Return what a page has asked for, with the right types."""
    opened = sent.get("opened")
    return {
        "node": str(sent["node"]),
        "first": int(sent.get("first", 0)),
        "opened": None if opened is None else int(opened),
        "search": str(sent.get("search", "")),
        "only": str(sent.get("only", "")),
        "since": int(sent.get("since", 0)),
        "tool": str(sent.get("tool", "")),
        "sort": str(sent.get("sort", "")),
        "descending": bool(sent.get("descending")),
        "columns": {str(id_): bool(is_shown) for id_, is_shown in sent.get("columns", {}).items()},
        "csv": int(sent.get("csv", 0)),
    }


class ItemPages:
    def __init__(self) -> None:
        self._forget()

    def _forget(self) -> None:
        self._items: ShownItems | None = None
        self._query: ItemQuery | None = None
        self._filters: tuple[object, ...] = ()
        self._matching: Sequence[int] = ()
        self._parts = NO_TABLE

    def parts(self, view: RunView, node: str, query: ItemQuery) -> ShownParts:
        """Return the table of a node, if that has items. A query for another node is ignored."""
        if node not in view.dag or view.dag.nodes[node].each is None or view.state.nodes[node].set_by:
            self._forget()
            return NO_TABLE
        if self._items is None or self._items.node != node:
            self._forget()
            self._items = ShownItems(view, node)
        else:
            self._items.update(view)
        if not self._items:
            return NO_TABLE
        if query["node"] != node:
            query = {"node": node}
        filters = (self._items.revision, *map(query.get, _FILTERS))
        if (filters, query) == (self._filters, self._query):
            return self._parts
        table = ItemTable(self._items, query, shows_old=True)
        if filters != self._filters:
            self._matching = table.matching()
        csv = self._csv(self._items, table, query.get("csv", 0))
        self._parts = {"item_table": table.page(self._matching), "opened_item": table.opened(), "items_csv": csv}
        self._filters, self._query = filters, query
        return self._parts

    def _csv(self, items: ShownItems, table: ItemTable, number: int) -> ItemsCsv | None:
        if not number:
            return None
        if (made := self._parts["items_csv"]) is not None and made["number"] == number:
            return made
        name = table.file_name(self._matching)
        rows, to_search = tee(table.csv_rows(self._matching))
        text, escaped = csv_text(rows)
        command = export_command(items.run, items.node)
        if not text:
            remark = f"The file is too large for this page. Run: {command}"
            return {"number": number, "name": name, "text": "", "remark": remark}
        remarks = [export_remark(len(self._matching), escaped), *map(safe_line, items.notes)]
        remarks.append(mask_remark(to_search, f"run: {command} --unmasked"))
        remark = " ".join(filter(None, remarks))
        return {"number": number, "name": name, "text": text, "remark": remark}


def csv_text(rows: Iterable[Iterable[object]]) -> tuple[str, int]:
    """Return a file, and the number of its escaped cells. It is empty if it would be too large for a page."""
    file = io.StringIO(newline="")
    escaped = write_csv(file, takewhile(lambda _: file.tell() <= MAX_CSV, rows))
    if file.tell() > MAX_CSV:
        return "", 0
    return file.getvalue(), escaped


def export_command(run: str, node: str) -> str:
    return shlex.join(["hexdag-lab", "items", run, node, "--export", "items.csv"])


def mask_remark(rows: Iterable[Sequence[object]], fix: str) -> str:
    """Name the columns of a file that have a mask; empty if none has. A page never gets the values behind one."""
    masked = [head for head, *cells in zip(*rows, strict=True) if any(HIDDEN in str(cell) for cell in cells)]
    if not masked:
        return ""
    return f"Possible secrets are masked in {safe_line(first_few(masked, MAX_NAMED))}. For all values, {fix}"


def export_remark(items: int, escaped: int, noun: str = "item") -> str:
    remark = f"Exported {counted(items, noun)}."
    if escaped:
        remark += f" An apostrophe keeps {counted(escaped, 'cell')} from being read as a formula."
    return remark
