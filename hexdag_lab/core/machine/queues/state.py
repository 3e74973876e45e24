"""`QueueState`: the part of a run's state that has its cases."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.heap import Heap, pop, push
from hexdag_lab.core.base.persistent.overlay import Overlay
from hexdag_lab.core.base.persistent.packed import PackedMap
from hexdag_lab.core.base.speedups import wide
from hexdag_lab.core.runs.cases import CaseRecord, CaseState, NewCase, QueueTerms
from hexdag_lab.core.runs.ratings import CheckColumn, Rating
from hexdag_lab.core.runs.run import Failure

KEYS_PER_PAGE = 1024  #: a new case copies only the last page


class Walker(NamedTuple):
    """A walker in the pool.

    Attributes:
        worker: Empty until it has started.
        cases: The keys of those that it holds. `running` has those of them that take a place.
        at_once: As in its reports; 0 until it has loaded its code.
    """

    fence: int
    version: int
    submitted_at: float
    worker: str = ""
    cases: frozenset[str] = frozenset()
    running: frozenset[str] = frozenset()
    at_once: int = 0
    is_closing: bool = False


class LoadFailure(NamedTuple):
    """Why some workers cannot run a version, how often that was tried, and when they try again."""

    failure: Failure
    workers: frozenset[str]
    tries: int
    due: float | None
    since: float


class Polls(NamedTuple):
    """The runs of a source node.

    Attributes:
        ended: How many have ended. `failures` counts the latest ones that have failed.
        read_at: The end of the last one that has not failed.
        is_requested: Whether somebody has asked for another after the one under way.
        due: When the next one starts.
    """

    ended: int = 0
    ended_at: float = 0.0
    read_at: float | None = None
    failure: Failure | None = None
    failures: int = 0
    is_under_way: bool = False
    is_requested: bool = False
    due: float | None = None


class Outage(NamedTuple):
    """A time in which all cases fail.

    Attributes:
        probe: The key of the case that is being tried. `tries` counts those that have failed.
        due: When the next one may begin; None once that time has come.
    """

    since: float
    failure: Failure
    tries: int
    due: float | None
    probe: str = ""


@wide
class QueueState(NamedTuple):
    """All cases of a queue.

    Attributes:
        cases: The whole rows, by key. `archived` has the small rows of the others.
        archived_count: How many those are. `archived_cost` is what their model calls have cost.
        arrivals: All keys in the order of their numbers, in pages.
        counts: See `count`.
        changed: How many cases are flagged with `has_changed`. `changed_at` is the time of the latest flag.
        fresh: The waiting cases without a version, by number. Only its first entry is sure to hold.
        resumed: The waiting cases that have a version.
        walkers: By their fences, as text.
        unloadable: By version, as text.
        full_at: When the pool last had no room for a further walker.
        recent_costs: What the latest done cases have cost.
        max_reserved: The most that one call of a case has reserved since the last change.
    """

    terms: QueueTerms
    last_fence: int = 0
    cases: Overlay[CaseRecord] = Overlay({})
    archived: PackedMap[CaseRecord] = PackedMap()
    archived_count: int = 0
    archived_cost: Fraction = Fraction(0)
    arrivals: tuple[tuple[str, ...], ...] = ((),)
    counts: FrozenDict[int] = FrozenDict()
    changed: int = 0
    polls: Polls = Polls()
    failed_in_a_row: int = 0
    outage: Outage | None = None
    fresh: Heap = None
    resumed: frozenset[str] = frozenset()
    walkers: FrozenDict[Walker] = FrozenDict()
    unloadable: FrozenDict[LoadFailure] = FrozenDict()
    full_at: float | None = None
    ratings: Overlay[Rating] = Overlay({})
    tests: tuple[CheckColumn, ...] = ()
    changed_at: float = 0.0
    recent_costs: tuple[float, ...] = ()
    max_reserved: Fraction = Fraction(0)

    @property
    def total(self) -> int:
        return (len(self.arrivals) - 1) * KEYS_PER_PAGE + len(self.arrivals[-1])

    @property
    def ended(self) -> int:
        """The number of cases that will never run again. A failed one may be retried."""
        return self.count("done") + self.count("cancelled")

    def small_rows(self) -> Iterator[CaseRecord]:
        """Yield the archived cases. Unlike `archived.values()`, this leaves them packed."""
        return map(self.archived.__getitem__, self.archived)

    def case(self, key: str) -> CaseRecord | None:
        """Return the row of a case, which may be a small one."""
        return self.cases.get(key) or self.archived.get(key)

    def under_shorter_key(self, offered: NewCase) -> CaseRecord | None:
        """Return the case "T1" for a new "T1/2" with the same record."""
        parts = offered.key.split("/")
        if len(parts) == 1 or self.case(offered.key) is not None:
            return None
        known = filter(None, map(self.case, (*parts, "/".join(parts[:-1]))))
        return next((case for case in known if case.is_same_record(offered)), None)

    def key_at(self, number: int) -> str:
        page, place = divmod(number, KEYS_PER_PAGE)
        return self.arrivals[page][place]

    def count(self, state: CaseState, stage: str = "") -> int:
        """Count the cases in a state, or those of them in a stage. A stage has "done" those that it has a value for."""
        return self.counts.get(f"{state} {stage}", 0)

    def fresh_cases(self) -> Iterator[CaseRecord]:
        """Yield the waiting cases without a version, the oldest first."""
        heap, last = self.fresh, None
        while heap is not None:
            key, heap = pop(heap)
            # A retried case may be in the heap twice.
            if key != last and _is_fresh(self.cases.get(key)):
                yield self.cases[key]
            last = key

    def with_walker(self, walker: Walker) -> QueueState:
        return self._replace(walkers=self.walkers.updated({str(walker.fence): walker}))

    def with_arrivals(self, keys: Iterable[str]) -> QueueState:
        last = (*self.arrivals[-1], *keys)
        # The last page is never full, and may be empty.
        pages = (last[start : start + KEYS_PER_PAGE] for start in range(0, len(last) + 1, KEYS_PER_PAGE))
        return self._replace(arrivals=(*self.arrivals[:-1], *pages))

    def with_cases(self, cases: Iterable[CaseRecord]) -> QueueState:
        """Return the state with these cases added or replaced.

        Four indexes are updated with the table, so that no decision has to scan it: the `counts` by state and stage,
        the cases that each walker holds, and the waiting cases that have not begun (`fresh`) or have (`resumed`)."""
        rows = {case.key: case for case in cases}
        queue = self
        counts = Counter(dict(self.counts.items()))
        fresh = []
        for key, case in rows.items():
            old = self.cases.get(key)
            counts.update(_counted_as(case))
            if old is not None:
                counts.subtract(_counted_as(old))
                queue = queue._with_holder(old, case)
            if _is_fresh(case) and not _is_fresh(old):
                fresh.append(((case.number,), key))
        table = self.cases.update(rows)
        heap = push(self.fresh, fresh)
        # A heap can only lose its first entry, so the others go when they get there.
        while heap is not None and not _is_fresh(table.get(heap.first[1])):
            _, heap = pop(heap)
        resumed = self.resumed.difference(rows)
        resumed = resumed.union(key for key, case in rows.items() if case.state == "waiting" and case.version)
        return queue._replace(cases=table, counts=FrozenDict(+counts), fresh=heap, resumed=resumed)

    def _with_holder(self, old: CaseRecord, new: CaseRecord) -> QueueState:
        """A case never goes straight from one walker to another."""
        walker = self.walkers.get(str(old.walker or new.walker))
        if walker is None or (old.walker, old.state) == (new.walker, new.state):
            return self
        cases = walker.cases - {new.key}
        running = walker.running - {new.key}
        if new.walker:
            cases |= {new.key}
        if new.state == "running":
            running |= {new.key}
        return self.with_walker(walker._replace(cases=cases, running=running))


def _is_fresh(case: CaseRecord | None) -> bool:
    return case is not None and case.state == "waiting" and not case.version


def _counted_as(case: CaseRecord) -> Iterator[str]:
    yield f"{case.state} "
    if case.stage:
        yield f"{case.state} {case.stage}"
    for stage, result in case.results.items():
        if result.value is not None:
            yield f"done {stage}"
