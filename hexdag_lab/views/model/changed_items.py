"""The changed items of maps, as a comparison's screen lists them."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import islice
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.runtime.publish.item_cells import ABSENT
from hexdag_lab.runtime.publish.item_changes import ItemChanges
from hexdag_lab.serialization.item_keys import key_text

from .item_data import ChangedItemRow, ChangedItems, ItemField
from .item_fields import cell_text, changed_fields, excerpts, field_name

MAX_LISTED = 200  #: items of a map
MAX_WHOLE = 5000  #: characters of a field; a longer one is whole only in the table of its map
MAX_FIELDS = 8  #: of an item


class ChangedItemLists:
    """A page is refreshed every few seconds, so a map is only compared again if it has moved on."""

    def __init__(self) -> None:
        self._made: dict[str, tuple[object, ChangedItems]] = {}

    def of(self, maps: Mapping[str, ItemChanges]) -> list[ChangedItems]:
        """The changed items of each map. A map whose records are as last time is not compared again."""
        made, self._made = self._made, {}
        faults: list[ChangedItems] = []
        for node, changes in maps.items():
            if node in made and made[node][0] == changes.records:
                self._made[node] = made[node]
            elif changes.may_differ:
                try:
                    self._made[node] = changes.records, changed_items(node, changes)
                except (HexdagError, OSError) as error:
                    summary = safe_line(f"its items cannot be compared: {error}")
                    faults.append({"node": node, "summary": summary, "rows": [], "more": 0})
        return [listed for _, listed in self._made.values()] + faults


def changed_items(node: str, changes: ItemChanges) -> ChangedItems:
    """Raises `HexdagError` or `OSError` if the results cannot be read."""
    changes.check_size()
    listed = changes.changed[:MAX_LISTED]
    shows_values = changes.shows_values()
    labels = changes.labels(listed)
    rows: list[ChangedItemRow] = []
    for item, label in zip(listed, labels, strict=True):
        before = ABSENT if item.position in changes.untried else item.before
        fields = _fields(before, item.after) if shows_values else []
        rows.append({"key": cell_text(key_text(item.key)), "item": cell_text(label), "fields": fields})
    return {"node": node, "summary": safe_line(changes.summary), "rows": rows, "more": len(changes.changed) - len(rows)}


def _fields(before: Any, after: Any) -> list[ItemField]:
    changed = changed_fields(before, after)
    fields: list[ItemField] = []
    for path, texts in islice(changed.items(), MAX_FIELDS):
        old, new = excerpts(*texts) if max(map(len, texts)) > MAX_WHOLE else map(safe, texts)
        fields.append({"name": field_name(path), "text": new, "before": None if before is ABSENT else old})
    if len(changed) > MAX_FIELDS:
        fields.append({"name": "", "text": f"and {len(changed) - MAX_FIELDS:,} more fields", "before": None})
    return fields
