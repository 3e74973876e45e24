"""A pull into an ordinary notebook or script and its modules: merge the regions, and write all files or none."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS, is_notebook
from hexdag_lab.core.dag.regions import tidied_regions
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.pull import files
from hexdag_lab.lab.pull.interrupted import recover
from hexdag_lab.lab.pull.pairs import paired_with
from hexdag_lab.lab.pull.pull import Pulled, commit_message, not_synced, pull_after_recovery
from hexdag_lab.lab.source_check import changed_sources, plan_of

from .changed_cells import FileEdit, cell_edits, module_edits, paired_edit
from .stale_prose import stale_prose


def pull(connection: Connection, state: RunState, target: Path, *, check: bool) -> Pulled:
    """Pull the run of an ordinary notebook or script: see `Run.pull`."""
    return pull_after_recovery(target, partial(_pull_cells, connection, state, target, check=check))


def _pull_cells(connection: Connection, state: RunState, target: Path, *, check: bool) -> Pulled:
    if target.is_dir():
        target /= state.dag.nodes[CELLS].params["file"]
    steps = versions_to_pull(state)
    edits, notes = with_pair(cell_edits(steps, target, plan_of(state)), target)
    edits += module_edits(steps, target)
    if not edits:
        return Pulled("", "", (), (), ())
    outdated = changed_sources(state, connection.site, target)
    if not check:
        write_edits(edits)
    notes += _not_measured(edits)
    if outdated:
        notes.append(f"the evidence is outdated, so {target} may score otherwise: since the study began, {outdated}")
    if is_notebook(target.name):
        old, new = tidied_regions(steps[0].dag.nodes[CELLS], state.dag.nodes[CELLS])
        notes += stale_prose(target, old.values(), new.values())
    diff = "".join(edit.diff for edit in edits)
    message = commit_message(state, [version.number for version in steps[1:]])
    return Pulled(diff, message, (), tuple(notes), ())


def versions_to_pull(state: RunState) -> Sequence[Version]:
    """Return the version of a file that last recorded the owner's own code, and those after it.

    The owner's earlier edits are no changes to write: a pull would bring back one that has been undone since."""
    start = 0
    for index, version in enumerate(state.versions):
        proposal = state.proposals.get(version.proposal or "")
        if proposal is not None and proposal.follows and proposal.by == state.owner:
            start = index
    return state.versions[start:]


def write_version(state: RunState, number: int, file: Path, *, only_modules: bool) -> list[str]:
    """Merge a version into a studied file and its modules, all or none. Return what the owner should know.

    `only_modules` is for an open notebook, whose editor writes its cells. Raises `Refused` for a conflict."""
    recovered = recover(file.resolve().parent)
    of_cells, of_modules = edits_for(state, number, file, only_modules=only_modules)
    edits, notes = with_pair(of_cells, file)
    edits += of_modules
    write_edits(edits)
    is_undo = number < state.version
    return [*recovered, *notes, *([] if is_undo else _not_measured(edits))]


def has_version(state: RunState, number: int, file: Path, *, only_modules: bool) -> bool | None:
    """Return whether `write_version` has nothing left to write; None if it would be refused."""
    try:
        return not any(edits_for(state, number, file, only_modules=only_modules))
    except Refused, OSError:
        return None


def edits_for(state: RunState, number: int, file: Path, *, only_modules: bool) -> tuple[list[FileEdit], list[FileEdit]]:
    """Return the edits of a file and those of its modules that give them a version. Raises `Refused`."""
    steps = [*versions_to_pull(state), state.versions[number - 1]]
    return [] if only_modules else cell_edits(steps, file, plan_of(state)), module_edits(steps, file)


def with_pair(of_cells: Sequence[FileEdit], file: Path) -> tuple[list[FileEdit], list[str]]:
    """Add the edit of a notebook's paired script, and name each partner that stays old.

    The script is written last, even if it has the change, since Jupyter refuses a pair whose notebook is newer."""
    edits = list(of_cells)
    notes: list[str] = []
    for partner in paired_with(file) if of_cells else ():
        if not (is_notebook(file.name) and partner.suffix == ".py"):
            notes.append(not_synced(file, partner))
            continue
        try:
            edits.append(paired_edit(of_cells[0], partner))
        except Refused:
            notes.append(not_synced(file, partner))
    return edits, notes


def _not_measured(edits: Sequence[FileEdit]) -> list[str]:
    merged = [edit.document.name for edit in edits if edit.is_merged]
    text = f"the change was merged with your edits in {listed(merged)}; the merged file has not been measured"
    return [f"{text}, so run it to see its score"] if merged else []


def write_edits(edits: Sequence[FileEdit]) -> None:
    """Write some files, all or none."""
    old = {edit.document.name: edit.document.data for edit in edits}
    files.write({edit.document.name: edit.data for edit in edits}, old)
