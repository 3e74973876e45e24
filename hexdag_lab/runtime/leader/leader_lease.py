"""`LeaderLease`: one process's right to lead a lab. It is kept in the store, and every commit is fenced with it.

Each commit also writes a mark, "owner token number", guarded by the revision of the previous mark. The mark answers two
questions. After a lost answer: was the commit done? So the leader can wait for an unreachable store, and nothing is
journaled twice. After a pause that was longer than the lease, as when a laptop slept: has another process led in
between? If not, this one takes the lease again. Otherwise it stops leading.

An append to a journal also writes the run's summary, guarded by the revision that this lead has last read or written.
So rows that were decided on an outdated state are never stored, whatever has happened to the lease.
"""

from __future__ import annotations

import asyncio
import json
import logging
import secrets
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from math import inf
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, LabInUse, StoreUnavailable, error_with_fix
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.ports import CommitRefused, Lease, Store, StoreAway, Value, log_level_of
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.process_ids import owner_id
from hexdag_lab.runtime.thread import cancelled

LEASE_SECONDS = 15.0  #: while a lab is led in a notebook, which may be busy
SERVICE_SECONDS = 5.0  #: in a process that does nothing else
AGAIN = 0.5  #: seconds between looks for a store that is away
RELEASED = " released"  #: ends the last mark of a leader that has given the lead back
_log = logging.getLogger(__name__)


def new_lead_name(label: str = "") -> str:
    """Return a name that no other lead has. A store gives a lease to everybody who asks in its holder's name."""
    return f"{owner_id()}:{secrets.token_hex(4)}{label}"


async def lasting_leader(store: Store) -> str | None:
    """Return the name of the leader, or None if there is none, or only a brief one, which answers no commands."""
    holder = await store.holder(store_schema.LEADER)
    return None if holder is None or holder.endswith(store_schema.BRIEF) else holder


async def led(store: Store, run: str = "") -> bool:
    """Whether any process leads the lab, or waits to do so in a moment. `run`: whether it leads this run, too."""
    leader = await lasting_leader(store)
    if leader is None:
        return await store.holder(store_schema.STANDBY) is not None
    found = await store.get(store_schema.summary(run)) if run else None
    return found is None or json.loads(found.data).get("leader", leader) == leader


class Term(NamedTuple):
    """The time for which one process led under one lease. `released`: it has given the lead back."""

    owner: str
    token: str
    released: bool

    @property
    def awaits_service(self) -> bool:
        """Whether the latest lasting leader was a service, which is expected to come back."""
        return self.owner.removesuffix(store_schema.BRIEF).endswith(store_schema.SERVICE)


async def last_term(store: Store) -> Term | None:
    """Return the current or latest term, or None if nobody has led yet."""
    found = await store.get(store_schema.LED)
    if found is None:
        return None
    mark = found.data.decode()
    owner, token, _ = mark.removesuffix(RELEASED).rsplit(" ", 2)
    return Term(owner, token, released=mark.endswith(RELEASED))


class GuardFailed(Exception):
    """A commit did nothing, because another process has changed a key that it depends on."""

    def __init__(self, key: str) -> None:
        super().__init__(f"{key} was changed by somebody else")
        self.key = key


class JournalChanged(LabInUse):
    """A commit did nothing, because another writer has appended to a journal since this lead has read it."""

    def __init__(self, run: str) -> None:
        text = f"another writer has changed run {run} in the meantime, so nothing was written"
        super().__init__(f"{text}; open the lab again, and repeat your last command")
        self.run = run


