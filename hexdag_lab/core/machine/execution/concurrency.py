"""The priority queues in which nodes wait to be submitted to the pool of workers.

A *lane* is the queue of the nodes that share a limit on how many run at once. All other nodes wait in the *frontier*,
the lane `MAIN`. Each queue is an immutable heap of (priority, name), and None if it is empty. Nothing is removed from
the middle of a heap: an outdated entry is dropped when it comes out.

A node with `concurrency` waits in the lane of its function. The head of a lane is submitted when fewer nodes of the
lane are in the pool than its own limit allows, and all its upstreams are done, so that no node holds a place while it
waits. The nodes of a `serial` agent share a lane with a limit of one.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.heap import Heap, HeapItem, pop, push
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import Lane, RunState
from hexdag_lab.core.runs.estimate import kind_of

MAIN = ""  #: the frontier, as a lane without a limit


def is_serial(state: RunState, spec: NodeSpec) -> bool:
    """Whether a node is assigned to an agent that runs one node at a time."""
    return spec.agent is not None and spec.agent in state.seats and state.seats[spec.agent].serial


def lane_of(state: RunState, spec: NodeSpec) -> str:
    """The lane in which a node waits; `MAIN` if nothing limits it."""
    if is_serial(state, spec):
        return f"agent {spec.agent}"
    if spec.concurrency is None or spec.each is not None:  # that of a map limits its items
        return MAIN
    return kind_of(spec)


def limit_of(state: RunState, spec: NodeSpec) -> int:
    """How many nodes of its lane may be at work when a node is."""
    return 1 if is_serial(state, spec) else spec.concurrency or 1


def at_work(state: RunState, lane: str) -> tuple[str, ...]:
    """The nodes of a lane that are in the pool, sorted."""
    found = state.lanes.get(lane)
    names = () if found is None else found.at_work
    return tuple(name for name in names if (rec := state.nodes.get(name)) is not None and rec.submitted)


def priority_of(state: RunState, name: str) -> tuple[int, ...]:
    """Return a node's sort key, the lowest first: the longest chain below it leads, or with waves the first wave."""
    level = state.dag.level(name)
    return (level,) if state.schedule == "waves" else (-state.ranks[name], level)


def enqueue(state: RunState, names: Iterable[str]) -> RunState:
    """Return the state with these nodes queued for submission, each in its lane."""
    entries_by_lane: dict[str, list[HeapItem]] = {}
    for name in names:
        lane = lane_of(state, state.dag.entries[name].spec)
        entry = (priority_of(state, name), name)
        entries_by_lane.setdefault(lane, []).append(entry)
    # The lane `MAIN` has a field of its own in the state.
    if main_entries := entries_by_lane.pop(MAIN, None):
        state = state._replace(frontier=push(state.frontier, main_entries))
    if not entries_by_lane:
        return state
    lanes = dict(state.lanes)
    for lane, entries in sorted(entries_by_lane.items()):
        old_lane = lanes.get(lane) or Lane()
        lanes[lane] = old_lane._replace(waiting=push(old_lane.waiting, entries))
    return state._replace(lanes=FrozenDict(lanes))


def dequeue(state: RunState, from_frontier: int, from_lanes: Mapping[str, int], submitted: Iterable[str]) -> RunState:
    """Return the state without the entries that a dispatch has taken from the fronts of the queues.

    `from_frontier` and `from_lanes` say how many entries each queue loses. `submitted` has the nodes among them that
    went to the pool, and that now count against the limits of their lanes.
    """
    frontier = _without_first(state.frontier, from_frontier)
    if not from_lanes:  # all nodes came from the frontier, which has no limit to count against
        return state._replace(frontier=frontier)
    lanes = dict(state.lanes)
    for lane, count in from_lanes.items():
        # Renew the lane's list of submitted nodes too, which frees the places of those that have left the pool.
        lanes[lane] = Lane(_without_first(lanes[lane].waiting, count), at_work(state, lane))
    state = state._replace(frontier=frontier, lanes=FrozenDict(lanes))
    return occupy_lanes(state, submitted)


