"""`LiveGraph`: a run whose graph follows the cells of a notebook.

When no cell has run for a moment, or when a cell asks the run for something, the difference between the notebook's
nodes and the run's graph becomes one proposal.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from pathlib import Path
from typing import Any

from ...core.base.errors import DagError, HexdagError, Refused
from ...core.base.safe_text import safe
from ...core.dag.node import Node, NodeSpec
from ...core.runs.run import NodeState
from ...core.votes.proposal import ProposalState
from ...ports import Store
from ...runtime.journal import store_schema
from ...runtime.publish.run_view import RunView
from ...views.notebook.kernel import in_kernel
from ..connection.client import OpenLab
from .cells import functions_in, names_in
from .graph_update import AS_IN, GraphUpdate, content, graph_update

IDLE = 1.0  #: seconds without a cell until the graph is updated
REPEAT_AT_ONCE = 30.0  #: seconds of work that a changed function may repeat without being asked
_TURNED_DOWN = frozenset({ProposalState.REJECTED, ProposalState.EXPIRED, ProposalState.WITHDRAWN})
SHORT = 200  #: characters of a result that a cell shows


def shell_here() -> Any:
    """This notebook's shell. Raises `Refused` outside of IPython."""
    ipython = sys.modules.get("IPython")
    shell = ipython.get_ipython() if ipython is not None else None
    if shell is None or not hasattr(shell, "events"):
        text = "a run can only follow the cells of a notebook"
        raise Refused(text, rule="notebook", fix="in a script, change the run: run.reload(fn), run.propose(…)")
    return shell


def notebook_name(shell: Any) -> str:
    """The notebook's file, or another name that stays the same when its kernel restarts."""
    named = shell.user_ns.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME")
    connection = getattr(getattr(getattr(shell, "kernel", None), "parent", None), "connection_file", "")
    return str(named or Path(connection).stem or Path.cwd())


def run_name(notebook: str) -> str:
    """The id of a notebook's own run."""
    stem = "".join(c if c.isalnum() or c in "-_." else "-" for c in Path(notebook).stem)
    return stem[:80] or "notebook"


