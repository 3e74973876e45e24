"""Compares the files that results were made of with the disk, in the caller's thread.

The leader only hears of it when a mark changes. Marks that the journal lacks stay with the run's `Feed`.
"""

from __future__ import annotations

import time
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.files import FileMarks, LabLocation
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.runtime.publish.feed import Feed, with_marks
from hexdag_lab.worker.files.stamps import Disk

from .connection.connection import Connection
from .source_check import changed_sources, plan_of


def check_files(connection: Connection, run_id: str) -> None:
    """Mark the results of a run whose files have changed, and unmark those whose files are as they were.

    When this returns, the run's state has the marks, unless the run is finished or has no leader."""
    checked_state(connection, run_id)


def checked_state(connection: Connection, run_id: str) -> RunState:
    """Do `check_files`, and return the run's state with the marks, also where they cannot be journaled."""
    feed = connection.feed(run_id)
    state = feed.state
    marks = list(compare_files(feed, connection.site))
    if state.version == 1 and plan_of(state) is not None:  # a pull compares by itself
        rec = state.nodes[CELLS]
        why = changed_sources(state, connection.site)
        if why != rec.changed_file:
            marks.append((CELLS, rec.fence, rec.version, why))
    if not marks:
        return state
    message = ms.MarkFiles(time.time(), tuple(marks))
    with suppress(HexdagError, TimeoutError):  # the store or the leader is unavailable; the next check tries again
        if connection.open and not state.finished and connection.has_leader(run_id):
            connection.command(run_id, message)
    return with_marks(connection.feed(run_id).state, message.marks)


def compare_files(feed: Feed, site: LabLocation) -> FileMarks:
    """Return the marks that a run's state lacks, and show them on its screens. This needs neither leader nor store."""
    disk = Disk(site)
    marks = []
    for name, rec in feed.state.nodes.items():
        if rec.files is not None and rec.files.stamps and rec.state is NodeState.SUCCEEDED:
            why = disk.change(rec.files)
            if why is not None and why != rec.changed_file:
                marks.append((name, rec.fence, rec.version, why))
    feed.show_file_marks(tuple(marks))
    return tuple(marks)


def changed_file(connection: Connection, record: NodeRecord) -> str:
    """Return how the files of a result have changed, as in "data/a.csv changed"; empty if they have not."""
    why = None if record.files is None else Disk(connection.site).change(record.files)
    return record.changed_file if why is None else why
