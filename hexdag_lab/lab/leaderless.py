"""What screens ask about a run whose program may have ended."""

from __future__ import annotations

import time

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.signed import LIFETIME
from hexdag_lab.runtime.leader.saved_commands import saved_commands

from .connection.connection import Connection
from .run_index import GOING_ON, run_rows_of


def is_orphaned(connection: Connection, run_id: str) -> bool:
    """Return whether a run has not ended, and no process leads it."""
    connection.check_open()
    here = {*connection.held.ids(), *connection.client.runs()} if connection.leads else None
    rows = connection.run(run_rows_of(connection.store, here, [run_id]))
    return any(row.status in GOING_ON and not row.led for row in rows)


def saved_votes(connection: Connection, run_id: str, voter: str) -> list[str]:
    """Return the proposals on which a person's vote waits in the store until the run continues."""
    commands = connection.run(saved_commands(connection.store, connection.shipping, run_id))
    ballots = [item.message for item in commands if isinstance(item.message, ms.CastBallot)]
    return [ballot.proposal for ballot in ballots if ballot.by == voter and time.time() - ballot.at <= LIFETIME]
