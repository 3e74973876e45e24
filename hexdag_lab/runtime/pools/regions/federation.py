"""`Federation` combines several regions, each with its own pool, into one pool.

Each attempt runs in the region that its node requires. Otherwise it runs where its inputs are, unless it would wait
there for twice as long as elsewhere.

Within a region, attempts are submitted before their inputs are finished. Between regions this is not possible: an
attempt is *held* here until its inputs from other regions are stored, and then gets them as bytes or as blobs.

If a region is unreachable, its running attempts continue, but it gets no new ones. Only attempts that need its results
wait for it.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, NotFinished, Refused
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.effects import Answer
from hexdag_lab.core.machine.messages import (
    Failed,
    Lost,
    PoolChanged,
    ResultKept,
    Skipped,
    Started,
    Succeeded,
    Suspended,
    Unbegun,
    WorkerSeen,
)
from hexdag_lab.core.runs.attempt import AttemptId, Input, Task
from hexdag_lab.core.runs.region import LABEL, Region
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.ports import (
    NOT_CONFINING,
    Blobs,
    Confining,
    Pool,
    Put,
    ReadCode,
    Searching,
    Surrounding,
    Writing,
    writes_results,
)
from hexdag_lab.runtime.thread import cancelled
from hexdag_lab.serialization import stored, values

from .region_pool import RegionPool, opened

DETOUR = 2.0  #: an attempt leaves the region of its inputs if it would wait there this many times longer
GRACE = 1.0  #: seconds in which a worker can store a result itself, before it is fetched for another region
POLL_INTERVAL = 0.25  #: seconds between two checks whether regions answer
_log = logging.getLogger(__name__)


class _HeldAttempt(NamedTuple):
    """A waiting attempt with its code, and its region if one is available."""

    task: Task
    code: ReadCode
    region: str | None = None


class Federation:
    """Pools by region. `home`: the region of this process, or "" if it is in none of them."""

    def __init__(self, pools: Mapping[str, Pool], home: str = "") -> None:
        self._members = {name: RegionPool(name, pools[name]) for name in sorted(pools)}
        self.home = home
        self._blobs: Blobs | None = None
        self._place: dict[AttemptId, str] = {}  # -> the region of an attempt or its result
        self._load = Load()
        self._kept: dict[AttemptId, ValueRef] = {}  # stored results that the controller may not know yet
        self._held: dict[AttemptId, _HeldAttempt] = {}
        self._trying = False
        self._bringing: dict[AttemptId, asyncio.Task[None]] = {}
        self._offered: PoolChanged | None = None
        self._watching: asyncio.Task[None] | None = None

    @property
    def blobs(self) -> Blobs | None:
        """The blob store for results that another region needs."""
        return self._blobs

    @blobs.setter
    def blobs(self, blobs: Blobs) -> None:
        self._blobs = blobs
        for member in self._members.values():
            if hasattr(member.pool, "blobs"):
                member.pool.blobs = blobs

    @property
    def reaches_blobs(self) -> bool:
        """Whether the workers of all regions can write to the lab's blob store."""
        return all(writes_results(member.pool) for member in self._members.values())

    # -- life

    async def open(self, put: Put) -> None:
        self._put, self._loop = put, asyncio.get_running_loop()
        try:
            await opened(self._members.values(), lambda member: partial(self._on_message, member))
        except BaseException:
            await self.close()
            raise
        await asyncio.sleep(0)  # handles the messages that regions have sent while they were opened
        self._look()
        self._offer()
        self._watching = asyncio.create_task(self._watch())

    async def close(self) -> None:
        await cancelled([*([self._watching] if self._watching else []), *self._bringing.values()])
        await asyncio.gather(*(member.close() for member in self._members.values()))

    # -- commands of the controller

    async def publish(self, run: str, version: int, change: Dag | Changeset) -> None:
        for member in self._members.values():
            member.ask(partial(member.pool.publish, run, version, change))

    def surround(self, run: str, surroundings: Surroundings) -> None:
        for member in self._members.values():
            if isinstance(member.pool, Surrounding):
                member.pool.surround(run, surroundings)

    async def submit(self, tasks: Sequence[Task], code: ReadCode) -> None:
        self._send(_HeldAttempt(task, code) for task in tasks)

    def _send(self, wanted: Iterable[_HeldAttempt]) -> None:
        """Submit attempts to their regions, and hold those that cannot be submitted yet."""
        batches: dict[tuple[str, ReadCode], list[Task]] = {}
        busy = self._load.of + Counter(held.region for held in self._held.values() if held.region)
        for task, code, _ in wanted:
            attempt = (task.run, task.node, task.fence)
            region = self._region_for(task, busy)
            busy[region or ""] += 1
            ready = None if region is None else self._localized(task, region)
            if region is None or ready is None:
                self._held[attempt] = _HeldAttempt(task, code, region)
                continue
            self._place[attempt] = region
            self._load.sent(attempt, region)
            batches.setdefault((region, code), []).append(ready)
        for (region, code), batch in batches.items():
            member = self._members[region]
            member.ask(partial(self._submit, member, batch, code))

    async def _submit(self, member: RegionPool, tasks: Sequence[Task], code: ReadCode) -> None:
        wanted = [task for task in tasks if (task.run, task.node, task.fence) in self._place]
        try:
            await member.pool.submit(wanted, code)
        except Exception as error:  # any error of Dask or a blob store; the attempts must be retried
            for task in wanted:
                why = f"it could not be submitted to region {member.name}: {error}"
                self._on_message(member, task.run, Lost(time.time(), task.node, task.fence, why))

    async def withdraw(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        for node, fence in attempts:
            self._held.pop((run, node, fence), None)
        self._ask_each(run, attempts, "withdraw", self._drop)

    async def hold(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        for node, fence in attempts:
            if self._held.pop((run, node, fence), None) is not None:
                self._put(run, Unbegun(time.time(), node, fence))
        self._ask_each(run, attempts, "hold", self._place.get)

    async def forget(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        self._ask_each(run, attempts, "forget", self._drop)

    def _ask_each(
        self, run: str, attempts: Iterable[tuple[str, int]], what: str, region_of: Callable[[AttemptId], str | None]
    ) -> None:
        """Call a method of each region's pool with the attempts that are in that region."""
        theirs: dict[str, list[tuple[str, int]]] = {}
        for node, fence in attempts:
            region = region_of((run, node, fence))
            if region is not None:
                theirs.setdefault(region, []).append((node, fence))
        for region, own in theirs.items():
            member = self._members[region]
            member.ask(partial(getattr(member.pool, what), run, own))

    def _drop(self, attempt: AttemptId) -> str | None:
        self._load.dropped(attempt)
        self._kept.pop(attempt, None)
        return self._place.pop(attempt, None)

    async def answer(self, run: str, answer: Answer) -> None:
        region, _, worker = answer.worker.partition("/")
        if not answer.go_on:
            self._load.ended((run, answer.node, answer.fence))  # it will end without a report
        if region in self._members:
            member = self._members[region]
            member.ask(partial(member.pool.answer, run, answer._replace(worker=worker)))

    async def end(self, run: str, keep: Sequence[tuple[str, int]]) -> None:
        kept = {(run, node, fence) for node, fence in keep}
        for attempt in [a for a in (*self._place, *self._held) if a[0] == run and a not in kept]:
            self._held.pop(attempt, None)
            self._drop(attempt)
        for member in self._members.values():
            member.ask(partial(member.pool.end, run, keep))

    async def value(self, run: str, node: str, fence: int) -> Any:
        region = self._place.get((run, node, fence))
        if region is None:
            raise NotFinished(f"the result of {node} is no longer in the pool")
        member = self._members[region]
        if member.since is not None:
            raise NotFinished(f"the result of {node} is only in the memory of workers, and {member.reach}")
        return await member.pool.value(run, node, fence)

    async def unwritten(self) -> int:
        there = [member.pool for member in self._members.values() if member.since is None]
        return sum([await pool.unwritten() for pool in there if isinstance(pool, Writing)])

    def workers(self) -> list[Worker]:
        return [row for member in self._members.values() for row in member.workers()]

    def regions(self) -> list[Region]:
        """The current state of all regions, sorted by name."""
        return [member.seen(member.name == self.home) for member in self._members.values()]

    async def lacking(self, packages: Sequence[str]) -> list[str] | None:
        pools = [member.pool for member in self._members.values()]
        answers = await asyncio.gather(*(pool.lacking(packages) for pool in pools if isinstance(pool, Searching)))
        said = [lacks for lacks in answers if lacks is not None]
        return [name for name in packages if all(name in lacks for lacks in said)] if said else None

    async def cannot_confine(self) -> str | None:
        said = {
            name: await member.pool.cannot_confine() if isinstance(member.pool, Confining) else NOT_CONFINING
            for name, member in self._members.items()
            if member.since is None
        }
        reasons = [f"in region {name}: {why}" for name, why in said.items() if why]
        return reasons[0] if reasons else "" if "" in said.values() else None

    async def drain(self, worker: str) -> None:
        region, _, name = worker.partition("/")
        if region not in self._members:
            text, names = f"there is no worker {worker!r}", ", ".join(self._members)
            raise Refused(text, rule="unknown-worker", fix=f"write REGION/NAME; the regions are: {names}")
        await self._members[region].pool.drain(name)

    # -- placement of attempts

    def _region_for(self, task: Task, busy: Mapping[str, int]) -> str | None:
        """The region that should run an attempt; None if no region can run it now."""
        able = [name for name, member in self._members.items() if member.takes(task.requires)]
        if (place := task.worker.partition("/")[0]) in able:
            return place
        if task.leaves or task.avoids:  # a node that is being moved, or a shard, prefers a region with another worker
            able = [name for name in able if self._members[name].has_other({task.leaves, *task.avoids})] or able
        if len(able) < 2:
            return able[0] if able else None
        wait = {name: (busy[name] + 1) / self._members[name].slots for name in able}
        best = min(able, key=lambda name: (wait[name], name != self.home, name))
        near = self._near(task, able)
        return near if near is not None and wait[near] <= DETOUR * wait[best] else best

    def _near(self, task: Task, able: Sequence[str]) -> str | None:
        """The region that has most of an attempt's inputs from the pool; None if there are none."""
        made = [self._place.get((task.run, wanted.up, wanted.fence)) for wanted in task.inputs if wanted.from_pool]
        counts = {name: made.count(name) for name in able}
        near = max(able, key=lambda name: counts[name])
        return near if counts[near] else None

    def _localized(self, task: Task, region: str) -> Task | None:
        """The attempt with inputs that its region can read; None while an input is not available there."""
        inputs = [self._input(task, wanted, region) for wanted in task.inputs]
        if not all(inputs):
            return None
        needs = frozenset(need for need in task.requires if not need.startswith(LABEL))
        found = tuple(wanted for wanted in inputs if wanted)
        worker, leaves = _within(task.worker, region), _within(task.leaves, region)
        avoids = frozenset(_within(other, region) for other in task.avoids) - {""}
        return task._replace(inputs=found, requires=needs, worker=worker, leaves=leaves, avoids=avoids)

    def _input(self, task: Task, wanted: Input, region: str) -> Input | None:
        """The input as `region` can read it; None if the task must wait, as for a copy from another region."""
        if not wanted.from_pool:
            return wanted
        attempt = (task.run, wanted.up, wanted.fence)
        kept, place = self._kept.get(attempt), self._place.get(attempt)
        if kept is not None and (kept.where != "pool" or wanted.param is None):
            return wanted._replace(kept=kept)
        chains = self._members[region].offer.lookahead > 0
        if place == region and (chains or not self._load.has(attempt)):
            return wanted
        if place is None and attempt not in self._held:
            return wanted  # it is lost, which the region's pool will report
        if place is not None and place != region and not self._load.has(attempt) and attempt not in self._bringing:
            self._bringing[attempt] = asyncio.create_task(self._bring(attempt, place))
        return None

    async def _bring(self, attempt: AttemptId, region: str) -> None:
        """Store a result that is only in the memory of a region's workers, so that another region can read it."""
        run, node, fence = attempt
        member = self._members[region]
        await asyncio.sleep(GRACE)  # usually the worker stores it itself
        try:
            while self._place.get(attempt) == region and not self._is_kept(attempt):
                if member.since is None:
                    try:
                        self._on_message(member, run, await self._brought(member, attempt))
                    except NotFinished as error:
                        if member.since is None:
                            self._on_message(member, run, Lost(time.time(), node, fence, f"{error}"))
                            return
                    except (HexdagError, OSError) as error:
                        _log.warning(
                            "the result of %s cannot be read from region %s, retrying: %s", node, region, error
                        )
                await asyncio.sleep(POLL_INTERVAL)
        finally:
            del self._bringing[attempt]

    def _is_kept(self, attempt: AttemptId) -> bool:
        kept = self._kept.get(attempt)
        return kept is not None and kept.where != "pool"

    async def _brought(self, member: RegionPool, attempt: AttemptId) -> ResultKept:
        run, node, fence = attempt
        value = await member.pool.value(run, node, fence)
        return ResultKept(time.time(), node, fence, await asyncio.to_thread(self._as_blob, value))

    def _as_blob(self, value: Any) -> ValueRef:
        return values.encode(value) if self._blobs is None else stored.keep(value, self._blobs.put)

    # -- messages of regions

    def _on_message(self, member: RegionPool, run: str, message: Any) -> None:
        """Handle a message of a region's pool. Called from any thread, so the work is moved to the event loop."""
        with suppress(RuntimeError):  # the loop has ended
            self._loop.call_soon_threadsafe(self._handle, member, run, message)

    def _handle(self, member: RegionPool, run: str, message: Any) -> None:
        """Passes a region's message on to the controller, and updates what is known of that region's load."""
        if isinstance(message, PoolChanged):
            member.offer = message
            if not message.slots:
                self._load.fell(member.name)
            self._offer()
            return
        if worker := getattr(message, "worker", ""):
            message = replace(message, worker=member.named(worker))
        self._put(run, message)
        match message:
            case WorkerSeen() if not message.state.works:
                self._load.gone(message.worker)
            case Started():
                self._load.began((run, message.node, message.fence), member.name, message.worker)
            case Succeeded() | ResultKept() | Failed() | Skipped() | Lost() | Unbegun() | Suspended():
                self._ended(member, (run, message.node, message.fence), getattr(message, "result", None))

    def _ended(self, member: RegionPool, attempt: AttemptId, result: ValueRef | None) -> None:
        """Keeps an ended attempt's result, or drops the attempt if it has none, and retries the held tasks."""
        self._load.ended(attempt)
        if self._place.get(attempt) == member.name:
            if result is None:
                self._drop(attempt)
            else:
                self._kept[attempt] = result
                self._give(attempt, result)
            self._try_held()

    def _give(self, attempt: AttemptId, result: ValueRef) -> None:
        """Add a result to all held attempts that need it, because its region may delete it before they can start."""
        for key, held in self._held.items():
            task = held.task
            inputs = tuple(
                wanted._replace(kept=result) if (task.run, wanted.up, wanted.fence) == attempt else wanted
                for wanted in task.inputs
            )
            if inputs != task.inputs:
                self._held[key] = held._replace(task=task._replace(inputs=inputs))

    def _try_held(self) -> None:
        """Try the held attempts again, once for all reports that arrive together."""
        if self._held and not self._trying:
            self._trying = True
            self._loop.call_soon(self._retry_held)

    def _retry_held(self) -> None:
        """Submit the held attempts that can run now."""
        self._trying = False
        held, self._held = self._held, {}
        self._send(held.values())

    def _offer(self) -> None:
        """Report the slots and capabilities of all reachable regions, if they have changed."""
        there = [member for member in self._members.values() if member.since is None]
        able = {has for member in there for has in member.capabilities}
        offer = PoolChanged(
            time.time(), sum(member.slots for member in there), sum(member.offer.lookahead for member in there),
            tuple(sorted(able, key=sorted)), tuple(member.reach for member in self._members.values()),
        )  # fmt: skip
        if self._offered is None or replace(offer, at=self._offered.at) != self._offered:
            self._offered = offer
            self._put("", offer)
            self._try_held()

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            self._look()

    def _look(self) -> None:
        for member in self._members.values():
            if member.look():
                _log.warning("%s", member.reach)
                self._offer()


def _within(worker: str, region: str) -> str:
    """The name of a worker within its region; empty if it is in another region."""
    there, _, name = worker.partition("/")
    return name if there == region else ""


# -- Counts the attempts that keep each region busy. A withdrawn attempt counts until it ends, because no pool can stop
# a running thread.


class Load:
    """The number of attempts by region, from their submission until their end."""

    def __init__(self) -> None:
        self.of = Counter[str]()  #: region -> number of attempts
        self._sent: dict[AttemptId, str] = {}  # needed attempt -> region
        self._runs: dict[AttemptId, str] = {}  # running attempt -> worker
        self._strays: dict[AttemptId, str] = {}  # withdrawn attempt that still runs -> region

    def has(self, attempt: AttemptId) -> bool:
        """Whether an attempt is needed and has not ended."""
        return attempt in self._sent

    def sent(self, attempt: AttemptId, region: str) -> None:
        self._sent[attempt] = region
        self.of[region] += 1

    def began(self, attempt: AttemptId, region: str, worker: str) -> None:
        self._runs[attempt] = worker
        if attempt not in self._sent and attempt not in self._strays:  # it was withdrawn before its start was reported
            self._strays[attempt] = region
            self.of[region] += 1

    def ended(self, attempt: AttemptId) -> None:
        """Removes an attempt from its region's load, when it has ended or will report no more."""
        region = self._sent.pop(attempt, None) or self._strays.pop(attempt, None)
        self._runs.pop(attempt, None)
        if region is not None:
            self.of[region] -= 1

    def dropped(self, attempt: AttemptId) -> None:
        """Stops tracking an attempt that is no longer needed. One that runs still counts as load until it ends."""
        if attempt in self._runs and attempt in self._sent:
            self._strays[attempt] = self._sent.pop(attempt)
        elif attempt not in self._strays:
            self.ended(attempt)

    def gone(self, worker: str) -> None:
        """Removes the withdrawn attempts of a stopped or failed worker from the load."""
        for attempt in [a for a in self._strays if self._runs.get(a) == worker]:
            self.ended(attempt)

    def fell(self, region: str) -> None:
        """Removes a region's withdrawn attempts from the load, after all its workers are gone."""
        for attempt in [a for a, where in self._strays.items() if where == region]:
            self.ended(attempt)
