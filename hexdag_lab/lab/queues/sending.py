"""Gets commands about cases into a queue's journal, whether or not a process works on it."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.lab.connection.connection import Connection


def send(connection: Connection, name: str, commands: Sequence[ms.Message]) -> list[str]:
    """Return the keys that the answers list. Without a leader, nothing runs, and the cases wait for one."""
    taken: list[str] = []
    for command in commands:
        try:
            taken += connection.command(name, command)
        except HexdagError as error:
            if taken:
                error.add_note(f"The queue has taken {counted(len(taken), 'case')}. It is safe to send all again.")
            raise
    return taken
