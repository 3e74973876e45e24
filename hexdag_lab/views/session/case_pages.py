"""`CasePages`: the table of a queue's cases on one screen. It reads one page, and of that only what has changed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import zip_longest
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.table import graph_of, queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.publish.cases import STATES, Case, CasePage
from hexdag_lab.runtime.publish.item_cells import sorted_by
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.publish.shown_cases import shows_text
from hexdag_lab.views.model.case_table import case_columns, case_csv_rows, case_row, opened_case, sort_value
from hexdag_lab.views.model.health import FigureCases
from hexdag_lab.views.model.item_data import ItemQuery, ItemsCsv, ItemTablePage, ItemTableRow
from hexdag_lab.views.model.item_table import PAGE, csv_name
from hexdag_lab.views.model.messages import ShownParts

from .item_pages import MAX_CSV, csv_text, export_command, export_remark, mask_remark

FILTERS = {"flagged": "Flagged", "rated": "Rated", "fails_test": "Fails a test"}


class CasePages:
    def __init__(self) -> None:
        self._selection = _CaseSelection(_CaseQuery())
        self._csv: ItemsCsv | None = None
        self._rows: dict[str, tuple[object, ItemTableRow]] = {}  # by key, with what each was made of

    def parts(self, view: RunView, stage: str, query: ItemQuery) -> ShownParts:
        """Return the table, with the results of a stage if one is given. A query for another node is ignored."""
        if query["node"] != stage:
            query = {"node": stage}
        if (wanted := _case_query(query)) != self._selection.wanted:
            self._selection = _CaseSelection(wanted)
        queue = queue_of(view.state)
        table: ItemTablePage = {
            "run": view.id,
            "query": query,
            "first": 0,
            "size": PAGE,
            "total": 0,
            "columns": case_columns([], query, {}, group=queue.terms.group),
            "rows": [],
            "states": view.cases.counts,
            "tools": {},
            "changed": None,
            "actions": None,
            "filters": _filters(view, wanted.only),
            "dry_run": dry_run_note(view.state),
            "notes": [],
            "is_queue": True,
        }
        number = query.get("opened")
        opened = None
        try:
            self._fill(table, view, query)
            if number is not None and 0 <= number < queue.total:
                opened = opened_case(view.cases[queue.key_at(number)])
            self._csv = self._export(view, query)
        except StoreUnavailable as error:  # a lost page of the archive must not keep people from open cases
            table["notes"].append(safe_line(str(error)))
            if asked := query.get("csv"):
                self._csv = {"number": asked, "name": "", "text": "", "remark": table["notes"][0]}
        return {"item_table": table, "opened_item": opened, "items_csv": self._csv}

    def _fill(self, table: ItemTablePage, view: RunView, query: ItemQuery) -> None:
        first = max(0, query.get("first", 0))
        page = self._page(view, query, first)
        if first and not page.cases:  # they have left the filter
            first = max(0, page.total - 1) // PAGE * PAGE
            page = self._page(view, query, first)
        table.update({"first": first, "total": page.total})
        self._rows = {case.key: self._row(view, case) for case in page.cases}
        table["rows"] = [row for _, row in self._rows.values()]
        group = queue_of(view.state).terms.group
        table["columns"] = case_columns(table["rows"], query, view.cases.test_labels, group=group)

    def _page(self, view: RunView, query: ItemQuery, first: int) -> CasePage:
        wanted = self._selection.wanted
        if not (wanted.search or wanted.sort or self._selection.figure):
            return view.cases.page(only=wanted.only, start=first, size=PAGE)
        keys = self._selection.keys(view, query)
        return CasePage([view.cases[key] for key in keys[first : first + PAGE]], len(keys))

    def _export(self, view: RunView, query: ItemQuery) -> ItemsCsv | None:
        number = query.get("csv", 0)
        if not number:
            return None
        if self._csv is not None and self._csv["number"] == number:
            return self._csv
        keys = self._selection.keys(view, query)
        if not query.get("sort"):
            keys = keys[::-1]  # in the order of arrival, as in `to_pandas`
        rows = case_csv_rows(view.cases, keys, MAX_CSV)
        text, escaped = csv_text(rows) if rows else ("", 0)
        remark = export_remark(len(keys), escaped, "case")
        command = export_command(view.id, query["node"] or graph_of(view.state).stages[-1])
        if masks := mask_remark(rows, f"run: {command} --unmasked"):
            remark = f"{remark} {masks}"
        if not text:
            code = f'lab.queue("{view.id}").cases.to_pandas().to_csv("cases.csv")'
            remark = f"The file is too large for this page. Choose fewer cases, or run {code}, which hides no secrets."
        name = csv_name(view.id, query, len(keys), len(view.cases))
        return {"number": number, "name": name, "text": text, "remark": remark}

    def _row(self, view: RunView, case: Case) -> tuple[object, ItemTableRow]:
        """A case's table row, with the facts that it was made from. It is reused while those are equal."""
        state = view.state
        row = queue_of(state).case(case.key)  # `case.row` would read the archive
        assert row is not None
        steps = [state.steps.entries[id_].state for id_ in row.steps]
        made_of = state.version, row, case.behind, case.rating, case.checks, steps
        known = self._rows.get(case.key)
        if known is not None and known[0] == made_of:
            return known
        return made_of, case_row(case)


