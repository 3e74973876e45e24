"""Keeps the runs of a notebook going while another process leads the lab, and after that process has left.

A leader only continues the runs that it is asked for, so each new leader is asked again. When there is no leader any
more, the notebook takes the lead. It never replaces a service, which comes back with its own pool, or a leader on this
host that is only late with its lease, as after a laptop has slept.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError, Refused, StoreUnavailable
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.ports import Store
from hexdag_lab.runtime.follower import Remote
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.leader.leader_lease import Term, last_term, lasting_leader, led
from hexdag_lab.runtime.process_ids import process_alive

from .client import LabClient

POLL_INTERVAL = 0.5  #: seconds between two checks of the leader
_log = logging.getLogger(__name__)


class Succession:
    """The runs that a notebook has started or follows. Call its coroutines on the connection's loop.

    Args:
        store: The lab's store.
        owner: The owner of the runs that are continued.
        client: Returns the current client of the connection.
        take_lead: Makes this process the leader, unless another one is faster.
    """

    def __init__(
        self, store: Store, owner: str, *, client: Callable[[], LabClient], take_lead: Callable[[], Awaitable[None]]
    ) -> None:
        self._store, self._owner, self._client, self._take_lead = store, owner, client, take_lead
        self._asked: dict[str, Term | None] = {}  # by run, the last leader that was asked to continue it
        self._watching: asyncio.Task[None] | None = None

    def __contains__(self, run: str) -> bool:
        return run in self._asked

    async def add(self, run: str) -> None:
        """Keep a run going from now on."""
        self._asked.setdefault(run, None)
        self._watching = self._watching or asyncio.create_task(self._watch())
        with suppress(StoreUnavailable):  # tried again in the background
            await self.check()

    def discard(self, run: str) -> None:
        """Undo `add`."""
        self._asked.pop(run, None)

    async def resume(self, run: str, seats: tuple[Seat, ...] = ()) -> None:
        """Ask the leader once to continue a run that an earlier leader has left. Raises `Refused` if it cannot."""
        leader = await lasting_leader(self._store)
        if leader is not None and not await led(self._store, run):
            await self._ask(run, leader, seats)

    async def check(self) -> None:
        """Take the lead if it was left, or ask a new leader to continue the runs."""
        leader, term = await self._store.holder(store_schema.LEADER), await last_term(self._store)
        if leader is None and (term is None or _is_over(term)):
            await self._take_lead()
            term = await last_term(self._store)
        if term is None or term.owner != await lasting_leader(self._store) or self._client().leads:
            return
        for run in [run for run, asked in list(self._asked.items()) if asked != term]:
            try:
                await self._ask(run, term.owner)
            except Refused as refused:
                self._client().feed(run).interrupt(refused)
                _log.warning("run %s cannot continue: %s", run, refused)
            self._asked[run] = term

    async def _ask(self, run: str, leader: str, seats: tuple[Seat, ...] = ()) -> None:
        """Ask a leader to continue a run, and wait until it has answered or left."""
        if not isinstance(remote := self._client(), Remote):
            return
        request = store_schema.ContinueRun(leader=leader, by=self._owner, seats=seats)
        answer = asyncio.wrap_future(remote.command(run, request))
        try:
            while not (await asyncio.wait([answer], timeout=POLL_INTERVAL))[0]:
                if await self._store.holder(store_schema.LEADER) != leader:
                    return
        finally:
            answer.cancel()
        if isinstance(refused := answer.result(), Refused):
            raise refused

    async def _watch(self) -> None:
        while not self._client().leads and self._client().broken is None:
            await asyncio.sleep(POLL_INTERVAL)
            try:
                await self.check()
            except StoreUnavailable:
                continue  # the reader of the journal reports it
            except (HexdagError, OSError) as error:  # this process cannot lead, so nobody should wait for it
                self._client().fail(error)


def _is_over(term: Term) -> bool:
    """Whether a leader without a lease has left for good."""
    return not term.awaits_service and (term.released or not process_alive(term.owner))
