"""`EffectHandlers`: carries out the effects of a step after its events are in the journal. It decides nothing.

Effects run beside the controller's loop, so that a slow one delays no other run. A failed effect stops nothing: if the
pool does not accept an attempt, it is reported as lost; if its code or inputs are not allowed, as failed. Other errors
are logged.

An *effect* is what the pure core asks for, such as to submit tasks or to ask an agent for its vote. The *desk* calls
the agents. A run's *surroundings* are the directory, variables and settings that its workers take over from the user.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from functools import partial
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.events import AnyEvent, NodeKept
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.cases import CaseLeases, CaseRecord
from hexdag_lab.core.runs.earlier import EarlierRecord
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.core.runs.model_calls import Grants
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.steps import StepGrant
from hexdag_lab.pickling.ship import other_python
from hexdag_lab.ports import ListedBlobs, Pool
from hexdag_lab.runtime.agents.agent_runner import AgentRunner
from hexdag_lab.runtime.artifacts.cache import Cache
from hexdag_lab.runtime.artifacts.poll_results import ReplacedCopies, delete_copies
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.artifacts.stored_surroundings import RunSurroundings
from hexdag_lab.runtime.thread import cancelled
from hexdag_lab.worker.failures import failure_of

from . import earlier as earlier_runs
from . import recordings

QUICK_TURNS = 10  #: turns of the event loop in which work is done that waits for nothing outside this process
_log = logging.getLogger(__name__)

RunWork = Callable[[], Awaitable[Any] | None]
"""A call that does not raise. What it returns is awaited."""
DiscardBlobs = Callable[[Collection[str]], Awaitable[None]]
"""Removes those of some blobs that nobody else uses."""


class EffectHandlers:
    """Performs effects with a pool and a desk, in order for each run. `put` sends the outcomes to the controller."""

    def __init__(
        self,
        pool: Pool,
        desk: AgentRunner,
        shipping: Shipping,
        cache: Cache,
        put: Callable[[str, Any], None],
        site: LabLocation,
        surroundings: RunSurroundings,
        discard: DiscardBlobs | None = None,
    ) -> None:
        self._pool, self._desk, self._shipping, self._cache, self._put = pool, desk, shipping, cache, put
        self._site, self._surroundings, self._discard = site, surroundings, discard
        self._copies = ReplacedCopies()
        self.queues = RunQueues()  #: a slow pool, cache or blob store delays only the run that needs it

    def carry_out(self, run: str, effects: Sequence[ef.Effect], state: RunState, events: Iterable[AnyEvent]) -> None:
        """Start the effects of a committed step, and the clean-up that its new `state` and its `events` allow.

        This returns at once. The work is queued, and is done in order for each run.
        """
        # In a queue, a task gets the environment of its own version, which is looked up in this state.
        self._surroundings.follow(run, state)
        self._delete_replaced_polls(run, state)  # a queue's source is called again and again, and keeps one result
        for effect in effects:
            self._start(run, effect, state)
        # It has come to rest, or changed while resting: free its data in the pool, unless readings still run there.
        if state.resting and events and not state.readings:
            self.queues.add(run, partial(self._end, run, state))
        else:
            self._forget_stored_results(run, state, events)

    def _delete_replaced_polls(self, run: str, state: RunState) -> None:
        """Delete the stored copies of what a queue's source node has returned in earlier calls, its *polls*.

        Call this before the next poll is submitted. That poll may store the same bytes under the same name, and a later
        deletion would remove its result.
        """
        if replaced_copies := self._copies.follow(run, state):
            self.queues.add(run, partial(delete_copies, self._shipping.blobs, replaced_copies))

    def _start(self, run: str, effect: ef.Effect, state: RunState) -> None:
        """Ask an agent at once, so that it need not wait for a busy pool. Queue any other effect."""
        if isinstance(effect, ef.AskVote):
            self._desk.ask(run, effect.proposal, effect.agent)
        elif isinstance(effect, ef.AskAnswer):
            self._desk.ask_answer(run, effect.question, effect.agent)
        elif isinstance(effect, ef.AskReply):
            self._desk.ask_reply(run, effect.turn, effect.agent)
        elif isinstance(effect, ef.Submit) and any(task.is_in_test for task in effect.tasks):
            # A test of a proposal on past cases comes as a single task, which first needs those cases' recordings.
            self.queues.add(run, partial(self._submit_test, effect.tasks[0], state))
        elif isinstance(effect, ef.Submit):
            self.queues.add(run, partial(self._submit, run, effect.tasks, state))
        else:
            self.queues.add(run, partial(self._perform, run, effect))

    def _forget_stored_results(self, run: str, state: RunState, events: Iterable[AnyEvent]) -> None:
        """Let the pool drop from its memory the results that have just reached the store."""
        attempts = []
        for event in events:
            # `NodeKept` says that a result was stored. But `state` is from the end of the step, when the node may be
            # gone or have a new attempt. So check that its current result is stored, or the pool would drop that one.
            if isinstance(event, NodeKept) and (record := state.nodes.get(event.node)) and _kept_elsewhere(record):
                attempts.append((event.node, record.fence))
        if attempts:
            self.queues.add(run, partial(self._perform, run, ef.Forget(tuple(attempts))))

    def release(self, run: str) -> None:
        """Let the pool delete all data of a deleted run."""
        self._surroundings.follow(run, RunState())
        self._copies.forget(run)
        self.queues.add(run, partial(self._end, run, RunState()))

    async def _perform(self, run: str, effect: ef.Effect) -> None:
        """Carries out one effect, mostly by calling the pool. An error is logged, not raised."""
        try:
            match effect:
                case ef.Publish():  # a new version of the graph
                    await self._pool.publish(run, effect.version, effect.change)
                case ef.Recall():
                    await self._pool.withdraw(run, effect.attempts)
                case ef.Hold():  # takes back those of the attempts that have not begun
                    await self._pool.hold(run, effect.attempts)
                # An answer goes to an attempt that waits for the lab. These grants may bring it recorded values.
                case ef.Answer(content=Grants() as grants) if (
                    grants.earlier or grants.steps or isinstance(grants.items, CaseLeases)
                ):
                    await self._pool.answer(run, effect._replace(content=await self._checked_grants(grants)))
                case ef.Answer():
                    await self._pool.answer(run, effect)
                case ef.Forget():
                    await self._pool.forget(run, effect.attempts)
                case ef.Discard():  # the blobs of a study that has ended
                    await self._free(run, effect.blobs)
                case ef.LookUp():  # in the cache of earlier results
                    await self._look_up(run, effect)
        except Exception:  # a pool may raise anything
            _log.exception("run %s: %s could not be done", run, type(effect).__name__)

    async def _checked_grants(self, grants: Grants) -> Grants:
        """Check the signatures of the recorded values in some grants, because the worker will unpickle them."""
        if grants.earlier:
            earlier_records = [await self._checked_earlier(record) for record in grants.earlier]
            return Grants(earlier=tuple(earlier_records))
        grants = grants._replace(steps=tuple(map(self._checked_grant, grants.steps)))
        if isinstance(leases := grants.items, CaseLeases):
            grants = grants._replace(items=leases._replace(new=tuple(map(self._checked_case, leases.new))))
        return grants

    def _checked_grant(self, grant: StepGrant) -> StepGrant:
        """A worker unpickles the result of a tool, so that has to carry the lab's key."""
        if grant.outcome is not None and grant.outcome.value is not None:
            try:
                self._shipping.key.check_value(grant.outcome.value, "the recorded result of a tool")
            except HexdagError as error:
                return StepGrant("refuse", why=str(error))
        return grant

    def _checked_case(self, case: CaseRecord) -> CaseRecord:
        """A walker fails a case that comes with a failure, and reads none of its values."""
        try:
            for kept in filter(None, (case.value, *(result.value for result in case.results.values()))):
                self._shipping.key.check_value(kept, f"a value of case {case.key!r}")
        except HexdagError as error:
            return case._replace(failure=failure_of(error))
        return case

    async def _checked_earlier(self, record: EarlierRecord) -> EarlierRecord:
        if record.small_row is None:
            return earlier_runs.checked_record(record, self._shipping)
        return await asyncio.to_thread(earlier_runs.checked_record, record, self._shipping)

    async def _end(self, run: str, state: RunState) -> None:
        """Let the pool delete the data of a resting run, except for results that exist nowhere else."""
        try:
            await self._pool.end(run, only_in_pool(state))
        except Exception:  # a pool may raise anything
            _log.exception("run %s: the pool could not be told that it rests", run)

    async def _free(self, study: str, blobs: Collection[str]) -> None:
        if self._discard is None or not isinstance(self._shipping.blobs, ListedBlobs):
            return
        try:
            await self._discard(frozenset(blobs))
        except HexdagError as error:
            _log.warning("study %s has ended, but `hexdag-lab gc` has to free its disk space: %s", study, error)

    async def _look_up(self, run: str, effect: ef.LookUp) -> None:
        await self._surroundings.update(run)
        find = partial(
            self._cache.find, folder=self._surroundings.directory(run), environment=self._surroundings.environment(run)
        )
        sought = zip(effect.sought, effect.first, strict=True)
        found = await asyncio.gather(*(find(node, key, first) for (node, key), first in sought))
        self._put(run, ms.LookedUp(time.time(), tuple(found)))

    async def _submit_test(self, task: Task, state: RunState) -> None:
        """Submit a task that tests a proposal on past cases, with the recordings of those cases."""
        try:
            recorded_task = await asyncio.to_thread(recordings.with_recordings, task, state, self._shipping)
            await self._submit(task.run, [recorded_task], state)
        except Exception as error:  # a damaged page must not stop the effects of real cases
            self._put(task.run, ms.Failed(time.time(), task.node, task.fence, 0.0, failure_of(error)))

    async def _submit(self, run: str, tasks: Iterable[Task], state: RunState) -> None:
        """Hand tasks to the pool, with the surroundings of their run. If that fails, report the attempts as lost."""
        open_tasks = list(tasks)  # the tasks to report as lost after an error
        try:
            await self._surroundings.update(run)
            # The project's folder may have moved since the code was stored. `site` tells workers where the lab is.
            site = self._site._replace(folder=self._surroundings.owners_folder(run))
            placed_tasks = [self._surroundings.with_moved_code(task)._replace(site=site) for task in open_tasks]
            prepared_tasks = [await self._prepare_or_fail(run, task, state) for task in placed_tasks]
            open_tasks = [task for task in prepared_tasks if task is not None]  # None: already reported as failed
            # A queue's task runs with the surroundings that were stored with its version.
            await self._surroundings.pin(run, open_tasks, self._shipping.code)
            await self._pool.submit(open_tasks, self._shipping.code)
        except Exception as error:  # a pool may raise anything
            _log.exception("run %s: the pool did not take %s attempts", run, len(open_tasks))
            for task in open_tasks:
                why = f"the pool did not take it: {error}"
                self._put(run, ms.Lost(time.time(), task.node, task.fence, why))

    async def _prepare_or_fail(self, run: str, task: Task, state: RunState) -> Task | None:
        """Return the prepared task. If its code or inputs are unsigned or missing, report that, and return None."""
        try:
            return await self._prepare(task, state)
        except HexdagError as error:
            self._put(run, ms.Failed(time.time(), task.node, task.fence, 0.0, failure_of(error)))
            return None

    async def _prepare(self, task: Task, state: RunState) -> Task:
        """Check a task's signatures, read its code into memory, and return the task as the pool is to get it."""
        self._shipping.check(task)
        # The pool asks for the code on this event loop, which must not wait for the blob store then.
        if not self._shipping.at_hand(task.code):
            await asyncio.to_thread(self._shipping.code, task.code)
        if other_python(self._shipping.code(task.code)) and (spec := _spec_of(task, state)):
            task = task._replace(code=await asyncio.to_thread(self._shipping.runnable, spec))
        agent_code = task.runs
        if agent_code is not None:  # the node is assigned to an agent, whose function runs in place of the node's
            combined_code = await asyncio.to_thread(self._shipping.given, task.code, agent_code)
            return task._replace(code=combined_code, runs=None)
        if not task.stages:
            return task
        # A queue's task takes cases through several stages, so it carries the code of each.
        stages = [stage._replace(task=await self._prepare(stage.task, state)) for stage in task.stages]
        codes = tuple(self._shipping.code(stage.task.code) for stage in stages)
        return task._replace(stages=tuple(stages), stage_codes=codes)


