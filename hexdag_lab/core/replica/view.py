"""`View`: the graph that a draft shows, which is always valid, and the writes that it holds back.

A pure function of the writes of a replica. Nodes have the value of their last write. Edges are added one by one, pinned
ones first, then in the order of their writes. An edge is *held back* if one of its nodes is missing, if its parameter
is already filled, if it would close a cycle, or if it leads into a node that has started. It is shown again as soon as
the reason is gone. Merging alone cannot keep a graph acyclic (Shapiro et al., INRIA RR-7506), so the view does.

Together, the graph and the conflicts contain all writes that are not superseded.

Only edges between nodes on cycles need a search. If no edge is held back, a view is updated for the changed keys only.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from itertools import pairwise
from typing import NamedTuple

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.base.codec import record, signable
from hexdag_lab.core.base.errors import DagError, TypeMismatch, UnboundParameter
from hexdag_lab.core.base.persistent.merkle import MerkleMap
from hexdag_lab.core.dag.changeset import Changeset, EdgeChange, NodeChange
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.structure.entry import Edge
from hexdag_lab.core.dag.structure.levels import raise_levels
from hexdag_lab.core.dag.wiring import MANY, Wire, check_models, check_wires

from .clock import Dot
from .replica import Replica, Slot, Write


def edge_key(up: str, down: str) -> str:
    """Return the key of an edge. The key of a node is its name."""
    return f"{up} {down}"


def edge_of(key: str) -> Edge | None:
    """Return the edge of a key, or None for the key of a node."""
    up, space, down = key.partition(" ")
    return (up, down) if space else None


@record
class Held:
    """Writes that the graph does not show, and the reason.

    Attributes:
        kind: "both-changed" or "remove-vs-change" if another write to the same key is shown. "dangling", "taken",
            "type", "cycle" or "started" if an edge does not fit the shown graph.
        key: The node or edge.
        dots: The writes that are held back.
        text: One sentence with the intents.
        rivals: The keys of the nodes or edges that an edge does not fit.
    """

    kind: str
    key: str
    dots: tuple[Dot, ...]
    text: str
    rivals: tuple[str, ...] = ()

    @property
    def shown(self) -> bool:
        """Whether another write to the same key is shown."""
        return self.kind in _RIVALS

    @property
    def digest(self) -> bytes:
        """Content hash: 32 bytes."""
        return digest(signable(self))

    def __str__(self) -> str:
        return self.text


class View(NamedTuple):
    """The shown graph of a draft, and by key the writes that are held back."""

    dag: Dag
    conflicts: MerkleMap[Held]


EMPTY = View(Dag.of(), MerkleMap())


def view(replica: Replica) -> View:
    """Compute the view of a replica, in O(n log n)."""
    specs: dict[str, NodeSpec] = {}
    edges: list[Write] = []
    held: dict[str, Held] = {}
    for key, slot in replica.slots.items():
        shown = slot.shown
        if shown.value is None:
            continue
        if rivals := _rivals(slot):
            held[key] = rivals
        if edge_of(key) is None:
            specs[key] = shown.value
        else:
            edges.append(shown)
    wires, reasons = _place_edges(specs, edges, pinned(replica, specs))
    for key, reason in reasons.items():
        held[key] = _held_edge(replica.slots[key], reason)
    pairs = [(spec, tuple(sorted(wires.get(name, ()), key=lambda w: w.up))) for name, spec in sorted(specs.items())]
    return View(Dag.from_entries(pairs), MerkleMap(held))


def pinned(replica: Replica, keys: Iterable[str]) -> set[str]:
    """Return those of `keys` that are pinned: nodes that a run has started, and the edges into them."""
    return {key for key in keys if (slot := replica.slots.get(key)) is not None and slot.shown.pinned}


def moved(old: View, before: Replica, after: Replica) -> View:
    """Compute `view(after)` from an earlier view, in O(changes) unless edges are held back.

    Args:
        old: The view of `before`.
        before: An earlier state of the draft.
        after: Its current state.
    """
    if not all(h.shown for h in old.conflicts.values()):
        return view(after)
    nodes: dict[str, NodeChange] = {}
    edges: dict[Edge, EdgeChange] = {}
    conflicts = old.conflicts
    for key, was, slot in before.slots.diff(after.slots):
        if _affects_started(old, after, key, was, slot):
            return view(after)
        shown = None if slot is None else slot.shown.value
        rivals = None if slot is None or shown is None else _rivals(slot)
        if rivals is not None:
            conflicts = conflicts.set(key, rivals)
        elif key in conflicts:
            conflicts = conflicts.delete(key)
        if (edge := edge_of(key)) is not None:
            edges[edge] = EdgeChange(_wire(old.dag, edge), shown)
        else:
            spec = old.dag.nodes.get(key)
            nodes[key] = NodeChange(None if spec is None else spec.digest, shown)
    changed = Changeset(
        old.dag.digest,
        {name: change for name, change in nodes.items() if change.old != change.after},
        {edge: change for edge, change in edges.items() if change.old != change.new},
    )
    try:
        return View(old.dag.apply(changed).numbered(1), conflicts)
    except DagError:  # an edge has to be held back
        return view(after)


def _wire(dag: Dag, edge: Edge) -> Wire | None:
    up, down = edge
    return next((w for w in dag.wires(down) if w.up == up), None) if down in dag else None


def _affects_started(old: View, after: Replica, key: str, was: Slot | None, slot: Slot | None) -> bool:
    """Whether a change may affect which edges into started nodes are held back."""
    if (edge := edge_of(key)) is not None:
        return _unpinned(slot) and bool(pinned(after, edge[1:]))
    if (was is not None and was.shown.pinned) == (slot is not None and slot.shown.pinned):
        return False
    return key in old.dag and any(_unpinned(after.slots.get(edge_key(w.up, key))) for w in old.dag.wires(key))


def _unpinned(slot: Slot | None) -> bool:
    return slot is not None and slot.shown.value is not None and not slot.shown.pinned


# -- which edges are shown


class _Reason(NamedTuple):
    """Why an edge is held back: the kind of conflict, the keys that it conflicts with, and a sentence."""

    kind: str
    rivals: tuple[str, ...]
    why: str


def _place_edges(
    specs: Mapping[str, NodeSpec], edges: Iterable[Write], begun: Container[str]
) -> tuple[dict[str, list[Wire]], dict[str, _Reason]]:
    """The wires by node, and the reason for each edge that is held back; `begun`: the nodes that have started."""
    held: dict[str, _Reason] = {}
    candidates: list[tuple[Edge, Write]] = []
    for w in sorted(edges, key=lambda w: (not w.pinned, w.order)):
        edge = edge_of(w.key)
        assert edge is not None
        if missing := [name for name in edge if name not in specs]:
            held[w.key] = _Reason("dangling", tuple(missing), f"there is no node {' and no '.join(missing)}")
        elif edge[1] in begun and not w.pinned:
            held[w.key] = _Reason("started", edge[1:], f"{edge[1]} has started, so its inputs cannot change")
        else:
            candidates.append((edge, w))
    core = _core([edge for edge, _ in candidates])
    levels, downs = dict.fromkeys(core, 0), {name: set[str]() for name in core}
    wires: dict[str, list[Wire]] = {}
    filled: dict[tuple[str, str], Wire] = {}
    for (up, down), w in candidates:
        wire: Wire = w.value
        rival = filled.get((down, str(wire.param)))
        if reason := _misfit(specs, (up, down), wires.get(down, []), rival, wire):
            held[w.key] = reason
            continue
        if up in core and down in core:
            raised = raise_levels(up, down, levels.__getitem__, downs.__getitem__)
            if isinstance(raised, tuple):
                others = tuple(edge_key(*pair) for pair in pairwise(raised) if pair != (up, down))
                held[w.key] = _Reason("cycle", others, f"it would create the cycle {' -> '.join(raised)}")
                continue
            levels.update(raised)
            downs[up].add(down)
        wires.setdefault(down, []).append(wire)
        if wire.param not in (None, MANY):
            filled[down, str(wire.param)] = wire
    return wires, held


def _misfit(
    specs: Mapping[str, NodeSpec], edge: Edge, wires: list[Wire], rival: Wire | None, wire: Wire
) -> _Reason | None:
    """Why `wire` cannot be added: its parameter is taken or unknown, or the types disagree. None if it can."""
    spec = specs[edge[1]]
    try:
        check_wires(spec, [wire] if rival is None else [rival, wire])
        check_models(spec, [wire] if spec.in_model is None else [*wires, wire], specs.__getitem__)
    except UnboundParameter as error:
        return _Reason("taken", () if rival is None else (edge_key(rival.up, edge[1]),), str(error))
    except TypeMismatch as error:
        return _Reason("type", edge, str(error))
    return None


def _core(edges: list[Edge]) -> set[str]:
    """The nodes on cycles, or between two: those that are left when sources and then sinks are removed repeatedly."""
    for near, far in ((0, 1), (1, 0)):
        following: dict[str, list[str]] = {}
        missing: dict[str, int] = {}
        for edge in edges:
            following.setdefault(edge[near], []).append(edge[far])
            missing[edge[far]] = missing.get(edge[far], 0) + 1
        free = [name for name in following if name not in missing]
        gone = set(free)
        while free:
            for name in following.get(free.pop(), ()):
                missing[name] -= 1
                if not missing[name]:
                    gone.add(name)
                    free.append(name)
        edges = [edge for edge in edges if edge[near] not in gone]
    return {name for edge in edges for name in edge}


# -- the text of conflicts

_RIVALS = ("both-changed", "remove-vs-change")


def _rivals(slot: Slot) -> Held | None:
    others = slot.rivals
    if not others:
        return None
    kind = "remove-vs-change" if any(w.value is None for w in others) else "both-changed"
    shown = slot.shown
    wishes = " and ".join(f"{w.by or w.dot.replica} {'removes' if w.value is None else 'changes'} it" for w in others)
    text = f"{named(shown.key)}: {shown.by or shown.dot.replica}'s version is shown, but {wishes}"
    return Held(kind, shown.key, tuple(w.dot for w in others), text)


def _held_edge(slot: Slot, reason: _Reason) -> Held:
    shown = slot.shown
    text = f"{shown.by or shown.dot.replica} wants {named(shown.key)}, but {reason.why}"
    return Held(reason.kind, shown.key, slot.dots, text, reason.rivals)


def named(key: str) -> str:
    """Return a key for display: the name of a node, or "up -> down"."""
    return key.replace(" ", " -> ")
