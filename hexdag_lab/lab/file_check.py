"""Compares the files that results were made of with the disk, in the caller's thread.

The leader only hears of it when a mark changes. Marks that the journal lacks stay with the run's `Feed`.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.followers import followers
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.files import FileMarks, Files, LabLocation
from hexdag_lab.core.runs.pinned import changed_variable
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.runtime.publish.feed import Feed, with_marks
from hexdag_lab.worker.files.stamps import Disk, has_many_files, working_directory

from . import source_check
from .connection.connection import Connection


def check_files(connection: Connection, run_id: str, *, is_quick: bool = False) -> None:
    """Mark the results of a run whose files have changed, and unmark those whose files are as they were.

    When this returns, the run's state has the marks, unless the run is finished or has no leader.
    `is_quick` leaves out the results of many files. Those are compared when they are read or shown."""
    checked_state(connection, run_id, is_quick=is_quick)


def checked_state(connection: Connection, run_id: str, *, is_quick: bool = False) -> RunState:
    """Do `check_files`, and return the run's state with the marks, also where they cannot be journaled."""
    feed = connection.feed(run_id)
    state = feed.state
    marks = list(compare_files(feed, connection.site, is_quick=is_quick))
    if state.version == 1 and source_check.plan_of(state) is not None:  # a pull compares by itself
        rec = state.nodes[CELLS]
        why = source_check.changed_sources(state, connection.site)
        if why != rec.changed_file:
            marks.append((CELLS, rec.fence, rec.version, why))
    if not marks:
        return state
    message = ms.MarkFiles(time.time(), tuple(marks))
    with suppress(HexdagError, TimeoutError):  # the store or the leader is unavailable; the next check tries again
        if connection.open and not state.finished and connection.has_leader(run_id):
            connection.command(run_id, message)
    return with_marks(connection.feed(run_id).state, message.marks)


def compare_files(feed: Feed, site: LabLocation, node: str | None = None, *, is_quick: bool = False) -> FileMarks:
    """Return the marks that a run's state lacks, and show them on its screens. This needs neither leader nor store.

    With `node`, only its files and those of the nodes above it are compared."""
    state, disk = feed.state, Disk(site)
    records = {name: rec for name, rec in state.nodes.items() if _is_watched(rec)}
    marks = []
    if records and node is not None and node in state.dag:
        names = {node, *state.dag.above(node)}
        records = {name: rec for name, rec in records.items() if name in names}
        marks = [mark for mark in feed.file_marks if mark[0] not in names]
    for name, rec in records.items():
        assert rec.files is not None
        if is_quick and has_many_files(rec.files):
            marks += [mark for mark in feed.file_marks if mark[:3] == (name, rec.fence, rec.version)]
            continue
        why = _change_here(rec.files, disk) if _is_followed_here(state) else disk.change(rec.files)
        if why == "" and rec.files.variables:
            why = _changed_variable(state, rec.files)
        if why is not None and why != rec.changed_file:
            marks.append((name, rec.fence, rec.version, why))
    feed.show_file_marks(tuple(marks))
    return tuple(marks)


def _is_watched(record: NodeRecord) -> bool:
    files = record.files
    return files is not None and bool(files.stamps or files.variables) and record.state is NodeState.SUCCEEDED


def _change_here(files: Files, disk: Disk) -> str | None:
    """After `%cd`, a relative path that this notebook gives to a task may name other files."""
    if any(stamp.kind == "given" for stamp in files.stamps):
        return disk.change_for_reuse(files, working_directory())
    return disk.change(files)


def _is_followed_here(state: RunState) -> bool:
    return any(follower.run_id == state.run for follower in followers)


def _changed_variable(state: RunState, files: Files) -> str | None:
    """Only the notebook that a run follows has its environment. Any other process leaves that one's mark alone."""
    if _is_followed_here(state):
        return changed_variable(files.variables, os.environ)
    return None if any(version.from_cells for version in state.versions) else ""


def changed_file(connection: Connection, record: NodeRecord) -> str:
    """Return how the files or variables of a result differ in this notebook, as in "data/a.csv changed"."""
    if record.files is None or not record.files.is_watched:
        return record.changed_file
    why = changed_variable(record.files.variables, os.environ) or _change_here(record.files, Disk(connection.site))
    return record.changed_file if why is None else why
