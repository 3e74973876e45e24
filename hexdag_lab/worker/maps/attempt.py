"""`MapAttempt`: finds the items that have no result yet, runs them with their retries, and puts the result together."""

from __future__ import annotations

import asyncio
import json
import time
from collections import deque
from collections.abc import Callable, Coroutine, Mapping
from contextlib import suppress
from contextvars import copy_context
from dataclasses import replace
from itertools import count
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, NoRetry, NotAllowed
from hexdag_lab.core.runs.cases import CaseLeases
from hexdag_lab.core.runs.items import MAX_DENIED, ItemReport, MapInstructions
from hexdag_lab.core.runs.model_calls import MapReport
from hexdag_lab.core.runs.run import is_final, retry_delay
from hexdag_lab.core.runs.shards import ItemLease
from hexdag_lab.core.runs.steps import EarlierSteps, StepGrant, is_keyed_scope
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls.exchange import wait_async
from hexdag_lab.model_calls.recorder import detached
from hexdag_lab.pickling.ship import LoadedCode
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.item_keys import key_text
from hexdag_lab.serialization.item_source import source_of
from hexdag_lab.worker.calls import named_arguments
from hexdag_lab.worker.context import RunContext, SendMessage
from hexdag_lab.worker.failures import ItemsFailed, failure_of
from hexdag_lab.worker.files.audit_hook import Accesses
from hexdag_lab.worker.safepoint import AttemptMoved, SafePoints
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.scope import StepScope, current_scope

from .calling import ItemCaller, item_parameter, runs_on_loop
from .cpu_watch import CpuWatch
from .former_rows import former_contents
from .listening_items import listening_keys
from .naming import Renames, earlier_contents, find_gone, find_renames, name_items
from .old_records import OldRecords
from .outcomes import (
    LISTENING,
    EndedItems,
    ItemOutcome,
    MapItem,
    decode_batch,
    encode_batch,
    failed_item,
    failure_of_map,
    row_of,
)
from .places import ItemPlaces
from .plan import read_plan
from .progress import ItemProgress, Pending
from .threads import Threads

ASYNC_AT_ONCE, OTHERS_AT_ONCE = 16, 4  #: items, without `concurrency`


def earlier_outcomes(each: MapInstructions, fetch: stored.ReadBlob) -> dict[str, ItemOutcome]:
    """Return the outcomes of earlier attempts that still count, by the ids of their items."""
    found: dict[str, ItemOutcome] = {}
    for number, batch in enumerate(each.saved):
        with suppress(HexdagError, OSError):  # the items of a lost batch run again
            outcomes = decode_batch(stored.read(batch, fetch))
            if number < each.reopened_at:
                outcomes = {id_: outcome for id_, outcome in outcomes.items() if outcome.state == "done"}
            found |= {id_: outcome for id_, outcome in outcomes.items() if number >= each.rerun_at.get(id_, 0)}
    return found


