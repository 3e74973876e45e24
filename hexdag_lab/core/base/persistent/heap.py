"""A persistent priority queue: a leftist heap, after Crane (1972) and Okasaki (1998, §3.1), of sorted runs.

Push and pop return a new heap and leave the old one unchanged, so a heap can be part of an immutable state. Items that
are pushed together are stored sorted in one heap node. After r pushes, a pop takes O(log r). Items with equal keys are
ordered by name, so the order is total and the same in every process.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

type Key = tuple[int, ...]
type HeapItem = tuple[Key, str]
"""A key and its item."""


class HeapNode(NamedTuple):
    rank: int
    run: tuple[HeapItem, ...]  #: entries that were pushed together, sorted
    at: int  #: how many of them have been popped
    left: HeapNode | None
    right: HeapNode | None

    @property
    def first(self) -> HeapItem:
        """The entry with the least key."""
        return self.run[self.at]


type Heap = HeapNode | None


def push(heap: Heap, entries: Iterable[HeapItem]) -> Heap:
    """`heap` with more items: O(log r), plus the time to sort them."""
    run = tuple(sorted(entries))
    return _merge(heap, HeapNode(1, run, 0, None, None)) if run else heap


def pop(heap: HeapNode) -> tuple[str, Heap]:
    """The item with the least key, and the remaining heap: O(log r)."""
    _, run, at, left, right = heap
    rest = HeapNode(1, run, at + 1, None, None) if at + 1 < len(run) else None
    if left is not None:  # a node without a left child has no right one
        rest = _merge(_merge(left, right), rest)
    return run[at][1], rest


def items(heap: Heap) -> Iterator[str]:
    """All items, in no particular order."""
    stack = [heap]
    while stack:
        if (node := stack.pop()) is not None:
            yield from (item for _, item in node.run[node.at :])
            stack += [node.left, node.right]


def _merge(a: Heap, b: Heap) -> Heap:
    # Walks down the two right spines, at most log2(r + 1) long each, then rebuilds upwards: no recursion.
    spine: list[HeapNode] = []
    while a is not None and b is not None:
        if b.run[b.at] < a.run[a.at]:
            a, b = b, a
        spine.append(a)
        a = a.right
    merged = b if a is None else a
    for _, run, at, left, _ in reversed(spine):
        right, low = merged, 0 if left is None else left.rank
        rank = 0 if right is None else right.rank
        if low < rank:
            left, right, rank = right, left, low
        merged = HeapNode(rank + 1, run, at, left, right)
    return merged
