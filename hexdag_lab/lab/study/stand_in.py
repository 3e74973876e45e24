"""Lets a service call the stored `experiment` functions of agents whose own process has ended."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterable

from hexdag_lab.agents import HumanAgent
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab.connection.connect import LeaderOptions
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.paths import address_of
from hexdag_lab.lab.connection.registry import Announcement

from .experimenters import POLL_INTERVAL, keep_experimenting

_log = logging.getLogger(__name__)


class StandIn:
    """Follows the service of this process over its store, but only while one of its studies has such an agent.

    Args:
        store: The URL of the service's store.
        owner: The name of the lab's owner.
        states: Returns the states of the runs and studies that the service leads.
    """

    def __init__(self, store: str, owner: str, states: Callable[[], Iterable[RunState]]) -> None:
        self._store, self._owner, self._states = store, owner, states
        self._connection: Connection | None = None
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._main, name="hexdag-stand-in", daemon=True)
        self._thread.start()

    def end(self) -> None:
        """Call no more functions, and close the connection."""
        self._ended.set()
        self._thread.join(10)

    def _main(self) -> None:
        trouble = ""
        while not self._ended.wait(POLL_INTERVAL):
            try:
                self._follow([state.run for state in self._states() if _has_stored_agent(state)])
            except (HexdagError, OSError) as error:
                if trouble != (trouble := str(error)):
                    _log.warning("the agents of studies cannot be asked, retrying: %s", error)
        self._close()

    def _follow(self, studies: list[str]) -> None:
        if not studies or (self._connection is not None and self._connection.client.broken is not None):
            return self._close()
        connection = self._connection = self._connection or self._connect()
        for study in sorted(set(studies) - connection.held.ids()):
            for run in (parent_of(study), study):
                connection.read(run)
                connection.held.add(run)
        return keep_experimenting(connection, stands_in=True)

    def _connect(self) -> Connection:
        return Connection(
            LeaderOptions.of("inline", self._store, blobs=None, workers=None, threads=1, standby=0, may_lead=False),
            leader=False,
            announced=Announcement(self._store, self._owner),
            address=address_of(self._store),
            owner=HumanAgent(self._owner),
            catalog=Catalog(),
        )

    def _close(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.open = False
            connection.close()


def _has_stored_agent(state: RunState) -> bool:
    if state.study is None or state.study.ended:
        return False
    seats = (state.seats.get(name) for name in state.study.terms.agents)
    return any(seat is not None and seat.experiments not in (None, "here") for seat in seats)
