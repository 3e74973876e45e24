"""The rank of each node: the length of the longest chain below it. Nodes on the critical path run first.

A node's rank is 0 if nothing depends on it, else one more than the highest rank directly below it. Running the highest
rank first gives nearly the shortest possible run; an order by waves does not. This is the upward rank of HEFT
(Topcuoglu, Hariri, Wu, IEEE TPDS 13, 2002), with the same duration for all nodes; what that costs is
measured by `python -m tests.benchmarks.schedule`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from heapq import heapify, heappop, heappush

from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.dag import Dag

Ranks = LayeredMap[int]


def ranked(dag: Dag) -> Ranks:
    """The ranks of all nodes of a graph."""
    found: dict[str, int] = {}
    for wave in reversed(dag.waves):
        for name in wave:
            found[name] = _rank(dag, name, found.__getitem__)
    return LayeredMap(found)


def rank_changes(ranks: Ranks, dag: Dag, touched: Iterable[str]) -> dict[str, int | None]:
    """The new ranks after a change; None for removed nodes.

    `touched` are the changed nodes and those whose downstreams have changed. From there, ranks are updated upwards as
    far as they differ."""
    new: dict[str, int | None] = {}
    todo = []
    for name in sorted(touched):
        if name in dag:
            todo.append((-dag.level(name), name))
        else:
            new[name] = None

    def rank(name: str) -> int:
        known = new[name] if name in new else ranks.get(name)
        return 0 if known is None else known

    heapify(todo)
    while todo:  # the deepest first, so that all ranks below a node are final
        _, name = heappop(todo)
        if name in new:
            continue
        found = _rank(dag, name, rank)
        if found != ranks.get(name):
            new[name] = found
            for wire in dag.wires(name):
                heappush(todo, (-dag.level(wire.up), wire.up))
    return new


def _rank(dag: Dag, name: str, rank: Callable[[str], int]) -> int:
    return max((rank(down) + 1 for down in dag.dependents(name)), default=0)
