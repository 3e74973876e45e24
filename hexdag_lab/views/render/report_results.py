"""The results in a report: the previews of all moments as HTML, within a number of bytes."""

from __future__ import annotations

from collections.abc import Iterable
from html import escape
from itertools import islice

from ...core.machine.state import RunState
from ...core.runs.run import NodeState
from ...core.runs.value import Kept
from ...runtime.publish.run_view import RunView
from ...worker.results.preview import Preview, fitted, size_of
from ...worker.results.preview_html import html_of
from ..model import wording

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

    def rendered(self, room: int) -> list[str]:
        """Return the HTML of each preview, by its number. If all of them exceed `room` bytes, the largest shrink."""
        texts = [_html(shown) for shown in self._previews]
        latest = {number for number in self._latest.values() if number is not None}
        earlier = set(range(len(texts))) - latest
        reserved = min(int(room * (1 - LATEST)), sum(_size(texts[number]) for number in earlier))
        used = self._shrink(texts, latest, room - reserved)
        self._shrink(texts, earlier, room - used)
        return texts

    def _shrink(self, texts: list[str], numbers: Iterable[int], room: int) -> int:
        """Let some of the texts share `room`, and return the bytes that they take."""
        ordered, used = sorted(numbers, key=lambda number: _size(texts[number])), 0
        for done, number in enumerate(ordered):
            share, shown = (room - used) // (len(ordered) - done), self._previews[number]
            if (size := _size(texts[number])) > share:
                texts[number] = _html(fitted(shown, size_of(shown) * share // size))
                if _size(texts[number]) > share * 1.25:  # the size of HTML was only estimated
                    texts[number] = html_of("text", wording.clean(shown.text, max(40, share // 2)), None)
            used += _size(texts[number])
        return used


def _size(text: str) -> int:
    return len(text.encode())


def _html(shown: Preview) -> str:
    metrics = [] if shown.kind == "number" and len(shown.metrics) == 1 else shown.metrics.items()
    numbers = " · ".join(f"{name} {value:g}" for name, value in islice(metrics, MOST_METRICS))
    head = f"<p>{escape(wording.clean(numbers, 1000))}</p>" if numbers else ""
    note = '<p class="dim">A report cannot draw charts; the dashboard does.</p>' if shown.kind == "chart" else ""
    return head + html_of(shown.kind, shown.text, shown.data) + note
