"""Bundles: several short nodes that run one after the other in a single Dask task.

The overhead of a Dask task equals some milliseconds of work, so shorter nodes should share one. The first nodes of each
kind run alone to measure their duration, and bundles grow with the number of measurements. Bundling only affects
transport: each node still has its own attempt, events and result.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

SHORT = 0.005  #: seconds; nodes with a mean below it share a task
FIRST = 4  #: nodes of a kind that run alone before others of it are bundled
LENGTH = 0.075  #: seconds of work in one bundle; a node that needs one of its results may have to wait for all
EACH = 0.0003  #: approximate overhead of a node in seconds; it also limits bundles of nodes that do nothing
MOST = 256  #: nodes in one bundle
MEMORY = 64  #: measurements in a moving mean, so that a change of the duration shows up
SMALL = 4096  #: bytes; kinds with larger results are not bundled, because a bundle returns all results at its end


class KindMeasure(NamedTuple):
    """The measurements of a kind of node: how many succeeded, mean seconds, bytes of the largest result."""

    known: int = 0
    mean: float = 0.0
    largest: int = 0

    def and_also(self, seconds: float, size: int) -> KindMeasure:
        """The statistics with one more measurement: its seconds and the bytes of its result."""
        known = self.known + 1
        mean = self.mean + (seconds - self.mean) / min(known, MEMORY)
        return KindMeasure(known, mean, max(self.largest, size))

    @property
    def short(self) -> bool:
        """Whether nodes of this kind may share a task."""
        return self.known >= FIRST and self.mean < SHORT and self.largest <= SMALL


def bundled[T](items: Sequence[T], known: Callable[[T], KindMeasure | None], slots: int) -> list[tuple[T, ...]]:
    """Group ready nodes into tasks, in order. `known` returns None for a node that must run alone.

    Short nodes are spread evenly over the slots, in bundles of at most `LENGTH`. A bundle never has more nodes of a
    kind than have been measured, so that a kind that becomes slower is noticed early.
    """
    kinds = [kind if (kind := known(item)) is not None and kind.short else None for item in items]
    share = min(LENGTH, sum(kind.mean + EACH for kind in kinds if kind) / max(1, slots)) * (1 + 1e-9)
    made: list[tuple[T, ...]] = []
    open_, seconds, most = list[T](), 0.0, MOST
    for item, kind in zip(items, kinds, strict=True):
        if kind is None:
            made.append((item,))
            continue
        cost = kind.mean + EACH
        if open_ and (seconds + cost > share or len(open_) >= min(most, kind.known)):
            made.append(tuple(open_))
            open_, seconds, most = [], 0.0, MOST
        open_.append(item)
        seconds, most = seconds + cost, min(most, kind.known)
    return [*made, tuple(open_)] if open_ else made