class MapAttempt:
    """One attempt of a map. Creating it reads all items, so do that before the event loop is involved.

    Args:
        arguments: Those of the node, with the list of items under the name `each.source`.
        earlier: The result of `earlier_outcomes`.
        accesses: Notes the files that the attempt reads.

    Raises:
        SchemaError: If the source has no items, like a string.
        UnboundParameter: If it is not clear which parameter gets the item.
    """

    def __init__(
        self,
        loaded: LoadedCode,
        ctx: RunContext,
        arguments: Mapping[str, Any],
        earlier: Mapping[str, ItemOutcome],
        *,
        points: SafePoints,
        accesses: Accesses,
        world: WorkerServices,
        say: SendMessage,
    ) -> None:
        task = ctx.task
        assert task.each is not None
        self._each, self._points, self._keep = task.each, points, world.keep
        self._shows_values = loaded.preview is None
        self._is_heard = world.answers is not None  # in a sandbox it is not, and nothing is kept
        self._at_once = task.each.concurrency or (ASYNC_AT_ONCE if runs_on_loop(loaded.fn) else OTHERS_AT_ONCE)

        others = dict(arguments)
        self._source = source_of(others.pop(task.each.source), task.each.source)
        parameter = item_parameter(loaded, task.node, task.each.source, named_arguments(loaded, task, others))
        self._needs_ids = self._is_heard or task.steps is not None
        self._plan = read_plan(task.each, world.fetch)
        steps = task.steps or EarlierSteps()
        old = OldRecords(task.each, world.fetch)
        contents = earlier_contents([*old.outcome_ids, *earlier], steps)
        self._scope, self._items = self._identify_items(others, contents, steps)
        self._listening = set[Any]()
        if task.gets_no_messages:
            self._listening = listening_keys([item.key for item in self._items], arguments.values())
        if task.each.only is not None:  # they keep the keys and ids that they have in the whole list
            chosen = self._source.positions_of(task.each.only)
            self._source = self._source.at(chosen)
            self._items = [self._items[old]._replace(position=new) for new, old in enumerate(chosen)]
        known = earlier if self._scope == task.each.scope else {}
        self._ended = {item.position: known[item.outcome_id] for item in self._items if item.outcome_id in known}
        self._to_save_again = old.outcomes(self._items, known) if self._plan is None else {}
        self._ended |= self._to_save_again
        for outcome in self._ended.values():  # so the result is stale if one of its files has changed since
            accesses.add_files_read(outcome.files)
            accesses.cut_results.update(outcome.cut_results)
        self._unreported: EndedItems | None = dict(self._ended)  # the kept ones, until the first report

        node_scope = current_scope()
        assert node_scope is not None
        self._steps = node_scope.attempt
        self._renames = Renames([], {})
        if self._plan is not None:
            self._steps.gone_items = tuple(self._plan.gone_items)
            self._renames = Renames(*self._plan.renames)
        elif task.is_in_run and self._is_heard:
            acted = steps.acted | steps.acted_below
            if task.effects:  # each item that has run may have acted
                acted |= frozenset(filter(is_keyed_scope, contents)) - steps.released
            self._steps.gone_items = find_gone(self._items, earlier, steps)
            if steps.acted_below.difference(item.scope for item in self._items):
                contents = former_contents(steps.former_rows, world.fetch) | contents
            self._renames = find_renames(self._items, contents, acted)
        self._threads = Threads()
        self._denied = set[int]()  # the items that try again after a wrong key
        self._ctx, self._send = ctx, say
        self._cpu: CpuWatch | None = None
        if task.each.could_spread and task.is_in_run and world.has_peers:
            self._cpu = CpuWatch(len(self._items) - len(self._ended))
        self._caller = ItemCaller(
            loaded,
            task.each,
            ctx,
            arguments=lambda item: {**others, parameter: item.value},
            node_scope=node_scope,
            on_pass=lambda item, tracker: self._places.watch(item.position, tracker),
            threads=self._threads,
            accesses=accesses,
            world=world,
        )

    def _identify_items(
        self, others: Mapping[str, Any], known: Mapping[str, str], steps: EarlierSteps
    ) -> tuple[str, list[MapItem]]:
        """Return the scope of the items, and the items."""
        values = self._source.values
        if self._plan is not None:
            planned = enumerate(zip(self._plan.ids, values, strict=True))
            key_at = self._source.key
            return self._plan.scope, [
                MapItem(at, key_at(at), id_, value, key or id_) for at, ((id_, key), value) in planned
            ]
        if not self._needs_ids:
            return "", [MapItem(at, self._source.key(at), "", value) for at, value in enumerate(values)]
        ids = ContentIds()
        scope = ids.of([self._each.code, *[(name, ids.of(others[name])) for name in sorted(others)]])
        return scope, name_items(self._source, ids, known, steps.renamed)

    def result(self) -> list[Any] | dict[Any, Any]:
        """Return the results of all items, after `run`.

        Raises:
            AttemptMoved: If the lab has stopped the map before its end.
            ItemsFailed: If an item has failed.
        """
        if len(self._ended) < len(self._items):
            raise AttemptMoved
        if (failure := failure_of_map(self._items, self._ended)) is not None:
            raise ItemsFailed(failure)
        return self._source.shaped([self._ended[item.position].value for item in self._items])

    async def run(self) -> None:
        """Run the items that have no outcome yet, until all have one or the lab stops the map."""
        todo = [item for item in self._items if item.position not in self._ended]
        if self._plan is not None and not todo:  # its shards have reported them all
            return
        calls = self._steps.calls
        if calls is not None and self._each.shard is not None:
            calls.passes = count(self._each.shard.first_pass + 1)
        look_at_waits = (lambda: None) if calls is None else calls.look_at_waits
        wake_reporter = None if calls is None else calls.wake
        self._progress = self._prepare(todo, wake_reporter)
        with detached():
            self._context = copy_context()  # results are pickled with the classes of the node's code
        self._places = ItemPlaces(self._at_once, on_change=look_at_waits, on_asking=self._resume)
        self._has_changed = asyncio.Event()
        if calls is not None:
            calls.of_map = calls.waits.of_map = self
        try:
            await _together(self._progress.wait_until_saved(), self._run_all(deque(todo)))
            self._ended |= self._progress.saved
        finally:
            self._threads.close()
            if calls is not None:
                calls.of_map = calls.waits.of_map = None

    def _prepare(self, todo: list[MapItem], wake_reporter: Callable[[], None] | None) -> ItemProgress:
        return ItemProgress(len(todo), is_costly=self._each.is_costly, wake_reporter=wake_reporter)

    async def _run_all(self, todo: deque[MapItem]) -> None:
        """Runs the items of `todo`, as many at once as allowed, until all have ended or the map must stop."""
        async with asyncio.TaskGroup() as running:
            while (may_start := bool(todo) and not self._progress.is_stopping) or self._places.has_items:
                if may_start and not self._doubts_key():
                    item = todo.popleft()
                    await self._places.take(item.position)
                    running.create_task(self._run_item(item, todo))
                else:
                    self._has_changed.clear()
                    await self._has_changed.wait()
        if self._steps.signal is not None:  # the lab must not take the end of the attempt for a pause
            raise self._steps.signal
        self._progress.close()

    def _doubts_key(self) -> bool:
        """Whether to start no more items, because the API key may be wrong and the open items will show it."""
        return bool(self._denied) and self._places.open_items >= MAX_DENIED

    async def _run_item(self, item: MapItem, todo: deque[MapItem]) -> None:
        if not await self._run_with_retries(item):
            todo.appendleft(item)
        self._denied.discard(item.position)
        self._places.end(item.position)
        self._has_changed.set()
        if self._cpu is not None and self._cpu.is_short_after_item():
            self._cpu = None
            self._advise_workers()

    def _advise_workers(self) -> None:
        node = self._ctx.task.node
        text = f'{node} is short of CPU, because its items share one process; to spread them, give it workers="all"'
        self._ctx.log(text)
        self._send(RunNotice(f"{node} is short of CPU", text))

    async def _run_with_retries(self, item: MapItem) -> bool:
        """Return whether an item has ended. It has a place, and gives it up while it waits for a retry."""
        each, progress, places = self._each, self._progress, self._places
        failures = 0
        while await self._may_start(item):
            began = time.perf_counter()
            outcome = await self._call(item, failures)
            failure = None if outcome is None else outcome.failure
            if outcome is not None and outcome.is_denied:
                self._denied.add(item.position)
            if failure is not None and failures < each.retries and not is_final(failure, each.retry_on):
                failures += 1
                places.release(item.position)
                await progress.back_off(retry_delay(failure, each.backoff, failures))
                await places.take(item.position)
                continue
            if outcome is not None and failure is not None:
                outcome = await self._caller.rescue(item, failures, outcome)
            if outcome is None:
                progress.stop()
                return False
            progress.end(item.position, outcome, time.perf_counter() - began)
            return True
        return False

    async def _may_start(self, item: MapItem) -> bool:
        return await self._progress.may_start(item.position)

    async def _call(self, item: MapItem, failures: int) -> ItemOutcome | None:
        """Runs one try of an item, after asking whether its key is a renamed one. None if the map must stop."""
        if item.key in self._listening:
            return LISTENING
        if item.scope in self._renames.pairs:
            grant = await self._ask_whether_new(item)
            if grant.kind == "stop":
                self._steps.end_with(AttemptMoved(), grant.why)
                return None
            if grant.kind == "refuse":
                refusal = NotAllowed(f"it has not started: {grant.why}", rule="step")
                return ItemOutcome("failed", failure=failure_of(NoRetry(refusal)))
            self._renames = Renames([], {})  # the yes is for all
        return await self._caller.call(item, failures)

    async def _ask_whether_new(self, item: MapItem) -> StepGrant:
        """Asks whether the item is new or renamed, in a scope of its own, since its code would not repeat this."""
        assert self._steps.calls is not None
        calls = self._steps.calls.scope.of_item(key_text(item.key), item.id, 0, scope=f"{item.scope}/key")
        self._places.watch(item.position, calls)
        scope = StepScope(self._steps, calls)
        pairs = tuple((new, old) for new, old in self._renames.pairs.items() if old)
        handle = scope.announce(kind="question", name="key", gone_items=tuple(self._renames.gone), renames=pairs)
        try:
            return await wait_async(handle.decision)
        finally:
            scope.close(handle)

    # -- waits

    def is_idle(self) -> bool:
        return self._places.is_idle() and not self._progress.has_unsaved_items

    def note_resumed(self) -> None:
        if self._places.has_waits:
            self._places.call_soon(self._resume)

    def _resume(self) -> None:
        if self._steps.signal is None:
            self._progress.resume()
            self._has_changed.set()

    # -- on the reporting thread

    def take_report(self) -> MapReport | None:
        if (pending := self._progress.take()) is None:
            return None
        try:
            return self._map_report(pending)
        except BaseException as error:  # pickling runs the user's code
            self._progress.fail(error)
            return None

    def _map_report(self, pending: Pending) -> MapReport:
        return MapReport(self._points.take_number(), self._context.run(self._report_of, pending))

    def follow(self, allowed: int | ItemLease | CaseLeases) -> None:
        assert isinstance(allowed, int)
        self._progress.follow(allowed)

    def fail(self, error: Exception) -> None:
        self._progress.fail(error)

    def _report_of(self, pending: Pending) -> ItemReport:
        """Builds the next progress report, and stores the outcomes and table rows that it refers to."""
        unsaved = self._to_save_again | pending.ended
        self._to_save_again = {}
        batch = encode_batch(self._items, unsaved) if unsaved else None
        pending.ended.update({position: unsaved[position] for position in pending.ended})  # some may not be storable
        kept, self._unreported = self._unreported, None
        ended = {**(kept or {}), **pending.ended}
        shown = {**dict.fromkeys(pending.starting, ItemOutcome("running")), **ended}
        items = (self._items[at] for at in shown)
        rows = [[*row_of(item, shown[item.position], shows_values=self._shows_values), *item.ids] for item in items]
        failures = {at: outcome for at, outcome in ended.items() if outcome.state == "failed"}
        report = ItemReport(
            done=len(ended) - len(failures),
            rescued=sum(outcome.state == "rescued" for outcome in ended.values()),
            listening=sum(outcome.state == LISTENING.state for outcome in ended.values()),
            failed=tuple(failed_item(self._items[at], outcome) for at, outcome in failures.items()),
            outcomes=batch and self._stored(batch),
            rows=self._stored(values.compress(values.kept("json", json.dumps(rows).encode()))) if rows else None,
            starts=len(pending.starting),
            unstarted=pending.unstarted,
            stops=pending.stops,
        )
        return report if kept is None else self._as_first(report, kept)

    def _as_first(self, report: ItemReport, kept: EndedItems) -> ItemReport:
        """Adds what only a map's first report has: its size, and which earlier items are gone or are back."""
        earlier = self._steps.earlier
        to_run = (item.scope for item in self._items if item.position not in kept)
        return replace(
            report,
            total=len(self._items),
            scope=self._scope,
            names_keys=True,
            absent=tuple(sorted(earlier.asking.difference(to_run))),
            returned=tuple(item.scope for item in self._items if item.scope in earlier.released),
            replaced=self._steps.gone_items,
        )

    def _stored(self, ref: ValueRef) -> ValueRef:
        if ref.size > values.INLINE and self._keep is not None:
            return stored.as_blob(ref, self._keep)
        return ref


async def _together(*coroutines: Coroutine[Any, Any, None]) -> None:
    """Run some coroutines. If one raises, cancel the others, and raise its error."""
    try:
        async with asyncio.TaskGroup() as group:
            for coroutine in coroutines:
                group.create_task(coroutine)
    except BaseExceptionGroup as errors:
        raise errors.exceptions[0] from None
