"""Reads what releases 0.6 and 0.7 have saved of a map. Their outcomes name only values; their rows have the keys."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from hexdag_lab.core.runs.items import MapInstructions
from hexdag_lab.serialization import stored
from hexdag_lab.serialization.item_keys import key_text

from .former_rows import read_rows
from .outcomes import ItemOutcome, MapItem


class OldRecords:
    """The items of the last attempt under those releases; none if there was no such attempt."""

    def __init__(self, each: MapInstructions, fetch: stored.ReadBlob) -> None:
        self._rerun = each.rerun_at
        self._ids: dict[str, str] = {}  # by scope
        self._keys = set[str]()  # the rows of release 0.6 have no ids
        for row, ids in read_rows(each.old_rows, fetch):
            if ids is None:
                self._keys.add(row.key)
            else:
                self._ids[ids.scope] = ids.content

    @property
    def outcome_ids(self) -> list[str]:
        """Those that its items would have today."""
        return [MapItem(0, None, id_, None, scope).outcome_id for scope, id_ in self._ids.items()]

    def outcomes(self, items: list[MapItem], saved: Mapping[str, ItemOutcome]) -> dict[int, ItemOutcome]:
        """Return the old outcomes of the items that had the same key and value, by position."""
        by_index: dict[int, ItemOutcome] = {}
        if not (self._ids or self._keys):
            return by_index
        counts = Counter[str]()
        for item in items:
            id_ = self._ids.get(item.scope, "")
            if self._keys and key_text(item.key) in self._keys:
                id_ = f"{item.content}.{counts[item.content]}"
                counts[item.content] += 1
            has_run_since = item.outcome_id in saved or item.outcome_id in self._rerun
            if item.is_keyed and id_ in saved and id_.startswith(item.content) and not has_run_since:
                by_index[item.position] = saved[id_]
        return by_index
