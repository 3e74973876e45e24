"""`Journal` reads the rows, events and states of runs from a store and its blobs. It changes nothing.

It hides whether the rows of a long run are in the store or archived in segments, see `archive.py`.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections import OrderedDict
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing
from typing import Any, NamedTuple, overload

from hexdag_lab.core.base.errors import ErrorParts, SchemaError, StoreUnavailable
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.explain import stage_progress
from hexdag_lab.core.machine.explain.dry_runs import inputs_digest
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.goal_check import MAX_GOAL_REASON
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.ports import BatchStore, Blobs, Row, Store, Value
from hexdag_lab.runtime.thread import submitted

from . import snapshots, store_schema
from .archive import Archive, Saved, Segment, unpacked_segment
from .event_pages import PAGE, EventPages
from .hmac_key import HmacKey

TRIES = 50  #: attempts to read a consistent copy of an active run
CACHED_SEGMENTS = 4  #: segments that are kept in memory
_log = logging.getLogger(__name__)


class Stored(NamedTuple):
    """An archive, and the revision of its key for a guard."""

    archive: Archive
    rev: int


class Whole(NamedTuple):
    """The stored data of a run: the rows of its journal, the links of its hash chain, and its summary, if any."""

    rows: list[Row]
    links: list[bytes]
    summary: bytes | None


class Damaged(SchemaError):
    """A row of a journal is damaged. `state` and `events` have everything before it."""

    def __init__(self, run: str, seq: int, why: object, state: RunState, events: Sequence[AnyEvent]) -> None:
        readable = f"lab.open_run({run!r}) shows the run up to row {seq - 1}, " if seq > 1 else ""
        text = f"the journal of run {run} is damaged at row {seq}: {why}"
        fix = f"{readable}`hexdag-lab audit {run}` shows details, and `hexdag-lab repair {run}` repairs doubled rows"
        super().__init__(f"{text}; {fix}")
        self._parts = ErrorParts(text, rule="damaged", fix=fix)
        self.problem, self.state, self.events = text, state, events


class Journal:
    """Reads the journals of one lab. Without `blobs`, it can only read rows that are still in the store. Without
    `hmac_key`, it ignores snapshots and folds all rows. Raises `StoreUnavailable` if something cannot be read."""

    def __init__(self, store: Store, blobs: Blobs | None = None, hmac_key: HmacKey | None = None) -> None:
        self._store, self._blobs, self._hmac_key = store, blobs, hmac_key
        self._cached: OrderedDict[str, tuple[list[Row], list[Row]]] = OrderedDict()  # blob -> rows and links

    # -- rows

    async def archive(self, run: str) -> Stored:
        """The archived part of a run."""
        value = await self._store.get(store_schema.archive(run))
        return Stored(Archive(), 0) if value is None else Stored(Archive.unpack(value.data), value.rev)

    async def rows(self, run: str, after: int = 0) -> list[Row]:
        """The rows of a run's journal with seq > after, without checking them."""
        return await self._read(run, after, chained=False)

    async def links(self, run: str) -> list[Row]:
        """All links of a run's hash chain, without checking them."""
        return await self._read(run, 0, chained=True)

    async def whole(self, run: str) -> Whole:
        """A consistent copy of a run, which may be active. Each commit writes a new summary, so an unchanged summary
        means that there was no commit while reading."""
        for _ in range(TRIES):
            before = await self._store.get(store_schema.summary(run))
            links, rows = await self.links(run), await self.rows(run)
            if await self._store.get(store_schema.summary(run)) == before:
                return Whole(rows, [row.data for row in links], before and before.data)
        raise StoreUnavailable(
            f"run {run} changes too fast to read a consistent copy; pause it meanwhile with run.pause()"
        )

    async def row(self, run: str, seq: int) -> Row | None:
        """One row of a run's journal, or None."""
        found = await self._store.read(store_schema.journal(run), seq - 1, 1)
        if found and found[0].seq == seq:
            return found[0]
        for segment in (await self.archive(run)).archive.segments:
            if segment.after < seq <= segment.seq:
                return (await self._segment(segment))[0][seq - segment.after - 1]
        return None

    async def _read(self, run: str, after: int, chained: bool) -> list[Row]:
        """A run's rows after `after`, from its archive and the store: of the hash chain if `chained`, else events."""
        stream = store_schema.chain(run) if chained else store_schema.journal(run)
        seen: Stored | None = None
        while True:
            stored = await self.archive(run)
            rows = list[Row]()
            for segment in stored.archive.segments:
                if (segment.links if chained else segment.seq) > after:
                    rows += (await self._segment(segment))[1 if chained else 0]
            end = max(after, stored.archive.links if chained else stored.archive.seq)
            rows += (rest := await rows_of(self._store, stream, end))
            if not rest or rest[0].seq == end + 1 or stored == seen:
                return [row for row in rows if row.seq > after]
            seen = stored  # the missing rows may have been archived meanwhile, so read the archive again

    async def _segment(self, segment: Segment) -> tuple[list[Row], list[Row]]:
        """The journal rows and the chain rows of an archived segment, through a cache of recent segments."""
        if segment.blob not in self._cached:
            if self._blobs is None:
                text = f"rows {segment.after + 1} to {segment.seq} are in blob {segment.blob}; say where the blobs are"
                raise StoreUnavailable(text)
            data = await asyncio.to_thread(self._blobs.get, segment.blob)
            self._cached[segment.blob] = await asyncio.to_thread(unpacked_segment, segment, data)
            while len(self._cached) > CACHED_SEGMENTS:
                self._cached.popitem(last=False)
        self._cached.move_to_end(segment.blob)
        return self._cached[segment.blob]

    async def follow(self, run: str, after: int) -> AsyncGenerator[Row]:
        """The rows of a run's journal with seq > after, endlessly, even if some are archived meanwhile."""
        while True:
            async with aclosing(self._store.watch(store_schema.journal(run), after)) as news:
                async for row in news:
                    found = [row] if row.seq == after + 1 else await self.rows(run, after)
                    for older in found:
                        after = older.seq
                        yield older
                    if found[-1] != row:
                        break  # newer rows were read as well, so continue the watch after them

    # -- events and states

    async def state(self, run: str) -> tuple[RunState, EventHistory]:
        """A run's state and its events. Raises `Damaged` if a row is missing, misplaced or unreadable."""
        saved = (await self.archive(run)).archive.saved
        state = await self._snapshot(run, saved) if saved is not None else RunState()
        unread, loop = state.seq, asyncio.get_running_loop()
        rows = await self.rows(run, state.seq)
        state, events = await asyncio.to_thread(folded, run, state, rows)

        def read() -> list[AnyEvent]:
            return submitted(self.events(run, unread), loop).result()

        return state, EventHistory(events, unread, read)

    async def has(self, run: str, past: EventHistory) -> bool:
        """Whether the journal has these events, by the last one: a store can come back from a backup. Also false if a
        snapshot has all of them, which is read as quickly."""
        if past.unread == len(past):
            return False
        last = past[-1]
        row = await self.row(run, last.seq)
        return row is not None and bool(loads(row.data) == last)

    async def events(self, run: str, upto: int) -> list[AnyEvent]:
        """The first `upto` events of a run."""
        rows = (await self.rows(run))[:upto]
        return await asyncio.to_thread(lambda: folded(run, None, rows)[1])

    async def _snapshot(self, run: str, saved: Saved) -> RunState:
        """The state of a snapshot. If it cannot be used, or is not signed with the lab's key, the initial state."""
        if self._blobs is None or self._hmac_key is None or saved.code != snapshots.code():
            return RunState()
        if not self._hmac_key.good(saved.mac, "snapshot", signed(run, saved)):
            _log.warning("the snapshot of run %s is not signed with the lab's key, reading its journal instead", run)
            return RunState()
        try:
            data = await asyncio.to_thread(self._blobs.get, saved.blob)
            return await asyncio.to_thread(snapshots.unpacked, data)
        except Exception as error:  # the journal has the same data
            if (newer := (await self.archive(run)).archive.saved) is not None and newer != saved:
                return await self._snapshot(run, newer)  # the leader has deleted the replaced one meanwhile
            _log.warning("the snapshot of run %s cannot be used, reading its journal instead: %s", run, error)
            return RunState()