def _spec_of(task: Task, state: RunState) -> NodeSpec | None:
    """Return the node whose code a task runs. A queue's case may still run an earlier version."""
    specs = (version.dag.nodes.get(task.node) for version in reversed(state.versions))
    return next((spec for spec in specs if spec is not None and spec.blob == task.code), None)


def only_in_pool(state: RunState) -> list[tuple[str, int]]:
    """The attempts whose results exist nowhere else."""
    return [(name, rec.fence) for name, rec in (*state.nodes.items(), *state.gone.items()) if rec.in_pool]


def _kept_elsewhere(rec: NodeRecord) -> bool:
    return rec.state is NodeState.SUCCEEDED and rec.result is not None and rec.result.where != "pool"


class RunQueues:
    """A queue of work for each run that has any. The work of one run is done in order, and runs do not wait for each
    other. Use it on one event loop only."""

    def __init__(self) -> None:
        self._queues: dict[str, deque[RunWork]] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}

    def add(self, run: str, *work: RunWork) -> None:
        """Do some work after everything that was added for this run before."""
        if run in self._queues:
            self._queues[run].extend(work)
        else:
            self._queues[run] = deque(work)
            self._tasks[run] = asyncio.create_task(self._do(run))

    async def _do(self, run: str) -> None:
        queue = self._queues[run]
        while queue:
            if (left := queue.popleft()()) is not None:
                await left
        del self._queues[run], self._tasks[run]

    def busy(self, run: str) -> bool:
        """Whether a run has unfinished work."""
        return run in self._queues

    async def turns(self) -> None:
        """Let quick work finish. This takes a few turns of the event loop, and never waits for slow work."""
        for _ in range(QUICK_TURNS):
            if not self._queues:
                return
            await asyncio.sleep(0)

    async def done(self, timeout: float) -> None:
        """Wait until all work is done, or for some seconds."""
        if self._tasks:
            await asyncio.wait(self._tasks.values(), timeout=timeout)

    async def stop(self) -> None:
        """Cancel all work."""
        await cancelled(self._tasks.values())
