"""The runs of a controller: `LedRuns` has their states, and `RunLoader` brings them in from their journals."""

from __future__ import annotations

import asyncio
import json
import logging
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.messages import Message
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies import opening as study_opening
from hexdag_lab.core.machine.studies import requests as study_requests
from hexdag_lab.core.runs.run import RESTING
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.ports import Store, StoreAway
from hexdag_lab.runtime.agents.agent_runner import AgentRunner
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hash_chain import Link, continued, last_link
from hexdag_lab.runtime.journal.journal import Damaged, EventHistory, Journal
from hexdag_lab.runtime.journal.run_list import check_not_being_deleted
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.node_output import Log, kept_log

from .commands import AGAIN, Consumer
from .inbox import Inbox, InboxItem
from .leader_lease import LeaderLease

_log = logging.getLogger(__name__)


class LedRuns:
    """The runs that a controller knows. `states` has those that it leads, also resting ones. Runs that are only looked
    at have just a feed."""

    def __init__(self) -> None:
        self.states: dict[str, RunState] = {}
        self.links: dict[str, Link] = {}  #: the last link of each run's hash chain
        self.offered: ms.PoolChanged | None = None  #: the capacity of the pool, for runs that start or wake later
        self._live: set[str] = set()
        self._feeds: dict[str, Feed] = {}
        self._why: Exception | None = None

    def feed(self, run: str) -> Feed:
        """The published states of a run."""
        if (feed := self._feeds.get(run)) is None:
            feed = self._feeds.setdefault(run, Feed())  # another thread may be first
        if self._why is not None:
            feed.end(self._why)
        return feed

    def take_feed(self, run: str, feed: Feed) -> None:
        """Publish a run to a feed that has readers already."""
        feed.catch_up(self.feed(run))
        self._feeds[run] = feed
        if self._why is not None:
            feed.end(self._why)

    def end(self, why: Exception) -> None:
        """Ends all feeds with the error `why`, also those that are made later."""
        self._why = why
        for feed in list(self._feeds.values()):
            feed.end(why)

    def forget_damaged(self, run: str) -> None:
        """Drop the feed of a run that was damaged or deleted, because it may have been repaired or started again."""
        if self._why is None and run in self._feeds and self._feeds[run].broken is not None:
            del self._feeds[run]

    def delete(self, run: str, why: Exception) -> dict[str, RunState]:
        """Forget a deleted run and its studies, and give their readers the reason. Returns the states that they had."""
        ids = [id_ for id_ in {run, *self.states, *list(self._feeds)} if parent_of(id_) == run]
        for id_ in ids:
            old, self._feeds[id_] = self.feed(id_), Feed()
            for feed in (old, self._feeds[id_]):
                feed.end(why)
            self.links.pop(id_, None)
        return {id_: self.states.pop(id_) for id_ in ids if id_ in self.states}

    def update(self, states: Mapping[str, RunState]) -> None:
        """Stores the new states of some runs, and notes which of them are live."""
        self.states |= states
        for run, state in states.items():
            (self._live.discard if state.resting else self._live.add)(run)

    def go_on(self, run: str) -> None:
        """Count a run among the live ones, before it has a new state."""
        self._live.add(run)

    @property
    def live(self) -> dict[str, RunState]:
        """The runs that do not rest, sorted."""
        return {run: self.states[run] for run in sorted(self._live)}

    def logs(self) -> dict[str, Log]:
        """The output of the nodes of live runs."""
        return {run: self.feed(run).log for run in sorted(self._live)}

    def spread(self, items: list[InboxItem]) -> list[InboxItem]:
        """Turn each message for all runs into one for each live run."""
        spread = []
        for item in items:
            if item.run or item.command or item.reply is not None:
                spread.append(item)
                continue
            if isinstance(item.message, ms.PoolChanged):
                self.offered = item.message
            spread += [item._replace(run=run) for run in sorted(self._live)]
        return spread