def signed(run: str, saved: Saved) -> str:
    """The text that the HMAC of a snapshot covers."""
    return f"{run}\0{saved.seq}\0{saved.code}\0{saved.blob}"


def folded(run: str, state: RunState | None, rows: Sequence[Row]) -> tuple[RunState, list[AnyEvent]]:
    """Fold rows into a state, and return it with their events. With `state=None`, only read the events, starting at row
    1. Raises `Damaged` at the first damaged row."""
    after, seq, events = state or RunState(), state.seq if state else 0, list[AnyEvent]()
    for row in rows:
        seq += 1
        try:
            event: AnyEvent = loads(row.data)
            if not row.seq == event.seq == seq:
                raise SchemaError("it is missing, or another row")
            if state is not None:
                after = evolve(after, event)
        except Exception as error:  # damaged events can cause any error
            why = error if isinstance(error, SchemaError) else f"it contradicts the rows before it ({error!r})"
            raise Damaged(run, seq, why, after, events) from error
        events.append(event)
    return after, events


async def rows_of(store: Store, stream: str, after: int = 0) -> list[Row]:
    """All rows of a stream with seq > after."""
    found = list[Row]()
    while rows := await store.read(stream, found[-1].seq if found else after):
        found += rows
    return found


async def values_of(store: Store, keys: Sequence[str]) -> list[Value | None]:
    """The value under each key, or None. A store that changes the values of another one may have inherited its
    `get_all`, which does not change them. So the class that defines `get` must define both."""
    own: Mapping[str, Any] = next((vars(cls) for cls in type(store).__mro__ if "get" in vars(cls)), {})
    if "get_all" in own and isinstance(store, BatchStore):
        return await store.get_all(keys)
    return [await store.get(key) for key in keys]


