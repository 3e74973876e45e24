"""`LiveGraph`: a run whose graph follows the cells of a notebook.

When no cell has run for a moment, or when a cell asks the run for something, the difference between the notebook's
nodes and the run's graph becomes one proposal.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ...core.base import screens
from ...core.base.errors import DagError, HexdagError, Refused
from ...core.dag.node import Node, NodeSpec
from ...core.machine.proposals.other_results import rerun_stale
from ...core.votes.proposal import ProposalState
from ...runtime.publish.feed import Feed
from ...runtime.publish.run_view import RunView
from ..connection.connection import Connection
from ..kernel import current_shell
from ..proposal import ProposalHandle, submit
from .cells import names_in
from .follower import Claim, notebook_name
from .graph_update import AS_IN, content, graph_update

IDLE = 1.0  #: seconds without a cell until the graph is updated
REPEAT_AT_ONCE = 30.0  #: seconds of work that a changed function may repeat without being asked
_TURNED_DOWN = frozenset({ProposalState.REJECTED, ProposalState.EXPIRED, ProposalState.WITHDRAWN})


def shell_here() -> Any:
    """This notebook's shell. Raises `Refused` outside of IPython."""
    shell = current_shell()
    if shell is None or not hasattr(shell, "events"):
        text = "a run can only follow the cells of a notebook"
        raise Refused(text, rule="notebook", fix="in a script, change the run: run.reload(fn), run.propose(…)")
    return shell


class Sync(NamedTuple):
    """What an update of the graph has found. `problem` says why nothing was proposed; `GraphUpdate` has the rest."""

    problem: str = ""
    waiting: Mapping[str, str] = {}
    undefined: tuple[str, ...] = ()
    costly: Mapping[str, float] = {}
    rewritten: tuple[str, ...] = ()


class LiveGraph:
    """Updates one run, which must have been started: see `Run.follow`. `on_sync` is called after each update."""

    def __init__(self, connection: Connection, run_id: str, *, repeat: float, take_over: bool) -> None:
        self._connection, self.run_id, self._repeat = connection, run_id, repeat
        self.shell = shell_here()
        self.notebook = notebook_name(self.shell)
        self.on_sync: Callable[[Sync], None] = lambda sync: None
        self._lock, self._updating = threading.RLock(), 0  # the thread that updates the graph, which also asks the run
        self._timer: threading.Timer | None = None
        self._names = names_in(self.shell)
        self._listeners: list[tuple[str, Callable[[Any], None]]] = []
        if (old := live_graph_of(connection, run_id)) is not None:
            old.stop()
        self._claim = Claim(connection, run_id, self.notebook, take_over=take_over)
        _graphs[connection, run_id] = self
        self.listen("pre_run_cell", self._cell_begins)
        self.listen("post_run_cell", self._cell_ended)
        screens.show(self, "cells")

    @property
    def feed(self) -> Feed:
        """The published states of the run."""
        return self._connection.feed(self.run_id)

    @property
    def view(self) -> RunView:
        """The run as it is now, without an update."""
        return RunView(self.feed.state, self._connection.client.reader(self.run_id))

    def listen(self, event: str, function: Callable[[Any], None]) -> None:
        """Call a function at an event of the shell, for as long as the run follows this notebook."""
        self._listeners.append((event, function))
        self.shell.events.register(event, function)

    def stop(self) -> None:
        """Follow the cells no longer; the run stays as it is."""
        _graphs.pop((self._connection, self.run_id), None)
        self._claim.release()
        if self._timer is not None:
            self._timer.cancel()
        for event, function in self._listeners:
            if function in self.shell.events.callbacks[event]:
                self.shell.events.unregister(event, function)

    # -- cells

    def _cell_begins(self, info: Any = None) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if info is not None:
            self._names.run(info)

    def _cell_ended(self, result: Any) -> None:
        self._timer = threading.Timer(IDLE, self.update)
        self._timer.daemon = True
        self._timer.start()

    def _defined(self) -> dict[str, NodeSpec]:
        """The notebook's nodes by name: the last definition wins. What its cell no longer defines is left out."""
        gone, found = self._names.gone, {}
        for name, value in list(self.shell.user_ns.items()):
            if isinstance(value, Node) and not name.startswith("_"):
                cell_made = value.__hexdag_fn__.__module__ == "__main__"
                if not (cell_made and value.__hexdag_fn__.__name__ in gone):
                    found[value.spec.name] = value.spec
        return found

    # -- the graph

    def update_in_cell(self) -> None:
        """A cell reads from the run: first apply the definitions of the cells above it."""
        if threading.current_thread() is threading.main_thread():
            self.update()

    def update(self) -> None:
        """Propose the difference, and print problems once."""
        me = threading.get_ident()
        if self._updating == me:
            return
        with self._lock:
            self._updating = me
            try:
                if other := self._claim.lost_to():
                    self.stop()
                    sync = Sync(f"the notebook {other} follows run {self.run_id} now")
                else:
                    sync = self._propose()
            except (DagError, HexdagError, OSError) as error:
                sync = Sync(f"the graph stays as it is: {error}")
            finally:
                self._updating = 0
            self.on_sync(sync)

    def _propose(self) -> Sync:
        state, shipping = self.feed.state, self._connection.shipping

        def old_code(spec: NodeSpec) -> Any:
            return spec.fn or shipping.node_code(spec).fn

        found = graph_update(state, self._defined(), old_code, self._repeat, time.time())
        refused, owner = "", self._connection.owner.id
        if not found.change.empty:
            mine = [p for p in state.proposals.values() if p.by == owner and p.reason == self._reason]
            same = [p for p in mine if content(p.changeset) == content(found.change)][-1:]
            if same and same[0].state in _TURNED_DOWN:
                refused = f"{same[0].id} is {same[0].state}, so the graph stays as it is: {same[0].why}"
            elif not same or same[0].terminal:
                reply, change = next((p.id for p in mine if not p.terminal), ""), shipping.changeset(found.change)
                submit(self._connection, self.run_id, change, by=owner, reason=self._reason, in_reply_to=reply)
        return Sync(
            problem=refused,
            waiting=found.waiting,
            undefined=found.undefined if self._names else (),  # right after a restart no cell has run yet
            costly={} if refused else found.costly,
            rewritten=found.rewritten,
        )

    def run_stale(self) -> ProposalHandle:
        """Propose to run all stale nodes again."""
        change = rerun_stale(self.feed.state)
        return submit(self._connection, self.run_id, change, by=None, reason="their results are stale")

    @property
    def _reason(self) -> str:
        return f"{AS_IN}{Path(self.notebook).name}"


_graphs: dict[tuple[Connection, str], LiveGraph] = {}


def live_graph_of(connection: Connection, run_id: str) -> LiveGraph | None:
    """Return the graph by which a run follows this notebook, if it does."""
    return _graphs.get((connection, run_id))


def stop_following(connection: Connection) -> None:
    """Let no run of a lab follow this notebook any longer."""
    for (other, _), graph in list(_graphs.items()):
        if other is connection:
            graph.stop()