def _filters(view: RunView, chosen: str) -> dict[str, str]:
    counts = {"flagged": queue_of(view.state).changed, **view.cases.review_counts}
    filters = {only: f"{label} {counts[only]:,}" for only, label in FILTERS.items() if counts[only] or only == chosen}
    figure = FigureCases.parse(chosen)
    return filters if figure is None else {chosen: figure.label, **filters}


class _CaseQuery(NamedTuple):
    only: str = ""
    search: str = ""
    sort: str = ""


def _case_query(query: ItemQuery) -> _CaseQuery:
    only = query.get("only", "")
    if only not in (*STATES, *FILTERS) and FigureCases.parse(only) is None:
        only = ""
    return _CaseQuery(only, query.get("search", "").strip().casefold(), query.get("sort", ""))


class _CaseSelection:
    """Goes through all cases once, and then through those that change, since a busy queue changes all the time."""

    def __init__(self, wanted: _CaseQuery) -> None:
        self.wanted = wanted
        self.figure = FigureCases.parse(wanted.only)
        self._seen: QueueState | None = None
        self._found: dict[int, Any] = {}  # what each is sorted by, by its number

    def keys(self, view: RunView, query: ItemQuery) -> list[str]:
        """Return the keys that match, in their order. Among equals, the newest comes first."""
        queue = queue_of(view.state)
        cases = view.cases
        sort = self.wanted.sort
        for number in self._changed_numbers(view.state):
            self._found.pop(number, None)
            if number < queue.total and self._matches(view.state, case := cases[queue.key_at(number)]):
                self._found[number] = sort_value(case, sort) if sort else None
        self._seen = queue
        descending = query.get("descending", False)
        # Cases that were added together have one age, but the first of them counts as the oldest.
        numbers = sorted(self._found, reverse=not (sort == "age" and descending))
        cells = [self._found[number] for number in numbers]
        order = sorted_by(cells, range(len(numbers)), descending=descending)
        return [queue.key_at(numbers[place]) for place in order]

    def _changed_numbers(self, state: RunState) -> Iterable[int]:
        """The numbers of the cases that may have entered or left the filter since the last look."""
        queue = queue_of(state)
        seen = self._seen
        if seen is None or [column.test for column in seen.tests] != [column.test for column in queue.tests]:
            self._found.clear()
            return range(queue.total) if self.figure is None else self.figure.numbers(state)
        if seen.changed != queue.changed and self.wanted.only == "flagged":  # that may be an archived case
            return range(max(seen.total, queue.total))
        rows = (queue.case(key) for key, _, _ in (*queue.cases.diff(seen.cases), *queue.ratings.diff(seen.ratings)))
        fewer, more = sorted((seen.total, queue.total))  # the screen can also go back in time
        numbers = {row.number for row in rows if row is not None}
        return sorted(numbers.union(range(fewer, more), _tested_since(seen, queue)))

    def _matches(self, state: RunState, case: Case) -> bool:
        only, search, _ = self.wanted
        is_chosen = _is_chosen(case, only) if self.figure is None else self.figure.includes(state, case.key)
        return is_chosen and (not search or shows_text(case, search))


def _is_chosen(case: Case, only: str) -> bool:
    if only == "rated":
        return case.rating is not None
    if only == "fails_test":
        return False in case.tests.values()
    return case.is_flagged if only == "flagged" else only in ("", case.state)


def _tested_since(seen: QueueState, queue: QueueState) -> Iterator[int]:
    for old, new in zip(seen.tests, queue.tests, strict=True):
        if old is not new:
            marks = enumerate(zip_longest(old.marks, new.marks))
            yield from (number for number, (before, after) in marks if before != after)
