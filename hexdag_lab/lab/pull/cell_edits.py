"""The edits that bring the cells of a running notebook up to a node's version in the run."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

from ...core.base.errors import Refused
from ...core.dag.code.display.text_diff import FunctionText
from ...core.machine.state import RunState
from .cells import SourceCell
from .history import histories
from .merge import merge
from .project import Project


class CellEdits(NamedTuple):
    """Each changed cell as it was run and as it should be; or why there are none. `notes`: see `Merged`."""

    cells: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()


def cell_edits(state: RunState, node: str, executed: Sequence[str], earlier: FunctionText) -> CellEdits:
    """Merge a node into the cells that a kernel has run, given in that order."""
    cells = tuple(_cell(index, text) for index, text in enumerate(executed))
    try:
        merged = merge(Project(cells, executed=True), histories(state, notebook=True, earlier=earlier), only=[node])
    except Refused as refused:
        return CellEdits(notes=(refused.message,))
    now = {cell.index: cell.text for cell in merged.project.cells}
    changed = tuple((cell.text, now[cell.index]) for cell in cells if now.get(cell.index, cell.text) != cell.text)
    return CellEdits(changed, (*merged.left_out.values(), *merged.notes))


@lru_cache(maxsize=2000)
def _cell(index: int, text: str) -> SourceCell:
    """Cached, so that a cell is parsed once."""
    return SourceCell("the notebook", index, text, in_notebook=True)
