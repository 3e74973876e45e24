"""Vector clocks: which writes a replica has seen (Fidge 1988; Mattern 1989).

The id of a write is its `Dot`: the replica that made it, and a number that counts the writes of that replica. Writes
are applied in causal order, so a replica has always seen the first n writes of another one, and a clock needs one
number for each replica. The sum of these numbers is a Lamport time (Lamport 1978): it is larger for a later write.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.codec import namedtuple
from hexdag_lab.core.base.frozen import FrozenDict


class Dot(NamedTuple):
    """The id of a write: the `number`-th of `replica`, from 1."""

    replica: str
    number: int

    def __str__(self) -> str:
        return f"{self.replica}#{self.number}"


namedtuple(Dot)


def covers(clock: Mapping[str, int], other: Mapping[str, int]) -> bool:
    """Return whether a clock includes every write of `other`."""
    for replica, number in other.items():  # noqa: SIM110  # a generator takes twice as long
        if number > clock.get(replica, 0):
            return False
    return True


class Clock(FrozenDict[int]):
    """The number of writes seen of each replica; 0 for a missing replica."""

    __slots__ = ()

    def has(self, dot: Dot) -> bool:
        """Return whether the clock includes the write with this id."""
        return dot.number <= self.get(dot.replica, 0)

    def joined(self, other: Mapping[str, int]) -> Clock:
        """Return the union: all writes that either clock includes."""
        if isinstance(other, Clock) and other.covers(self):
            return other
        if self.covers(other):
            return self
        return Clock(_pointwise(max, self, other))

    def met(self, other: Mapping[str, int]) -> Clock:
        """Return the intersection: the writes that both clocks include."""
        return Clock({replica: number for replica, number in _pointwise(min, self, other).items() if number})

    def since(self, other: Mapping[str, int]) -> Iterator[Dot]:
        """Yield the writes that are in this clock and not in `other`, by replica."""
        for replica, number in self.items():
            for missing in range(other.get(replica, 0) + 1, number + 1):
                yield Dot(replica, missing)

    def after(self, dot: Dot) -> Clock:
        """Return the author's clock after making this write."""
        return self.updated({dot.replica: dot.number})

    @property
    def time(self) -> int:
        """How many writes have been seen in all: a Lamport time."""
        return sum(self.values())

    def __reduce__(self) -> tuple[type[Clock], tuple[dict[str, int]]]:
        return Clock, (dict(self),)

    covers = covers


NOTHING = Clock()


def _pointwise(pick: Callable[[int, int], int], a: Mapping[str, int], b: Mapping[str, int]) -> dict[str, int]:
    return {replica: pick(a.get(replica, 0), b.get(replica, 0)) for replica in (*a, *b)}
