"""Commands of other processes, from the store's inbox: in the order of the stream, each decided once.

`heard` is the last command that was read, `offset` the last one that was decided. The offset is journaled in the commit
with the answer, and the next leader starts after it. So no command is lost, and none is decided twice. A command for a
run that nobody leads is skipped. It is decided when a process continues that run, before any deadline of it.

Answered commands are deleted now and then, because each leader has to look through those that are left. Their answers
are deleted a little later, because somebody may still wait for them. An answer never goes before its command, which
would be decided again.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import aclosing
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.dag.code.packages import not_installed
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.ports import NOT_CONFINING, ComparingVersions, Confining, Pool, Row, Searching, Store
from hexdag_lab.runtime.artifacts.results import Results
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import values_of
from hexdag_lab.worker.sandbox.confine import obstacle

from .inbox import InboxItem

AGAIN = 1.0  #: seconds until an inbox that could not be read is tried again
PAGE = 1000  #: commands that are read at a time; the inbox is cleaned when it has this many decided ones
CLEAN_INTERVAL = 5.0  #: seconds between two checks whether it has
ANSWER_KEPT = 60.0  #: seconds that an answer stays after its command; nobody waits longer than a third of that
KEYS = 32  #: that a commit of any store may have
_log = logging.getLogger(__name__)


class Consumer:
    """Reads commands and puts them into the controller's own inbox.

    `known`: whether the controller has a run; `wanted`: called for a run that it does not have"""

    def __init__(
        self, store: Store, shipping: Shipping, put: Callable[[InboxItem], None], known: Callable[[str], bool],
        wanted: Callable[[str], None] = lambda run: None,
    ) -> None:  # fmt: skip
        self._store, self._shipping, self._put, self._known, self._wanted = store, shipping, put, known, wanted
        self._starting: set[str] = set()
        self._skipped: dict[str, list[int]] = {}  # by run, the places of commands that may not be answered
        self._cleaned = 0
        self._answers: list[tuple[float, int, str]] = []  # of deleted commands: until when, the place, the answer's key
        self.heard = self.offset = 0
        self.heard_at = time.monotonic()  #: when another process has asked for something last

    async def open(self) -> None:
        """Start after the last leader's offset, and read the commands that came while nobody led."""
        found = await self._store.get(store_schema.OFFSET)
        self.offset = int(found.data) if found else 0
        while rows := await self._store.read(store_schema.INBOX, self.heard, PAGE):
            for row in rows:
                if row.seq > self.offset:
                    await self._read(row)
                    continue
                self.heard = row.seq
                self._skip(store_schema.address_of(row.data)[1], row.seq)

    async def consume(self) -> None:
        """Read commands endlessly."""
        while True:
            try:
                async with aclosing(self._store.watch(store_schema.INBOX, self.heard)) as news:
                    async for row in news:
                        await self._read(row)
            except Exception as error:  # the store may fail in any way; the controller's own runs continue without it
                _log.warning("commands of other processes cannot be read just now: %s", error)
                await asyncio.sleep(AGAIN)

    async def _read(self, row: Row) -> None:
        command = store_schema.unpack_command(row.data, self._shipping.key)
        if isinstance(command.message, ms.StartRun):  # its policy may be of a custom class, whose code is a blob
            await asyncio.to_thread(self._shipping.know, command.message.policy, command.message.tool_policy)
        self._hear(command, row.seq)

    def _hear(self, command: store_schema.Command, seq: int) -> None:
        """Passes a command from the store to the controller, or leaves it for later if its run is not loaded here."""
        self.heard, self.heard_at = seq, time.monotonic()
        if isinstance(command.message, ms.StartRun):
            self._starting.add(command.run)  # later commands for that run are decided later
        if isinstance(command.message, Refused):
            _log.warning("command %s in the inbox: %s", seq, command.message)
        elif not (
            isinstance(command.message, store_schema.REQUESTS)
            or self._known(command.run)
            or command.run in self._starting
        ):
            self._skip(command.run, seq)
            self._wanted(command.run)
            return  # it counts when a process continues that run: see `waiting`
        self._put(InboxItem(command.run, command.message, command=command.id, offset=seq))

    def _skip(self, run: str, seq: int) -> None:
        self._skipped.setdefault(run, []).append(seq)

    async def waiting(self, run: str) -> list[InboxItem]:
        """The commands for a run that came while nobody led it."""
        found = []
        for seq in self._skipped.get(run, ()):
            for row in await self._store.read(store_schema.INBOX, seq - 1, 1):
                if row.seq == seq and not (await self._answered([row]))[0]:
                    command = store_schema.unpack_command(row.data, self._shipping.key)
                    found.append(InboxItem(run, command.message, command=command.id))
        self._skipped.pop(run, None)
        return found

    async def _answered(self, rows: Sequence[Row]) -> list[bool]:
        """Whether each command has its answer, or wants none."""
        ids = [store_schema.address_of(row.data)[0] for row in rows]
        answers = await values_of(self._store, [store_schema.reply_key(id_) for id_ in ids])
        return [not id_ or answer is not None for id_, answer in zip(ids, answers, strict=True)]

    async def keep_clean(self) -> None:
        """Delete answered commands whenever there are many. Runs until it is cancelled."""
        while True:
            await asyncio.sleep(CLEAN_INTERVAL)
            try:
                while self.offset - self._cleaned >= PAGE and await self._clean():
                    pass
                await self._delete_answers()
            except (HexdagError, OSError) as error:
                _log.warning("old commands cannot be deleted just now: %s", error)

    async def _clean(self) -> bool:
        """Delete the oldest commands up to the first without an answer. Returns whether there was one to delete."""
        upto = self._cleaned
        rows = [row for row in await self._store.read(store_schema.INBOX, upto, PAGE) if row.seq <= self.offset]
        for row, answered in zip(rows, await self._answered(rows), strict=True):
            if not answered:
                break
            upto = row.seq
        if upto == self._cleaned:
            return False
        await self._store.trim(store_schema.INBOX, upto)
        self._cleaned, until = upto, time.monotonic() + ANSWER_KEPT
        for row in rows:
            if row.seq <= upto and (id_ := store_schema.address_of(row.data)[0]):
                self._answers.append((until, row.seq, store_schema.reply_key(id_)))
        return True

    async def _delete_answers(self) -> None:
        """Delete the answers that have stayed long enough, if their commands are gone: a store may delete fewer."""
        now = time.monotonic()
        if not self._answers or self._answers[0][0] > now:
            return
        left = (await self._store.read(store_schema.INBOX, 0, 1))[0].seq
        old = [key for until, seq, key in self._answers if until <= now and seq < left]
        for at in range(0, len(old), KEYS):
            await self._store.commit(puts=dict.fromkeys(old[at : at + KEYS]))
        del self._answers[: len(old)]


