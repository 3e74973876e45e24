"""The shards of a map with `workers=`: what they are told, what they report, and what the run keeps.

A *shard* is the part of a map's attempt that one worker runs. For the pool it is a task like any other, with a fence of
its own. The first one writes a *plan*, which lists the items without an outcome. The core leases these to the shards by
their index in that list. When all have ended, a last task with the attempt's own fence puts the result together.
"""

from __future__ import annotations

from typing import Literal, NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.frozen import FrozenDict

from .value import ValueRef

MAX_ASKING = 100  #: items of a map; then no further one starts
SHARD_FENCES = 100_000  #: that an attempt keeps below its own, for its shards
PASSES_PER_TURN = 10**9  #: more than the shards can begin until one of them ends
ALONE_AFTER = 3  #: lost workers, after which an item runs alone, to show whether it is the cause
MAX_LOSSES = 4  #: lost workers, after which it fails

ShardChange = Literal["submitted", "started", "idle", "busy", "closing", "ended", "no_room", "lost", "unfit"]
"""The last four end a shard. After "no_room", no other follows for a while. An "unfit" worker gets no other."""


@record
class ShardPlan:
    """The items that an attempt has to run. `listed` is opaque to the core, and `at_once` is for one worker."""

    count: int
    at_once: int
    listed: ValueRef


@record
class ShardReport:
    """What a shard adds to its `ItemReport`.

    Attributes:
        ended: The items whose outcomes that has.
        aside: Those that need no place, because they wait for people or for a retry; None if they are as before.
        places: How many items it may be running.
        takes: Whether it takes further items. `ahead` is how many quick ones it takes before they have a place.
        unfit: Why its worker cannot run the items.
        plan: Only the first report of the first shard has it.
    """

    ended: tuple[int, ...] = ()
    aside: tuple[int, ...] | None = None
    places: int = 0
    takes: bool = True
    ahead: int = 0
    unfit: str = ""
    plan: ShardPlan | None = None


check_nested(ShardPlan, ShardReport)


@record
class ShardProgress:
    """A shard's report as it is journaled, with the items and the places that it has got."""

    worker: str
    report: ShardReport
    leased: tuple[int, ...] = ()
    places: int = 0


class ItemLease(NamedTuple):
    """The reply to a shard. It lists all items that the shard holds, so that none goes missing with a reply.

    Attributes:
        allowed: As for any map, but only retries have to ask.
        items: The index of each, and how many workers were lost with it; None if no other shard has had it.
        first_pass: The passes from now on have at least this number.
    """

    allowed: int
    items: tuple[tuple[int, int | None], ...]
    places: int
    first_pass: int


class ShardRole(NamedTuple):
    """What a task of a spread map is told. `plan` is None for the shard that has to write it."""

    plan: ValueRef | None
    first_pass: int
    gathers: bool


class Shard(NamedTuple):
    """A shard that runs.

    Attributes:
        items: Those that it holds. `aside` is as in its reports.
        places: Those that it was given. `occupied` may be more, until it has given the others up.
        is_closing: Whether it gets no further items, because its worker is paused or drained.
        number: That of its latest journaled report. `allowed` is how many retries that could start.
    """

    fence: int
    items: frozenset[int] = frozenset()
    aside: frozenset[int] = frozenset()
    places: int = 0
    occupied: int = 0
    is_idle: bool = False
    is_closing: bool = False
    number: int = -1
    allowed: int = 0

    @property
    def running(self) -> frozenset[int]:
        return self.items - self.aside