def _without_first(heap: Heap, count: int) -> Heap:
    for _ in range(count):
        if heap is not None:
            _, heap = pop(heap)
    return heap


def occupy_lanes(state: RunState, submitted: Iterable[str]) -> RunState:
    """Return the state in which these submitted nodes count against the concurrency limits of their lanes."""
    lanes = dict(state.lanes)
    for name in submitted:
        lane = lane_of(state, state.dag.entries[name].spec)
        if lane != MAIN:  # `MAIN` has no limit
            old_lane = lanes.get(lane) or Lane()
            names_at_work = sorted({*old_lane.at_work, name})
            lanes[lane] = old_lane._replace(at_work=tuple(names_at_work))
    if lanes == state.lanes:
        return state
    return state._replace(lanes=FrozenDict(lanes))


def requeued(state: RunState, agent: str) -> RunState:
    """Moves an agent's nodes to their new lanes, after it has become `serial` or has ceased to be."""
    own = {name: rec for name, rec in state.nodes.items() if state.dag.entries[name].spec.agent == agent}
    state = occupy_lanes(state, [name for name, rec in own.items() if rec.submitted])
    return enqueue(state, [name for name, rec in own.items() if not rec.submitted and not rec.unsent])


class Taken(NamedTuple):
    """How many came out of the frontier, and out of each lane: as `AttemptsSubmitted` has it."""

    taken: int = 0
    from_lanes: FrozenDict[int] = FrozenDict()


class CandidateQueue:
    """A working copy of all lanes, from which a dispatch takes nodes, the most urgent first.

    It passes over a lane that is at its limit, and over nodes of a later wave than `last_wave`.
    """

    def __init__(self, state: RunState, last_wave: int | None) -> None:
        self._state, self._last_wave = state, last_wave
        self._heaps: dict[str, Heap] = {MAIN: state.frontier}
        self._heaps |= {name: lane.waiting for name, lane in state.lanes.items()}
        self._busy = {name: len(at_work(state, name)) for name, lane in state.lanes.items() if lane.waiting is not None}
        self._taken = dict.fromkeys(self._heaps, 0)

    def head(self) -> tuple[str, str] | None:
        """Return the name and lane of the most urgent node whose lane has room; None if there is no such node."""
        best_entry: HeapItem | None = None
        best_lane = MAIN
        for lane, heap in self._heaps.items():
            if heap is None:
                continue
            priority, name = heap.first
            if lane != MAIN and not self._has_room(lane, name):
                continue
            if self._last_wave is not None:  # with schedule="waves", later waves have to wait
                wave = priority[0]  # under that schedule, a node's priority is its wave
                if wave > self._last_wave:
                    continue
            if best_entry is None or heap.first < best_entry:
                best_entry, best_lane = heap.first, lane
        if best_entry is None:
            return None
        _, name = best_entry
        return name, best_lane

    def _has_room(self, lane: str, name: str) -> bool:
        """Whether the first node of a lane may come out. An outdated entry always may, so that it is dropped."""
        entry, rec = self._state.dag.entries.get(name), self._state.nodes.get(name)
        if entry is None or rec is None or rec.submitted or lane_of(self._state, entry.spec) != lane:
            return True
        return self._busy[lane] < limit_of(self._state, entry.spec)

    def take(self, lane: str, submitted: bool) -> None:
        """Remove the first node of a lane. If the node is `submitted`, it uses up one of the lane's places."""
        heap = self._heaps[lane]
        assert heap is not None
        _, self._heaps[lane] = pop(heap)
        self._taken[lane] += 1
        if submitted and lane != MAIN:
            self._busy[lane] += 1

    @property
    def taken(self) -> Taken:
        lanes = {name: count for name, count in self._taken.items() if count and name != MAIN}
        return Taken(self._taken[MAIN], FrozenDict(lanes))
