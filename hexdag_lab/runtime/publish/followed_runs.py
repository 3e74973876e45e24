"""The runs that another process leads, as this one reads them from their journals.

A run is read when somebody asks for it. Once it rests and nobody needs it any more, it is forgotten.
"""

from __future__ import annotations

import asyncio
import gc
import json
import logging
import threading
import time
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import aclosing, contextmanager, suppress
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.core.machine.events import AnyEvent, ProposalMade, RulesChanged
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.ports import Store
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import Damaged, EventHistory, Journal, folded
from hexdag_lab.runtime.journal.run_list import Deletion
from hexdag_lab.runtime.thread import return_free_memory, submitted

from .feed import Feed
from .node_output import kept_log

LOG_EVERY = 0.5  #: seconds between two reads of the nodes' output
LONGEST_PAUSE = 2.0  #: seconds between two attempts to read a store that does not answer
REMEMBERED = 60.0  #: seconds that a run at rest stays in memory after somebody has asked for it
_log = logging.getLogger(__name__)

NewState = Callable[[str, RunState, Sequence[Any]], Awaitable[None]]


class FollowedRuns:
    """The published states of runs.

    heard  is awaited with each new state and its events, on the loop
    busy   whether this process has work to do for a run at rest, which therefore stays in memory
    """

    def __init__(
        self, store: Store, shipping: Shipping, loop: asyncio.AbstractEventLoop, heard: NewState,
        busy: Callable[[RunState], bool],
    ) -> None:  # fmt: skip
        self._store, self._shipping, self._loop, self._heard, self._busy = store, shipping, loop, heard, busy
        self._journal = Journal(store, shipping.blobs, shipping.key)
        self._feeds: dict[str, Feed] = {}
        self._asked: dict[str, float] = {}  # when each of them was last asked for
        self._following: dict[str, Future[None]] = {}
        self._forgetting: Future[None] | None = None
        self._noticing: Future[None] | None = None
        self._lock = threading.Lock()
        self._why: Exception | None = None

    def feed(self, run: str) -> Feed:
        """The published states of a run. Call it from any thread."""
        with self._lock:
            self._asked[run] = time.monotonic()
            return self._feeds.get(run) or self._opened(run)

    def _opened(self, run: str, state: RunState | None = None) -> Feed:
        feed = self._feeds[run] = Feed(state, former=self._feeds.get(run))
        if self._why is None:
            self._following[run] = submitted(self._follow(run, feed), self._loop)
            self._forgetting = self._forgetting or submitted(self._forget_often(), self._loop)
            self._noticing = self._noticing or submitted(self._notice_deletions(), self._loop)
        else:
            feed.end(self._why)
        return feed

    async def _notice_deletions(self) -> None:
        seen = 0
        while True:
            with suppress(HexdagError):  # the readers of journals report a store that does not answer
                async with aclosing(self._store.watch(store_schema.DELETED, seen)) as news:
                    async for row in news:
                        seen = row.seq
                        await self.deleted(Deletion.unpack(row))
            await asyncio.sleep(LONGEST_PAUSE)

    async def deleted(self, deletion: Deletion) -> None:
        """Stop reading a deleted run and its studies, and give their readers the reason."""
        feed = self._feeds.get(deletion.run)
        if feed is None or not feed.state.started or feed.state.versions[0].at != deletion.started:
            return
        summary = await self._store.get(store_schema.summary(deletion.run))
        if summary is not None and json.loads(summary.data)["started"] == deletion.started:  # it was imported again
            return
        with self._lock:
            ids = [id_ for id_ in self._feeds if parent_of(id_) == deletion.run and id_ in self._following]
            feeds = [self._feeds[id_] for id_ in ids]
            for id_ in ids:
                self._following[id_].cancel()
                self._feeds[id_] = Feed()
                self._feeds[id_].end(deletion.refusal())
        for feed in feeds:
            feed.end(deletion.refusal())

    async def _forget_often(self) -> None:
        """Periodically drops the runs that nobody uses any more, and returns their memory to the system."""
        idle = set[str]()
        while True:
            await asyncio.sleep(REMEMBERED / 4)
            with self._lock:
                before, idle = idle, self._idle()
            # A handled error and its traceback are a cycle that can hold a run, and Python collects old cycles rarely.
            if idle - before:
                await asyncio.to_thread(gc.collect)
            if self._forget():
                await asyncio.to_thread(return_free_memory)

    def _idle(self) -> set[str]:
        """The runs at rest that nobody has asked for lately. Call it with the lock."""
        since = time.monotonic() - REMEMBERED
        states = {run: feed.state for run, feed in self._feeds.items() if self._asked[run] < since}
        return {run for run, state in states.items() if state.resting and not self._busy(state)}

    def _forget(self) -> bool:
        """Forget the runs that nobody needs. Returns whether there were any."""
        with self._lock:
            unneeded = [run for run in self._idle() if not self._feeds[run].needed]
            for run in unneeded:
                self._following.pop(run).cancel()
                del self._feeds[run], self._asked[run]
            return bool(unneeded)

    async def look(self, run: str) -> None:
        """Read a run again if its journal was damaged, because it may have been repaired."""
        with self._lock:
            if self._why is None and run in self._feeds and self._feeds[run].ended:
                self._opened(run)

    @contextmanager
    def handed_over(self) -> Iterator[dict[str, Feed]]:
        """Stop publishing to the feeds, and give them to a controller of this process.

        Afterwards, the runs in which this process has work to do are read into new feeds."""
        with self._lock:
            feeds = {run: feed for run, feed in self._feeds.items() if not feed.ended}
            for run in feeds:
                self._following[run].cancel()
        try:
            yield feeds
        finally:
            with self._lock:
                for run, feed in feeds.items():
                    self._feeds.pop(run, None)
                    if self._busy(feed.state):
                        self._opened(run, feed.state)

    async def is_within_step(self, run: str, state: RunState, events: Sequence[AnyEvent]) -> bool:
        """Whether the leader has written the next event together with these. Rows are published one by one."""
        row = await self._journal.row(run, state.seq + 1)
        return row is not None and folded(run, state, [row])[1][0].at == events[-1].at

    def seqs(self) -> dict[str, int]:
        """The number of events seen here, for each active run that somebody looks at."""
        with self._lock:
            states = {run: feed.state for run, feed in self._feeds.items()}
        return {run: state.seq for run, state in states.items() if state.started and not state.resting}

    def end(self, why: Exception) -> None:
        """Ends all feeds, so that present and later readers get the error `why`."""
        self._why = why
        for feed in list(self._feeds.values()):
            feed.end(why)

    def close(self) -> None:
        """Stop reading."""
        with self._lock:
            for task in (self._forgetting, self._noticing, *self._following.values()):
                if task is not None:
                    task.cancel()

    # -- one run

    async def _follow(self, run: str, feed: Feed) -> None:
        """Keeps `feed` up to date with a run. Retries while the store is unavailable; any other error ends the feed."""
        pause, active = LOG_EVERY, asyncio.Event()
        while True:
            listening, seen = asyncio.create_task(self._read_log(run, feed, active)), feed.state
            try:
                await self._read_and_watch(run, feed, active)
            except StoreUnavailable as error:
                feed.interrupt(error)
                pause = LOG_EVERY if feed.state is not seen else min(2 * pause, LONGEST_PAUSE)
            except HexdagError as error:
                return feed.end(error)
            except Exception as error:  # nobody may wait forever because of a bug here
                _log.exception("run %s cannot be followed", run)
                return feed.end(error)
            finally:
                listening.cancel()
            await asyncio.sleep(pause)

    async def _read_and_watch(self, run: str, feed: Feed, active: asyncio.Event) -> None:
        """Loads a run's state into `feed`, then publishes each new row of its journal."""
        state, past = feed.state, feed.events
        if not await self._journal.has(run, past):  # else it resumes from where the store went away
            try:
                state, past = await self._journal.state(run)
            except Damaged as damaged:
                feed.end_at(damaged.state, EventHistory(damaged.events), damaged)
                raise
        await asyncio.to_thread(self._shipping.know, *state.policies)
        feed.show_log(await kept_log(self._store, run))
        feed.begin(state, past)
        _set(active, state.started and not state.resting)
        await self._heard(run, state, past)
        async with aclosing(self._journal.follow(run, state.seq)) as news:
            async for row in news:
                state, events = folded(run, state, [row])
                if state.seq == 1 or any(map(_brings_rules, events)):
                    await asyncio.to_thread(self._shipping.know, *state.policies)
                if state.resting:
                    feed.show_log(await kept_log(self._store, run))
                feed.publish(state, events)
                _set(active, not state.resting)
                await self._heard(run, state, events)

    async def _read_log(self, run: str, feed: Feed, active: asyncio.Event) -> None:
        """Show the output of nodes while the run is active. Errors of the store are reported by the reader of the
        journal."""
        with suppress(HexdagError):
            while True:
                await active.wait()
                await asyncio.sleep(LOG_EVERY)
                log = await kept_log(self._store, run)
                if log.seq > feed.log.seq:
                    feed.show_log(log)


def _set(event: asyncio.Event, holds: bool) -> None:
    (event.set if holds else event.clear)()


def _brings_rules(event: AnyEvent) -> bool:
    return isinstance(event, RulesChanged) or (isinstance(event, ProposalMade) and event.proposal.new_rules is not None)
