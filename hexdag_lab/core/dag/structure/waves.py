"""Waves: the nodes of a graph by level, each wave sorted; and their incremental update.

A graph stores the level of each node and computes its waves on first use. If the waves of an older version are known,
only those that a node has left or joined are updated. `WaveMoves` records these nodes.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

NodeWaves = tuple[tuple[str, ...], ...]
WaveMove = tuple[str, int | None, int | None]
"""A node, its level before and its level now; None where it is absent."""


def waves_of(levels: Iterable[tuple[str, int]]) -> NodeWaves:
    """The waves of nodes with their levels."""
    grouped: dict[int, list[str]] = {}
    for name, level in levels:
        grouped.setdefault(level, []).append(name)
    return tuple([tuple(sorted(grouped[level])) for level in sorted(grouped)])


class WaveMoves(NamedTuple):
    """The waves of an older version, and the moves since then, the last ones first: (moves, (moves, ... None))."""

    known: NodeWaves
    number: int = 0  # of moves
    steps: Any = None

    def waves(self) -> NodeWaves:
        """The waves after all moves: O(moves + waves that they touch)."""
        before: dict[str, int | None] = {}
        after: dict[str, int | None] = {}
        step = self.steps
        while step is not None:  # from the latest move back to the first
            for name, old, new in reversed(step[0]):
                before[name] = old
                after.setdefault(name, new)
            step = step[1]
        left, joined = _by_level(before, after), _by_level(after, before)
        waves = list(self.known)
        waves += [()] * (max(joined, default=-1) + 1 - len(waves))
        for level in left.keys() | joined.keys():
            waves[level] = _changed(waves[level], left.get(level, ()), joined.get(level, ()))
        while waves and not waves[-1]:  # only the last waves can become empty
            waves.pop()
        return tuple(waves)


def moved(waves: NodeWaves | WaveMoves | None, moves: tuple[WaveMove, ...], limit: int) -> WaveMoves | None:
    """The known waves with more moves. None after more than `limit` moves: then computing all waves is cheaper."""
    if waves is None:
        return None
    last = waves if isinstance(waves, WaveMoves) else WaveMoves(waves)
    if not moves:
        return last
    number = last.number + len(moves)
    return WaveMoves(last.known, number, (moves, last.steps)) if number <= limit else None


def _by_level(levels: Mapping[str, int | None], others: Mapping[str, int | None]) -> dict[int, list[str]]:
    """The names by level, without those that have the same level in `others`."""
    found: dict[int, list[str]] = {}
    for name, level in levels.items():
        if level is not None and others[name] != level:
            found.setdefault(level, []).append(name)
    return found


def _changed(wave: tuple[str, ...], left: Sequence[str], joined: Sequence[str]) -> tuple[str, ...]:
    if not left and len(joined) == 1:  # most edits add one node
        place = bisect_left(wave, joined[0])
        return (*wave[:place], joined[0], *wave[place:])
    return tuple(sorted({*wave}.difference(left).union(joined)))
