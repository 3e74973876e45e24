"""`Replica`: one copy of a draft, as an immutable value; a CRDT.

A draft is a grow-only set of *writes*. A write gives a key (a node or an edge) a value, or removes it with None. It
carries the clock of its author, which lists the writes that the author had seen. It *supersedes* each of those to the
same key. A key holds the writes that are not superseded: normally one, or several after concurrent edits (a
multi-value register; Shapiro et al., INRIA RR-7506). What a replica shows is a function of the set of writes it has
seen. The union of sets is commutative, associative and idempotent, and so are `deliver` and `merge`.

Superseded writes are dropped. This needs causal delivery: a write waits until all writes that its author had seen have
arrived. A removal is also a write, so it can conflict with a concurrent change, and neither is lost. Once every replica
has seen a removal, `trim` drops it, because any later write to the key supersedes it (causal stability; Baquero,
Almeida, Shoker 2014).

Ids belong to replicas (a kernel, a controller), never to agents. The agent is the attribute `by` of a write.

The maps of Yjs (pycrdt) and Loro keep the last writer's value and lose the other one without a trace. Here it has to be
shown as a conflict.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from operator import attrgetter
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import digest, hash_of
from hexdag_lab.core.base.codec import signable
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap

from .clock import NOTHING, Clock, Dot, covers

MAX_WAITING = 10_000  #: writes that wait for earlier ones
NOBODY = FrozenDict[Clock]()  #: no status from any replica


class Write(NamedTuple):
    """A new value for a key.

    Attributes:
        dot: Its id.
        seen: The author's clock before it.
        key: A node or an edge; see `edge_key`.
        value: The new value. None removes the key.
        by: The author, for display only.
        at: The time in unix milliseconds, for display only.
        pinned: Whether it takes precedence over other writes. True for a started node and the edges into it.
    """

    dot: Dot
    seen: Clock
    key: str
    value: Any
    by: str = ""
    at: int = 0
    pinned: bool = False

    @property
    def time(self) -> int:
        """Its Lamport time."""
        return self.seen.time + 1

    @property
    def order(self) -> tuple[int, Dot]:
        """A key for the total order of all writes, which is consistent with causality."""
        return self.seen.time + 1, self.dot

    @property
    def after(self) -> Clock:
        """The author's clock after it."""
        return self.seen.after(self.dot)

    @property
    def wanted(self) -> bytes:
        """Content hash of the value: 32 bytes."""
        own = getattr(self.value, "digest", None)
        return own if type(own) is bytes else digest(signable(self.value))

    @property
    def digest(self) -> bytes:
        """Content hash: 32 bytes."""
        own = (self.dot, dict(self.seen), self.key, self.by, self.at, self.pinned)
        return digest(hash_of(own), self.wanted)


class Slot(NamedTuple):
    """The writes to a key that are not superseded, in order."""

    writes: tuple[Write, ...]

    @property
    def shown(self) -> Write:
        """The write that the draft shows: a pinned one, else the last one. Removals only if there is nothing else."""
        if len(self.writes) == 1:  # no conflict
            return self.writes[0]
        kept = [w for w in self.writes if w.value is not None]
        return max(kept or self.writes, key=lambda w: (w.pinned, w.order))

    @property
    def rivals(self) -> tuple[Write, ...]:
        """The writes with a value other than the shown one."""
        if len(self.writes) == 1:
            return ()
        wanted = self.shown.wanted
        return tuple(w for w in self.writes if w.wanted != wanted)

    @property
    def dots(self) -> tuple[Dot, ...]:
        """The ids of its writes. Two slots of a key with the same ids are equal."""
        return tuple([w.dot for w in self.writes])


