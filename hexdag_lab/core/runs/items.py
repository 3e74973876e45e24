"""The items of a map: what an attempt is told about them, what it reports, and what the run keeps.

A map is a node with `each=`. Its one attempt calls the function for each item, and reports at safe points which items
have ended and how many it wants to start. The core only counts. The results are opaque to it, and return to the next
attempt, which finds out which of them still hold.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import brief, check_nested
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import dots_more, shortened

from .pacing import NodePace
from .shards import ShardRole
from .value import ValueRef

MAX_LINE = 400  #: characters about a failed item
FIX_FOR_DENIED = "Correct the key, the model or the account, create the client again, and retry the run"
MAX_DENIED = 10  #: items that fail of a wrong key, before a map without any answer gives up


@record
class ItemChoice:
    """The items that a trial runs: the `first` so many, or else those with these `keys`, as screens show them."""

    first: int = 0
    keys: tuple[str, ...] = ()


class MapInstructions(NamedTuple):
    """How an attempt runs the items of its map.

    Attributes:
        source: The name of the argument that has the items.
        code: The digest of the code that their results depend on, hexadecimal.
        concurrency: How many run at once; None for the default.
        is_costly: Whether an item costs money or has effects, so that none may start without the lab's answer.
        scope: The digest of the code and the other arguments of earlier attempts.
        saved: The batches of outcomes that they have reported.
        reopened_at: How many of these are older than the last retry of the node. Only their results still count, and
            not their failures.
        rerun_at: By the id of an item, how many of them are older than its own rerun, and do not count for it.
        only: The items of a trial on a few.
        shard: Its part in a map that is spread over workers.
        could_spread: Whether `workers=` would give it more processes.
        old_rows: The rows of its last attempt under release 0.6 or 0.7, whose outcomes do not name their keys.
    """

    source: str
    code: str
    concurrency: int | None = None
    retries: int = 0
    backoff: float = 1.0
    retry_on: tuple[str, ...] | None = None
    timeout: float | None = None
    is_costly: bool = False
    scope: str = ""
    saved: tuple[ValueRef, ...] = ()
    reopened_at: int = 0
    rerun_at: FrozenDict[int] = FrozenDict()
    only: ItemChoice | None = None
    shard: ShardRole | None = None
    could_spread: bool = False
    old_rows: tuple[ValueRef, ...] = ()


@record
class AccessFailure:
    """An item's error after the provider has refused the key, the model or the account. See `Failure`."""

    kind: str
    message: str
    types: tuple[str, ...] = ()


@record
class FailedItem:
    """An item without a result: its position in a list or its key in a dict, and its error in one line."""

    key: Any
    error: str
    denial: AccessFailure | None = None


@record
class ItemReport:
    """What a map has done since its last safe point.

    Attributes:
        total: The number of its items. Only the first report of an attempt has it, and counts the kept items too.
        scope: With `total`, the digest of the code and the other arguments. Items of another scope do not count.
        done: How many more items have a result.
        rescued: How many of these have it from `on_error`.
        listening: How many of them would listen, and so have only a placeholder.
        failed: The items that have failed.
        outcomes: The batch that a later attempt gets back.
        rows: What screens show of these items, and of those that are about to start, as JSON.
        starts: How many items it wants to start. Each retry of an item counts.
        unstarted: How many items have not started, including those.
        stops: Whether the attempt ends here, because it was not allowed to start all items.
        names_keys: With `total`, whether its outcomes name the keys of a dict, as they do after release 0.7.
        absent: With `total`, the scopes with open requests that it will not run.
        returned: With `total`, the released items that it has again.
        replaced: With `total`, the gone items that have acted, if new ones may be the same cases.
    """

    total: int | None = None
    scope: str = ""
    done: int = 0
    rescued: int = 0
    failed: tuple[FailedItem, ...] = ()
    outcomes: ValueRef | None = None
    rows: ValueRef | None = None
    starts: int = 0
    unstarted: int = 0
    stops: bool = False
    names_keys: bool = False
    absent: tuple[str, ...] = ()
    returned: tuple[str, ...] = ()
    replaced: tuple[str, ...] = ()
    listening: int = 0

    @property
    def full_answer(self) -> int:
        """The answer that lets the map go on. It is at least 1, because 0 tells any attempt to stop."""
        return max(1, self.starts)


check_nested(AccessFailure, FailedItem, ItemChoice, ItemReport)


ItemState = Literal["running", "done", "rescued", "failed", "would listen"]
"""An item is "rescued" if `on_error` has given its result. It "would listen" if a dry run has no message for it."""

WOULD_LISTEN = "<would listen>"
"""Stands for such an item in its map's result. It is a text, because only plain data leaves a sandbox."""


class ItemRow(NamedTuple):
    """What screens show of an item. A later row of the same position replaces an earlier one.

    Attributes:
        position: Its place among the items, from 0.
        key: Its key in a dict, or else its position, as text; empty until it starts.
        state: "waiting", "running", "done", "failed", "asking" while it waits for people, or "rescued" if `on_error`
            has given its result. In a dry run or a trial, one that waits for a message ends as "would listen".
        item: The beginning of its value; empty if the map or its source has a `preview` option.
        result: The beginning of its result; empty if the map has a `preview` option.
        error: Its error, in words.
        trace: The traceback of that error.
    """

    position: int
    key: str
    state: ItemState | Literal["waiting", "asking"]
    item: str = ""
    result: str = ""
    error: str = ""
    trace: str = ""


