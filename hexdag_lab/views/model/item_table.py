"""`ItemTable`: searches, sorts and pages the items of one map, for screens, the terminal and CSV files."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from math import isnan
from typing import Any, Literal

from hexdag_lab.core.base.data_secrets import looks_secret
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import short_cost
from hexdag_lab.runtime.publish.action_changes import ActionChanges, ComparedItem
from hexdag_lab.runtime.publish.item_cells import (
    ABSENT,
    CellPath,
    cells_at,
    is_missing,
    is_number,
    leaves,
    searched_text,
    shown_text,
    sorted_by,
    whole_text,
)
from hexdag_lab.runtime.publish.item_changes import ChangedItem, ItemError
from hexdag_lab.runtime.publish.shown_items import ItemFigures, ShownItems

from .changed_actions import change_text, changed_action, changed_actions
from .item_data import ChangedSince, ItemColumn, ItemQuery, ItemTablePage, ItemTableRow, OldItem, OpenedItem
from .item_fields import MAX_FIELDS, MAX_OPENED, cell_text, changed_fields, excerpts, field_name, opened_fields
from .items import whole_failure

PAGE = 50  #: items
MAX_COUNTED = 2000  #: items of a map whose tools and changes are counted before anybody asks
MAX_NAME = 60  #: characters of the filters in the name of a file
FIGURES = ("actions", "tools", "calls", "cost")
#: Values of `only`, with their labels.
ACTION_FILTERS = {
    "acts-differently": "Act differently",
    "new": "New",
    "only-text": "Only text differs",
    "not-compared": "Not compared",
}
TIMES = "\N{MULTIPLICATION SIGN}"

ItemSide = Literal["item", "result"]
MAX_SHOWN: dict[ItemSide, int] = {"item": 3, "result": 6}  #: fields, until the user chooses others


class ItemTable:
    """The answer to one query. With `shows_old`, an item that has yet to end has its outcome of an earlier version."""

    def __init__(self, items: ShownItems, query: ItemQuery, *, shows_old: bool = False) -> None:
        self._items, self._query = items, query
        self._all = range(len(items))
        self._values: dict[ItemSide, list[Any]] = {"item": items.items, "result": items.results}
        self._changed: dict[int, ChangedItem] = {}
        self._shows_before = False
        self._since = self._compare()
        self._actions = self._compare_actions()
        compared = self._actions.items if self._actions else []
        self._compared = {item.position: item for item in compared if item.position is not None}
        self._errors, self._order = items.errors, items.order
        self._old = items.old_outcomes() if shows_old else {}
        if self._old:
            self._fill_in_old()

    def _fill_in_old(self) -> None:
        """Show an earlier version's result or error for the items that have no new one yet."""
        items = self._items
        results = self._values["result"] = list(items.results)
        self._errors = list(items.errors)
        for position, old in self._old.items():
            if isinstance(old.value, ItemError):
                self._errors[position] = str(old.value)
            else:
                results[position] = old.value
        # What had failed stays near the top, since the edit was probably made for it.
        self._order = sorted(
            items.order, key=lambda at: items.states[at] in ("waiting", "done") and not self._errors[at]
        )

    def _compare(self) -> ChangedSince | None:
        """Find the items that have changed since an earlier version, and summarize them for the table's head."""
        versions = self._items.earlier_versions
        if not versions:
            return None
        asked = self._query.get("since", 0)
        version = asked if asked in versions else versions[0]
        since = ChangedSince(version=version, versions=versions, count=None, summary="")
        if len(self._all) > MAX_COUNTED and self._query.get("only") != "changed":
            return since
        try:
            changes = self._items.changes_since(version)
            self._changed = {item.position: item for item in changes.changed}
            self._shows_before = changes.shows_values()
            since.update({"count": len(self._changed), "summary": safe_line(changes.summary)})
        except (HexdagError, OSError) as error:
            since["summary"] = safe_line(f"The items cannot be compared: {error}")
        if since["count"] == 0 and self._query.get("only") != "changed" and not self._items.has_results_of_an_edit:
            return None
        return since

    def _compare_actions(self) -> ActionChanges | None:
        if len(self._all) > MAX_COUNTED and self._query.get("only") not in ("changed", *ACTION_FILTERS):
            return None
        asked = self._query.get("since", 0)
        return self._items.actions_since(asked if asked in self._items.earlier_versions else 0)

    # -- which items

    def _action_filter(self, position: int) -> str:
        """Return the one of `ACTION_FILTERS` that an item passes; empty if it acts as before."""
        item = self._compared.get(position)
        if item is None:
            return ""
        if item.why_not_compared:
            return "not-compared"
        if item.is_new:
            return "new"
        if item.acts_differently:
            return "acts-differently"
        return "only-text" if item.changes else ""

    def _filters(self, counted: Sequence[ItemFigures]) -> dict[str, str]:
        """The labels of the filters to offer, with counts unless a long map has counted only one page."""
        # The chosen filter stays when an edit leaves it empty.
        counts = Counter(map(self._action_filter, self._compared))
        counts["refused"] = sum(bool(own.refused) for own in counted)
        labels = {**ACTION_FILTERS, "refused": "Request refused"}
        offered = [only for only in labels if counts[only] or only == self._query.get("only")]
        if len(counted) < len(self._all):
            return {only: labels[only] for only in offered}
        return {only: f"{labels[only]} {counts[only]:,}" for only in offered}

    def matching(self) -> Sequence[int]:
        """Return the positions of the items that pass the filters, in their order."""
        items, query = self._items, self._query
        positions = self._order
        if (only := query.get("only")) == "changed":
            positions = [position for position in positions if position in self._changed]
        elif only in ACTION_FILTERS:
            positions = [position for position in positions if self._action_filter(position) == only]
        elif only == "refused":
            positions = [at for at, own in zip(positions, items.figures(positions), strict=True) if own.refused]
        elif only:
            positions = [position for position in positions if items.states[position] == only]
        if tool := query.get("tool"):
            figures = zip(positions, items.figures(positions), strict=True)
            positions = [position for position, own in figures if tool in _tool_filters(own)]
        if search := query.get("search", "").strip().casefold():
            positions = self._search(positions, search)
        if (cells := self._sort_values(query.get("sort", ""))) is not None:
            positions = sorted_by(cells, positions, descending=query.get("descending", False))
        return positions

    def _search(self, positions: Sequence[int], search: str) -> list[int]:
        items = self._items
        found = set[int]()
        for values in (*self._values.values(), self._errors):
            found.update(at for at in positions if search in searched_text(values[at]).casefold())
        keys = items.keys
        if not isinstance(keys, range):
            found.update(at for at in positions if search in whole_text(keys[at]).casefold())
        elif search.isdecimal():
            found.update(at for at in positions if search == str(at))
        if items.has_steps:
            typed = search.replace(" x", f" {TIMES}")
            figures = zip(positions, items.figures(positions), strict=True)
            found.update(at for at, own in figures if typed in _tools_text(own.actions + own.tools).casefold())
        return [position for position in positions if position in found]

    def _sort_values(self, column: str) -> Sequence[Any] | None:
        """Return what a column is sorted by; None if there is no such column."""
        if column == "key":
            return self._items.keys
        if column == "state":
            return self._items.states
        if column == "change":
            return list(map(self._change_text, self._all))
        if column in (*FIGURES, "refused"):
            cells = (getattr(own, column) for own in self._items.figures(self._all))
            return [cell.total() if isinstance(cell, Counter) else cell for cell in cells]
        for part, values in self._values.items():
            if column == part:
                return values
            if column.startswith(f"{part}."):
                paths = (path for value in values for path, _ in leaves(value))
                return next((cells_at(values, path) for path in paths if column_id(part, path) == column), None)
        return None

    def column_ids(self) -> list[str]:
        """Return the columns of all items, and not only those of a page."""
        fields = dict.fromkeys(id_ for position in self._all for id_, _ in self._fields(position))
        leading = (column["id"] for column in self._leading_columns(self._items.figures(self._all)))
        return [*fields, *FIGURES, *leading, "key", "state"]

    # -- a page

    def page(self, matching: Sequence[int], size: int = PAGE) -> ItemTablePage:
        first = max(0, min(self._query.get("first", 0), len(matching) - 1)) // size * size
        positions = matching[first : first + size]
        counted = self._items.figures(self._all if len(self._all) <= MAX_COUNTED else positions)
        columns = [*self._field_columns("item", positions), *self._field_columns("result", positions)]
        columns = [*self._leading_columns(counted), *columns]
        columns += _figure_columns(counted, is_dry_run=bool(self._items.dry_run_note))
        for column in columns:
            is_wanted = column["is_shown"] or column["id"] == self._query.get("sort")
            column["is_shown"] = self._query.get("columns", {}).get(column["id"], is_wanted)
            if column["is_shown"] and column["part"] == "result" and len(self._all) <= MAX_COUNTED:
                column["empty"] = self._count_empty(column["id"])
        shown = {column["id"] for column in columns if column["is_shown"]}
        tools = Counter(name for own in counted for name in _tool_filters(own))
        figures = zip(positions, self._items.figures(positions), strict=True)
        return {
            "run": self._items.run,
            "query": self._query,
            "first": first,
            "size": size,
            "total": len(matching),
            "columns": columns,
            "rows": [self._row(position, own, shown) for position, own in figures],
            "states": dict(Counter(self._items.states)),
            "tools": dict(sorted(tools.items())) if len(counted) == len(self._all) else {},
            "changed": self._since,
            "actions": None if self._actions is None else changed_actions(self._actions, most=0),
            "filters": self._filters(counted),
            "dry_run": self._items.dry_run_note,
            "notes": list(map(safe_line, self._items.notes)),
        }

    def _leading_columns(self, counted: Sequence[ItemFigures]) -> Iterator[ItemColumn]:
        used = {"change": any(map(self._action_filter, self._compared)), "refused": any(own.refused for own in counted)}
        for name in filter(used.get, used):
            yield {"id": name, "head": name, "part": "change", "is_number": False, "is_shown": True}

    def _change_text(self, position: int) -> str:
        return change_text(self._compared[position]) if position in self._compared else ""

    def _count_empty(self, column: str) -> int:
        cells = zip(self._values["result"], self._sort_values(column) or (), strict=False)
        return sum(result is not ABSENT and is_missing(cell) for result, cell in cells)

    def _field_columns(self, part: ItemSide, positions: Sequence[int]) -> Iterator[ItemColumn]:
        """Yield a column for each field. The map's first values count too, so that columns stay from page to page."""
        values = self._values[part]
        first = islice((value for value in values if value is not ABSENT), PAGE)
        are_numbers: dict[CellPath, bool] = {}
        for value in (*first, *(values[position] for position in positions)):
            for path, cell in islice(leaves(value), MAX_FIELDS):
                are_numbers[path] = are_numbers.get(path, True) and (cell is None or is_number(cell))
        changed = []
        if part == "result":
            changed = list(dict.fromkeys(path for position in positions for path in self._changes_of(position)))
        paths = list(dict.fromkeys([*islice(are_numbers, MAX_FIELDS), *changed[:MAX_FIELDS]]))
        if part == "result" and not paths:  # errors and states stand there
            paths = [()]
        telling = [path for path in paths if not self._repeats_key(values, path)] or paths
        shown = {(), *telling[: MAX_SHOWN[part]], *changed[: MAX_SHOWN[part]]}
        for id_, path in {column_id(part, path): path for path in paths}.items():
            yield {
                "id": id_,
                "head": cell_text(field_name(path)) or part,
                "part": part,
                "is_number": are_numbers.get(path, False),
                "is_shown": path in shown,
            }

    def _repeats_key(self, values: list[Any], path: CellPath) -> bool:
        """Whether a field only has the key of its item, as an id does."""
        cells = enumerate(cells_at(values[:PAGE], path))
        known = [(at, cell) for at, cell in cells if values[at] is not ABSENT]
        return bool(known) and all(isinstance(cell, str) and cell == self._items.key(at) for at, cell in known)

    def _changes_of(self, position: int) -> dict[CellPath, tuple[str, str]]:
        change = self._changed.get(position)
        if change is None or not self._shows_before:
            return {}
        return changed_fields(change.before, ABSENT if isinstance(change.after, ItemError) else change.after)

    def _fields(self, position: int, *, with_old: bool = False) -> Iterator[tuple[str, Any]]:
        results = self._values["result"] if with_old else self._items.results
        for part, values in (("item", self._items.items), ("result", results)):
            for path, cell in leaves(values[position]):
                yield column_id(part, path), cell

    def _row(self, position: int, figures: ItemFigures, shown: set[str]) -> ItemTableRow:
        cells = dict(self._fields(position, with_old=True)) | _figure_texts(figures)
        cells["change"] = self._change_text(position)
        texts = {id_: cell_text(cell, id_) for id_, cell in cells.items() if id_ in shown}
        before = {}
        for path, pair in self._changes_of(position).items():
            if (id_ := column_id("result", path)) in shown:
                before[id_], texts[id_] = excerpts(*pair)
        return {
            "position": position,
            "key": cell_text(self._items.key(position)),
            "state": self._items.states[position],
            "error": cell_text(self._errors[position]),
            "cells": texts,
            "before": before,
            "old_version": self._old[position].version if position in self._old else None,
        }

    def opened(self) -> OpenedItem | None:
        items, position = self._items, self._query.get("opened")
        if position is None or position not in self._all:
            return None
        failed = items.failure(position)
        result, origin = items.results[position], None
        if (old := self._old.get(position)) is not None:
            has_conversation = items.states[position] == "waiting" and items.has_conversation(old)
            result = old.value
            origin = OldItem(version=old.version, position=old.position, has_conversation=has_conversation)
        compared = self._compared.get(position, ComparedItem(position, None))
        warnings = [f"The dry run has refused {request}." for request in items.figures([position])[0].refused]
        warnings += [f"The dry run has really sent: {request}." for request in items.figures([position])[0].sent]
        if items.of_other_pass(position) is not None and items.figures([position])[0].calls:
            warnings.append("The conversation below is of another version than this result.")
        if compared.why_not_compared:
            warnings.append(f"Its actions are not compared: {compared.why_not_compared}.")
        return {
            "position": position,
            "key": cell_text(items.key(position)),
            "state": items.states[position],
            "item": opened_fields(items.items[position], {}),
            "result": opened_fields(result, self._changes_of(position)),
            "failure": None if failed is None else whole_failure(failed, MAX_OPENED),
            "has_steps": items.has_steps,
            "old": origin,
            "actions": [changed_action(compared.key, change) for change in compared.changes],
            "warnings": list(map(safe_line, warnings)),
        }

    # -- a file

    def file_name(self, matching: Sequence[int]) -> str:
        name = self._items.node
        if self._items.dry_run_note:
            name += "-dry-run"
        return csv_name(name, self._query, len(matching), len(self._all))

    def csv_rows(self, matching: Sequence[int], *, is_masked: bool = True) -> Iterator[list[Any]]:
        """Yield the heads, and the whole values of each item. Unless they were sorted, they are in the map's order."""
        items = self._items
        positions = matching if self._query.get("sort") else sorted(matching)
        records = [dict(self._fields(position)) for position in positions]
        if self._query.get("only") == "changed" and self._shows_before:
            for position, record in zip(positions, records, strict=True):
                record.update((column_id("before", at), cell) for at, cell in leaves(self._changed[position].before))
        ids = list(dict.fromkeys(id_ for record in records for id_ in record))
        ids.sort(key=lambda id_: ("item", "before", "result").index(id_.partition(".")[0]))
        is_dry_run = bool(items.dry_run_note)
        figures = items.figures(positions)
        has_estimates = any(own.is_estimate for own in figures)
        heads = ["key", "state", *ids, "error", *FIGURES]
        if has_estimates:
            heads.append("is_estimate")
        if is_dry_run:
            heads[heads.index("actions")] = "planned_actions"
            heads += ["dry_run", "refused"]
        yield heads
        keys = items.keys
        for position, record, own in zip(positions, records, figures, strict=True):
            fields = [exported_cell(record.get(id_), id_, is_masked=is_masked) for id_ in ids]
            cells = [keys[position], items.states[position], *fields, items.errors[position]]
            cost = None if isnan(own.cost) else round(own.cost, 10)
            cells += [_tools_text(own.actions), _tools_text(own.tools), own.calls, cost]
            if has_estimates:
                cells.append(own.is_estimate)
            if is_dry_run:
                cells += [True, ", ".join(own.refused)]
            yield list(map(csv_cell, cells))


