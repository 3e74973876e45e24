"""The results in a report: the previews of all moments, within a number of bytes."""

from __future__ import annotations

import json
from collections.abc import Iterable
from itertools import islice
from typing import Any

from ...core.machine.state import RunState
from ...core.runs.run import NodeState
from ...core.runs.value import Kept
from ...runtime.publish.run_view import RunView
from ...worker.results.preview import Preview, fitted, size_of
from ..model import wording
from ..model.node_panel import shown_as_data

MOST_METRICS = 12
LATEST = 0.6  #: the share of the room that the latest results may take from earlier ones


class ReportResults:
    """Collects the distinct previews of a run while its journal is folded.

    Args:
        view: The run, to read its previews.
    """

    def __init__(self, view: RunView) -> None:
        self._view, self._nodes = view, RunState().nodes
        self._previews: list[Preview] = []
        self._numbers: dict[Kept | None, int] = {}
        self._latest: dict[str, int | None] = {}

    def changes(self, state: RunState) -> dict[str, int | None]:
        """Return the number of each node's preview where it has changed since the last call; None if it has none."""
        numbers = {name: self._number(state, name) for name, _, _ in state.nodes.diff(self._nodes)}
        changed = {name: number for name, number in numbers.items() if number != self._latest.get(name)}
        self._nodes = state.nodes
        self._latest |= changed
        return changed

    def _number(self, state: RunState, name: str) -> int | None:
        rec = state.nodes.get(name)
        if rec is None or rec.state is not NodeState.SUCCEEDED:
            return None
        stored = rec.preview or rec.result
        if stored not in self._numbers:
            self._numbers[stored] = len(self._previews)
            self._previews.append(self._view.in_state(state).result_preview(name))
        return self._numbers[stored]

    def within(self, room: int) -> list[dict[str, Any]]:
        """Return each preview as data, by its number. If all of them exceed `room` bytes, the largest shrink."""
        found = [_data(shown) for shown in self._previews]
        latest = {number for number in self._latest.values() if number is not None}
        earlier = set(range(len(found))) - latest
        reserved = min(int(room * (1 - LATEST)), sum(size_in_report(found[number]) for number in earlier))
        used = self._shrink(found, latest, room - reserved)
        self._shrink(found, earlier, room - used)
        return found

    def _shrink(self, found: list[dict[str, Any]], numbers: Iterable[int], room: int) -> int:
        """Let some of the previews share `room`, and return the bytes that they take."""
        sizes, used = sorted((size_in_report(found[number]), number) for number in numbers), 0
        for done, (size, number) in enumerate(sizes):
            share, shown = (room - used) // (len(sizes) - done), self._previews[number]
            if size > share:
                found[number] = _data(fitted(shown._replace(curves={}), size_of(shown) * share // size))
                if size_in_report(found[number]) > share * 1.25:  # `fitted` measures in its own way
                    found[number] = _data(Preview("text", wording.clean(shown.text, max(40, share // 2))))
            used += size_in_report(found[number])
        return used


def to_json(data: object) -> str:
    """Return JSON that can stand in a script element: no text in it can end the element."""
    return json.dumps(data, ensure_ascii=False, separators=(",", ":")).replace("<", "\\u003c")


def size_in_report(data: object) -> int:
    """Return the bytes that data takes in a report."""
    return len(to_json(data).encode(errors="replace"))


def _data(shown: Preview) -> dict[str, Any]:
    if shown.kind == "chart":  # its library has several megabytes
        shown = shown._replace(kind="none", text=f"{shown.text}. A report cannot draw charts; the dashboard does.")
        shown = shown._replace(data=None)
    return shown_as_data(shown._replace(metrics=dict(islice(shown.metrics.items(), MOST_METRICS))))
