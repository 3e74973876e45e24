"""Shows below a notebook's cells what became of them in the run that follows it."""

from __future__ import annotations

from IPython.core.interactiveshell import ExecutionResult
from IPython.display import display

from ...core.base.safe_text import safe
from ...core.dag.node import Node
from ...core.runs.run import NodeState
from ...lab.kernel import in_kernel
from ...lab.notebook.cells import functions_in
from ...lab.notebook.live_graph import LiveGraph, Sync

SHORT = 200  #: characters of a result that a cell shows


class LiveCells:
    """Prints the state of each node that a cell defines, and the remarks of each sync, once."""

    def __init__(self, graph: LiveGraph) -> None:
        self._graph, self._told = graph, ""
        graph.on_sync = self._synced
        graph.listen("post_run_cell", self._cell_ended)

    def _synced(self, sync: Sync) -> None:
        text = "\n".join(self._remarks(sync))
        if text and text != self._told:
            print(safe(text))
            if sync.costly and in_kernel():
                self._offer(sync)
        self._told = text

    def _remarks(self, sync: Sync) -> list[str]:
        lines = [sync.problem] if sync.problem else []
        lines += [f"{node} waits: nothing fills its parameter {param!r}" for node, param in sync.waiting.items()]
        if sync.undefined:
            lines.append(f"no cell defines {', '.join(sync.undefined)}; it stays in the graph")
        if sync.costly:
            what = ", ".join(f"{name} ({seconds:.0f} s of work)" for name, seconds in sync.costly.items())
            lines.append(f"changed, and not run again by itself: {what}; run.run_stale() runs it")
        dag = self._graph.view.dag
        if changed := [name for name in sync.rewritten if name in dag]:
            names, first = ", ".join(changed), changed[0]
            lines.append(
                f"{names} runs on what was decided, not on its cell: print(run.source({first!r})) shows that, "
                f"run.reload({first}) takes the cell"
            )
        if removed := [name for name in sync.rewritten if name not in dag]:
            names, first = ", ".join(removed), removed[0]
            lines.append(f"{names} was removed from the graph; run.propose(run.dag.add_node({first})) brings it back")
        return lines

    def _offer(self, sync: Sync) -> None:
        """Show a button that runs changed functions whose results took a long time."""
        from .propose_buttons import AskWidget

        what = f"{', '.join(sync.costly)}, {sum(sync.costly.values()):.0f} s of work"
        kept = "the results stay as they are, marked as stale"
        display(AskWidget(what, self._graph.run_stale, "Run again", "Keep results", kept))

    def _cell_ended(self, result: ExecutionResult) -> None:
        """Show the nodes that a cell defines: their state, and then their results."""
        names = functions_in(str(result.info.raw_cell)) if result.info is not None else []
        nodes = [n for name in names if isinstance(n := self._graph.shell.user_ns.get(name), Node)]
        if not nodes:
            return
        lines = {node.name: f"{node.name}: new" for node in nodes}
        handle = display({"text/plain": "\n".join(lines.values())}, raw=True, display_id=True)

        def changed(_: object) -> None:
            now = {name: self._line(name) for name in lines}
            if now != lines:
                lines.update(now)
                handle.update({"text/plain": safe("\n".join(lines.values()))}, raw=True)

        self._graph.feed.observe(changed)

    def _line(self, name: str) -> str:
        view = self._graph.view
        rec = view.state.nodes.get(name)
        if rec is None:
            return f"{name}: new"
        if rec.state is not NodeState.SUCCEEDED:
            return f"{name}: {rec.state}" + (f" ({rec.why})" if rec.why else "")
        shown = view.result_preview(name)
        value = f" = {shown.text[:SHORT]}" if shown.text else ""
        return f"{name}{value}  ({rec.seconds:.1f} s)" + (f", stale: {rec.why_stale}" if rec.why_stale else "")