class Replica(NamedTuple):
    """One copy of a draft.

    Attributes:
        id: Its id, which must be unique among the copies.
        seen: The writes that it has applied, including its own.
        slots: The `Slot` of each key.
        log: The writes by dot as text, to send to other copies.
        cut: The writes that were trimmed from the log.
        waiting: By dot, the writes that arrived before others that their authors had seen.
        heard: The clock that each replica last reported. `trim` keeps what these replicas may still need.
    """

    id: str
    seen: Clock = Clock()
    slots: LayeredMap[Slot] = LayeredMap({})
    log: LayeredMap[Write] = LayeredMap({})
    cut: Clock = Clock()
    waiting: FrozenDict[Write] = FrozenDict()
    heard: FrozenDict[Clock] = FrozenDict()

    # -- writing

    def write(self, values: Mapping[str, Any], by: str = "", at: int = 0, pinned: Container[str] = ()) -> Replica:
        """Return the replica with a write of its own for each key. It supersedes all writes to the key, also rivals.

        Args:
            values: The new values by key.
            by: The author.
            at: The time in unix milliseconds.
            pinned: The keys whose writes are pinned.
        """
        made, seen = [], self.seen
        for key, value in values.items():
            w = Write(Dot(self.id, seen.get(self.id, 0) + 1), seen, key, value, by, at, key in pinned)
            made.append(w)
            seen = w.after
        return self.deliver(made)

    # -- merging

    def deliver(self, writes: Iterable[Write] = (), told: Mapping[str, Clock] = NOBODY) -> Replica:
        """Return the replica with more writes.

        Args:
            writes: Writes of any replica, in any order, possibly repeated.
            told: The clocks that replicas have reported. From then on, `trim` keeps what these replicas still need.

        Raises:
            SchemaError: If a write is forged.
        """
        seen, heard = dict(self.seen), self.heard
        for replica, clock in told.items():
            heard = heard.updated({replica: heard.get(replica, NOTHING).joined(clock)})
        slots: dict[str, Slot | None] = {}
        logged: dict[str, Write | None] = {}
        late: list[Write] = []
        for again in (False, True):  # writes mostly arrive in order, so sort only in a second pass
            if again:
                if not late and not self.waiting:
                    break
                writes, late = sorted([*self.waiting.values(), *late], key=_order), []
            for w in writes:
                author, number = w.dot
                known = seen.get(author, 0)
                if number <= known:
                    place = str(w.dot)
                    _check_same(logged.get(place) or self.log.get(place), w)
                elif number == known + 1 and covers(seen, w.seen):
                    slots[w.key] = _applied(slots.get(w.key) or self.slots.get(w.key), w)
                    logged[str(w.dot)] = w
                    seen[author] = number
                    if author not in heard:
                        heard = heard.updated({author: NOTHING})
                else:
                    late.append(w)
        # Writes beyond the limit are dropped. They are not in `seen`, so they will be sent again.
        waits = FrozenDict({str(w.dot): w for w in late[:MAX_WAITING]}) if late or self.waiting else self.waiting
        return Replica(
            self.id, self.seen.updated(seen), self.slots.update(slots), self.log.update(logged), self.cut, waits, heard
        )

    def merge(self, other: Replica) -> Replica:
        """Return the replica with everything that another copy has seen. Use it if `missing` returns None."""
        slots: dict[str, Slot | None] = {}
        for key, mine, theirs in self.slots.diff(other.slots):
            if mine is None or theirs is None or mine.dots != theirs.dots:
                kept = {**_kept(mine, theirs, other.seen), **_kept(theirs, mine, self.seen)}
                slots[key] = Slot(tuple(sorted(kept.values(), key=_order))) if kept else None
        fresh: dict[str, Write | None] = {}
        for place, w in other.log.items():
            known = self.log.get(place)
            if known is None:
                fresh[place] = w
            elif known is not w:
                _check_same(known, w)
        heard = {name: self.heard.get(name, NOTHING).joined(clock) for name, clock in other.heard.items()}
        whole = self._replace(
            seen=self.seen.joined(other.seen), slots=self.slots.update(slots), log=self.log.update(fresh),
            cut=_cut(self, other), heard=self.heard.updated({**heard, other.id: other.seen}),
        )  # fmt: skip
        return whole.deliver(other.waiting.values())

    def missing(self, seen: Mapping[str, int]) -> tuple[Write, ...] | None:
        """Return the writes that are not in the clock `seen`, in order; None if some were trimmed from the log."""
        if any(number > seen.get(replica, 0) for replica, number in self.cut.items()):
            return None
        return tuple(sorted((self.log[str(dot)] for dot in self.seen.since(seen)), key=_order))

    # -- trimming

    def forget(self, replica: str) -> Replica:
        """Stop keeping writes for a copy. If it comes back, it needs the whole state."""
        return self._replace(heard=FrozenDict({name: clock for name, clock in self.heard.items() if name != replica}))

    def known(self, replica: str) -> Clock:
        """Return the writes that another copy has certainly seen, from its last report and its last write."""
        last = self.log.get(str(Dot(replica, self.seen.get(replica, 0))))
        told = self.heard.get(replica, NOTHING)
        return told if last is None else told.joined(last.after)

    @property
    def stable(self) -> Clock:
        """The writes that every known copy has seen."""
        clock = self.seen
        for name in self.heard:
            if name != self.id:
                clock = clock.met(self.known(name))
        return clock

    def trim(self) -> Replica:
        """Return the replica without the log entries and removals that every known copy has seen."""
        stable = self.stable
        gone = [w for dot in stable.since(self.cut) if (w := self.log.get(str(dot))) is not None]
        empty: dict[str, Slot | None] = {}
        for w in gone:
            slot = self.slots.get(w.key) if w.value is None else None
            if slot is not None and all(v.value is None and stable.has(v.dot) for v in slot.writes):
                empty[w.key] = None
        return self._replace(
            slots=self.slots.update(empty), log=self.log.update({str(w.dot): None for w in gone}),
            cut=self.cut.joined(stable), heard=FrozenDict({name: self.known(name) for name in self.heard}),
        )  # fmt: skip


_order = attrgetter("order")


def _check_same(known: Write | None, w: Write) -> None:
    if known is not None and known.digest != w.digest:
        raise SchemaError(f"two different writes have the id {w.dot}, so two replicas have the same id; rename one")


def _applied(slot: Slot | None, w: Write) -> Slot:
    """A slot with one more write and without those that it supersedes."""
    left = () if slot is None else [v for v in slot.writes if not w.seen.has(v.dot)]
    return Slot(tuple(sorted((*left, w), key=_order))) if left else Slot((w,))


def _kept(slot: Slot | None, other: Slot | None, seen: Clock) -> dict[Dot, Write]:
    """The writes of a slot that another copy has not superseded: it still has them, or has not seen them."""
    theirs = set() if other is None else {w.dot for w in other.writes}
    return {} if slot is None else {w.dot: w for w in slot.writes if w.dot in theirs or not seen.has(w.dot)}


def _cut(a: Replica, b: Replica) -> Clock:
    """The writes that are missing in the merged log."""
    return Clock({name: gap for name in {*a.cut, *b.cut} if (gap := _gap(name, a, b))})


def _gap(name: str, a: Replica, b: Replica) -> int:
    less, more = sorted((a, b), key=lambda r: r.seen.get(name, 0))
    above, below = more.cut.get(name, 0), less.cut.get(name, 0)
    return min(above, below) if above <= less.seen.get(name, 0) else above