async def drafts_of(store: Store) -> list[str]:
    """The names of all drafts, sorted. Raises `SchemaError` if the list of them is damaged."""
    found = set[str]()
    for row in await rows_of(store, store_schema.DRAFTS):
        try:
            found.add(row.data.decode())
        except UnicodeDecodeError as error:
            raise SchemaError(
                f"row {row.seq} of the list of drafts is damaged ({error}); lab.draft(name) still opens one by its name"
            ) from error
    return sorted(found)


MAX_ACTORS = 20  #: nodes that a summary names


def summary(state: RunState) -> dict[str, Any]:
    """The status, progress and start of a run. `open`: proposals and questions that people or agents have to decide."""
    over = state.resting
    done = sum(rec.state in SETTLED for rec in state.nodes.values()) if over else len(state.dag) - state.left
    asked = len(list(state.open_questions()))
    found: dict[str, Any] = {
        "status": state.status.value, "version": state.version, "done": done, "nodes": len(state.dag),
        "open": len(state.open) + asked, "seq": state.seq, "at": state.at, "by": state.versions[0].by,
        "started": state.versions[0].at,
    }  # fmt: skip
    if state.queue is not None:
        found["cases"] = stage_progress.case_counts(state)
    if state.dry_run:
        found["dry_run"] = True
    if state.discussion.goal or state.discussion.done_when is not None:
        found["goal"] = shortened(masked_words(state.discussion.goal), MAX_GOAL_REASON)
    if state.discussion.done_when is not None:
        check = state.discussion.goal_check
        found["goal_check"] = check and {"met": check.met, "reason": check.reason, "version": check.version}
    if state.steps.actors:  # a later run with the same inputs looks for this
        nodes = sorted(state.steps.actors)[:MAX_ACTORS]
        found["acted"] = {"nodes": nodes, "inputs": inputs_digest(state.inputs), "graph": state.dag.digest.hex()}
    return found


# -- `EventHistory` is the list of a run's events. Events from before a snapshot are read from the journal only when
# they are needed.

ReadEvents = Callable[[], Sequence[AnyEvent]]


class EventHistory(Sequence[AnyEvent]):
    """Events in order, starting with seq 1. `read` returns the first `unread` ones. It is called once, on the thread
    that needs them, and does not block threads that add events."""

    def __init__(self, events: Iterable[AnyEvent] = (), unread: int = 0, read: ReadEvents | None = None) -> None:
        self.unread, self._read = unread, read
        self._first = unread  # the position of the first one in `_events`
        self._older: Sequence[AnyEvent] = ()
        self._events = EventPages()
        self._events.extend(events)
        self._reading, self._swapping = threading.Lock(), threading.Lock()

    def extend(self, events: Iterable[AnyEvent]) -> None:
        """Add new events."""
        with self._swapping:
            self._events.extend(events)

    def __len__(self) -> int:
        with self._swapping:
            return self._first + len(self._events)

    @overload
    def __getitem__(self, index: int) -> AnyEvent: ...

    @overload
    def __getitem__(self, index: slice) -> list[AnyEvent]: ...

    def __getitem__(self, index: int | slice) -> AnyEvent | list[AnyEvent]:
        positions = range(len(self))[index]
        if isinstance(positions, int):
            return self._between(positions, positions + 1)[0]
        if positions.step < 0:
            return self[:][index]
        return self._between(positions.start, positions.stop)[:: positions.step]

    def __iter__(self) -> Iterator[AnyEvent]:
        return iter(self[:])

    def first(self, count: int) -> EventHistory:
        """Return the first events, without reading them yet."""
        return EventHistory(unread=min(count, len(self)), read=lambda: self[:count])

    def _between(self, start: int, stop: int) -> list[AnyEvent]:
        events = list(self._read_older()[start:stop]) if start < self._first else []
        end = stop - self._first
        for position in range(max(0, start - self._first), end, PAGE):
            with self._swapping:  # for one page, so that the controller can go on adding events
                events += self._events.read(position, min(position + PAGE, end))
        return events

    def _read_older(self) -> Sequence[AnyEvent]:
        with self._reading:
            if self.unread and self._read is not None:
                self._older, self.unread = self._read(), 0
        return self._older