# -- Commands of other processes to the leader's pool that do not concern a run's state, such as draining a worker.


async def serve(
    item: InboxItem, pool: Pool, results: Results, put: Callable[[InboxItem], None], tell: Callable[[], Awaitable[Any]]
) -> None:
    """Execute the command, and put its answer into the inbox, after the events to journal.

    `tell` writes the current state of the workers for other processes."""
    answer: bool | Refused = True
    match item.message:
        case store_schema.Fetch(node, fence):  # a result that only the pool has
            kept = await results.keep(item.run, node, fence)
            if isinstance(kept, Refused):
                answer = kept
            else:
                put(InboxItem(item.run, kept))
        case store_schema.Drain(worker):
            try:
                await drained(pool, worker)
                await tell()  # whoever gets the answer must no longer see the worker
            except Refused as refused:
                answer = refused
        case store_schema.NeedPackages(names):
            found = await pool.lacking(names) if isinstance(pool, Searching) else None
            if lacking := not_installed(names) if found is None else found:
                text = f"no worker has the package {', '.join(lacking)}"
                answer = Refused(text, rule="package", fix="use what is installed, or ask the owner to install it")
        case store_schema.NeedVersions(modules) if isinstance(pool, ComparingVersions):
            if why := await pool.other_versions(modules):
                answer = Refused(why, rule="versions")
        case store_schema.NeedSandbox():
            if why := await _cannot_confine(pool):
                answer = Refused(why, rule="sandbox")
    put(item._replace(message=answer))


async def _cannot_confine(pool: Pool) -> str:
    """Why the pool cannot run a sandbox; empty if it can. If no worker answers, this machine is checked."""
    said = await pool.cannot_confine() if isinstance(pool, Confining) else NOT_CONFINING
    return await asyncio.to_thread(obstacle) if said is None else said


async def drained(pool: Pool, worker: str) -> None:
    """Wait until a worker has stopped. Raises a `Refused` with the reason if it cannot stop, or if this is not
    certain."""
    try:
        await pool.drain(worker)
    except OSError as error:  # the scheduler or the worker went away; TimeoutError is one
        text = f"could not confirm that worker {worker} stopped: {str(error) or type(error).__name__}"
        raise Refused(text, rule="not-left", fix="if lab.workers() still has it, drain it again") from error
