"""Longest-path levels, updated incrementally. They define the waves and detect cycles.

A node's level is 0 without upstreams, else one more than that of its highest upstream. Levels rise along every edge, so
a new edge u -> v with level(u) < level(v) cannot close a cycle and needs no search. Otherwise v and the nodes below it
are raised, each once, in the order of their old levels. If that reaches u, there is a cycle, and the trace names it
(Katriel, Michel, Van Hentenryck: Maintaining Longest Paths Incrementally, Constraints 10, 2005).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from heapq import heappop, heappush

from hexdag_lab.core.base.errors import CycleError

Neighbours = Callable[[str], Iterable[str]]


def raise_levels(
    up: str, down: str, level: Callable[[str], int], downs: Neighbours
) -> dict[str, int] | tuple[str, ...]:
    """New levels after an edge up -> down, or the cycle it would close: (up, down, ..., up)."""
    raised: dict[str, int] = {}
    came_from = {down: up}
    if up == down:
        return (up, up)
    if level(up) < level(down):
        return raised
    queue = [(level(down), down)]
    wanted = {down: level(up) + 1}
    while queue:
        _, name = heappop(queue)
        raised[name] = wanted[name]
        here = wanted[name]
        for below in downs(name):  # the order does not matter: the queue sorts
            if below == up:
                return _trace(name, came_from, up)
            old = level(below)
            if old <= here:
                if below not in wanted:
                    heappush(queue, (old, below))
                if wanted.get(below, -1) <= here:
                    wanted[below], came_from[below] = here + 1, name
    return raised


def _trace(last: str, came_from: Mapping[str, str], up: str) -> tuple[str, ...]:
    chain = [last]
    while came_from[chain[-1]] != up:
        chain.append(came_from[chain[-1]])
    return (up, *reversed(chain), up)


def relevel(heads: Iterable[str], level: Callable[[str], int], ups: Neighbours, downs: Neighbours) -> dict[str, int]:
    """New levels after adding many edges that lead to `heads`, in one pass. Raises `CycleError`."""
    region = {head: tuple(downs(head)) for head in heads}
    stack = list(region)
    while stack:
        for below in region[stack.pop()]:
            if below not in region:
                region[below] = tuple(downs(below))
                stack.append(below)
    least = {name: max((level(up) + 1 for up in ups(name) if up not in region), default=0) for name in region}
    return {name: new for name, new in new_levels(least, region).items() if new != level(name)}


def lower_levels(
    seeds: Iterable[str], level: Callable[[str], int], ups: Neighbours, downs: Neighbours
) -> dict[str, int]:
    """New levels after the nodes in `seeds` have lost upstreams."""
    lowered: dict[str, int] = {}
    met = set(seeds)
    queue = sorted((level(name), name) for name in met)
    while queue:
        old, name = heappop(queue)  # the levels of its upstreams are final
        new = 0
        for up in ups(name):
            above = lowered[up] if up in lowered else level(up)
            if above >= new:
                new = above + 1
        if new == old:
            continue
        lowered[name] = new
        for below in downs(name):
            if below not in met:
                met.add(below)
                heappush(queue, (level(below), below))
    return lowered


def levels_and_downs(ups: Iterable[tuple[str, Iterable[str]]]) -> tuple[dict[str, int], dict[str, Sequence[str]]]:
    """The levels of a whole graph, given as (name, upstreams), and the downstreams of each node that has some.

    Takes one pass if each node comes after its upstreams, as in most graphs. Raises `CycleError`. An upstream that is
    not a node gets no level.
    """
    levels: dict[str, int] = {}
    downs: dict[str, Sequence[str]] = {}
    in_order = True
    for name, above in ups:
        level = 0
        for up in above:
            found = downs.get(up, ())
            if isinstance(found, list):
                found.append(name)
            else:  # tuples for short ones, because the garbage collector can skip them
                downs[up] = (*found, name) if len(found) < 8 else [*found, name]
            if up not in levels:
                in_order = False
            elif levels[up] >= level:
                level = levels[up] + 1
        levels[name] = level
    if not in_order and downs.keys() <= levels.keys():
        levels = new_levels(dict.fromkeys(levels, 0), downs)
    return levels, downs


def new_levels(least: Mapping[str, int], downs: Mapping[str, Iterable[str]]) -> dict[str, int]:
    """Levels of some nodes, from the lowest possible level of each and the edges among them. Raises `CycleError`.

    This is Kahn's algorithm."""
    levels = dict(least)
    missing = dict.fromkeys(levels, 0)
    for below in downs.values():
        for name in below:
            missing[name] += 1
    ready = [name for name, count in missing.items() if not count]
    done = 0
    while ready:
        name = ready.pop()
        done += 1
        level = levels[name] + 1
        for down in downs.get(name, ()):
            if levels[down] < level:
                levels[down] = level
            missing[down] -= 1
            if not missing[down]:
                ready.append(down)
    if done < len(levels):
        raise CycleError(_find_cycle({name for name, count in missing.items() if count}, downs))
    return levels


def _find_cycle(left: set[str], downs: Mapping[str, Iterable[str]]) -> tuple[str, ...]:
    """A cycle among nodes that each have an upstream among them: walk up until a name repeats."""
    ups: dict[str, str] = {}  # the first upstream of each by name
    for up in left:
        for name in downs.get(up, ()):
            ups[name] = min(up, ups.get(name, up))
    name = min(left)
    path = [name]
    places = {name: 0}
    while True:
        name = ups[name]
        path.append(name)
        if name in places:
            return tuple(reversed(path[places[name] :]))
        places[name] = len(path) - 1


def reached[T](nodes: Iterable[T], following: Callable[[T], Iterable[T]]) -> frozenset[T]:
    """All that can be reached from some nodes, step by step."""
    found: set[T] = set()
    stack = list(nodes)
    while stack:
        new = set(following(stack.pop())) - found
        found |= new
        stack += new
    return frozenset(found)


def post_order[T](nodes: Iterable[T], following: Callable[[T], Iterable[T]]) -> list[T]:
    """Some nodes and all that can be reached from them, each after those that it leads to."""
    ordered: list[T] = []
    seen: set[T] = set()
    # A depth-first search without recursion. A node is popped twice: before those it leads to are listed, and after.
    stack = [(node, False) for node in reversed(list(nodes))]
    while stack:
        node, others_are_listed = stack.pop()
        if others_are_listed:
            ordered.append(node)
        elif node not in seen:
            seen.add(node)
            stack.append((node, True))
            stack += [(other, False) for other in reversed(list(following(node)))]
    return ordered