class ShardTable(NamedTuple):
    """The shards of one attempt.

    Attributes:
        version: That of its code and its inputs.
        last_fence: That of its latest task.
        shards: By worker.
        is_joining: Whether the pool has the latest task, and has not started it. `asked_at` is when it got it.
        full_at: When the pool last had no room for another shard.
        leased: How many items of the plan have been leased. `returned` has those of them that need another shard.
        losses: By the index of an item that was ever returned, as text, how many workers were lost while it ran.
        turn: How many shards have ended.
        seconds: How long it has worked until `changed_at`, without the time in which all shards were idle.
    """

    version: int
    last_fence: int
    shards: FrozenDict[Shard] = FrozenDict()
    is_joining: bool = False
    asked_at: float = 0.0
    full_at: float | None = None
    unfit: frozenset[str] = frozenset()
    plan: ShardPlan | None = None
    leased: int = 0
    returned: frozenset[int] = frozenset()
    losses: FrozenDict[int] = FrozenDict()
    turn: int = 0
    seconds: float = 0.0
    changed_at: float = 0.0

    @property
    def fences(self) -> list[int]:
        """Those of its tasks in the pool."""
        running = sorted(shard.fence for shard in self.shards.values())
        return [*running, self.last_fence] if self.is_joining else running

    @property
    def unleased(self) -> int:
        return 0 if self.plan is None else self.plan.count - self.leased + len(self.returned)

    @property
    def first_pass(self) -> int:
        """An item's pass on its next worker must count as the later one."""
        return self.turn * PASSES_PER_TURN

    def worker_of(self, fence: int) -> str | None:
        return next((worker for worker, shard in self.shards.items() if shard.fence == fence), None)

    def runs_alone(self, item: int) -> bool:
        return self.losses.get(str(item), 0) >= ALONE_AFTER

    def with_shard(self, worker: str, shard: Shard) -> ShardTable:
        return self._replace(shards=self.shards.updated({worker: shard}))

    def after_report(self, worker: str, report: ShardReport) -> ShardTable:
        shard = self.shards[worker]
        items = shard.items.difference(report.ended)
        aside = items.intersection(shard.aside if report.aside is None else report.aside)
        shard = shard._replace(items=items, aside=aside, occupied=max(report.places, shard.places))
        return self.with_shard(worker, shard)._replace(plan=self.plan or report.plan)

    def after_progress(self, progress: ShardProgress, number: int, allowed: int) -> ShardTable:
        """The table after a shard's report and its new lease. `allowed` counts the leased items and the retries."""
        spread = self.after_report(progress.worker, progress.report)
        shard = spread.shards[progress.worker]
        shard = shard._replace(
            items=shard.items.union(progress.leased),
            places=progress.places,
            occupied=max(progress.report.places, progress.places),
            number=number,
            allowed=allowed - len(progress.leased),
        )
        leased = max(self.leased, max(progress.leased, default=-1) + 1)
        spread = spread.with_shard(progress.worker, shard)
        return spread._replace(leased=leased, returned=self.returned.difference(progress.leased))

    def after_change(self, fence: int, change: ShardChange, worker: str, at: float) -> ShardTable:
        """The table after a shard was submitted, has changed state, or has ended and so returned its items."""
        spread = self._replace(changed_at=at)
        if not all(shard.is_idle for shard in self.shards.values()):
            spread = spread._replace(seconds=self.seconds + at - self.changed_at)
        match change:
            case "submitted":
                return spread._replace(last_fence=fence, is_joining=True, asked_at=at, full_at=None)
            case "started":
                return spread.with_shard(worker, Shard(fence))._replace(is_joining=False)
            case "closing":
                return spread.with_shard(worker, self.shards[worker]._replace(is_closing=True))
            case "idle" | "busy":
                return spread.with_shard(worker, self.shards[worker]._replace(is_idle=change == "idle"))
        spread = spread._replace(full_at=at if change == "no_room" else None)
        if self.worker_of(fence) is None:
            return spread._replace(is_joining=False)
        shard = self.shards[worker]
        suspects = shard.running if change == "lost" else ()
        losses = {str(item): self.losses.get(str(item), 0) + (item in suspects) for item in sorted(shard.items)}
        return spread._replace(
            shards=self.shards.without({worker}),
            unfit=self.unfit | {worker} if change == "unfit" else self.unfit,
            returned=self.returned | shard.items,
            losses=self.losses.updated(losses),
            turn=self.turn + 1,
        )
