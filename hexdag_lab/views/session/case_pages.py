"""`CasePages`: the table of a queue's cases on one screen. It reads one page, and of that only what has changed."""

from __future__ import annotations

from ...core.base.persistent.overlay import Overlay
from ...core.machine.explain.dry_runs import dry_run_note
from ...core.machine.queues.table import queue_of
from ...core.runs.cases import CaseRecord
from ...runtime.publish.cases import STATES, Case, CasePage
from ...runtime.publish.run_view import RunView
from ...runtime.publish.shown_cases import shows_text
from ..model.case_table import case_columns, case_row, opened_case
from ..model.item_data import ItemQuery, ItemTablePage, ItemTableRow
from ..model.item_table import PAGE
from ..model.messages import ShownParts


class CasePages:
    def __init__(self) -> None:
        self._search = _CaseSearch("")
        self._rows: dict[str, tuple[object, ItemTableRow]] = {}  # by key, with what each was made of

    def parts(self, view: RunView, stage: str, query: ItemQuery) -> ShownParts:
        """Return the table, with the results of a stage if one is given. A query for another node is ignored."""
        if query["node"] != stage:
            query = {"node": stage}
        queue = queue_of(view.state)
        first = max(0, query.get("first", 0))
        found = self._page(view, query, first)
        if first and not found.cases:  # they have left the filter
            first = max(0, found.total - 1) // PAGE * PAGE
            found = self._page(view, query, first)
        self._rows = {case.key: self._row(case) for case in found.cases}
        rows = [row for _, row in self._rows.values()]
        table: ItemTablePage = {
            "run": view.id,
            "query": query,
            "first": first,
            "size": PAGE,
            "total": found.total,
            "columns": case_columns(rows, stage),
            "rows": rows,
            "states": view.cases.counts,
            "tools": {},
            "changed": None,
            "actions": None,
            "filters": {"flagged": f"Flagged {queue.changed:,}"} if queue.changed else {},
            "dry_run": dry_run_note(view.state),
            "notes": [],
            "is_queue": True,
        }
        number, opened = query.get("opened"), None
        if number is not None and 0 <= number < queue.total:
            opened = opened_case(view.cases[queue.key_at(number)])
        return {"item_table": table, "opened_item": opened, "items_csv": None}

    def _page(self, view: RunView, query: ItemQuery, first: int) -> CasePage:
        only = query.get("only", "")
        if only not in (*STATES, "flagged"):
            only = ""
        text = query.get("search", "").strip().casefold()
        if text != self._search.text:
            self._search = _CaseSearch(text)
        if not text:
            return view.cases.page(only=only, start=first, size=PAGE)
        keys = self._search.keys(view, only)
        return CasePage([view.cases[key] for key in keys[first : first + PAGE]], len(keys))

    def _row(self, case: Case) -> tuple[object, ItemTableRow]:
        state = case.view.state
        made_of = state.version, case.row, [state.steps.entries[id_].state for id_ in case.row.steps]
        known = self._rows.get(case.key)
        if known is not None and known[0] == made_of:
            return known
        return made_of, case_row(case)


class _CaseSearch:
    """Goes through all cases once, and then through those that change, since a busy queue changes all the time."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._seen: Overlay[CaseRecord] | None = None
        self._found: dict[str, CaseRecord] = {}

    def keys(self, view: RunView, only: str) -> list[str]:
        """Return the keys that match, the newest first."""
        queue, cases = queue_of(view.state), view.cases
        changed = list(cases) if self._seen is None else [key for key, _, _ in queue.cases.diff(self._seen)]
        for key in changed:
            row = queue.case(key)
            if row is not None and shows_text(cases[key], self.text):
                self._found[key] = row
            else:
                self._found.pop(key, None)
        self._seen = queue.cases
        rows = sorted(self._found.values(), key=lambda row: -row.number)
        if only == "flagged":
            return [row.key for row in rows if row.has_changed]
        return [row.key for row in rows if only in ("", row.state)]
