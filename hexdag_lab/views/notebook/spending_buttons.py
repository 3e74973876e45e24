"""The buttons on top of a live cell's output: *Stop* and *Continue*, and *Try 5* and *Run all* if it asks first."""

from __future__ import annotations

from collections.abc import Callable
from html import escape

import ipywidgets

from ...core.base.errors import HexdagError
from ...core.base.safe_text import safe_line
from ...core.machine.model_calls.cost_guard import open_holds
from ...core.machine.state import RunState
from ...core.runs.run import SETTLED
from ...lab.notebook.live_graph import LiveGraph
from ...lab.run import run_following
from ...lab.trial import TrialHandle
from ...runtime.publish.item_values import WITH_RESULT
from ...runtime.publish.run_view import values_in
from .clicks import hear_beside_cells

FEW = 5  #: items that are tried


class SpendingButtons(ipywidgets.VBox):  # type: ignore[misc]  # ipywidgets has no types
    """Those of one node. Call `show` with each new state."""

    def __init__(self, graph: LiveGraph, node: str) -> None:
        self._graph, self._node = graph, node
        self._trial: TrialHandle | None = None
        self.try_few = self._button(f"Try {FEW}", self._try_few)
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
            self._say(trial.reader.lines(self._node))
        # Run all would send the requests that the trial is still waiting for a second time.
        self.try_few.disabled = self.run_all.disabled = self._trial is not None

    def _try_few(self) -> None:
        """Try the first items that have no result yet."""
        run = run_following(self._graph)
        values = values_in(run.view, self._node)
        keys = [values.keys[row.position] for row in values.rows if row.state not in WITH_RESULT][:FEW]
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