class RunLoader:
    """Loads runs into `runs`, to continue them or only to show them. `command` sends a command to the controller."""

    def __init__(
        self, store: Store, lead: LeaderLease, shipping: Shipping, runs: LedRuns, consumer: Consumer, desk: AgentRunner,
        inbox: Inbox, command: Callable[[str, Message], Future[Any]],
    ) -> None:  # fmt: skip
        self._store, self._lead, self._shipping, self._runs = store, lead, shipping, runs
        self._journal = Journal(store, shipping.blobs, shipping.key)
        self._consumer, self._desk, self._inbox, self._command = consumer, desk, inbox, command
        #: by run, held while it is loaded, or changed without being loaded
        self.locks = defaultdict[str, asyncio.Lock](asyncio.Lock)

    async def adopt(self, run: str, by: str, seats: tuple[Seat, ...] = ()) -> None:
        """Continue a run whose controller has ended. A run and its unfinished studies are always led together.

        `seats` join a run that is loaded now, before any of its nodes starts."""
        parent = parent_of(run)
        await self._adopt(parent, by, seats)
        for study in study_opening.opened(self._runs.states[parent]):
            if study == run:
                await self._adopt_study(study, by, seats)
            elif study not in self._runs.states and await self._may_go_on(study):
                try:
                    await self._adopt_study(study, by, seats)
                except (Refused, SchemaError) as error:  # the run itself is whole
                    _log.warning("study %s cannot continue: %s", study, error)
        if run not in self._runs.states:
            raise Refused(f"there is no study {run!r} in this store", rule="unknown-run", fix="see run.studies")

    async def _may_go_on(self, study: str) -> bool:
        """Whether a study is unfinished, or a vote could still reopen it."""
        rests, run = await self._rests(study), self._runs.states[parent_of(study)]
        may_reopen = bool(study_opening.extensions_of(run, study)) or any(
            not p.terminal for p in study_requests.proposals_of(run, study)
        )
        return rests is False or (rests is True and may_reopen)

    async def _adopt_study(self, study: str, by: str, seats: tuple[Seat, ...]) -> None:
        """Load a study. Saved votes have counted in its run before that, so the run repeats what follows from them."""
        if study not in self._runs.states:
            await self._adopt(study, by, seats)
            await asyncio.wrap_future(self._command(parent_of(study), ms.CatchUpStudy(time.time(), study)))

    async def _rests(self, run: str) -> bool | None:
        """Whether a run of the store rests; None if there is no such run."""
        summary = await self._store.get(store_schema.summary(run))
        return None if summary is None else json.loads(summary.data)["status"] in RESTING

    async def _adopt(self, run: str, by: str, seats: tuple[Seat, ...]) -> None:
        async with self.locks[parent_of(run)]:
            attached = None if run in self._runs.states else await self._load(run, by, seats)
        if attached is not None:
            await asyncio.wrap_future(attached)

    async def _load(self, run: str, by: str, seats: tuple[Seat, ...]) -> Future[Any] | None:
        """Load a run. The future ends when it is attached."""
        await check_not_being_deleted(self._store, parent_of(run))
        summary = await self._store.get(store_schema.summary(run))
        state, past = await self._past(run)
        if not state.started:
            raise Refused(f"there is no run {run!r} in this store", rule="unknown-run", fix="see lab.runs()")
        if not state.resting:
            await asyncio.to_thread(self._shipping.check_python, run, state.to_run())
        link = await last_link(self._store, run, state.seq)
        log = await kept_log(self._store, run)
        absent = await asyncio.to_thread(self._desk.recall, state)
        hooks = {agent: seen for agent, seen in state.hooks.items() if agent not in absent}
        unseen = state.seq if state.resting else min(hooks.values(), default=state.seq)
        news = await asyncio.to_thread(lambda: past[unseen:])
        waiting = await self._consumer.waiting(run)  # last, because later commands are the run's own
        if run in self._runs.states:
            return None  # it has started in the meantime
        link = continued(run, link, state.seq)  # not earlier, because the commits of that start lengthen the chain
        self._runs.states[run], self._runs.links[run] = state, link  # after this, nothing may fail
        self._lead.has_read(run, summary)
        self._runs.feed(run).show_log(log)
        self._runs.feed(run).begin(state, past)
        if not state.resting:
            self._runs.go_on(run)
            # The capacity that the pool reported to the last controller is outdated.
            self._inbox.put(InboxItem(run, self._runs.offered or ms.PoolChanged(time.time(), 0, 0, None)))
        attached = self._command(run, ms.Attach(time.time(), by, absent, seats))
        for item in waiting:  # in the same step: before a deadline that has passed since
            self._inbox.put(item)
        if not state.resting:
            self._desk.saw(run, hooks, news)
        return attached

    async def adopt_resting(self, run: str, by: str) -> None:
        """Load a run that another process asks something of, if it rests."""
        while True:
            try:
                if await self._rests(parent_of(run)):
                    await self.adopt(run, by)
            except StoreAway:  # the command stays in the inbox, so it counts once the store answers
                await asyncio.sleep(AGAIN)
                continue
            except (HexdagError, OSError) as error:
                _log.warning("run %s cannot be loaded: %s", run, error)
            return

    async def adopt_as_asked(self, item: InboxItem, request: store_schema.ContinueRun, leader: str) -> None:
        """Continue a run for another process if it has asked this `leader`, and answer the request."""
        answer: bool | Refused = True
        while request.leader == leader:
            try:
                await self.adopt(item.run, request.by, request.seats)
            except StoreAway:
                await asyncio.sleep(AGAIN)
                continue
            except (HexdagError, OSError) as error:
                answer = error if isinstance(error, Refused) else Refused(str(error), rule="not-continued")
            break
        self._inbox.put(item._replace(message=answer))

    async def inherit(self, feeds: Mapping[str, Feed], wanted: Callable[[str], bool], by: str) -> None:
        """Take over the feeds by which this process has watched another leader, with their waits and observers.

        The runs that are `wanted` or rest are continued. If a run cannot be loaded, its readers get the error."""
        for run, feed in feeds.items():
            seen = feed.state
            try:
                await (self.adopt(run, by) if seen.started and (seen.resting or wanted(run)) else self.look(run))
                if seen.started:  # the missed events may be older than a snapshot, and are read on another thread
                    await asyncio.to_thread(self._runs.feed(run).events.__getitem__, slice(seen.seq, None))
            except (HexdagError, OSError) as error:
                feed.end(error)
            else:
                self._runs.take_feed(run, feed)

    async def look(self, run: str) -> None:
        """Show a run as its journal has it, without continuing it."""
        if run in self._runs.states:
            return
        (state, past), log = await self._past(run), await kept_log(self._store, run)
        if run not in self._runs.states:
            self._runs.feed(run).show_log(log)
            self._runs.feed(run).begin(state, past)

    async def _past(self, run: str) -> tuple[RunState, EventHistory]:
        """A run as its journal has it. If the journal is damaged, the feed shows the part before the damage."""
        self._runs.forget_damaged(run)
        try:
            state, past = await self._journal.state(run)
            await asyncio.to_thread(self._shipping.know, *state.policies)
            return state, past
        except Damaged as damaged:
            self._runs.feed(run).end_at(damaged.state, EventHistory(damaged.events), damaged)
            raise
