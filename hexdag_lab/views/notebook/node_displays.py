"""`NodeDisplays`: keeps the outputs below the cells of nodes up to date.

A node runs after its cell has ended. From then on a kernel can replace the cell's outputs, but not every front end lets
it add any. So a cell ends with a few empty outputs, which are filled later, and are saved with the notebook like any
others. Outputs beyond them are joined as HTML. Charts cannot be joined: for them, outputs are added after all, as
JupyterLab allows. nbclient does not, so there a cell that may draw charts gets enough outputs from the start.

After a reload of its page, JupyterLab no longer knows which output an update is for. So each output has its place in
its metadata, by which our extension finds it: see `extensions/jupyterlab/src/saved_lines.ts`.
"""

from __future__ import annotations

import secrets
import sys
import threading
import time
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
from weakref import WeakSet

from IPython.display import DisplayHandle

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED, NodeState
from hexdag_lab.lab.kernel import in_kernel
from hexdag_lab.lab.notebook.live_graph import LiveGraph
from hexdag_lab.lab.run import run_following
from hexdag_lab.lab.waiting import await_previews
from hexdag_lab.runtime.publish.run_view import RunView, hides_result
from hexdag_lab.worker.cell.recording import MOST_DISPLAYS

from .action_outputs import CellActions
from .node_outputs import Bundle, dry_run_lines, fitted, joined, outputs_of, state_lines, state_of
from .version_offers import VersionOffers

if TYPE_CHECKING:
    from .spending_buttons import SpendingButtons
    from .widget import ItemsWidget

PLACES = 8  #: outputs that a cell keeps free for each of its nodes
MOST_PLACES = 2 * MOST_DISPLAYS + 2  #: enough for a text before each display and before the result
CHARTS = ("plotly", "altair")  #: libraries whose charts each need their own output
MOST_NODES = 12  #: a cell with more nodes shows one line for each
SHORT = 200  #: characters of a result in such a line
MAX_PLAIN_EDITS = 20  #: cells without nodes whose changed actions may still be to come
INTERVAL = 0.1  #: seconds for which changes are collected
REOPENED = "hexdag_lab.reopened"  #: the comm that a page opens to get all outputs again
EMPTY = Bundle({"text/plain": ""})
#: Without its kernel, JupyterLab says "model not found" in place of the table. This output hides that.
_BELOW_TABLE = Bundle(
    {
        "text/plain": "",
        "text/html": '<style class="hexdag-below">.jp-OutputArea-child:has(+ * .hexdag-below)'
        ":not(:has(.hexdag-workbench)){display:none}</style>",
    }
)


@dataclass(eq=False)
class _Area:
    """The outputs of one node, the lines of many, or only the changed actions of a cell without nodes.

    Attributes:
        shown: The outputs that it fills, the line first.
        outputs: The node's outputs, and what they were made from.
        cards: The output on which people decide its calls of tools, from the first one until its attempt ends.
    """

    names: list[str]
    since: float | None
    cell: _CellOutputs
    actions: CellActions
    shown: list[Bundle] = field(default_factory=list)
    outputs: tuple[object, list[Bundle]] = (None, [])
    cards: list[Bundle] | None = None
    dry_run: Bundle | None = None
    buttons: SpendingButtons | None = None


@dataclass(eq=False)
class _CellOutputs:
    """The outputs that one execution of a cell has for its nodes.

    Attributes:
        request: The message that asked for the execution.
        key: Names this execution in the saved notebook; empty if no page can come back to it.
        sent: What each output shows.
        unsure: The places that were sent while perhaps no cell ran.
    """

    request: dict[str, Any]
    key: str
    areas: list[_Area] = field(default_factory=list)
    handles: list[DisplayHandle] = field(default_factory=list)
    sent: list[Bundle] = field(default_factory=list)
    unsure: set[int] = field(default_factory=set)

    @property
    def shown(self) -> list[Bundle]:
        return [bundle for area in self.areas for bundle in area.shown]

    def metadata(self, place: int, bundle: Bundle) -> dict[str, Any]:
        metadata = dict(bundle.metadata)
        if self.key:
            metadata["hexdag_lab"] = {"execution": self.key, "place": place}
        return metadata

    def send(self, place: int) -> None:
        bundle = self.sent[place]
        self.handles[place].update(dict(bundle.data), metadata=self.metadata(place, bundle), raw=True)

    def prepare_to_replace(self, bundle: Bundle) -> None:
        for area in self.areas:
            if area.buttons is not None and bundle == _widget_bundle(area.buttons, ""):
                area.buttons.finish_drawing()


