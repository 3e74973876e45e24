"""`NodeDisplays`: keeps the outputs below the cells of nodes up to date.

A node runs after its cell has ended. From then on Jupyter lets a kernel replace the cell's outputs, but not add any. So
a cell ends with a few empty outputs, which are filled later, and are saved with the notebook like any others.
"""

from __future__ import annotations

import threading
import time
from dataclasses import dataclass, field

from IPython.display import DisplayHandle

from ...core.runs.run import NodeState
from ...lab.kernel import in_kernel
from ...lab.notebook.live_graph import LiveGraph
from ...runtime.publish.run_view import RunView
from .node_outputs import Bundle, fitted, outputs_of, state_lines, state_of

PLACES = 8  #: outputs that a cell keeps free for each of its nodes
MOST_NODES = 12  #: a cell with more nodes shows one line for each
SHORT = 200  #: characters of a result in such a line
INTERVAL = 0.1  #: seconds for which changes are collected
EMPTY = Bundle({"text/plain": ""})


@dataclass(eq=False)
class _Area:
    """The outputs of one node, or the lines of many.

    Attributes:
        shown: The outputs that were last sent, the line first.
        outputs: The node's outputs, and what they were made from.
        unsure: The places that were sent while perhaps no cell ran.
    """

    names: list[str]
    since: float
    handles: list[DisplayHandle] = field(default_factory=list)
    shown: list[Bundle] = field(default_factory=list)
    outputs: tuple[object, list[Bundle]] = (None, [])
    unsure: set[int] = field(default_factory=set)


class NodeDisplays:
    """Shows each node of a run below the cell that made it last."""

    def __init__(self, graph: LiveGraph) -> None:
        self._graph = graph
        self._areas: dict[str, tuple[object, _Area]] = {}  # by name, the node as its cell made it, and its area
        self._unsynced: set[str] = set()  # nodes whose cells have run since the last update of the graph
        self._cell_began = time.time()
        self._lock = threading.RLock()
        self._due = self._stopped = False
        self._stops = [graph.feed.observe(lambda event: self._redraw_soon()), graph.feed.on_log(self._redraw_soon)]
        graph.shell.events.register("pre_run_cell", self._cell_begins)

    def _cell_begins(self, _: object) -> None:
        self._cell_began = time.time()

    def cell_ended(self, made: list[str]) -> None:
        """Give outputs to the nodes that a cell has made, and bring all others up to date."""
        with self._lock:
            nodes = {name: one.origin[0] for name in made if (one := self._graph.defined.get(name))}
            self._unsynced.update(nodes)
            # The nodes of a sweep stay at its cell when their function is edited.
            names = [name for name in nodes if name not in self._areas or self._areas[name][0] is not nodes[name]]
            for group in [names] if len(names) > MOST_NODES else [[name] for name in names]:
                area = _Area(group, self._cell_began)
                self._areas.update({name: (nodes[name], area) for name in group})
                self._open(area)
            self._redraw(in_cell=True)

    def synced(self) -> None:
        """Show the run after an update of its graph."""
        with self._lock:
            self._unsynced.clear()
            self._redraw(in_cell=False)

    def stop(self) -> None:
        """Show the run a last time."""
        for stop in self._stops:
            stop()
        self._graph.shell.events.unregister("pre_run_cell", self._cell_begins)
        with self._lock:
            self._redraw(in_cell=True)
            self._stopped = True

    def _open(self, area: _Area) -> None:
        line, *outputs = self._bundles(self._graph.view, area)
        places = max(PLACES, len(outputs)) if len(area.names) == 1 and in_kernel() else 0
        area.shown = _filled([line, *outputs], 1 + places)
        area.handles = [DisplayHandle() for _ in area.shown]
        for handle, bundle in zip(area.handles, area.shown, strict=True):
            handle.display(dict(bundle.data), metadata=dict(bundle.metadata), raw=True)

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
        if self._stopped:
            return
        view = self._graph.view
        # nbclient drops the updates that arrive between two cells. Unlike a browser, it does not offer `input()`.
        request = getattr(self._graph.shell, "parent_header", None) or {}
        repeat = in_cell and not request.get("content", {}).get("allow_stdin", True)
        for area in dict.fromkeys(area for _, area in self._areas.values()):
            before, area.shown = area.shown, _filled(self._bundles(view, area), len(area.handles))
            changed = {place for place, bundle in enumerate(area.shown) if bundle != before[place]}
            for place in sorted(changed | area.unsure if repeat else changed):
                data, metadata = area.shown[place]
                area.handles[place].update(dict(data), metadata=dict(metadata), raw=True)
            area.unsure = set() if in_cell else area.unsure | changed

    def _bundles(self, view: RunView, area: _Area) -> list[Bundle]:
        """Return the line of an area, and the outputs after it."""
        if len(area.names) > 1 or not in_kernel():  # a terminal cannot replace what it has shown
            return [state_lines(self._summary(view, name, area.since) for name in area.names)]
        graph, name = self._graph, area.names[0]
        if self._is_pending(view, name):
            return [state_lines([("○", name, "is about to run")])]
        mark, words = state_of(view, name, area.since)
        rec, feed = view.state.nodes.get(name), graph.feed
        live = rec is not None and rec.state is NodeState.RUNNING
        source = rec, (feed.log.seq, feed.displayed.get(name)) if live else None
        if source != area.outputs[0]:
            area.outputs = source, [] if rec is None else outputs_of(view, name, feed, graph.read, graph.owner)
        return [state_lines([(mark, name, words)]), *area.outputs[1]]

    def _is_pending(self, view: RunView, name: str) -> bool:
        """Whether a node's cell has code that the graph is about to get."""
        defined = self._graph.defined.get(name)
        if name not in self._unsynced or defined is None:
            return False
        return name not in view.dag or view.dag.nodes[name].code.own != defined.spec.code.own

    def _summary(self, view: RunView, name: str, since: float) -> tuple[str, str, str]:
        if self._is_pending(view, name):
            return "○", name, "is about to run"
        mark, words = state_of(view, name, since)
        rec = view.state.nodes.get(name)
        said = "" if rec is None else str(rec.failure) if mark == "✗" else view.result_preview(name).text
        return mark, name, f"{words}: {said[:SHORT]}" if said else words


def _filled(bundles: list[Bundle], places: int) -> list[Bundle]:
    """Return exactly one output for each place."""
    shown = [bundles[0], *fitted(bundles[1:], places - 1)]
    return shown + [EMPTY] * (places - len(shown))
