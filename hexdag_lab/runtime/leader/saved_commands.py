"""Decides the commands that were saved while nobody led their run, in a process without workers.

They are decided as a leader would decide them. If that leaves anything to run, nothing is journaled, and they keep
waiting for a real leader. Commands about a queue's cases are journaled all the same, and their work waits.
"""

from __future__ import annotations

import asyncio
import json
import time
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.ports import Store
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.agent_keys import Keys
from hexdag_lab.runtime.journal.hash_chain import Link, begin, continued, last_link
from hexdag_lab.runtime.journal.journal import Journal, folded
from hexdag_lab.runtime.publish.feed import Feed

from .admission import admit
from .batch import Batch
from .brief_leads import briefly
from .commands import Consumer
from .inbox import InboxItem
from .leader_lease import LeaderLease

#: what a brief lead can decide for a queue, also if it was sent to a leader that has left since
QUEUE_COMMANDS = (ms.AddCases, ms.RetryCases, ms.CancelCases, ms.RateCase, ms.Pause, ms.Resume)


async def saved_commands(store: Store, shipping: Shipping, run: str) -> list[InboxItem]:
    """Return the commands for a run that have no answer yet, oldest first."""
    consumer = Consumer(store, shipping, put=lambda item: None, known=lambda run: False)
    await consumer.open()
    return [item for item in await consumer.waiting(run) if not isinstance(item.message, store_schema.REQUESTS)]


async def decide_saved(store: Store, shipping: Shipping, keys: Keys, run: str, *, by: str) -> bool:
    """Take the lead for a moment, and decide a run's saved commands. Returns whether they were journaled.

    Args:
        store: The lab's store.
        shipping: Its blobs and its key.
        keys: The keys of its agents.
        run: The run's id.
        by: The person who continues the run.
    """
    async with briefly(store) as lead:
        return lead is not None and await _Decision(store, shipping, keys, lead).make(run, by)


async def decide_unled(
    store: Store, shipping: Shipping, keys: Keys, feed: Feed, run: str, command: ms.Message | None
) -> Any:
    """Take the lead for a moment, and journal a command whose work can wait for a real leader, such as new cases.

    Saved `QUEUE_COMMANDS` are older, and come first. `feed` has the queue as far as this process has read it.

    Returns the answer, True without a command, or None if another process leads. Raises a `Refused`."""
    async with briefly(store) as lead:
        if lead is None:
            return None
        decision = _Decision(store, shipping, keys, lead)
        await decision.load(run, feed)
        for item in await saved_commands(store, shipping, run):
            if isinstance(item.message, QUEUE_COMMANDS):
                with suppress(Refused, SchemaError):  # a fault of that command must not fail this one
                    await decision.journal(item)
        return command is None or await decision.journal(InboxItem(run, command, reply=Future()))


class _Decision:
    """One step for a run, and for the studies that it sends messages to."""

    def __init__(self, store: Store, shipping: Shipping, keys: Keys, lead: LeaderLease) -> None:
        self._store, self._shipping, self._keys, self._lead = store, shipping, keys, lead
        self._journal = Journal(store, shipping.blobs, shipping.key)
        self._loaded: dict[str, RunState] = {}
        self._batch = Batch(self._loaded, sign=shipping.seal)

    async def load(self, run: str, feed: Feed | None = None) -> None:
        """Read a run. With a feed, only the rows after its state are read, which a burst of webhooks needs."""
        self._lead.has_read(run, await self._store.get(store_schema.summary(run)))
        state = RunState() if feed is None else feed.state
        if feed is not None and await self._journal.has(run, feed.events):
            state, _ = folded(run, state, await self._journal.rows(run, state.seq))
        else:
            state, _ = await self._journal.state(run)
        self._loaded[run] = state
        await asyncio.to_thread(self._shipping.know, *state.policies)

    async def make(self, run: str, by: str) -> bool:
        """Decides a run's saved commands and commits them; False, without a commit, if that leaves work to do."""
        batch = self._batch
        if await self._store.get(store_schema.summary(run)) is None:
            return False
        await self._decide(InboxItem(run, ms.Attach(time.time(), by, ())))
        for item in await saved_commands(self._store, self._shipping, run):
            await self._decide(item)
        while batch.sent or batch.touched:
            if batch.sent:
                item = batch.sent.pop(0)
                if not isinstance(item.message, ms.ReviseFinding):  # the next leader repeats it, and starts the clock
                    await self._decide(item)
            else:
                touched = next(iter(batch.touched))
                batch.apply(touched, ms.Dispatch(time.time()), None)
                del batch.touched[touched]
        if any(_has_work(batch.state(id_)) for id_ in self._loaded):
            return False
        await self._commit(run)
        return True

    async def journal(self, item: InboxItem) -> Any:
        """Commit one command, dispatch nothing, and return the answer."""
        batch = self._batch = Batch(self._loaded, sign=self._shipping.seal)
        await self._decide(item)
        ((_, answer),) = batch.replies
        if item.command or not isinstance(answer, Refused):  # the sender of a saved command finds its answer there
            await self._commit(item.run)
            self._loaded[item.run] = batch.state(item.run)
        if isinstance(answer, Refused):
            raise answer
        return answer

    async def _commit(self, run: str) -> None:
        batch = self._batch
        summary = await self._store.get(store_schema.summary(run))
        assert summary is not None
        links = {id_: await self._link(id_) for id_ in batch.events}
        last_leader = json.loads(summary.data).get("leader", "")  # this process does not lead the run
        await self._lead.commit(*batch.writes(last_leader, links, self._shipping.key))

    async def _decide(self, item: InboxItem) -> None:
        """Applies one saved command to the batch, after loading its run if need be."""
        if item.run not in self._loaded:
            await self.load(item.run)
        message = item.message
        if isinstance(message, ms.Message):
            message = admit(message, item, self._batch.state(item.run), self._shipping, self._keys)
        if isinstance(message, Refused):
            self._batch.replies.append((item, message))
        elif isinstance(message, ms.Message):
            self._batch.apply(item.run, message, item)
            if isinstance(message, ms.ANSWERS):
                self._batch.replies.append((item, True))

    async def _link(self, run: str) -> Link:
        seq = self._loaded[run].seq
        return continued(run, await last_link(self._store, run, seq), seq) if seq else begin(run)


def _has_work(state: RunState) -> bool:
    """Whether a run or a study needs workers."""
    if state.study is not None:
        return not state.resting
    return state.left > 0 or bool(state.open_trials())
