"""`Locks`: holds the leases of critical sections for the runs that are led here (`@node(exclusive="warehouse")`).

It follows the states of the runs. A lease that a state claims is taken as soon as it is free, renewed, and released
when the claim ends, however the attempt ended. Leases are in the store, under names that all its labs share. Each lease
has a mark, written under it, and the commit with the node's result guards the revision of that mark. So if another lab
has taken the lease, that commit refuses the result, whatever the clocks say.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.events import AnyEvent, NodeSucceeded
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import Claim
from hexdag_lab.ports import CommitRefused, Lease, Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.thread import cancelled, set_within, started

from .leader_lease import GuardFailed

TTL = 15.0  #: seconds that a dead holder keeps others out
POLL_INTERVAL = 0.25  #: seconds between looks at a lease that another lab holds
_log = logging.getLogger(__name__)

ClaimKey = tuple[str, str, int]
"""A claim: run, node, and the seq of the event that made it."""


class HeldSection(NamedTuple):
    """A lease that is held, and the revision of its mark."""

    lease: Lease
    rev: int


class Locks:
    """The critical sections of one controller. `put` sends it the outcomes of claims."""

    def __init__(self, store: Store, owner: str, put: Callable[[str, ms.Message], None], ttl: float = TTL) -> None:
        self._store, self._owner, self._put, self._ttl = store, owner, put, ttl
        self._tasks: dict[ClaimKey, asyncio.Task[None]] = {}
        self._held: dict[ClaimKey, HeldSection] = {}
        self._freed = asyncio.Event()
        self._leaving: set[asyncio.Task[None]] = set()

    def follow(self, run: str, state: RunState) -> None:
        """Takes the leases that a run's new state claims, and releases the others."""
        claimed = {(run, node, claim.seq): claim for node, claim in state.claims.items()}
        for key in [key for key in self._tasks if key[0] == run and key not in claimed]:
            started(self._leave(key, self._tasks.pop(key)), self._leaving)
        for key, claim in claimed.items():
            if key not in self._tasks:
                self._tasks[key] = asyncio.create_task(self._keep(key, claim))

    def guards(self, run: str, state: RunState, nodes: Iterable[str]) -> dict[str, int]:
        """The guards for the results of some nodes: no other lab has held their leases in between.

        Raises `GuardFailed` if that is already known to be wrong."""
        found = {}
        for node in nodes:
            if (claim := state.claims.get(node)) is None:
                continue
            key = store_schema.section(claim.name)
            if (section := self._held.get((run, node, claim.seq))) is None:
                raise GuardFailed(key)
            found[key] = section.rev
        return found

    async def close(self) -> None:
        """Give back all leases."""
        for key, task in list(self._tasks.items()):
            await self._leave(key, task)
        self._tasks.clear()

    async def _leave(self, key: ClaimKey, task: asyncio.Task[None]) -> None:
        """Cancels the task that takes or renews a lease, releases that lease, and wakes whoever waits for one."""
        await cancelled([task])
        section = self._held.pop(key, None)
        if section is not None:
            try:
                await self._store.release(section.lease)
            except StoreUnavailable as error:
                _log.warning("the lease %r could not be released, and will expire: %s", section.lease.name, error)
        self._freed.set()  # another node here may wait for it
        self._freed = asyncio.Event()

    async def _keep(self, key: ClaimKey, claim: Claim) -> None:
        """Take the lease and keep it, until this is cancelled or another lab has it."""
        (run, node, seq), taken = key, False
        while True:
            try:
                if not taken:
                    await self._take(key, claim)
                    taken = True
                    self._put(run, ms.LeaseTaken(time.time(), node, seq))
                await asyncio.sleep(self._ttl / 3)
                if key not in self._held:
                    break
                if not await self._renewed(key):
                    self._held.pop(key, None)
                    self._put(run, ms.LeaseLost(time.time(), node, seq))
                    break
            except StoreUnavailable as error:
                _log.warning("run %s: the lease %r cannot be maintained right now: %s", run, claim.name, error)
                await asyncio.sleep(POLL_INTERVAL)

    async def _take(self, key: ClaimKey, claim: Claim) -> None:
        """Waits until the lease for `claim` is ours, and meanwhile tells the run who holds it."""
        run, node, seq = key
        name, owner, told = store_schema.section(claim.name), f"{self._owner}:{run}/{node}", ""
        while True:
            freed = self._freed
            lease = await self._store.acquire(name, owner, self._ttl)
            if lease is not None:
                self._held[key] = HeldSection(lease, 0)  # so that it is released if this is cancelled here
                rev = await self._store.commit(puts={name: owner.encode()}, fence=lease)
                if not isinstance(rev, CommitRefused):
                    self._lose_others(key, name)
                    self._held[key] = HeldSection(lease, rev)
                    return
                del self._held[key]
                continue
            holder = in_words(await self._store.holder(name))
            if holder != told:
                self._put(run, ms.LeaseBusy(time.time(), node, seq, holder))
                told = holder
            await set_within(freed, POLL_INTERVAL)

    def _lose_others(self, key: ClaimKey, name: str) -> None:
        """Reports earlier holders of the lease in this process as lost. They may have slept through its expiry."""
        for other, section in list(self._held.items()):
            if other != key and section.lease.name == name:
                del self._held[other]
                self._put(other[0], ms.LeaseLost(time.time(), other[1], other[2]))

    async def _renewed(self, key: ClaimKey) -> bool:
        """Whether the lease is still ours. Also true if it expired while this process slept, and no other lab has taken
        it."""
        section = self._held[key]
        if await self._store.renew(section.lease):
            return True
        lease = await self._store.acquire(section.lease.name, section.lease.owner, self._ttl)
        if lease is None:
            return False
        mark = await self._store.get(section.lease.name)
        if mark is None or mark.rev != section.rev:
            await self._store.release(lease)
            return False
        self._held[key] = section._replace(lease=lease)
        return True


def claims_of(state: RunState, key: str) -> list[tuple[str, Claim]]:
    """The nodes of a run that hold the lease whose mark is under a key, with their claims."""
    return [(node, c) for node, c in state.claims.items() if c.held and store_schema.section(c.name) == key]


def in_words(holder: str | None) -> str:
    """The holder of a lease, for people: "run-2/load of host". The owner is "host:pid:start:space:run/node"."""
    host, _, rest = (holder or "").partition(":")
    what = rest.rpartition(":")[2]
    return f"{what} of {host}" if what and host else holder or "somebody"


def results_of(events: Mapping[str, list[AnyEvent]]) -> dict[str, list[str]]:
    """The nodes that have succeeded, by run."""
    return {run: [e.node for e in found if isinstance(e, NodeSucceeded)] for run, found in events.items()}
