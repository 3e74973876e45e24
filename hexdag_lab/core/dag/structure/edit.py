"""`GraphEdit`: a series of edits on the maps of a graph, which is valid and acyclic after each of them.

Changes are collected in plain dicts and written to the maps at once, at the end. `GraphEdit` keeps entries, levels and
downstreams consistent. `Dag` makes the new version from its result.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from hexdag_lab.core.base.errors import CycleError, DagError, DuplicateNode
from hexdag_lab.core.base.persistent.merkle import MerkleMap
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.wiring import Wire, check_models, check_wires, gives, wire

from .entry import Downs, Entry, NodePlace, unknown_node, with_down, without_downs
from .levels import lower_levels, raise_levels, relevel
from .waves import WaveMove


class GraphEdit:
    """Edits on the two maps of a graph. Call `check` after the last edit, then `maps` for the result.

    entries   name -> spec and wires;  places   name -> level and downstreams
    """

    def __init__(self, entries: MerkleMap[Entry], places: LayeredMap[NodePlace]) -> None:
        self._before = entries, places
        self._entries: dict[str, Entry | None] = {}  # the changes; None for a removed node
        self._places: dict[str, NodePlace | None] = {}
        self._moved: dict[str, int | None] = {}  # the old level of each node whose level has changed
        self._respecced: set[str] = set()
        self._rewired: set[str] = set()

    def maps(self) -> tuple[MerkleMap[Entry], LayeredMap[NodePlace]]:
        """The maps after all edits."""
        entries, places = self._before
        return entries.update(self._entries), places.update(self._places)

    def moves(self) -> tuple[WaveMove, ...]:
        """The nodes whose level has changed."""
        return tuple([(name, old, self._level(name)) for name, old in self._moved.items()])

    def find(self, name: str) -> Entry | None:
        return self._entries[name] if name in self._entries else self._before[0].get(name)

    def _place(self, name: str) -> NodePlace | None:
        return self._places[name] if name in self._places else self._before[1].get(name)

    def _level(self, name: str) -> int | None:
        place = self._place(name)
        return None if place is None else place[0]

    def downs(self, name: str) -> Downs:
        place = self._place(name)
        return () if place is None else place[1]

    def has(self, name: str) -> bool:
        return self._place(name) is not None

    def add(self, spec: NodeSpec, wires: tuple[Wire, ...]) -> None:
        """Add a node whose wires have been checked."""
        name = spec.name
        if self.has(name):
            raise DuplicateNode(f"there is already a node {name!r}; choose another name, or use replace_node()")
        level = 0
        for up, _ in wires:
            above = self._join(up, name)
            if above >= level:
                level = above + 1
        # Nothing depends on it yet, so it can close no cycle.
        self._entries[name] = Entry(spec.placed(), wires)
        self._places[name] = level, ()
        self._moved.setdefault(name, None)

    def _join(self, up: str, down: str) -> int:
        """Add `down` to the downstreams of `up` and return the level of `up`."""
        place = self._place(up)
        if place is None:
            raise self._unknown(up, down)
        level, downs = place
        self._places[up] = level, with_down(downs, down)
        return level

    def _move(self, levels: Mapping[str, int]) -> None:
        """Set the levels of some nodes."""
        for name, level in levels.items():
            self._moved.setdefault(name, self._level(name))
            self._places[name] = level, self.downs(name)

    def drop(self, name: str) -> None:
        """Remove a node. Its edges must have been removed before."""
        entry, downs = self.entry(name), self.downs(name)
        if entry.wires or any(downs):
            held = ", ".join(sorted({w.up for w in entry.wires}.union(downs)))
            raise DagError(f"{name} still has edges to {held}; remove them first")
        self._moved.setdefault(name, self._level(name))
        self._entries[name] = self._places[name] = None

    def respec(self, spec: NodeSpec, wires: tuple[Wire, ...] | None = None) -> None:
        """Replace the spec of a node, and its wires if `wires` are given."""
        old = self.entry(spec.name)
        self._put(spec, old.wires)
        self._respecced.add(spec.name)
        if wires is None:
            return
        after = {w.up: w for w in wires}
        for w in old.wires:
            if after.get(w.up) != w:
                self.unlink(w.up, spec.name)
        for w in wires:
            if w not in old.wires:
                self.link(spec.name, w)

    def connect_all(self, edges: Iterable[tuple[str, str]]) -> None:
        """Add edges to different nodes; the rules of wiring decide which parameters they fill."""
        self.link_all([(down, self._wired(up, down)) for up, down in edges])

    def _wired(self, up: str, down: str) -> Wire:
        entry = self.entry(down)
        self.entry(up)
        _check_free(entry, up)
        wires = wire(entry.spec, [up], self.has, entry.wires, by_name=False)
        return next(w for w in wires if w.up == up)

    def link(self, down: str, new: Wire) -> None:
        """Add an edge with its wire."""
        entry = self.entry(down)
        if not self.has(new.up):
            raise self._unknown(new.up, down)
        _check_free(entry, new.up)
        raised = raise_levels(new.up, down, self.level, self.downs)
        if isinstance(raised, tuple):
            raise CycleError(raised)
        self._move(raised)
        self._put(entry.spec, tuple(sorted((*entry.wires, new), key=lambda w: w.up)))
        self._join(new.up, down)

    def link_all(self, edges: Sequence[tuple[str, Wire]]) -> None:
        """Add edges as (downstream, wire). Levels are updated once for all of them."""
        if len(edges) < 8:
            for down, new in edges:
                self.link(down, new)
            return
        found: dict[str, list[Wire]] = {}  # by downstream
        for down, new in edges:
            self._join(new.up, down)
            found.setdefault(down, []).append(new)
        for down, wires in found.items():
            entry = self.entry(down)
            for new in wires:
                _check_free(entry, new.up)
            self._put(entry.spec, tuple(sorted((*entry.wires, *wires))))
        heads = {down for down, new in edges if self.level(new.up) >= self.level(down)}
        self._move(relevel(heads, self.level, self._ups, self.downs))

    def unlink(self, up: str, down: str) -> None:
        """Remove an edge."""
        self.unlink_all([(up, down)])

    def unlink_all(self, edges: Iterable[tuple[str, str]]) -> None:
        """Remove edges. Levels are updated once for all of them."""
        lost: dict[str, set[str]] = {}  # by upstream
        cut: dict[str, set[str]] = {}  # by downstream
        for up, down in edges:
            lost.setdefault(up, set()).add(down)
            cut.setdefault(down, set()).add(up)
        for down, ups in cut.items():
            entry = self.entry(down)
            left = tuple(w for w in entry.wires if w.up not in ups)
            if len(left) + len(ups) != len(entry.wires):
                up = min(ups.difference(w.up for w in entry.wires))
                self.entry(up)
                raise DagError(f"there is no edge {up} -> {down}")
            self._put(entry.spec, left)
        for up, downs in lost.items():
            self._places[up] = self.level(up), without_downs(self.downs(up), downs)
        seeds = [down for down, ups in cut.items() if any(self.level(up) + 1 == self.level(down) for up in ups)]
        self._move(lower_levels(seeds, self.level, self._ups, self.downs))

    def check(self) -> None:
        """Raise `UnboundParameter` or `TypeMismatch` if an edited node and its neighbours do not fit."""
        for name, entry in self._entries.items():
            if entry is not None:
                if name in self._rewired:
                    check_wires(entry.spec, entry.wires)
                self._check_models(entry)
        for name in sorted(self._respecced):
            if self._result_type_changed(name):
                for down in sorted(self.downs(name)):
                    self._check_models(self.entry(down))

    def _check_models(self, entry: Entry) -> None:
        check_models(entry.spec, entry.wires, self._spec)

    def _spec(self, name: str) -> NodeSpec:
        return self.entry(name).spec

    def entry(self, name: str) -> Entry:
        entry = self.find(name)
        if entry is None:
            raise self._unknown(name)
        return entry

    def _result_type_changed(self, name: str) -> bool:
        old, new = self._before[0].get(name), self.find(name)
        if old is None or new is None:
            return False
        return (old.spec.out_model, gives(old.spec)) != (new.spec.out_model, gives(new.spec))

    def _unknown(self, name: str, down: str = "") -> DagError:
        return unknown_node(name, self.maps()[0], f"{down} is set to run after it" if down else "")

    def level(self, name: str) -> int:
        level = self._level(name)
        assert level is not None
        return level

    def _ups(self, name: str) -> list[str]:
        return [w.up for w in self.entry(name).wires]

    def _put(self, spec: NodeSpec, wires: tuple[Wire, ...]) -> None:
        self._entries[spec.name] = Entry(spec.placed(), wires)
        self._rewired.add(spec.name)


def _check_free(entry: Entry, up: str) -> None:
    if any(w.up == up for w in entry.wires):
        raise DagError(f"there is already an edge {up} -> {entry.spec.name}")
