"""The user's answers to "Do you know this column when you predict?". They are kept in the history of the file."""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable
from contextlib import nullcontext

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.evidence.file_history import ColumnAnswered
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.source_check import plan_of, present_path

from .log import HistoryLog

_log = logging.getLogger(__name__)


def log_of(connection: Connection, run: RunState) -> HistoryLog | None:
    """Return the history of the file that a run studies; None for a graph."""
    plan = plan_of(run)
    if plan is None:
        return None
    return HistoryLog(lambda: nullcontext(connection), present_path(plan, connection.site).resolve())


def answers_for(connection: Connection, run: RunState) -> dict[str, bool]:
    """Return by column whether it is known at prediction time, for the file of a run."""
    log = log_of(connection, run)
    return {} if log is None else dict(log.answers)


def remember(connection: Connection, run: RunState, columns: Iterable[str], is_known: bool, by: str) -> None:
    """Keep one answer about some columns, for the file of a run."""
    log = log_of(connection, run)
    if log is not None:
        news = [column for column in columns if log.answers.get(column) != is_known]
        log.append(lambda: [ColumnAnswered(time.time(), by, column, is_known) for column in news])


def remember_approval(connection: Connection, run: RunState, proposal: str, by: str) -> None:
    """Record a person's approval as a yes to each column that the change newly uses."""
    evidence = run.proposals[proposal].evidence
    seat = run.seats.get(by)
    if evidence is None or not evidence.new_columns or seat is None or not seat.human:
        return
    try:
        remember(connection, run, evidence.new_columns, True, by)
    except (HexdagError, OSError) as error:  # the ballot counts, and the user is only asked again
        _log.warning("the answers about the columns of %s are not remembered: %s", proposal, error)