class ItemIds(NamedTuple):
    """Follows a row in its batch, except in those of release 0.6. Unlike a position, these stay if the list changes.

    Attributes:
        content: Names its outcome.
        key: Identifies its key in a dict; empty in a list.
    """

    content: str
    key: str = ""

    @property
    def scope(self) -> str:
        """Names the record of its steps."""
        return self.key or self.content


class Items(NamedTuple):
    """The progress of a map.

    Attributes:
        total: The number of its items; None until it has started, and if its result was not made in this run.
        done: How many have a result, including those that were kept from an earlier attempt.
        failed: The error of each failed item, by its position in a list or its key in a dict.
    """

    total: int | None
    done: int
    failed: Mapping[Any, str]

    def __str__(self) -> str:
        return _summary(self.total, self.done, len(self.failed))


def _summary(total: int | None, done: int, failed: int) -> str:
    if total is None:
        return "not started"
    progress = f"{done:,} of {total:,}"
    if failed:
        return f"{progress}, {failed:,} failed"
    return progress


class ItemRecord(NamedTuple):
    """What a run keeps of the items of one node. `MapInstructions` and `ItemReport` describe most fields.

    Attributes:
        allowed: How many items the latest report was allowed to start, for when that report arrives again.
        started: How many items were charged, in all attempts.
        since: The fence of the first attempt whose items still count.
        denied: How many of the failed items have a `denial`.
        pace: The rate limit that its latest attempt keeps to.
    """

    scope: str = ""
    saved: tuple[ValueRef, ...] = ()
    reopened_at: int = 0
    started: int = 0
    total: int | None = None
    done: int = 0
    rescued: int = 0
    failed: tuple[FailedItem, ...] = ()
    rows: tuple[ValueRef, ...] = ()
    unstarted: int = 0
    allowed: int = 0
    since: int = 0
    rerun_at: FrozenDict[int] = FrozenDict()
    denied: int = 0
    pace: NodePace | None = None
    names_keys: bool = False
    old_rows: tuple[ValueRef, ...] = ()
    listening: int = 0

    @property
    def progress(self) -> Items:
        return Items(self.total, self.done, {item.key: item.error for item in self.failed})

    @property
    def under_way(self) -> int:
        """How many items were allowed to start, and have not reported their end."""
        return (self.total or 0) - self.done - len(self.failed) - self.unstarted

    @property
    def summary(self) -> str:
        """The progress in words: "42 of 50, 2 failed"."""
        summary = _summary(self.total, self.done, len(self.failed))
        return f"{summary}, {self.listening:,} would listen" if self.listening else summary

    def failed_lines(self, most: int) -> list[str]:
        """Return a line for each of the first failed items, and one that counts the others."""
        lines = [safe_line(shortened(f"item {brief(item.key)}: {item.error}", MAX_LINE)) for item in self.failed[:most]]
        if len(self.failed) > most:
            lines.append(dots_more(len(self.failed) - most))
        return lines

    def after(self, report: ItemReport, allowed: int) -> ItemRecord:
        """Return the record after a report that was allowed to start this many items."""
        known = self
        if report.total is not None:
            known = self._in_scope(report.scope).uncounted()
            known = known._replace(total=report.total, names_keys=report.names_keys)
        rows = _appended(known.rows, report.rows)
        return known._replace(
            saved=_appended(known.saved, report.outcomes),
            started=known.started + allowed,
            done=known.done + report.done,
            rescued=known.rescued + report.rescued,
            listening=known.listening + report.listening,
            failed=known.failed + report.failed,
            rows=rows,
            old_rows=self.old_rows if known.names_keys else rows,
            unstarted=max(0, report.unstarted - allowed),
            allowed=allowed,
            denied=known.denied + sum(item.denial is not None for item in report.failed),
        )

    def _in_scope(self, scope: str) -> ItemRecord:
        if scope == self.scope:
            return self
        return ItemRecord(scope, started=self.started)

    def uncounted(self) -> ItemRecord:
        """Return the record without its progress, for when the list of items may be another one."""
        return ItemRecord(
            self.scope,
            self.saved,
            self.reopened_at,
            self.started,
            since=self.since,
            rerun_at=self.rerun_at,
            old_rows=self.old_rows,
        )

    def reopened(self) -> ItemRecord:
        """Return the record of a node that runs again: its failed items get new attempts."""
        return self._replace(reopened_at=len(self.saved), done=self.done - self.rescued, rescued=0, failed=(), denied=0)

    def without(self, ids: Collection[str]) -> ItemRecord:
        """Return the record of a node that repeats these items. The others keep their results and their failures."""
        rerun_at = self.rerun_at.updated(dict.fromkeys(ids, len(self.saved)))
        return self._replace(rerun_at=rerun_at, done=max(0, self.done - len(ids)))

    def forgotten(self) -> ItemRecord:
        """Return the record of a node that repeats all its items."""
        return ItemRecord(started=self.started, old_rows=self.old_rows)


NO_ITEMS = ItemRecord()


def _appended(batches: tuple[ValueRef, ...], batch: ValueRef | None) -> tuple[ValueRef, ...]:
    if batch is None:
        return batches
    return (*batches, batch)
