"""`MapAttempt`: finds the items that have no result yet, runs them with their retries, and puts the result together."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Coroutine, Iterable, Mapping
from contextlib import closing, suppress
from functools import partial
from itertools import count
from typing import Any

from ...core.base.errors import HexdagError
from ...core.runs.items import Each, ItemReport
from ...core.runs.run import is_final, retry_delay
from ...core.runs.value import Kept
from ...pickling.ship import Loaded
from ..calls import named_arguments
from ..context import RunContext
from ..failures import ItemsFailed
from ..files.audit_hook import Accesses
from ..results import stored, values
from ..safepoint import Displaced, SafePoints
from ..services import Services
from .calling import ItemCaller, item_parameter, runs_on_loop
from .identity import ContentIds
from .outcomes import EndedItems, ItemOutcome, MapItem, decode_batch, encode_batch, failed_item, failure_of_map, row_of
from .reporter import ItemReporter, Pending
from .source import source_of
from .threads import Threads

ASYNC_AT_ONCE, OTHERS_AT_ONCE = 16, 4  #: items, without `concurrency`


def earlier_outcomes(each: Each, fetch: stored.ReadBlob) -> dict[str, ItemOutcome]:
    """Return the outcomes of earlier attempts that still count, by the ids of their items."""
    found: dict[str, ItemOutcome] = {}
    for number, batch in enumerate(each.saved):
        with suppress(HexdagError, OSError):  # the items of a lost batch run again
            outcomes = decode_batch(stored.read(batch, fetch))
            if number < each.reopened_at:
                outcomes = {id_: outcome for id_, outcome in outcomes.items() if outcome.state == "done"}
            found |= outcomes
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
        loaded: Loaded,
        ctx: RunContext,
        arguments: Mapping[str, Any],
        earlier: Mapping[str, ItemOutcome],
        *,
        points: SafePoints,
        accesses: Accesses,
        world: Services,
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
        self._scope, self._items = self._identified(others)
        known = earlier if self._scope == task.each.scope else {}
        self._ended: EndedItems = {item.position: known[item.id] for item in self._items if item.id in known}
        for outcome in self._ended.values():  # so the result is stale if one of its files has changed since
            accesses.add_files_read(outcome.files)
        self._unreported: EndedItems | None = dict(self._ended)  # the kept ones, until the first report

        self._threads = Threads()
        self._caller = ItemCaller(
            loaded,
            task.each,
            ctx,
            arguments=lambda item: {**others, parameter: item.value},
            threads=self._threads,
            accesses=accesses,
            world=world,
        )

    def _identified(self, others: Mapping[str, Any]) -> tuple[str, list[MapItem]]:
        """Return the scope of the items, and the items."""
        values = self._source.values
        ids = ContentIds()
        scope = ""
        item_ids = [""] * len(values)
        if self._is_heard:
            scope = ids.of([self._each.code, *[(name, ids.of(others[name])) for name in sorted(others)]])
            item_ids = ids.of_items(values)
        items = [MapItem(place, self._source.key(place), item_ids[place], value) for place, value in enumerate(values)]
        return scope, items

    def result(self) -> list[Any] | dict[Any, Any]:
        """Return the results of all items, after `run`.

        Raises:
            Displaced: If the lab has stopped the map before its end.
            ItemsFailed: If an item has failed.
        """
        if len(self._ended) < len(self._items):
            raise Displaced
        if (failure := failure_of_map(self._items, self._ended)) is not None:
            raise ItemsFailed(failure)
        return self._source.shaped([self._ended[item.position].value for item in self._items])

    async def run(self) -> None:
        """Run the items that have no outcome yet, until all have one or the lab stops the map."""
        todo = [item for item in self._items if item.position not in self._ended]
        reporter = ItemReporter(self._send, len(todo), is_costly=self._each.is_costly)
        if not self._is_heard:
            reporter.allow_all()
        with closing(self._threads):
            await _together(reporter.run(), self._run_all(todo, reporter))

    async def _run_all(self, todo: Iterable[MapItem], reporter: ItemReporter) -> None:
        places = asyncio.Semaphore(self._at_once)
        async with asyncio.TaskGroup() as running:
            for item in todo:
                await places.acquire()
                if reporter.is_stopping:
                    places.release()
                    break
                running.create_task(self._run_item(item, reporter, places))
        reporter.close()

    async def _run_item(self, item: MapItem, reporter: ItemReporter, places: asyncio.Semaphore) -> None:
        """Run an item to its end. It holds one of the `places`, and gives it up while it waits for a retry."""
        each = self._each
        for failures in count():
            if not await reporter.may_start(item.position):
                break
            began = time.perf_counter()
            outcome = await self._caller.call(item, failures)
            failure = None if outcome is None else outcome.failure
            if failure is not None and failures < each.retries and not is_final(failure, each.retry_on):
                places.release()
                await reporter.back_off(retry_delay(failure, each.backoff, failures + 1))
                await places.acquire()
                continue
            if failure is not None:
                outcome = await self._caller.rescue(item, failures, failure)
            if outcome is None:
                reporter.stop()
            else:
                reporter.end(item.position, outcome, time.perf_counter() - began)
            break
        places.release()

    # -- reports

    async def _send(self, pending: Pending) -> int:
        allowed = 1
        if self._is_heard:
            allowed = await self._threads.call(partial(self._report, pending))
        self._ended |= pending.ended
        return allowed

    def _report(self, pending: Pending) -> int:
        """Have the lab journal a report, and return its answer. This blocks."""
        batch = encode_batch(self._items, pending.ended) if pending.ended else None
        kept, self._unreported = self._unreported, None
        ended = {**(kept or {}), **pending.ended}
        shown = {**dict.fromkeys(pending.starting, ItemOutcome("running")), **ended}
        rows = [list(row_of(self._items[at], shown[at], shows_values=self._shows_values)) for at in shown]
        failures = {at: outcome.failure for at, outcome in ended.items() if outcome.state == "failed"}
        report = ItemReport(
            total=None if kept is None else len(self._items),
            scope="" if kept is None else self._scope,
            done=len(ended) - len(failures),
            rescued=sum(outcome.state == "rescued" for outcome in ended.values()),
            failed=tuple(failed_item(self._items[at], failure) for at, failure in failures.items() if failure),
            outcomes=batch and self._stored(batch),
            rows=self._stored(values.kept("json", json.dumps(rows).encode())) if rows else None,
            starts=len(pending.starting),
            unstarted=pending.unstarted,
            stops=pending.stops,
        )
        return self._points.report(report)

    def _stored(self, kept: Kept) -> Kept:
        if kept.size > values.INLINE and self._keep is not None:
            return stored.as_blob(kept, self._keep)
        return kept


async def _together(*coroutines: Coroutine[Any, Any, None]) -> None:
    """Run some coroutines. If one raises, cancel the others, and raise its error."""
    try:
        async with asyncio.TaskGroup() as group:
            for coroutine in coroutines:
                group.create_task(coroutine)
    except BaseExceptionGroup as errors:
        raise errors.exceptions[0] from None
