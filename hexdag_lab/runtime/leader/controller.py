"""The controller: one loop that takes messages, decides, journals, publishes and acts, in this order.

A step takes all messages of the inbox, and makes one commit and one small graph for the pool. Nothing is done or shown
before it is in the journal. If a commit is refused, another process leads, and this one stops leading. All decisions
are made in the pure core.

An *item* is a message with its run and its sender. A *tick* tells a run that something is due, such as a deadline. An
*effect* is what the core asks for after a commit, such as to submit a task. A *notice* is a warning for the user. A
*walker* is the attempt that takes a queue's cases through their stages. `desk` calls the agents of this process.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from typing import Any

from hexdag_lab.core.base.errors import AlreadyDecided, HexdagError, Refused, SchemaError, error_with_fix
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.explain.dry_runs import repeat_notices
from hexdag_lab.core.machine.model_calls.new_samples import sample_notices
from hexdag_lab.core.machine.questions.questions import awaited_servers
from hexdag_lab.core.machine.queues import closing as queue_closing
from hexdag_lab.core.machine.queues import leases as case_leases
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.core.runs.region import Region
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.ports import Adapting, Pool, Regional, Store, StoreFull, writes_results
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions, AgentRunner, Door
from hexdag_lab.runtime.agents.stored_catalog import load_catalog
from hexdag_lab.runtime.artifacts.cache import Cache
from hexdag_lab.runtime.artifacts.results import Results, Tell, previews_made
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.artifacts.stored_surroundings import FRESH, RunSurroundings
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.agent_keys import Keys
from hexdag_lab.runtime.journal.compaction import Compaction, keep_compact
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.node_output import keep_logs
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.thread import cancelled, started, submitted
from hexdag_lab.worker.context import Note, Notes
from hexdag_lab.worker.failures import substitute
from hexdag_lab.worker.process.running_actions import POLL_INTERVAL, STOP_TIMEOUT

from . import housekeeping
from .admission import ProposedCode, admit
from .archiving import keep_archived
from .batch import Batch
from .brief_leads import take_for_good
from .case_checks import keep_checked
from .commands import Consumer, drained, serve
from .effect_handlers import DiscardBlobs, EffectHandlers
from .goal_checker import GoalChecker
from .inbox import Inbox, InboxItem, Timers, settle
from .leader_lease import GuardFailed, JournalChanged, LeaderLease, keep_health, tell_health
from .led_runs import LedRuns, RunLoader
from .locks import Locks, claims_of, results_of
from .paces import LabPaces
from .regions import RegionReporter
from .sleep import HEARTBEAT, SleepDetector, WakeLock
from .slow_imports import SchemaImport

BATCH_WINDOW = 0.016  #: seconds that reports wait for others while the workers are busy anyway
LAST_STEP = 5.0  #: seconds that closing waits for the current step
ROOM_INTERVAL = 0.5  #: seconds between two commits while the store is full
ADAPT_INTERVAL = 1.0  #: seconds between two messages to the pool on how many workers the queues need
_log = logging.getLogger(__name__)


class Controller:
    """Leads one lab on the event loop that it is opened on. `put`, `command` and `feed` may be used from any thread."""

    leads = True
    desk_id = ""  #: of the desk that calls the agents that no other process calls

    def __init__(
        self, store: Store, pool: Pool, shipping: Shipping, owner_id: str, keys: Keys | None = None,
        ttl: float | None = None, *, site: LabLocation, discard: DiscardBlobs | None = None,
    ) -> None:  # fmt: skip
        self._store, self._pool, self._shipping, self._keys = store, pool, shipping, keys or Keys()
        self._journal = Journal(store, shipping.blobs, shipping.key)
        self._lead = LeaderLease(store, owner_id, ttl)
        self._site, self._discard = site, discard
        self._runs = LedRuns()
        self._timers = Timers()
        self._paces = LabPaces()
        self._sleep = SleepDetector()
        self._surroundings = RunSurroundings(store, pool, shipping.key)
        self._unanswered: set[Future[Any]] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._postponed: list[InboxItem] = []  # the messages whose commit a full store has refused
        self._full = False
        self._closing = False
        self._is_winding_down = self._cluster_adapts = False
        self._uncommitted_states: Mapping[str, RunState] = {}  # of the step that is being committed
        self._census: RegionReporter | None = None
        self._down: asyncio.Task[None] | None = None
        self._ended = asyncio.Event()
        self._turn = asyncio.Lock()  # held during a step, and while a run is deleted
        self.broken: Exception | None = None
        #: gets a run's state before and after each commit, and the events between them
        self.on_commit: Callable[[RunState, RunState, Sequence[AnyEvent]], None] | None = None

    # -- life

    async def open(self, wait_for_pool: bool) -> bool:
        """Take the lead; False if another live process has it. Raises `StoreUnavailable`, `PoolUnavailable`."""
        self._loop = asyncio.get_running_loop()
        self._inbox = Inbox(self._loop)
        self._consumer = Consumer(self._store, self._shipping, self._inbox.put, self.has, self._wanted)
        door = Door(
            self.put,
            self.command,
            self.view,
            self._desk_lives,
            lambda run: self.feed(run).events,
            lambda: load_catalog(self._store, self._shipping.key),
            notify=self.put,
        )
        self.desk = AgentRunner(door, self._shipping)
        self._locks = Locks(self._store, self._lead.owner, self.put)
        self._results = Results(self._pool, self._shipping, self._loop, self.feed)
        self._goals = GoalChecker(self._shipping, self._results, lambda: self._runs.live, self.command)
        cache = Cache(self._store, self._journal, self._shipping, self._site)
        self._effects = EffectHandlers(
            self._pool, self.desk, self._shipping, cache, self.put, self._site, self._surroundings, self._discard
        )
        self._code = ProposedCode(self._shipping.accept, self._task, self._inbox.put_back)
        self._schemas = SchemaImport(lambda: self._runs.states, self._inbox.put_back)
        self._loader = RunLoader(
            self._store, self._lead, self._shipping, self._runs, self._consumer, self.desk, self._inbox, self.command
        )
        if not await take_for_good(self._store, self._lead):
            return False
        try:
            self._task(self._keep_lead())
            await self._consumer.open()
            if wait_for_pool:
                await self._pool.open(self.put)
            if self.broken is not None:
                raise self.broken
        except BaseException:
            await cancelled(self._tasks)
            await self._pool.close()
            await self._lead.give_back()
            raise
        self._stepping = self._task(self._main_loop())
        self._task(self._stay_awake())
        self._task(self._consumer.consume())
        self._task(self._consumer.keep_clean())
        self._task(keep_logs(self._store, self._runs.logs, lambda: self._lead.lease))
        self._task(keep_health(self._store, self.workers, lambda: self._lead.lease))
        if isinstance(self._pool, Regional):
            self._census = RegionReporter(self._store, self._pool.regions, self.seqs)
            self._task(self._census.keep(lambda: self._lead.lease))
        compaction = Compaction(self._store, self._shipping.blobs, self._shipping.key)
        self._task(keep_compact(compaction, lambda: self._runs.live))
        self._task(keep_archived(self._shipping.blobs, lambda: self._runs.live, self.command))
        self._task(keep_checked(self._shipping, lambda: self._runs.live, self.command))
        self._task(self._keep_looking_for_logins())
        if isinstance(self._pool, Adapting):
            self._task(self._keep_adapting(self._pool))
        if not wait_for_pool:
            self._task(self._open_pool())
        return True

    def _task(self, work: Any) -> asyncio.Task[None]:
        return started(work, self._tasks)

    async def _open_pool(self) -> None:
        try:
            await self._pool.open(self.put)
        except Exception as error:  # a pool may raise anything
            self.fail(error)

    async def _keep_lead(self) -> None:
        try:
            await self._lead.keep()
        except HexdagError as error:
            self.fail(error)

    async def _keep_looking_for_logins(self) -> None:
        """Resume the nodes that wait for a database's server, once the process that holds their run can connect."""
        while True:
            await asyncio.sleep(FRESH)
            for run, state in list(self._runs.live.items()):
                for address in awaited_servers(state):
                    await self._surroundings.update(run)
                    if await self._surroundings.has_engine(run, address):
                        self.put(run, ms.LoginGiven(time.time(), address))

    async def _keep_adapting(self, pool: Adapting) -> None:
        while True:
            await asyncio.sleep(ADAPT_INTERVAL)
            queues = [state for state in self._runs.live.values() if state.queue is not None]
            if queues or self._cluster_adapts:
                self._cluster_adapts = await pool.want_workers(sum(map(case_leases.wanted_workers, queues)))

    async def _stay_awake(self) -> None:
        """Keep the machine from sleeping while a study runs. If it has slept anyway, have the main loop report that."""
        lock = WakeLock()
        try:
            while True:
                await asyncio.sleep(HEARTBEAT)
                has_slept = self._sleep.beat()  # a long gap since the last beat means that the machine has slept
                if has_slept:
                    self._inbox.wake()
                if any(state.study is not None for state in self._runs.live.values()):
                    lock.hold()
                else:
                    lock.release()
        finally:
            lock.release()

    async def ended(self) -> Exception:
        """Wait until it stops leading. Returns the reason."""
        await self._ended.wait()
        assert self.broken is not None
        return self.broken

    async def register(self, agent: str, functions: AgentFunctions) -> None:
        """Call these functions for an agent of this process."""
        self.desk.register(agent, functions)

    async def presence(self) -> str:
        """Return the name of a lease that this process holds until it closes the lab."""
        return store_schema.LEADER

    async def _desk_lives(self, desk: str) -> bool:
        return await self._store.holder(store_schema.desk(desk)) is not None

    def wind_down(self) -> None:
        """From now on, submit nothing, and let no action begin except inside a running one."""
        self._is_winding_down = True

    async def finish_actions(self, tell: Callable[[str], None]) -> None:
        """Begin a planned stop, and wait up to `STOP_TIMEOUT` for the running actions. `tell` hears of that wait."""
        self.wind_down()
        give_up = time.monotonic() + STOP_TIMEOUT
        if actions := self.running_actions():
            tell(f"waits up to {STOP_TIMEOUT:g} s for {counted(len(actions), 'running action')}")
        while self.running_actions() and time.monotonic() < give_up:  # noqa: ASYNC110 (no event says it)
            await asyncio.sleep(POLL_INTERVAL)

    def running_actions(self) -> list[str]:
        """Describe the actions that `close` would cut off."""
        states = (*self._runs.live.values(), *self._uncommitted_states.values())
        return sorted({action for state in states for action in queue_closing.running_actions(state)})

    def running_effects(self) -> list[str]:
        """Describe those of them that are stages with `effects=True`."""
        states = (*self._runs.live.values(), *self._uncommitted_states.values())
        return sorted({stage for state in states for stage in queue_closing.running_effects(state)})

    async def keep_results(self, tell: Tell) -> None:
        """Wait until all current large results and slow previews are saved. `close` loses the others."""
        await self._results.keep_all(lambda: self._runs.states, self.put, tell)
        await previews_made(lambda: self._runs.states)

    async def keep_results_of(self, run: str) -> None:
        """Wait until the current large results of one run are saved."""
        await self._results.keep_all(lambda: {run: self._runs.states.get(run, RunState())}, self.put)

    async def close(self) -> None:
        """Stop leading, after the current effects. Unfinished runs can be attached again."""
        self._closing = True
        self._inbox.wake()
        await asyncio.wait([self._stepping], timeout=LAST_STEP)
        await self._effects.queues.done(LAST_STEP)
        self.fail(
            error_with_fix(HexdagError, "the lab is closed", rule="closed", fix="lab.attach(run_id) resumes the run")
        )
        assert self._down is not None
        await self._down

    def fail(self, why: Exception) -> None:
        """Stop leading: tell the reason to everybody who waits, and let another process lead."""
        self._closing = True
        self.broken = self.broken or why
        self._results.end(self.broken)
        self._runs.end(self.broken)
        self._refuse_all()
        if self._down is None:
            self._down = asyncio.create_task(self._step_down())

    def _refuse_all(self) -> None:
        for reply in self._unanswered.copy():
            settle(reply, self.broken)

    async def _step_down(self) -> None:
        """Shuts the controller down: stops its tasks, agents and pool, and gives up its leases."""
        await cancelled(self._tasks)
        await self._effects.queues.stop()
        self.desk.close()
        try:
            await self._pool.close()
        except Exception:  # a pool may raise anything
            _log.exception("the pool could not be closed")
        await self._locks.close()
        await self._lead.give_back()
        self._ended.set()

    # -- for this process

    def put(self, run: str, message: ms.Message | Note | Notes | RunNotice) -> None:
        """Send the controller a message about a run ("": all runs). Call it from any thread; it returns immediately."""
        self._inbox.put(InboxItem(run, message))

    def command(self, run: str, message: ms.Message | store_schema.LeaderRequest) -> Future[Any]:
        """Put a command into the inbox, and return a future for its answer, which is a value or a `Refused`."""
        reply: Future[Any] = Future()
        self._unanswered.add(reply)
        reply.add_done_callback(self._unanswered.discard)
        self._inbox.put(InboxItem(run, message, reply))
        if self.broken is not None:  # the main loop has ended, so the caller would wait forever
            self._refuse_all()
        return reply

    def feed(self, run: str) -> Feed:
        """The published states of a run."""
        return self._runs.feed(run)

    def has(self, run: str) -> bool:
        """Whether a run is led here, or has ended and is loaded."""
        return run in self._runs.states

    def view(self, run: str) -> RunView:
        """A run as it is now."""
        feed = self.feed(run)
        return RunView(feed.state, self.reader(run), measured=feed.measured)

    def reader(self, run: str) -> Callable[[str, int, ValueRef], Any]:
        """A function that reads results of a run. Call it from any thread but the controller's own."""
        return self._results.reader(run)

    def writes_results(self) -> bool:
        """Whether large results get stored without being asked for."""
        return writes_results(self._pool)

    def workers(self) -> list[Worker]:
        """The pool's workers."""
        return self._pool.workers()

    async def _tell_health(self) -> None:
        await tell_health(self._store, self.workers(), self._lead.lease)

    def regions(self) -> list[Region]:
        """The pool's regions, if it has any."""
        return [] if self._census is None else list(self._census.rows())

    def seqs(self) -> dict[str, int]:
        """The number of events of each active run."""
        return {run: state.seq for run, state in self._runs.live.items()}

    def drain(self, worker: str) -> Future[None]:
        """Drain a worker. The future ends when the worker has stopped, or with a `Refused` that has the reason."""
        return submitted(drained(self._pool, worker), self._loop)

    def runs(self) -> tuple[str, ...]:
        """The runs that are led here."""
        return tuple(self._runs.live)

    def published(self) -> list[RunState]:
        """The published states of the runs that are led here, and of those that have come to rest."""
        return [self.feed(run).state for run in tuple(self._runs.states)]

    @property
    def heard_at(self) -> float:
        """The time of the last command of another process, on the monotonic clock."""
        return self._consumer.heard_at

    # -- runs of the store

    async def adopt(self, run: str, by: str, seats: tuple[Seat, ...] = ()) -> None:
        """Continue a run from its journal, because its controller has ended."""
        await self._loader.adopt(run, by, seats)

    async def look(self, run: str) -> None:
        """Show a run as its journal has it, without continuing it."""
        await self._loader.look(run)

    async def inherit(self, feeds: Mapping[str, Feed], wanted: Callable[[str], bool], by: str) -> None:
        """Publish to the feeds that this process had as a follower, and continue the `wanted` runs among them."""
        await self._loader.inherit(feeds, wanted, by)

    def _wanted(self, run: str) -> None:
        """Another process has sent a command for a run that is not led here."""
        self._task(self._loader.adopt_resting(run, self._lead.owner))

    async def _free_disk(self, item: InboxItem, request: store_schema.PruneRun | store_schema.DeleteRun) -> None:
        """Prune or delete a run, and answer the request."""
        run, work = item.run, housekeeping.Housekeeping(self._store, self._shipping, self._lead)
        try:
            async with self._loader.locks[run]:
                if isinstance(request, store_schema.DeleteRun):
                    answer: int | Refused = await self._delete(work, run, request.by)
                elif self.has(run):
                    message = ms.Prune(time.time(), request.by, request.keep, request.study_data, request.inputs)
                    answer = await asyncio.wrap_future(self.command(run, message))
                else:
                    answer = await work.prune(run, request)
                    await self.look(run)
        except Exception as error:  # the caller must get an answer, whatever a store or a blob store raises
            answer = error if isinstance(error, Refused) else Refused(str(error), rule="not-freed")
        self._inbox.put(item._replace(message=answer))

    async def _delete(self, work: housekeeping.Housekeeping, run: str, by: str) -> bool | Refused:
        async with self._turn:  # no step may wake the run between the check and the commit
            if isinstance(deletion := await work.unlist(run, by), Refused):
                return deletion
            for id_ in self._runs.delete(run, deletion.refusal()):
                self._effects.release(id_)
        await work.clear(run)
        return True

    # -- the loop

    async def _main_loop(self) -> None:
        """The main loop: handles batches of messages until the controller closes or fails."""
        while not self._closing:
            items = await self._next_items()
            if not items:
                continue
            try:
                await self._look_for_new_keys(items)  # if the user has changed an API key, a queue must use it now
                async with self._turn:  # no run is deleted during a step
                    await self._step(items)
            except (HexdagError, OSError) as error:  # as when the lead is lost, or the store has failed
                return self.fail(error)
            except Exception as error:  # a bug: better an error for everybody than silence
                _log.exception("the controller stops")
                return self.fail(error)
        return None

    async def _next_items(self) -> list[InboxItem]:
        """Wait for the items of the next step: postponed ones, new ones from the inbox, and the ticks that are due."""
        postponed_items, self._postponed = self._postponed, []
        if postponed_items:  # the store was full, so pause before the next try
            await asyncio.sleep(ROOM_INTERVAL)
            new_items = self._inbox.drain()
        else:
            new_items = await self._inbox.take(timeout=self._timers.until_due(self._runs.live))
        # If nobody waits for these reports, collect more for a moment, so that one commit has them all.
        if self._can_wait(new_items):
            new_items += await self._inbox.linger(BATCH_WINDOW, _is_progress)
        # A run whose tick is among the postponed items needs no second one.
        ticks = [tick for tick in self._timers.ticks(self._runs.live) if not _has_tick(postponed_items, tick.run)]
        # If this machine has slept, a study's deadline moves. The study has to hear of that first, because a tick
        # would find the old deadline passed, and end the study.
        sleep_reports = self._sleep.take_news(self._runs.live)
        # Hold back the items that need something slow first. They return to the inbox when that is done.
        new_items = self._code.let_through(new_items)  # waits for proposed code to be stored
        new_items = self._schemas.let_through(new_items)  # waits for jsonschema to be imported
        return sleep_reports + postponed_items + new_items + ticks

    async def _look_for_new_keys(self, items: list[InboxItem]) -> None:
        """Call this before a step, so that a case that is added or approved after a new key never has the old one."""
        for item in items:
            if item.reply is not None or item.command:
                self._surroundings.expire(item.run)
        for run in {item.run for item in items if _is_of_walker(item.message)}:
            await self._surroundings.look_for_new_key(run)

    def _with_closing(self, run: str, report: ms.CallsReported) -> ms.CallsReported:
        """Add to a report why its attempt should end, if it should."""
        if self._is_winding_down or report.closing:
            return replace(report, closing="stop")
        if self._surroundings.has_old_key(run, report.fence):
            return replace(report, closing="new_key")
        return replace(report, closing="shrink") if self._cluster_adapts else report

    def _can_wait(self, items: list[InboxItem]) -> bool:
        """Whether nobody waits for these messages: reports of runs whose workers have more tasks than slots. A few
        milliseconds later there are more such reports, and one commit has them all."""
        if not items or not all(map(_is_progress, items)):
            return False
        states = [self._runs.states[run] for run in {item.run for item in items} if self.has(run)]
        return all(state.outstanding - len(items) > state.slots for state in states)

    async def _step(self, items: list[InboxItem], reject_with: SchemaError | None = None) -> None:
        """Decide the messages, journal them in one commit, and then publish and act.

        A commit that fails has written nothing, so this calls itself to decide the messages again. If one message is
        to blame, that call passes the commit's error as `reject_with`, and the message fails with that error.
        `_needs_redeciding` leaves out the messages that were handled without a commit, such as a node's output.
        """
        batch = self._decide_all(self._runs.spread(items), reject_with)  # `spread` copies a broadcast to each run
        self._uncommitted_states = batch.states  # a planned stop must also wait for the actions that this step begins
        try:
            await self._commit(batch)
        except GuardFailed as failed_guard:
            # Another lab has taken a node's `exclusive=` lease, so that node's result must not count. Report the loss
            # first, and then decide the messages again.
            await self._step([*self._lost_lease_reports(failed_guard.key), *filter(_needs_redeciding, items)])
        except StoreFull as store_full:  # callers in this process get the error, and other messages wait for room
            self._postpone(items, store_full)
        except SchemaError as write_error:  # a message cannot be journaled, such as a graph that is too large
            if len(items) > 1:  # take them one by one, so that only that message fails
                for item in filter(_needs_redeciding, items):
                    await self._step([item])
            elif reject_with is None:  # this one is to blame: take it again, to reject it
                kind = type(items[0].message).__name__
                _log.warning("run %s: cannot journal a %s: %s", items[0].run, kind, write_error)
                await self._step(items, write_error)
            else:  # not even its rejection can be journaled, so just tell the caller
                settle(items[0].reply, reject_with)
        else:
            await self._publish_and_act(batch)

    def _postpone(self, items: list[InboxItem], full: StoreFull) -> None:
        """Handles a full store: callers in this process get the error, and other messages are decided later."""
        if not self._full:
            _log.warning("runs are waiting, and will resume when their store has room: %s", full)
        self._full = True
        for item in filter(_needs_redeciding, items):
            if item.reply is None or isinstance(item.message, ms.Attach):  # its run is loaded already
                self._postponed.append(item._replace(reply=None))
            is_answer = isinstance(item.message, Refused | int)
            settle(item.reply, item.message if is_answer else full)

    async def _publish_and_act(self, batch: Batch) -> None:
        """After a commit: publish the new states, start the effects, answer the callers, and tell the agents."""
        self._publish(batch)
        effects = batch.effects()
        for run in {**effects, **batch.events}:  # each run that has effects or events
            state = batch.state(run)
            self._effects.carry_out(run, effects.get(run, ()), state, batch.events.get(run, ()))
            self._goals.follow(state, self._task)  # starts the run's `done_when` check, if one is due
        await self._effects.queues.turns()  # lets quick effects finish before the callers get their answers
        self._answer_callers(batch, effects)
        for run, events in batch.events.items():
            state = batch.state(run)
            if state.resting:
                self._timers.end(run)
            self.desk.saw(run, state.hooks, events)  # shows the events to the agents that watch the run
            self._locks.follow(run, state)  # takes and releases the leases of `exclusive=` nodes
            self._schemas.prepare(state, events)  # imports jsonschema early, if an answer will need it

    def _publish(self, batch: Batch) -> None:
        """Make the committed states the current ones, and show them and their events to this process's readers."""
        self._runs.update(batch.states)
        self._uncommitted_states = {}
        for run in batch.started:
            self._runs.forget_damaged(run)  # a new run may have the id of a damaged or deleted one
        for run, events in batch.events.items():
            if self.on_commit is not None:
                self.on_commit(self.feed(run).state, batch.state(run), events)
            self.feed(run).publish(batch.state(run), events)

    def _answer_callers(self, batch: Batch, effects: Mapping[str, Sequence[ef.Effect]]) -> None:
        """Give each command its answer. A caller who stops nodes gets it only after the pool has stopped them."""
        for item, value in batch.replies:
            stops_nodes = any(isinstance(effect, ef.Recall | ef.Hold) for effect in effects.get(item.run, ()))
            if stops_nodes and self._effects.queues.busy(item.run):
                self._effects.queues.add(item.run, partial(self._answer, item, value))
            else:
                self._answer(item, value)

    def _lost_lease_reports(self, key: str) -> list[InboxItem]:
        now = time.time()
        return [
            InboxItem(run, ms.LeaseLost(now, node, claim.seq))
            for run, state in self._runs.live.items()
            for node, claim in claims_of(state, key)
        ]

    def _decide_all(self, items: list[InboxItem], reject_with: SchemaError | None) -> Batch:
        """Decide `items` and the messages that they cause, and return the decisions as a batch to commit.

        If `reject_with` is given, every item fails with that error, and is not decided.
        """
        batch = Batch(self._runs.states, self._timers.earliest_time, self._shipping.seal, self.desk.catalog.takes)
        for item in items:
            item_error = reject_with or self._try_to_decide(batch, item)
            if item_error is not None:
                batch.replies.append((item, item_error))
                # Report a failure in the message's place, or the run would wait forever for that attempt or agent.
                if (failure_report := substitute(item.message, item_error)) is not None:
                    self._try_to_decide(batch, InboxItem(item.run, failure_report))
            batch.offset = max(batch.offset, item.offset)  # how far other processes' commands are decided
        # Deliver what runs have sent to each other. Then dispatch each run that got a message, so that it starts the
        # nodes that have become ready. A dispatch may send further messages, so repeat both until nothing is left.
        while batch.sent or batch.touched:
            while batch.sent:
                self._try_to_decide(batch, batch.sent.pop(0))
            touched_runs, batch.touched = batch.touched, {}
            for run in touched_runs:
                self._dispatch(batch, run)
        return batch

    def _dispatch(self, batch: Batch, run: str) -> None:
        try:
            if not self._is_winding_down:
                batch.apply(run, ms.Dispatch(time.time()), None)
        except Exception:  # one run must not stop the others
            _log.exception("run %s: what to do next could not be decided", run)
        batch.touched.pop(run, None)

    def _try_to_decide(self, batch: Batch, item: InboxItem) -> Exception | None:
        """Decide a message, or return the error that prevents it. No message may stop the controller."""
        try:
            self._decide(batch, item)
        except Exception as error:
            is_callers_mistake = isinstance(error, SchemaError) and item.reply is not None
            if not is_callers_mistake:  # a caller gets its own mistake as the answer, so that is not logged
                _log.exception("a message could not be decided: %s", type(item.message).__name__)
            return error
        return None

    def _decide(self, batch: Batch, item: InboxItem) -> None:
        """Route one item of the inbox: to the run's log or notices, to a background task, or into the core."""
        message = item.message
        match message:
            case Note() | Notes():  # a node's output or progress
                self.feed(item.run).note(message)
            case RunNotice():
                self._surroundings.add(item.run, message)
            # Requests that take time run as background tasks, which put their answers into the inbox.
            case (
                store_schema.Fetch()
                | store_schema.Drain()
                | store_schema.NeedPackages()
                | store_schema.NeedVersions()
                | store_schema.NeedSandbox()
            ):
                self._task(serve(item, self._pool, self._results, self._inbox.put, self._tell_health))
            case store_schema.ContinueRun():
                self._task(self._loader.adopt_as_asked(item, message, self._lead.owner))
            case store_schema.PruneRun() | store_schema.DeleteRun():
                self._task(self._free_disk(item, message))
            case Refused() | int():  # the answer of such a task: a refusal, True, or a number
                batch.replies.append((item, message))
            case _:
                self._decide_in_core(batch, item, message)

    def _decide_in_core(self, batch: Batch, item: InboxItem, received: ms.Message) -> None:
        """Let the run's state machine decide a message, after `admit` has checked its fields and signed it."""
        run = item.run
        message = admit(received, item, batch.state(run), self._shipping, self._keys)
        if isinstance(message, Refused):
            batch.replies.append((item, message))
            return
        # An attempt that reports its model calls is told in reply whether to end, and how fast it may call.
        # The core puts both into its answer, but only this process knows them, so they are added to the report.
        if isinstance(message, ms.CallsReported):
            if self._is_winding_down or _is_of_walker(message):
                message = self._with_closing(run, message)
            record = batch.state(run).nodes.get(message.node)
            is_map = record is not None and record.items.total is not None
            is_real = AttemptKind.of(message.node, message.fence).is_real
            if is_map or message.report.of_map or message.report.pace or not is_real:
                message = self._paces.with_reply(message, time.monotonic())
        was_resting = batch.state(run).resting
        batch.apply(run, message, item)
        # A change of the pool's capacity is not sent to resting runs. So tell a run when it wakes, or when it starts.
        capacity = self._runs.offered
        has_woken = was_resting and not batch.state(run).resting
        is_start = isinstance(message, ms.StartRun | ms.StartStudy)
        if has_woken and capacity is not None:
            batch.apply(run, capacity, None)
        if is_start and capacity is not None:
            batch.apply(run, capacity, None)
        # Nobody waits for a reply to an agent's answer from another process. One is stored all the same, so that the
        # next leader does not decide that answer again.
        if item.command and isinstance(message, ms.ANSWERS):
            batch.replies.append((item, True))

    async def _commit(self, batch: Batch) -> None:
        """Write a batch's events, replies and notices to the store in one commit, if this process still leads.

        Raises `SchemaError` if a message is to blame, so that `_step` rejects only that message. Raises `GuardFailed`
        if the batch has the result of an `exclusive=` node whose lease another lab has taken.
        """
        puts, appends = self._encode(batch)
        if not appends and not puts:
            return
        try:
            await self._lead.commit(puts, appends, self._lease_guards(batch))
        except JournalChanged as conflict:
            if conflict.run in batch.started:  # the new run's id is taken. Only that start fails, not the leader
                raise SchemaError(f"run {conflict.run} already exists in this store; choose another id") from None
            raise
        except StoreFull:
            for run in batch.events:  # mark the notices and the log as unwritten, so that the next commit has them
                self._surroundings.write_again(run)
                self.feed(run).log.kept = 0
            raise
        if self._full:
            _log.warning("the store has room again, and runs have resumed")
        self._full = False
        self._consumer.offset = max(self._consumer.offset, batch.offset)
        self._runs.links |= batch.links  # the new ends of the journals' hash chains

    def _encode(self, batch: Batch) -> tuple[dict[str, bytes | None], dict[str, list[bytes]]]:
        """Return all that a batch's commit writes: the values to put by key, and the rows to append by stream."""
        try:
            puts, appends = batch.writes(self._lead.owner, self._runs.links, self._shipping.key)
            for key in (*puts, *appends):
                key.encode()  # raises for a lone surrogate, which no store takes
        except Exception as error:  # nothing is written yet, so only the messages of this step are affected
            raise SchemaError(f"cannot write this to the journal: {type(error).__name__}: {error}") from error
        # Record how far other processes' commands are decided, so that the next leader does not decide them again.
        if batch.offset > self._consumer.offset:
            puts[store_schema.OFFSET] = str(batch.offset).encode()
        for run, events in batch.events.items():
            state = batch.state(run)
            # Warn the user of model answers that were replayed instead of sampled anew, and of repeated actions.
            for notice in (*sample_notices(state, events), *repeat_notices(state, events)):
                self._surroundings.add(run, notice)
            self._surroundings.write(run, puts)  # adds the run's new notices to `puts`
            if state.resting:  # readers who see the end of a run also see its last output
                self.feed(run).log.write(store_schema.log(run), puts)
        return puts, appends

    def _lease_guards(self, batch: Batch) -> dict[str, int]:
        """Return guards that fail the commit if another lab has taken the `exclusive=` lease behind a result."""
        guards = dict[str, int]()
        for run, nodes in results_of(batch.events).items():
            if self.has(run):
                guards |= self._locks.guards(run, self._runs.states[run], nodes)
        return guards

    def _answer(self, item: InboxItem, value: Any) -> None:
        settle(item.reply, value)
        late = isinstance(item.message, ms.DECISIONS) and isinstance(value, AlreadyDecided)  # others were quicker
        if isinstance(value, Refused) and item.reply is None and not item.command and not late:
            _log.warning("run %s: %s was refused: %s", item.run, type(item.message).__name__, value)


def _needs_redeciding(item: InboxItem) -> bool:
    """Whether a message has to be decided again after a failed commit.

    `_decide` shows notes, records notices and starts requests without a commit, so those would happen twice.
    """
    return not isinstance(item.message, (Note, Notes, RunNotice, *store_schema.REQUESTS))


def _is_of_walker(message: object) -> bool:
    # Nothing has checked the message yet, and an error here would stop the controller.
    if not isinstance(message, ms.CallsReported) or not (type(message.node) is str and type(message.fence) is int):
        return False
    return AttemptKind.of(message.node, message.fence) is AttemptKind.WALKER


def _has_tick(items: list[InboxItem], run: str) -> bool:
    return any(item.run == run and isinstance(item.message, ms.Tick) for item in items)


def _is_progress(item: InboxItem) -> bool:
    """Whether this only reports normal progress of a run."""
    return isinstance(item.message, (ms.Started, ms.Succeeded))
