"""*Take this version*: offers the approved code of a node below the cell that is behind it."""

from __future__ import annotations

import json
from collections.abc import Sequence
from html import escape
from typing import TYPE_CHECKING

from ...core.base.safe_text import python_lines, visible
from ...core.dag.cells import CELLS, cells_in
from ...core.dag.code_change import same_node
from ...core.machine.history import divergence_of
from ...core.machine.state import RunState
from ...lab import ProposalHandle
from ...lab.notebook.live_graph import LiveGraph
from ..render.module import STATIC
from .node_outputs import Bundle

if TYPE_CHECKING:
    from ...lab.pull.cell_edits import CellEdits


class VersionOffers:
    """Makes the offer for each node, once for each version of the run and each cell that is run."""

    def __init__(self, graph: LiveGraph) -> None:
        self._graph = graph
        self._made: dict[str, tuple[tuple[int, int, int], list[Bundle]]] = {}

    def of(self, state: RunState, name: str) -> list[Bundle]:
        """Return the output with a node's offer; none if its cell is not behind the run."""
        defined = self._graph.defined.get(name)
        key = state.version, len(self._executed), id(defined and defined.spec)
        if name not in self._made or self._made[name][0] != key:
            self._made[name] = key, self._offer(state, name) if self._is_behind(state, name) else []
        return self._made[name][1]

    @property
    def _executed(self) -> list[str]:
        manager = self._graph.shell.history_manager
        return [] if manager is None else manager.input_hist_raw

    def _is_behind(self, state: RunState, name: str) -> bool:
        defined = self._graph.defined.get(name)
        if defined is None or name not in state.dag or same_node(state.dag.nodes[name], defined.spec):
            return False
        return divergence_of(state, name).decided

    def _offer(self, state: RunState, name: str) -> list[Bundle]:
        from ...lab.pull.cell_edits import cell_edits  # libcst is slow to load

        edits = cell_edits(state, name, list(self._executed), self._graph.stored_functions)
        return [_bundle(name, edits)] if edits.cells else []


def _bundle(name: str, edits: CellEdits) -> Bundle:
    cells = "its cell" if len(edits.cells) == 1 else f"{len(edits.cells)} cells"
    head = " ".join([f"The run has an approved version of {name}, which changes {cells}.", *edits.notes])
    return Bundle(_offer_of(head, edits.cells))


def offer_of_cells(proposal: ProposalHandle) -> dict[str, str]:
    """Return the new text of the cells that a proposal changes; as plain text, after its evidence and its diff."""
    state = proposal.run_state
    change = state.proposals[proposal.id].changeset
    old = cells_in(state.versions[state.proposals[proposal.id].base - 1].dag.nodes[CELLS])
    edits = [(old[number], text) for number, text in cells_in(change.nodes[CELLS].new).items() if text != old[number]]
    lines = [*(proposal.evidence.lines() if proposal.evidence else ()), "", *proposal.diff.splitlines()]
    offer = _offer_of(f"Proposal {proposal.id} is {proposal.state}, and has this text for your cells.", edits)
    return {
        "text/plain": "\n".join([*lines, "", offer["text/plain"]]),
        "text/html": offer["text/html"],
    }


def _offer_of(head: str, edits: Sequence[tuple[str, str]]) -> dict[str, str]:
    texts = ["\n".join(map(visible, python_lines(new))) for _, new in edits]
    shown = "".join(f'<pre style="white-space: pre-wrap">{escape(text)}</pre>' for text in texts)
    script = (STATIC / "take_version.js").read_text("utf-8")
    html = (
        f'<div>{escape(head)} <hexdag-take-version data-edits="{escape(json.dumps(edits))}">'
        f'</hexdag-take-version>{shown}</div><script type="module">{script}</script>'
    )
    return {"text/plain": "\n\n".join([f"{head} To take it, copy:", *texts]), "text/html": html}
