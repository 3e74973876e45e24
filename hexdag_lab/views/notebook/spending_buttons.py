"""The buttons on top of a live cell's output: *Stop* and *Continue*, and *Try 5* and *Run all* if it asks first."""

from __future__ import annotations

from collections.abc import Callable
from html import escape

import ipywidgets

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.model_calls.cost_guard import open_holds
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.lab.notebook.live_graph import LiveGraph
from hexdag_lab.lab.run import run_following
from hexdag_lab.lab.trial import TrialHandle
from hexdag_lab.runtime.publish.item_values import WITH_RESULT
from hexdag_lab.runtime.publish.run_view import values_in
from hexdag_lab.runtime.publish.shown_items import ShownItems
from hexdag_lab.views.model.item_data import ItemQuery
from hexdag_lab.views.model.item_table import ItemTable

from .clicks import hear_beside_cells

FEW = 5  #: items that are tried
WHICH_ITEMS = f"Try {FEW} takes the first unfinished rows of the table. Sort or search it to try others."


class SpendingButtons(ipywidgets.VBox):  # type: ignore[misc]  # ipywidgets has no types
    """Those of one node. Call `show` with each new state. `query` returns that of the table below them."""

    def __init__(self, graph: LiveGraph, node: str, *, query: Callable[[], ItemQuery] | None = None) -> None:
        self._graph, self._node, self._query = graph, node, query
        self._trial: TrialHandle | None = None
        self.try_few = self._button(f"Try {FEW}", self._try_few)
        self.try_few.tooltip = WHICH_ITEMS
        self.run_all = self._button("Run all", self._run_all, style="primary")
        self.stop = self._button("Stop", lambda: graph.spending.stop(node))
        self.go_on = self._button("Continue", lambda: graph.spending.allow([node]))
        self.buttons = ipywidgets.HBox()
        self.said = ipywidgets.HTML()
        super().__init__([self.buttons])

    def _button(self, label: str, act: Callable[[], None], style: str = "") -> ipywidgets.Button:
        def click(_: object) -> None:
            try:
                act()
            except HexdagError as error:
                self._say([str(error)])

        button = ipywidgets.Button(description=label, button_style=style)
        button.on_click(click)
        hear_beside_cells(button, lambda _: button.click())
        return button

    def show(self, state: RunState) -> None:
        hold = open_holds(state).get(self._node)
        if hold is None:
            self.buttons.children = [] if state.nodes[self._node].state in SETTLED else [self.stop]
            self.children = [self.buttons]
        elif hold.stopped_by:
            self.buttons.children = [self.go_on]
        else:
            self.buttons.children = [self.try_few, self.run_all] if hold.items > FEW else [self.run_all]
        if (trial := self._trial) is not None and trial.over:
            self._trial = None
            self._say([*trial.reader.lines(self._node), WHICH_ITEMS])
        # Run all would send the requests that the trial is still waiting for a second time.
        self.try_few.disabled = self.run_all.disabled = self._trial is not None

    def finish_drawing(self) -> None:
        """Make the page finish drawing the buttons before it handles the next message.

        ipywidgets raises an error if a box is removed while it still draws its children, as when a slow page catches
        up. An update of a widget waits for that widget's view, and all later messages wait for the update.
        """
        for widget in (self, *self.children, *self.buttons.children):
            widget.send_state("tooltip")

    def _try_few(self) -> None:
        """Try the first rows of the table that have no result yet."""
        run = run_following(self._graph)
        view = run.view
        items, all_keys = ShownItems(view, self._node), values_in(view, self._node).keys
        shown = _unfinished(items, self._query()) if self._query else []
        positions = shown or _unfinished(items, {"node": self._node})  # a filter by state may match nothing any more
        keys = [all_keys[position] for position in positions[:FEW]]
        self._say([f"trying {len(keys)} items …"])
        self._trial = run.try_out(self._node, items=keys)
        self.show(self._graph.feed.state)

    def _run_all(self) -> None:
        self._graph.spending.allow([self._node])

    def _say(self, lines: list[str]) -> None:
        text = escape("\n".join(map(safe_line, lines)))
        style = "white-space:pre-wrap;line-height:1.4"
        self.said.value = f'<pre class="tex2jax_ignore mathjax_ignore" style="{style}">{text}</pre>'
        self.children = [self.buttons, self.said]


def _unfinished(items: ShownItems, query: ItemQuery) -> list[int]:
    shown = ItemTable(items, query, shows_old=True).matching()[query.get("first", 0) :]
    return [position for position in shown if items.states[position] not in WITH_RESULT]