def csv_name(name: str, query: ItemQuery, matching: int, total: int) -> str:
    """Return "solve.csv", or under a filter "solve-failed-7-of-200.csv"."""
    if filters := " ".join([query.get("only", ""), query.get("tool", ""), query.get("search", "")]).strip():
        words = re.findall(r"\w+", filters[:MAX_NAME])
        name = "-".join([name, *words, f"{matching}-of-{total}"])
    return f"{name}.csv"


def masked_cell(value: Any, column: str) -> Any:
    if value is None or is_number(value):
        return value
    return shown_text(value, column)


def exported_cell(value: Any, column: str, *, is_masked: bool) -> Any:
    if not is_masked or value is None or is_number(value):
        return value
    return shown_text(value, column, is_secret=looks_secret)


def csv_cell(value: Any) -> Any:
    if value is None or isinstance(value, float):
        return value
    return encodable(whole_text(value))


def column_id(part: str, path: CellPath) -> str:
    return f"{part}.{field_name(path)}" if path else part


def _figure_columns(figures: Sequence[ItemFigures], *, is_dry_run: bool) -> Iterator[ItemColumn]:
    has_actions = any(own.actions for own in figures)
    has_calls = any(own.calls for own in figures)
    used = {"actions": has_actions, "tools": any(own.tools for own in figures), "calls": has_calls, "cost": has_calls}
    for name in filter(used.get, FIGURES):
        is_shown = name != "tools" or not has_actions
        head = "planned actions" if is_dry_run and name == "actions" else name
        yield {"id": name, "head": head, "part": "steps", "is_number": name in ("calls", "cost"), "is_shown": is_shown}


def _figure_texts(figures: ItemFigures) -> dict[str, str]:
    texts = {"actions": _tools_text(figures.actions), "tools": _tools_text(figures.tools)}
    texts["refused"] = ", ".join(figures.refused)
    if figures.calls:
        texts["calls"] = f"{figures.calls:,}"
        texts["cost"] = "unknown" if isnan(figures.cost) else short_cost(figures.cost, is_estimate=figures.is_estimate)
        if figures.is_replayed:
            texts["cost"] = "replayed"
    return texts


def _tools_text(counts: Counter[str]) -> str:
    """List the tools with their counts, the most frequent first, since a cell may be cut."""
    return ", ".join(name if count == 1 else f"{name} {TIMES}{count}" for name, count in counts.most_common())


def _tool_filters(figures: ItemFigures) -> Iterable[str]:
    for name, count in (*figures.actions.items(), *figures.tools.items()):
        yield safe_line(name)
        if count > 1:
            yield safe_line(f"{name}, more than once")