class LeaderLease:
    """The lease on the lead, for one owner; it outlives a silent one by `ttl` seconds."""

    def __init__(self, store: Store, owner: str, ttl: float | None = None) -> None:
        self._store, self.owner, self._ttl = store, owner, LEASE_SECONDS if ttl is None else ttl
        self._rev = self._number = 0  # of the last mark
        self._turn = asyncio.Lock()
        self._summary_revs: dict[str, int] = {}  # by key, as this lead has last read or written them
        self.lease: Lease | None = None

    async def take(self) -> bool:
        """Whether the lead is ours now; not, if another live process has it."""
        self.lease = await self._store.acquire(store_schema.LEADER, self.owner, self._ttl)
        return self.lease is not None and await self._leave_mark()

    async def regain(self) -> bool:
        """Take an expired lease again, unless another process leads, or has led in between."""
        if not await self._untouched():
            return False
        lease = await self._store.acquire(store_schema.LEADER, self.owner, self._ttl)
        if lease is None:
            return False
        if not await self._untouched():
            await self._store.release(lease)
            return False
        self.lease = lease
        return await self._leave_mark()

    async def keep(self) -> None:
        """Renew the lease endlessly. Raises `LabInUse` when another process holds it."""
        while True:
            await asyncio.sleep(self._ttl / 3)
            try:
                await self._check_not_restored()
                lease = self.lease
                if lease is not None and not await self._store.renew(lease):
                    # Regaining writes a new mark, so let a running commit end first. If the store's answer to that
                    # commit was lost, only the commit's own mark can show that it is stored.
                    async with self._turn:
                        await self._regain_or_raise(lease)
            except StoreUnavailable as error:
                _log.log(log_level_of(error), "the lease could not be renewed: %s", error)

    def has_read(self, run: str, summary: Value | None) -> None:
        """Let this lead append to a run's journal. Get the summary first, and then read the journal."""
        self._summary_revs[store_schema.summary(run)] = 0 if summary is None else summary.rev

    async def commit(
        self,
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        guards: Mapping[str, int] = {},
    ) -> None:
        """Write `puts` and `append` in one commit under the lease. Wait for the store if it is unreachable.

        `guards` has the revision that each of some keys must still have; `GuardFailed` is raised otherwise. Also raises
        `LabInUse`, `JournalChanged` and the errors of the store. After any error, nothing was written.
        """
        was_store_away = False
        async with self._turn:
            mark = self._next_mark()  # the same for all tries, so that the commit is not written twice
            while True:
                try:
                    if await self._try_commit(mark, puts, append, guards):
                        break
                except StoreAway as error:
                    if not was_store_away:
                        _log.warning("runs are waiting, and will resume when their store is back: %s", error)
                    was_store_away = True
                    await asyncio.sleep(AGAIN)
        if was_store_away:
            _log.warning("the store is back, and runs have resumed")

    async def _try_commit(
        self,
        mark: bytes,
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        guards: Mapping[str, int],
    ) -> bool:
        """Try the commit once. Return True if it is stored, and False if it has to be tried again under a new lease.

        Each commit writes its own `mark` under the key `LED`. If the store refuses the commit but already has this
        mark, an earlier try has succeeded, and only its answer was lost.
        """
        lease = self.lease
        # The store is to refuse the commit if somebody else has written the mark, or the summary of one of these runs,
        # since this leader last saw them. Deleting a summary (None) appends nothing to its journal, and has no guard.
        summary_guards = {key: self._summary_revs.get(key, 0) for key in puts if _is_summary(key) and puts[key]}
        all_guards = {store_schema.LED: self._rev, **summary_guards, **guards}
        answer = await self._store.commit(all_guards, {**puts, store_schema.LED: mark}, append, lease)
        if not isinstance(answer, CommitRefused):
            self._note_revision(answer, puts)
            return True
        stored_mark = await self._store.get(store_schema.LED)
        if stored_mark is not None and stored_mark.data == mark:
            self._note_revision(stored_mark.rev, puts)
            return True
        if answer.kind == "guard" and answer.key in guards:
            raise GuardFailed(answer.key)
        if answer.kind == "guard" and answer.key in summary_guards:
            await self._check_not_restored()  # a store that was restored from a backup gets its own error
            raise JournalChanged(answer.key.removeprefix(store_schema.SUMMARIES))
        await self._regain_or_raise(lease)  # the lease is lost, and nothing was written
        return False

    def _note_revision(self, revision: int, puts: Mapping[str, bytes | None]) -> None:
        """Remember the revision of a stored commit, for the guards of the next one. A deleted key has revision 0."""
        self._rev = revision
        for key in filter(_is_summary, puts):
            self._summary_revs[key] = 0 if puts[key] is None else revision

    async def _regain_or_raise(self, lost: Lease | None) -> None:
        """Have the lead again, or raise `LabInUse`."""
        await self._check_not_restored()
        if self.lease is lost and not await self.regain():
            text = "another process leads this lab now, because this one did not renew its lease in time"
            raise error_with_fix(LabInUse, text, rule="lease", fix="hx.Lab() opens the lab again")

    async def _check_not_restored(self) -> None:
        """Raise `LabInUse` if the store has gone back in time. A further commit would leave a gap in a journal."""
        known_revision = self._rev  # before the read, or a commit during the read would look like a restore
        stored_mark = await self._store.get(store_schema.LED)
        if stored_mark is not None and stored_mark.rev < known_revision:
            text = "the store has lost this leader's latest commits, as by a restore, so it no longer leads"
            fix = "stop all processes of a lab before a restore, and pause its queues before you start them again"
            raise error_with_fix(LabInUse, text, rule="lease", fix=fix)

    async def give_back(self) -> None:
        """Release the lease, if the store can be reached. The mark tells others that it did not just expire."""
        if self.lease is None:
            return
        mark, lease, self.lease = self._next_mark() + RELEASED.encode(), self.lease, None
        try:
            try:
                await self._store.commit(puts={store_schema.LED: mark}, fence=lease)
            except StoreAway:
                raise
            except Exception as error:  # release the lease even if the disk is full
                _log.debug("the last mark could not be written: %s", error)
            await self._store.release(lease)
        except StoreUnavailable as error:
            _log.warning("the lease could not be released, and will expire: %s", error)

    def _next_mark(self) -> bytes:
        assert self.lease is not None
        self._number += 1
        return f"{self.owner} {self.lease.token} {self._number}".encode()

    async def _leave_mark(self) -> bool:
        revision = await self._store.commit(puts={store_schema.LED: self._next_mark()}, fence=self.lease)
        if isinstance(revision, CommitRefused):
            return False
        self._rev = revision
        return True

    async def _untouched(self) -> bool:
        """Whether we were the last to lead; under which lease does not matter, nor whether we were told."""
        led = await self._store.get(store_schema.LED)
        return led is not None and led.data.startswith(f"{self.owner} ".encode())


