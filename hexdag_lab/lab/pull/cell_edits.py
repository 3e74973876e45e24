"""The edits that bring the cells of a running notebook up to the run's version of some nodes."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.display.text_diff import FunctionText
from hexdag_lab.core.dag.followers import FollowingRun
from hexdag_lab.core.machine.state import RunState

from .cells import SourceCell
from .documents import read_document
from .history import histories
from .membership import enlist_in_executed
from .merge import merge
from .project import Project
from .study_cells import without_study_cells
from .workspace import Workspace


class CellEdits(NamedTuple):
    """Each changed cell as it was run and as it should be; or why there are none. `notes`: see `Merged`."""

    cells: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()


def cell_edits(
    state: RunState,
    nodes: Collection[str],
    project: Project,
    earlier: FunctionText,
    *,
    unlisted: Collection[str] = (),
    user: str = "",
) -> CellEdits:
    """Merge some nodes into the cells that a kernel has run. The `unlisted` ones are also added to `Dag.of(…)`."""
    known = histories(state, notebook=True, earlier=earlier, user=user)
    project = without_study_cells(project, known)
    try:
        merged = merge(project, known, only=[name for name in nodes if name in known])
    except Refused as refused:
        return CellEdits(notes=(refused.message,))
    space = Workspace(merged.project, known)
    notes = [enlist_in_executed(space, name) for name in unlisted if name not in merged.left_out]
    now = {cell.index: cell.text for cell in space.project.cells}
    texts = ((cell.text, now.get(cell.index, "")) for cell in project.cells)
    changed = {old: new for old, new in texts if old != new}
    return CellEdits(tuple(changed.items()), (*merged.left_out.values(), *merged.notes, *notes))


def executed_project(follower: FollowingRun) -> Project:
    """Return the cells that a notebook has run, in the order in which each has run last."""
    cells = executed_cells(follower.executed)
    saved: tuple[SourceCell, ...] = ()
    with suppress(Refused, OSError):
        saved = read_document(Path(follower.notebook)).cells
    executed = {cell.text.rstrip() for cell in cells}
    others = follower.without_idea_cells(cell.text for cell in saved if cell.text.rstrip() not in executed)
    return Project(cells, executed=True, unexecuted="\n".join(others), saved=saved)


def executed_cells(texts: Iterable[str]) -> tuple[SourceCell, ...]:
    last_run = {text: count for count, text in enumerate(texts)}
    return tuple(_cell(last_run[text], text) for text in sorted(last_run, key=last_run.__getitem__))


@lru_cache(maxsize=2000)
def _cell(index: int, text: str) -> SourceCell:
    """Return the `SourceCell` of a notebook cell. It is cached, so that a cell is parsed once."""
    return SourceCell("the notebook", index, text, in_notebook=True)