class NodeDisplays:
    """Shows each node of a run below the cell that made it last."""

    def __init__(self, graph: LiveGraph) -> None:
        self._graph, self.offers = graph, VersionOffers(graph)
        self._areas: dict[str, tuple[object, _Area]] = {}  # by name, the node as its cell made it, and its area
        self._unsynced: set[str] = set()  # nodes whose cells have run since the last update of the graph
        self._tables: dict[str, ItemsWidget] = {}  # by map; each has a thread, so they outlast edits
        self._cell_began = time.time()
        self._before_cell = graph.feed.state
        self._edits: list[tuple[RunState, _CellOutputs]] = []  # the cells since the last update, and what they found
        self._plain_edits: deque[_Area] = deque(maxlen=MAX_PLAIN_EDITS)
        self._lock = threading.RLock()
        self._due = self._stopped = False
        self._stops = [graph.feed.observe(lambda event: self._redraw_soon()), graph.feed.on_log(self._redraw_soon)]
        graph.shell.events.register("pre_run_cell", self._cell_begins)
        _following.add(self)
        if comms := getattr(getattr(graph.shell, "kernel", None), "comm_manager", None):
            comms.register_target(REOPENED, _on_reopened)

    def take_over(self, earlier: NodeDisplays) -> None:
        """Keep the outputs up to date that cells got before the run was told again to follow them."""
        with self._lock:
            self._areas, self._tables = earlier._areas, earlier._tables
            for _, area in self._areas.values():
                area.buttons = None  # they act on the earlier graph

    def _cell_begins(self, _: object) -> None:
        self._cell_began = time.time()
        self._before_cell = self._graph.feed.state

    def cell_ended(self, made: list[str]) -> None:
        """Give outputs to the nodes that a cell has made, and bring all others up to date."""
        if self._is_headless():  # the notebook is saved as soon as its last cell ends
            await_previews(self._graph.feed, list(self._areas))
        with self._lock:
            nodes = {name: one.origin[0] for name in made if (one := self._graph.defined.get(name))}
            self._unsynced.update(nodes)
            # The nodes of a sweep stay at its cell when their function is edited.
            names = [name for name in nodes if name not in self._areas or self._areas[name][0] is not nodes[name]]
            has_page = in_kernel() and not self._is_headless()
            cell = _CellOutputs(self._request(), secrets.token_hex(4) if has_page else "")
            for group in [names] if len(names) > MOST_NODES else [[name] for name in names]:
                area = _Area(group, self._cell_began, cell, CellActions(group[0]))
                self._areas.update({name: (nodes[name], area) for name in group})
                cell.areas.append(area)
                area.shown = _filled(self._bundles(self._graph.view, area), 1 + self._places(area))
            for place, bundle in enumerate(cell.shown):
                cell.handles.append(handle := DisplayHandle())
                handle.display(dict(bundle.data), metadata=cell.metadata(place, bundle), raw=True)
            cell.sent = cell.shown
            self._edits.append((self._before_cell, cell))
            self._redraw(in_cell=True)

    def shows_offer(self, name: str) -> bool:
        """Whether *Take this version* can appear below a node's cell."""
        return in_kernel() and name in self._areas and len(self._areas[name][1].names) == 1

    def synced(self) -> None:
        """Show the run after an update of its graph."""
        with self._lock:
            self._unsynced.clear()
            self._follow_edits()
            self._redraw(in_cell=False)

    def _follow_edits(self) -> None:
        """Let the latest cell show how nodes without a cell of this update act now, also if it only sets a prompt."""
        edits = self._edits
        self._edits = []
        if not edits or not in_kernel():
            return
        with_nodes = [cell for _, cell in edits if cell.areas]
        shown = {name for cell in with_nodes for area in cell.areas for name in area.names}
        before = edits[0][0]
        cell = edits[-1][1]
        area = with_nodes[-1].areas[0] if with_nodes else _Area([], self._cell_began, cell, CellActions())
        area.actions.follow_edit(before, self._graph.view, without=shown)
        if not with_nodes and area.actions.others:
            cell.areas.append(area)
            self._plain_edits.append(area)

    def send_again(self) -> None:
        """Send all outputs to a page that has only those of the saved notebook."""
        with self._lock:
            for cell in dict.fromkeys(area.cell for area in self._followed_areas()):
                for place in range(len(cell.sent)):
                    cell.send(place)

    def _followed_areas(self) -> list[_Area]:
        of_nodes = [area for _, area in self._areas.values()]
        return list(dict.fromkeys([*of_nodes, *self._plain_edits]))

    def stop(self) -> None:
        """Show the run a last time."""
        _following.discard(self)
        for stop in self._stops:
            stop()
        self._graph.shell.events.unregister("pre_run_cell", self._cell_begins)
        with self._lock:
            began = {area: area.since for _, area in self._areas.values()}
            if in_kernel() and not self._is_headless():  # people go on editing, and nothing is "up to date" then
                for area in began:
                    area.since = None
            self._redraw(in_cell=True)
            for area, since in began.items():  # for `take_over`
                area.since = since
            self._stopped = True

    def _request(self) -> dict[str, Any]:
        return getattr(self._graph.shell, "parent_header", None) or {}

    def _is_headless(self) -> bool:
        """Whether nbclient runs the notebook. Unlike a browser, it does not offer `input()`."""
        return not self._request().get("content", {}).get("allow_stdin", True)

    def _places(self, area: _Area) -> int:
        """Return how many outputs an area gets after its line."""
        if len(area.names) > 1 or not in_kernel():
            return 0
        code = area.cell.request.get("content", {}).get("code", "")
        charts = self._is_headless() and any(name in sys.modules or name in code for name in CHARTS)
        return max(MOST_PLACES if charts else PLACES, len(area.outputs[1]))

    def _redraw_soon(self) -> None:
        if not self._due:
            self._due = True
            timer = threading.Timer(INTERVAL, self._redraw_due)
            timer.daemon = True
            timer.start()

    def _redraw_due(self) -> None:
        with self._lock:
            self._due = False
            self._redraw(in_cell=False)

    def _redraw(self, *, in_cell: bool) -> None:
        """Update the outputs that have changed below the nodes' cells, and add new ones."""
        if self._stopped:
            return
        view = self._graph.view
        repeat = in_cell and self._is_headless()  # nbclient drops the updates that arrive between two cells
        areas = self._followed_areas()
        for area in areas:
            area.shown = _filled(self._bundles(view, area), len(area.shown))
        for cell in dict.fromkeys(area.cell for area in areas):
            before, cell.sent = cell.sent, cell.shown
            changed = {place for place, bundle in enumerate(before) if bundle != cell.sent[place]}
            for place in sorted(changed | cell.unsure if repeat else changed):
                cell.prepare_to_replace(before[place])
                cell.send(place)
            for bundle in cell.sent[len(before) :]:
                self._add(cell, bundle)
            cell.unsure = set() if in_cell else cell.unsure | changed

    def _add(self, cell: _CellOutputs, bundle: Bundle) -> None:
        """Add an output to a cell that has ended. `display` would add it to the cell that runs now."""
        content = {"data": dict(bundle.data), "metadata": cell.metadata(len(cell.handles), bundle)}
        cell.handles.append(handle := DisplayHandle())
        content["transient"] = {"display_id": handle.display_id}
        publisher: Any = self._graph.shell.display_pub
        publisher.session.send(publisher.pub_socket, "display_data", content, cell.request, ident=publisher.topic)

    def _bundles(self, view: RunView, area: _Area) -> list[Bundle]:
        """Return the line of an area, and the outputs after it."""
        if not area.names:
            return [area.actions.bundle(view) or EMPTY]
        if len(area.names) > 1 or not in_kernel():  # a terminal cannot replace what it has shown
            return [state_lines(self._summary(view, name, area.since) for name in area.names)]
        graph, name = self._graph, area.names[0]
        if self._is_pending(view, name):
            return [state_lines([("○", name, "is about to run")])]
        mark, words = state_of(view, name, area.since)
        rec, feed = view.state.nodes.get(name), graph.feed
        live = rec is not None and rec.is_under_way
        source = rec, (feed.log.seq, feed.displayed.get(name)) if live else None
        table = self._table(view, name)
        if rec is None:
            area.outputs = source, []
        elif source != area.outputs[0]:
            area.dry_run = dry_run_lines(view, name)
            is_in_table = rec.items.total and not rec.set_by and not hides_result(view, name)
            css_class = table.hides if table is not None and is_in_table else ""
            area.outputs = source, outputs_of(view, name, feed, graph.read, graph.owner, css_class=css_class)
        top = [state_lines([(mark, name, words)]), area.actions.bundle(view), area.dry_run]
        line = joined(list(filter(None, top)))
        buttons, cards, offer = self._buttons(view, area), self._cards(view, area), self._offer(view, area)
        if table is None:
            return [line, *buttons, *cards, *offer, *area.outputs[1]]
        # The table keeps its place when the buttons go, since it would be drawn anew in another one.
        above = [line, *(buttons or [EMPTY]), *(cards or [EMPTY]), *offer]
        return [*above, _widget_bundle(table, ""), _BELOW_TABLE, *area.outputs[1]]

    def _table(self, view: RunView, name: str) -> ItemsWidget | None:
        """Return the table of a map's items."""
        if name not in view.dag or view.dag.nodes[name].each is None or self._is_headless():
            return None
        if name not in self._tables:
            try:
                from .widget import ItemsWidget

                css_class = f"hexdag-items-{secrets.token_hex(4)}"
                self._tables[name] = ItemsWidget(run_following(self._graph), name, hides=css_class)
            except ImportError, HexdagError:  # there are no widgets, or the lab is gone
                return None
        return self._tables[name]

    def _buttons(self, view: RunView, area: _Area) -> list[Bundle]:
        """Return the buttons of a node that runs or is held."""
        state, name = view.state, area.names[0]
        rec = state.nodes.get(name)
        if rec is None or rec.state in SETTLED or self._is_headless():
            return []
        if not (rec.is_under_way or name in state.ledger.holds):
            return []
        try:
            from .spending_buttons import SpendingButtons
        except ImportError:  # there are no widgets
            return []
        table = self._tables.get(name)
        area.buttons = area.buttons or SpendingButtons(self._graph, name, query=table.query if table else None)
        area.buttons.show(state)
        return [_widget_bundle(area.buttons, "")]

    def _cards(self, view: RunView, area: _Area) -> list[Bundle]:
        """Return the widget for what a node waits for. It stays between two requests, and is empty then."""
        state, name = view.state, area.names[0]
        rec = state.nodes.get(name)
        if rec is None or rec.state not in (NodeState.RUNNING, NodeState.SUSPENDED) or self._is_headless():
            return []
        if area.cards is None and any(not step.intent.ends_attempt for step in state.steps.waiting_in(name)):
            area.cards = _requests_widget(self._graph, name)
        return area.cards or []

    def _offer(self, view: RunView, area: _Area) -> list[Bundle]:
        """Return *Take this version* for a cell's first node, so that no result pushes it out of sight."""
        names = [one.names[0] for one in area.cell.areas if self._areas[one.names[0]][1] is one]
        if area.names != names[:1]:
            return []
        offers = (self.offers.of(view.state, name) for name in names)
        return next(filter(None, offers), [])

    def _is_pending(self, view: RunView, name: str) -> bool:
        """Whether a node's cell has code that the graph is about to get."""
        defined = self._graph.defined.get(name)
        if name not in self._unsynced or defined is None:
            return False
        return name not in view.dag or view.dag.nodes[name].code.own != defined.spec.code.own

    def _summary(self, view: RunView, name: str, since: float | None) -> tuple[str, str, str]:
        if self._is_pending(view, name):
            return "○", name, "is about to run"
        mark, words = state_of(view, name, since)
        rec = view.state.nodes.get(name)
        said = "" if rec is None else str(rec.failure) if mark == "✗" else view.result_preview(name).text
        return mark, name, f"{words}: {said[:SHORT]}" if said else words


_following: WeakSet[NodeDisplays] = WeakSet()


def _on_reopened(comm: Any, _message: object) -> None:
    for displays in list(_following):
        displays.send_again()
    comm.close()


def _requests_widget(graph: LiveGraph, node: str) -> list[Bundle]:
    try:
        from .widget import RequestsWidget

        widget = RequestsWidget(run_following(graph), node)
    except ImportError, HexdagError:  # there are no widgets, or the lab is gone
        return []
    return [_widget_bundle(widget, "Decide with lab.inbox()")]


def _widget_bundle(widget: Any, text: str) -> Bundle:
    view = {"version_major": 2, "version_minor": 0, "model_id": widget.model_id}
    return Bundle({"text/plain": text, "application/vnd.jupyter.widget-view+json": view})


def _filled(bundles: list[Bundle], places: int) -> list[Bundle]:
    """Return one output for each place, and more if they do not fit."""
    shown = [bundles[0], *fitted(bundles[1:], places - 1)]
    return shown + [EMPTY] * (places - len(shown))