def _is_summary(key: str) -> bool:
    return key.startswith(store_schema.SUMMARIES)


@asynccontextmanager
async def holding(store: Store, name: str, owner: str, ttl: float) -> AsyncIterator[None]:
    """Hold a lease during the block, so that others can see that this process is alive.

    While another process holds it, or the store is unreachable, this tries again."""
    lease: list[Lease] = []
    await _renewed(store, name, owner, ttl, lease)
    task = asyncio.create_task(_hold(store, name, owner, ttl, lease))
    try:
        yield
    finally:
        await cancelled([task])
        for held in lease:
            with suppress(StoreUnavailable):  # then it expires
                await store.release(held)


async def _hold(store: Store, name: str, owner: str, ttl: float, lease: list[Lease]) -> None:
    while True:
        await asyncio.sleep(ttl / 3)
        await _renewed(store, name, owner, ttl, lease)


async def _renewed(store: Store, name: str, owner: str, ttl: float, lease: list[Lease]) -> None:
    """Extend the lease by its ttl, unless another process has it."""
    try:
        if not lease or not await store.renew(lease[0]):
            taken = await store.acquire(name, owner, ttl)
            lease[:] = [taken] if taken is not None else []
    except StoreUnavailable as error:
        _log.log(log_level_of(error), "the lease %r could not be renewed: %s", name, error)


class Repetition:
    """Decides when to write a note to the store again: its content has changed, or it is a few seconds old."""

    def __init__(self, seconds: float) -> None:
        self._seconds, self._said, self._at = seconds, None, -inf

    def due(self, now: Any) -> bool:
        """Whether to write the content `now`."""
        return bool(now != self._said) or time.monotonic() - self._at > self._seconds

    def done(self, said: Any) -> None:
        """Remembers what was written, and when."""
        self._said, self._at = said, time.monotonic()


async def say_as_leader(store: Store, key: str, rows: Sequence[Any], lease: Lease | None) -> bool:
    """Write rows under a key, for other processes to read with `said_by_leader`. Returns whether that was possible."""
    if lease is None:
        return False
    try:
        outcome = await store.commit(puts={key: dumps((lease.owner, tuple(rows)))}, fence=lease)
    except HexdagError as error:
        _log.log(log_level_of(error), "other processes cannot see %s for now: %s", key, error)
        return False
    return not isinstance(outcome, CommitRefused)


async def said_by_leader(store: Store, key: str) -> list[Any]:
    """The rows that the leader has written down under `key`, as `(owner, rows)`; none of a leader that is gone."""
    leader, found = await store.holder(store_schema.LEADER), await store.get(key)
    if leader is None or found is None:
        return []
    owner, rows = loads(found.data)
    return list(rows) if owner == leader else []


# -- How the workers of a lab are, as its other processes see it: a record in the store, which counts while its leader
# leads.


HEALTH_INTERVAL = 1.0  #: seconds between two writes of changes
HEALTH_REPEAT = 5.0  #: seconds between two records, if nothing but memory and heartbeats has changed


async def keep_health(store: Store, workers: Callable[[], Sequence[Worker]], lease: Callable[[], Lease | None]) -> None:
    """Keep writing the workers' states to the store, where other processes read them, until this task is cancelled.

    A change of state is written promptly. Memory and heartbeats change all the time, so they alone cause a write only
    every `HEALTH_REPEAT` seconds.
    """
    repetition = Repetition(HEALTH_REPEAT)
    while True:
        # A worker that is just threads of this process has no heartbeat of its own, and is alive now.
        rows = tuple(replace(row, heartbeat=row.heartbeat or time.time()) for row in workers())
        states = [(row.id, row.state, row.nodes, row.why) for row in rows]
        if repetition.due(states) and await tell_health(store, rows, lease()):
            repetition.done(states)
        await asyncio.sleep(HEALTH_INTERVAL)


async def tell_health(store: Store, rows: Sequence[Worker], lease: Lease | None) -> bool:
    """Write down how the workers are now; whether that was possible."""
    return await say_as_leader(store, store_schema.WORKERS, rows, lease)


async def health(store: Store) -> list[Worker]:
    """The workers of the leader; none if there is no leader, or a new one has not written them yet."""
    return await said_by_leader(store, store_schema.WORKERS)
