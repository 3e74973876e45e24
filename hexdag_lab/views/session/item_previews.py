"""`ItemPreviews`: tells the approver of a waiting call which item it is for, as far as the table of items would."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.explain.outline import CaseLine
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.runtime.publish.case_so_far import case_so_far
from hexdag_lab.runtime.publish.run_view import RunView, reader_of
from hexdag_lab.runtime.publish.shown_cases import shown_value
from hexdag_lab.runtime.publish.shown_items import ShownItems
from hexdag_lab.views.model.call_fields import field_data
from hexdag_lab.views.model.call_messages import load_messages, message_notes
from hexdag_lab.views.model.tool_data import FieldData, InboxRow, ToolCallRow


class ItemPreviews:
    """Those of one screen. It reads blobs, and keeps a map's items only while that has a card."""

    def __init__(self) -> None:
        self._maps: dict[tuple[str, str], _MapPreviews] = {}
        self._so_far: dict[str, list[CaseLine]] = {}  # by the id of a row

    def add_to(
        self,
        cards: Iterable[Mapping[str, Any]],
        view_of: Callable[[str], RunView],
        questions: Iterable[dict[str, Any]] = (),
    ) -> None:
        """Give the rows of waiting calls their `item_fields`, their `so_far`, and the messages in blobs.

        `view_of` takes the id of a run."""
        waiting: dict[tuple[str, str], list[InboxRow]] = defaultdict(list)
        read_before, self._so_far = self._so_far, {}
        for card in cards:
            if "calls" in card and card["decided_at"] is None:
                waiting[card["run"], card["calls"]["node"]] += card["calls"]["rows"]
                for row in card["calls"]["rows"]:
                    if row["id"] not in read_before:
                        read_before[row["id"]] = _read_so_far(row, view_of(card["run"]))
                    row["so_far"] = self._so_far[row["id"]] = read_before[row["id"]]
                    if row["group"] is not None:
                        load_messages(row, view_of(card["run"]))
        for question in questions:
            waiting[question["run"], question["node"]] += question["calls"]
            if question["calls"] and question["notes"] and not question["barred"]:
                view = view_of(question["run"])
                question["notes"] = message_notes(view.state, view.state.questions[question["id"]], reader_of(view))
        known = self._maps
        self._maps = {}
        for (run, node), calls in waiting.items():
            rows = [row for row in calls if row["item"] and row["arguments"] is not None]
            if not rows:
                continue
            previews = self._maps.setdefault((run, node), known.get((run, node)) or _MapPreviews(node))
            with suppress(HexdagError, OSError):  # a call can be decided without its preview
                previews.add_to(rows, view_of(run))


def _read_so_far(row: ToolCallRow, view: RunView) -> list[CaseLine]:
    proposal = view.state.proposals.get(row["id"])
    if proposal is None or row["arguments"] is None:
        return []
    return case_so_far(view, proposal)


class _MapPreviews:
    def __init__(self, node: str) -> None:
        self._node = node
        self._items: ShownItems | None = None
        self._version = 0
        self._fields: dict[str, list[FieldData]] = {}  # by the id of a row

    def add_to(self, rows: list[InboxRow], view: RunView) -> None:
        if view.state.version != self._version:  # it may hide the items
            self._version = view.state.version
            self._fields = {}
        if missing := {row["id"] for row in rows} - self._fields.keys():  # reading goes through the whole map
            self._read(missing, view)
        for row in rows:
            row["item_fields"] = self._fields.get(row["id"], [])

    def _read(self, ids: set[str], view: RunView) -> None:
        """Load the fields of the item or case behind each waiting request in `ids`."""
        for step in view.state.steps.waiting_in(self._node):
            if step.intent.place.stage:
                for id_ in ids & {step.request, step.id}:
                    self._fields[id_] = field_data(shown_value(view.cases[step.intent.place.item]))
        if self._node not in view.dag or is_stage(view.state, self._node):
            return
        if self._items is None:
            self._items = ShownItems(view, self._node)
        else:
            self._items.update(view)
        for step in view.state.steps.waiting_in(self._node):
            for id_ in ids & {step.request, step.id}:
                if fields := field_data(self._items.item_of(step)):
                    self._fields[id_] = fields
