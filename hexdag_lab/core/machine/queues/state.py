"""`QueueState`: the part of a run's state that has its cases."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.heap import Heap, pop, push
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.persistent.packed import PackedMap
from hexdag_lab.core.base.speedups import wide
from hexdag_lab.core.evidence import change_outcome
from hexdag_lab.core.runs.cases import CaseFacts, CaseRecord, CaseState, NewCase, QueueTerms
from hexdag_lab.core.runs.ratings import CheckColumn, Rating
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.value import ValueRef

from . import change_watch
from . import sums as case_sums

KEYS_PER_PAGE = 1024  #: a new case copies only the last page
MIN_POLL_GAP = 1.0  #: seconds after a poll before a deadline starts another, so that many do not flood the source


class Walker(NamedTuple):
    """A walker in the pool.

    Attributes:
        worker: Empty until it has started.
        cases: The keys of those that it holds. `running` has those of them that take a place.
        at_once: As in its reports; 0 until it has loaded its code.
        runners: By agent, what identifies the `run` function that its stages use.
    """

    fence: int
    version: int
    submitted_at: float
    worker: str = ""
    cases: frozenset[str] = frozenset()
    running: frozenset[str] = frozenset()
    at_once: int = 0
    is_closing: bool = False
    runners: FrozenDict[str] = FrozenDict()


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
        read_at: The end of the last one that has not failed. `read_from` is its start.
        began_at: The start of the latest one.
        is_requested: Whether somebody has asked for another after the one under way.
        due: When the next one starts.
        previous: The result of the last one before the latest that has listed cases: see `listing`.
    """

    ended: int = 0
    ended_at: float = 0.0
    read_at: float | None = None
    failure: Failure | None = None
    failures: int = 0
    is_under_way: bool = False
    is_requested: bool = False
    due: float | None = None
    began_at: float = 0.0
    read_from: float = 0.0
    previous: ValueRef | None = None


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


