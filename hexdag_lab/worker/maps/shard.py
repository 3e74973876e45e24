"""`ShardAttempt`: the part of a spread map that one worker runs. It runs the items that the lab leases to it."""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import count
from typing import NoReturn

from hexdag_lab.core.runs.cases import KILLS_WORKERS, CaseLeases
from hexdag_lab.core.runs.model_calls import MapReport
from hexdag_lab.core.runs.run import lacks_setup
from hexdag_lab.core.runs.shards import MAX_LOSSES, ItemLease, ShardPlan, ShardReport
from hexdag_lab.core.runs.steps import StepPlace
from hexdag_lab.worker.safepoint import AttemptMoved

from .attempt import MapAttempt
from .outcomes import ItemOutcome, MapItem
from .plan import MapPlan
from .progress import AHEAD_SHARE, QUICK, ItemProgress, Pending

FIRST_POLL, MAX_POLL = 0.1, 1.0  #: seconds without a report, after which it asks whether there are items or places


class ShardAttempt(MapAttempt):
    """A lease is also the lab's word that an item may start, so only retries ask again."""

    def _prepare(self, todo: list[MapItem], wake_reporter: Callable[[], None] | None) -> ItemProgress:
        self._todo = [item.position for item in todo] if self._plan is None else self._plan.todo
        self._indexes: dict[int, int] = {}  # in the plan, of all items that it was given, by position
        self._losses: dict[int, int] = {}  # of those that another shard has had
        self._leased = deque[MapItem]()  # until they wait for a place
        self._unbegun = set[int]()
        self._unshown = set[int]()  # they run, and screens do not know yet
        self._reported_aside = frozenset[int]()
        self._first_pass = 0
        self._has_result = self._has_reported = self._is_dismissed = False
        self._why_unfit = ""
        self._lock = threading.Lock()
        if self._plan is not None:
            self._unreported = None
        return ItemProgress(0, is_costly=True, wake_reporter=wake_reporter)

    def result(self) -> NoReturn:
        raise AttemptMoved

    async def _run_all(self, todo: deque[MapItem]) -> None:
        progress, places, leased = self._progress, self._places, self._leased
        places.resize(0)
        async with asyncio.TaskGroup() as running:
            polling = running.create_task(self._poll())
            while not progress.is_stopping or places.has_items:
                if leased and not progress.is_stopping:
                    item = leased.popleft()
                    await places.take(item.position)
                    running.create_task(self._run_item(item, leased))
                else:
                    self._has_changed.clear()
                    await self._has_changed.wait()
            polling.cancel()
        if self._steps.signal is not None:
            raise self._steps.signal
        progress.close()

    async def _poll(self) -> None:
        delay = FIRST_POLL
        while True:
            has_reported, self._has_reported = self._has_reported, False
            if not has_reported:
                self._progress.request_report()
            delay = FIRST_POLL if has_reported else min(MAX_POLL, 1.5 * delay)
            await asyncio.sleep(delay)

    async def _may_start(self, item: MapItem) -> bool:
        with self._lock:
            if item.position in self._unbegun and not self._progress.is_stopping:
                self._unbegun.remove(item.position)
                self._unshown.add(item.position)
                return True
        return await super()._may_start(item)

    async def _call(self, item: MapItem, failures: int) -> ItemOutcome | None:
        """Runs one try of an item. Fails it if it keeps killing workers; gives up if this worker lacks a set-up."""
        if self._losses.get(item.position, 0) >= MAX_LOSSES:
            return ItemOutcome("failed", failure=replace(KILLS_WORKERS, final=True))
        outcome = await super()._call(item, failures)
        if outcome is None:
            return None
        self._has_result |= outcome.failure is None
        calls = self._steps.calls
        is_untried = not (self._has_result or calls is None or calls.may_have_acted)
        if is_untried and outcome.failure is not None and lacks_setup(outcome.failure):
            self._why_unfit = str(outcome.failure)  # it would fail all items, faster than the others can run them
            return None
        return outcome

    async def _run_with_retries(self, item: MapItem) -> bool:
        has_ended = await super()._run_with_retries(item)
        if has_ended and item.position in self._losses and (calls := self._steps.calls) is not None:
            calls.put(StepPlace(item.scope, next(calls.passes)))  # withdraws what it has asked on its other worker
        return has_ended

    # -- waits

    def is_idle(self) -> bool:
        if self._places.aside() != self._reported_aside:  # the lab may have further items for their places
            return False
        return super().is_idle() and (self._progress.is_stopping or not self._unbegun)

    def note_resumed(self) -> None:
        self._places.call_soon(self._resume)

    def _resume(self) -> None:
        if not (self._why_unfit or self._is_dismissed):
            super()._resume()
        self._progress.request_report()

    # -- on the reporting thread

    def _map_report(self, pending: Pending) -> MapReport:
        aside, before = self._places.aside(), self._reported_aside
        self._reported_aside = aside
        self._has_reported |= bool(pending.ended)
        is_closed = self._progress.is_last_report
        are_quick = pending.ended and all((outcome.seconds or 0) < QUICK for outcome in pending.ended.values())
        shard = ShardReport(
            ended=tuple(self._indexes[position] for position in pending.ended),
            aside=None if aside == before else tuple(self._indexes[position] for position in sorted(aside)),
            places=self._places.occupied,
            takes=not (self._progress.is_stopping or is_closed or self._doubts_key()),
            ahead=len(self._todo) // AHEAD_SHARE if are_quick and not self._each.is_costly else 0,
            unfit=self._why_unfit,
            plan=None if self._unreported is None else self._new_plan(),
        )
        with self._lock:
            begun, self._unshown = self._unshown, set()
        report = super()._map_report(pending._replace(starting=[*sorted(begun), *pending.starting], stops=is_closed))
        return replace(report, items=replace(report.items, starts=len(pending.starting)), shard=shard)

    def _new_plan(self) -> ShardPlan:
        ids = [(item.id, item.ids.key) for item in self._items]
        plan = MapPlan(self._scope, ids, self._todo, list(self._steps.gone_items), self._renames)
        return ShardPlan(len(self._todo), self._at_once, self._stored(plan.encode()))

    def follow(self, allowed: int | ItemLease | CaseLeases) -> None:
        """Applies the lab's answer to a report: takes on the leased items, or stops if there is no lease."""
        if not isinstance(allowed, ItemLease):
            self._is_dismissed = True
            self._progress.follow(0)
            self._places.call_soon(self._dismiss)
            return
        lease, calls = allowed, self._steps.calls
        if calls is not None and lease.first_pass > self._first_pass:
            self._first_pass, calls.passes = lease.first_pass, count(lease.first_pass)
        new = []
        for index, losses in lease.items:
            position = self._todo[index]
            if position in self._indexes:
                continue
            self._indexes[position] = index
            if losses is not None:
                self._losses[position] = losses
            new.append(self._items[position])
        with self._lock:
            self._unbegun.update(item.position for item in new)
        self._progress.follow(lease.allowed)
        self._progress.saved.clear()  # the last task reads them from the journal
        occupied = self._places.occupied
        self._places.resize(lease.places)
        if self._places.occupied < occupied:  # another shard waits for these places
            self._progress.request_report()
        self._places.call_soon(partial(self._add, new))

    def _add(self, items: list[MapItem]) -> None:
        self._leased.extend(items)
        self._has_changed.set()

    def _dismiss(self) -> None:
        self._progress.stop()
        self._has_changed.set()
        if self._places.has_waits:  # no decision will reach it any more
            self._steps.end_with(AttemptMoved(), "its items have gone to another worker")