class LiveGraph:
    """Updates one run. `run` must have been started; see `Run.follow`."""

    def __init__(self, lab: OpenLab, run: Any, repeat: float, take_over: bool) -> None:
        self._lab, self._run, self._repeat = lab, run, repeat
        self._shell = shell_here()
        self.notebook = notebook_name(self._shell)
        self._lock, self._updating = threading.RLock(), 0  # the thread that updates the graph, which also asks the run
        self._timer: threading.Timer | None = None
        self._names = names_in(self._shell)
        self._told = ""
        self._take(take_over)
        self._shell.events.register("pre_run_cell", self._cell_begins)
        self._shell.events.register("post_run_cell", self._cell_ended)

    # -- one notebook at a time

    def _take(self, take_over: bool) -> None:
        other = self._lab.in_store(self._follower)
        if other not in ("", self.notebook) and not take_over:
            text = f"the notebook {other} follows run {self._run.id} already"
            raise Refused(text, rule="followed", fix="run.follow(take_over=True) follows it from here instead")
        key, name = store_schema.follower(self._run.id), self.notebook.encode()

        async def write(store: Store) -> None:
            await store.commit(puts={key: name})

        self._lab.in_store(write)

    async def _follower(self, store: Store) -> str:
        found = await store.get(store_schema.follower(self._run.id))
        return found.data.decode() if found is not None else ""

    def stop(self) -> None:
        """Follow the cells no longer; the run stays as it is."""
        self._lab.live_graphs.pop(self._run.id, None)
        if self._timer is not None:
            self._timer.cancel()
        for event, function in (("pre_run_cell", self._cell_begins), ("post_run_cell", self._cell_ended)):
            if function in self._shell.events.callbacks[event]:
                self._shell.events.unregister(event, function)

    # -- cells

    def _cell_begins(self, info: Any = None) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if info is not None:
            self._names.run(info)

    def _cell_ended(self, result: Any) -> None:
        self._show(functions_in(str(result.info.raw_cell)) if result.info is not None else [])
        self._timer = threading.Timer(IDLE, self.update)
        self._timer.daemon = True
        self._timer.start()

    def _defined(self) -> dict[str, NodeSpec]:
        """The notebook's nodes by name: the last definition wins. What its cell no longer defines is left out."""
        gone, found = self._names.gone, {}
        for name, value in list(self._shell.user_ns.items()):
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
                if (other := self._lab.in_store(self._follower)) != self.notebook:
                    self.stop()
                    self._say(f"the notebook {other} follows run {self._run.id} now")
                else:
                    self._propose()
            except (DagError, HexdagError, OSError) as error:
                self._say(f"the graph stays as it is: {error}")
            finally:
                self._updating = 0

    def _propose(self) -> None:
        state, shipping = self._run.feed.state, self._lab.shipping

        def old_code(spec: NodeSpec) -> Any:
            return spec.fn or shipping.node_code(spec).fn

        found = graph_update(state, self._defined(), old_code, self._repeat, time.time())
        refused = ""
        if not found.change.empty:
            mine = [p for p in state.proposals.values() if p.by == self._lab.owner.id and p.reason == self._reason]
            same = [p for p in mine if content(p.changeset) == content(found.change)][-1:]
            if same and same[0].state in _TURNED_DOWN:
                refused = f"{same[0].id} is {same[0].state}, so the graph stays as it is: {same[0].why}"
            elif not same or same[0].terminal:
                reply = next((p.id for p in mine if not p.terminal), "")
                self._run.propose(found.change, reason=self._reason, in_reply_to=reply)
        costly = {} if refused else found.costly
        if self._say("\n".join([*filter(None, [refused]), *self._remarks(found, costly)])) and costly:
            self._offer(costly)

    @property
    def _reason(self) -> str:
        return f"{AS_IN}{Path(self.notebook).name}"

    def _remarks(self, found: GraphUpdate, costly: dict[str, float]) -> list[str]:
        lines = [f"{node} waits: nothing fills its parameter {param!r}" for node, param in found.waiting.items()]
        if found.undefined and self._names:  # right after a restart no cell has run yet
            lines.append(f"no cell defines {', '.join(found.undefined)}; it stays in the graph")
        if costly:
            what = ", ".join(f"{name} ({seconds:.0f} s of work)" for name, seconds in costly.items())
            lines.append(f"changed, and not run again by itself: {what}; run.run_stale() runs it")
        dag = self._run.feed.state.dag
        if changed := [name for name in found.rewritten if name in dag]:
            names, first = ", ".join(changed), changed[0]
            lines.append(
                f"{names} runs on what was decided, not on its cell: print(run.source({first!r})) shows that, "
                f"run.reload({first}) takes the cell"
            )
        if removed := [name for name in found.rewritten if name not in dag]:
            names, first = ", ".join(removed), removed[0]
            lines.append(f"{names} was removed from the graph; run.propose(run.dag.add_node({first})) brings it back")
        return lines

    def _say(self, text: str) -> bool:
        """Print something unless it was the last thing that was printed. Returns whether it was."""
        new = bool(text) and text != self._told
        if new:
            print(safe(text))
        self._told = text
        return new

    def _offer(self, costly: dict[str, float]) -> None:
        """A button that runs changed functions whose results took a long time."""
        if not in_kernel():
            return
        from IPython.display import display

        from ...views.notebook.propose_buttons import AskWidget

        what = f"{', '.join(costly)}, {sum(costly.values()):.0f} s of work"
        kept = "the results stay as they are, marked as stale"
        display(AskWidget(what, self._run.run_stale, "Run again", "Keep results", kept))

    # -- the output of a cell

    def _show(self, names: list[str]) -> None:
        """Show the nodes that a cell defines: their state, and then their results."""
        from IPython.display import display

        nodes = [n for name in names if isinstance(n := self._shell.user_ns.get(name), Node)]
        if not nodes:
            return
        lines = {node.spec.name: f"{node.spec.name}: new" for node in nodes}
        handle = display({"text/plain": "\n".join(lines.values())}, raw=True, display_id=True)

        def changed(event: Any) -> None:
            now = {name: self._line(name) for name in lines}
            if now != lines:
                lines.update(now)
                handle.update({"text/plain": safe("\n".join(lines.values()))}, raw=True)

        self._lab.feed(self._run.id).observe(changed)  # to ask the run itself would update the graph at once

    def _line(self, name: str) -> str:
        rec = self._lab.feed(self._run.id).state.nodes.get(name)
        if rec is None:
            return f"{name}: new"
        if rec.state is not NodeState.SUCCEEDED:
            return f"{name}: {rec.state}" + (f" ({rec.why})" if rec.why else "")
        shown = RunView(self._lab.feed(self._run.id).state, self._lab.client.reader(self._run.id)).result_preview(name)
        value = f" = {shown.text[:SHORT]}" if shown.text else ""
        return f"{name}{value}  ({rec.seconds:.1f} s)" + (f", stale: {rec.stale}" if rec.stale else "")