class ToolErrors(NamedTuple):
    """How many calls of a tool have raised in a row, and the type of the last error."""

    calls: int = 0
    error: str = ""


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
        returned: Those of them that no walker holds, by version as text: the number and the key of each, in order.
        walkers: By their fences, as text.
        unloadable: By version, as text.
        full_at: When the pool last had no room for a further walker.
        recent_costs: What the latest done cases have cost.
        max_reserved: The most that one call of a case has reserved since the last change.
        lines: By group, the keys of its cases that are neither done nor cancelled, the oldest first.
        latest: By group, the key of its newest case.
        deadlines: The cases that listen, by the deadlines of their listeners. Only its first entry is sure to hold.
        last_begun: The keys of the latest cases in the order of their first start, to compare a change with.
        last_under_old_approvers: The key of the last one that began before calls got other approvers, or `approve=`.
        watches: The changes whose cases are counted, the oldest first.
        outcomes: The verdicts on its changes, by version as text.
        holding: The keys of the failed cases that are in a group, and so hold it.
        failed_at: When a case last failed. `retried_at` is when one was last retried.
        sums: Of the ended cases, by the version and by the day on which they first began: see `periods_of`.
        tool_errors: By name, for the tools whose latest call since the last change has raised.
        workers_left_at: When the pool last lost all its workers. `pool_adapts` says that it starts some on demand.
    """

    terms: QueueTerms
    last_fence: int = 0
    cases: LayeredMap[CaseRecord] = LayeredMap({})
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
    ratings: LayeredMap[Rating] = LayeredMap({})
    tests: tuple[CheckColumn, ...] = ()
    changed_at: float = 0.0
    recent_costs: tuple[float, ...] = ()
    max_reserved: Fraction = Fraction(0)
    lines: LayeredMap[tuple[str, ...]] = LayeredMap({})
    latest: LayeredMap[str] = LayeredMap({})
    deadlines: Heap = None
    last_begun: tuple[str, ...] = ()
    watches: tuple[change_watch.ChangeWatch, ...] = ()
    outcomes: LayeredMap[change_outcome.ChangeOutcome] = LayeredMap({})
    holding: frozenset[str] = frozenset()
    returned: FrozenDict[tuple[tuple[int, str], ...]] = FrozenDict()
    sums: LayeredMap[case_sums.CaseSums] = LayeredMap({})
    failed_at: float = 0.0
    retried_at: float = 0.0
    tool_errors: FrozenDict[ToolErrors] = FrozenDict()
    workers_left_at: float = 0.0
    pool_adapts: bool = False
    last_under_old_approvers: str = ""

    @property
    def total(self) -> int:
        return (len(self.arrivals) - 1) * KEYS_PER_PAGE + len(self.arrivals[-1])

    @property
    def ended(self) -> int:
        """The number of cases that will never run again. A failed one may be retried."""
        return self.count("done") + self.count("cancelled")

    @property
    def behind(self) -> int:
        """The number of waiting cases whose turn has not come, because an earlier one of their group is not over."""
        return self.counts.get("behind ", 0)

    @property
    def ready(self) -> int:
        """The number of waiting cases that only lack a worker, room or money."""
        return self.count("waiting") - self.behind

    @property
    def received(self) -> int:
        """The number of done cases that others have taken as messages."""
        return self.counts.get("received ", 0)

    @property
    def flagged_for_messages(self) -> int:
        """The number of done cases that have not read one of their messages again."""
        return self.counts.get("unread ", 0)

    @property
    def first_deadline(self) -> int | None:
        """The earliest deadline of a listener, in milliseconds."""
        return None if self.deadlines is None else self.deadlines.first[0][0]

    def next_deadline(self, *, has_source: bool, may_poll: bool) -> float | None:
        """Return when the first deadline passes, or else starts the poll that it needs; None if it waits for one."""
        if self.first_deadline is None:
            return None
        due = self.first_deadline / 1000
        if not has_source or self.polls.read_from >= due:
            return due
        if self.polls.is_under_way or self.polls.failure is not None or not may_poll:  # a failed poll has its backoff
            return None
        return max(due, self.polls.ended_at + MIN_POLL_GAP)

    def without_deadlines(self, until: float) -> tuple[list[str], QueueState]:
        """Return the keys of the cases with a deadline up to some time, and the table without those deadlines."""
        keys = []
        heap = self.deadlines
        while heap is not None and heap.first[0][0] / 1000 <= until:
            key, heap = pop(heap)
            keys.append(key)
            heap = _from_first_listener(heap, self.cases)
        return list(dict.fromkeys(keys)), self._replace(deadlines=heap)

    def small_rows(self) -> Iterator[CaseRecord]:
        """Yield the archived cases. Unlike `archived.values()`, this leaves them packed."""
        return map(self.archived.__getitem__, self.archived)

    def case(self, key: str) -> CaseRecord | None:
        """Return the row of a case, which may be a small one."""
        return self.cases.get(key) or self.archived.get(key)

    def row(self, key: str) -> CaseRecord:
        """Like `case`, for a key that is known."""
        return self.cases.get(key) or self.archived[key]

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

    def sums_of(self, period: str) -> case_sums.CaseSums:
        """Return those of a version, such as "v4", or of a day, such as "d20821"."""
        return self.sums.get(period) or case_sums.CaseSums()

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

    def with_facts(self, case: CaseRecord, facts: CaseFacts) -> QueueState:
        """Return the state in which a case, archived or not, has other facts."""
        return self if facts == case.facts else self.with_row(case._replace(facts=facts))

    def with_row(self, case: CaseRecord) -> QueueState:
        """Replace the row of a case, archived or not, after a change that affects no index but the `sums`."""
        queue = self._with_sums(self.row(case.key), case)
        if case.page is not None:
            return queue._replace(archived=self.archived.set(case.key, case))
        return queue._replace(cases=self.cases.set(case.key, case))

    def _with_sums(self, old: CaseRecord, new: CaseRecord) -> QueueState:
        if not (old.has_ended_once or new.has_ended_once):
            return self
        changed = {}
        for period in case_sums.periods_of(new):
            sums = self.sums_of(period)
            if old.has_ended_once:
                sums = sums.plus(old, -1)
            if new.has_ended_once:
                sums = sums.plus(new, 1)
            changed[period] = sums
        return self._replace(sums=self.sums.update(changed))

    def with_cases(self, cases: Iterable[CaseRecord]) -> QueueState:
        """Return the state with these cases added or replaced.

        Indexes are updated with the table, so that no decision has to scan it: the `counts` by state and stage, the
        `sums`, the cases that each walker holds, and the waiting ones that have not begun (`fresh`) or have."""
        rows = {case.key: case for case in cases}
        queue = self
        if self.terms.group:
            queue, rows = self._with_lines(rows)
            failed = (key for key, case in rows.items() if case.state == "failed" and case.is_in_line)
            queue = queue._replace(holding=self.holding.difference(rows).union(failed))
        counts = Counter(dict(self.counts.items()))
        fresh = []
        deadlines = []
        for key, case in rows.items():
            old = self.cases.get(key)
            counts.update(_counted_as(case))
            if old is not None:
                counts.subtract(_counted_as(old))
                queue = queue._with_holder(old, case)._with_sums(old, case)
            if _is_fresh(case) and not _is_fresh(old):
                fresh.append(((case.number,), key))
            for listener in case.listeners:
                if listener.due is not None and (old is None or listener not in old.listeners):
                    deadlines.append(((listener.due,), key))
        table = self.cases.update(rows)
        heap = push(self.fresh, fresh)
        # A heap can only lose its first entry, so the others go when they get there.
        while heap is not None and not _is_fresh(table.get(heap.first[1])):
            _, heap = pop(heap)
        queue = queue._with_resumed(rows)
        due = _from_first_listener(push(self.deadlines, deadlines), table)
        return queue._replace(cases=table, counts=FrozenDict(+counts), fresh=heap, deadlines=due)

    def _with_resumed(self, rows: dict[str, CaseRecord]) -> QueueState:
        """Updates the indexes of resumed cases. It copies them only if needed: one poll can wake thousands."""
        leaving = [self.cases[key] for key in rows if key in self.resumed]
        joining = [case for case in rows.values() if case.state == "waiting" and case.version]
        if not leaving and not joining:
            return self
        resumed = set(self.resumed)
        returned = defaultdict(list, {version: list(line) for version, line in self.returned.items()})
        for case in leaving:
            resumed.remove(case.key)
            if not case.walker:
                line = returned[str(case.version)]
                del line[bisect_left(line, (case.number, case.key))]
        for case in joining:
            resumed.add(case.key)
            if not case.walker:
                insort(returned[str(case.version)], (case.number, case.key))
        lines = {version: tuple(line) for version, line in returned.items() if line}
        return self._replace(resumed=frozenset(resumed), returned=FrozenDict(lines))

    def _with_lines(self, rows: dict[str, CaseRecord]) -> tuple[QueueState, dict[str, CaseRecord]]:
        """Return the table with the lines of groups after some rows have changed, and all rows that this changes."""
        joining = defaultdict[str, list[str]](list)
        leaving = defaultdict[str, set[str]](set)
        for key, case in rows.items():
            was_in_line = key in self.cases and self.cases[key].is_in_line
            if case.is_in_line and not was_in_line:
                joining[case.group].append(key)
            elif was_in_line and not case.is_in_line:
                leaving[case.group].add(key)
        if not joining and not leaving:
            return self, rows

        rows = dict(rows)

        def row_of(key: str) -> CaseRecord:
            return rows.get(key) or self.cases[key]

        lines = {}
        for group in dict.fromkeys([*joining, *leaving]):
            old_line = self.lines.get(group, ())
            line = [key for key in old_line if key not in leaving[group]] if leaving[group] else list(old_line)
            for key in joining[group]:  # a cancelled case that is retried gets its place back
                insort(line, key, key=lambda other: row_of(other).number)
            for key in (*joining[group], *sorted(leaving[group]), *old_line[:1], *line[:1]):
                case = row_of(key)
                rows[key] = case._replace(is_behind=case.is_in_line and key != line[0])
            lines[group] = tuple(line) or None
        return self._replace(lines=self.lines.update(lines)), rows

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
    return case is not None and case.state == "waiting" and not case.version and not case.is_behind


def _from_first_listener(deadlines: Heap, cases: LayeredMap[CaseRecord]) -> Heap:
    """Drop the first deadlines, as long as their listeners have gone."""
    while deadlines is not None:
        (due,), key = deadlines.first
        case = cases.get(key)
        if case is not None and any(listener.due == due for listener in case.listeners):
            break
        _, deadlines = pop(deadlines)
    return deadlines


def _counted_as(case: CaseRecord) -> Iterator[str]:
    """Yields the keys of the queue's counters that include this case, such as "failed " or "done classify"."""
    yield f"{case.state} "
    if case.is_behind:
        yield "behind "
    if case.received_by:
        yield "received "
    if case.receives and case.state == "done" and case.unread_messages:
        yield "unread "
    if case.stage:
        yield f"{case.state} {case.stage}"
    for stage, result in case.results.items():
        if result.value is not None:
            yield f"done {stage}"
