"""Edits of a draft, as writes.

An edit is a `Changeset` on the graph that a replica shows, as in a proposal. An ordinary edit also resolves a conflict,
because it supersedes all writes to the key that its author has seen.

Nodes that a run has started, and the edges into them, are *pinned*. Pins are written under a replica id of their own,
which has only seen the initial graph of the draft. So a pin never supersedes an edit. An edit that was made without
knowledge of the pin is in conflict with it, and a later one is refused.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from hexdag_lab.core.base.errors import DagError, FrozenNode
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset, EdgeChange, NodeChange
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.structure.entry import Edge

from .clock import Dot
from .replica import Replica, Write
from .view import EMPTY, edge_key, edge_of, moved, named, pinned

BASE = "base-"  #: prefix of the replica id under which the initial graph is written, the same in all copies
PINS = "pins-"  #: prefix of the replica id under which a replica writes its pins
AUTHORS = (BASE, PINS)  #: prefixes of ids that are not copies of the draft


def is_edit(dot: Dot) -> bool:
    """Return whether a write is an edit, and not part of the initial graph or a pin."""
    return not dot.replica.startswith(AUTHORS)


def values(change: Changeset) -> dict[str, Any]:
    """Return the new values of a change of the graph, by key."""
    nodes: dict[str, Any] = {name: node.new for name, node in change.nodes.items()}
    return nodes | {edge_key(*edge): wire.new for edge, wire in change.edges.items()}


def write(replica: Replica, wanted: Mapping[str, Any], by: str = "", at: int = 0) -> Replica:
    """Return the replica with new values for keys. Pinned keys stay pinned.

    Args:
        replica: The copy to write to.
        wanted: The new values by key.
        by: The author.
        at: The time in unix milliseconds.
    """
    return replica.write(wanted, by, at, pinned(replica, wanted))


def edit(replica: Replica, change: Changeset, by: str = "", at: int = 0) -> Replica:
    """Return the replica with a change of the shown graph. `by` and `at` are as for `write`."""
    return write(replica, values(change), by, at)


def settled(replica: Replica, key: str, dot: Dot | None) -> dict[str, Any]:
    """Return the values that resolve a conflict in favour of one write.

    Args:
        replica: The copy that has the conflict.
        key: The node or edge.
        dot: The write to keep. None removes the key.

    Raises:
        DagError: If there is no such write.
    """
    slot = replica.slots.get(key)
    found = [w for w in slot.writes if w.dot == dot] if slot else []
    if slot is None or (dot is not None and not found):
        raise DagError(f"{key!r} has no write {dot}; the conflict has been resolved, so look at the draft again")
    return {key: found[0].value if found else None}


def settle(replica: Replica, key: str, dot: Dot | None, by: str = "", at: int = 0) -> Replica:
    """Return the replica with a conflict resolved by an ordinary edit; see `settled`."""
    return write(replica, settled(replica, key, dot), by, at)


def frozen(replica: Replica, wanted: Mapping[str, Any]) -> FrozenNode | None:
    """Return the refusal if the values would change a started node or its inputs, otherwise None."""
    for key, value in wanted.items():
        edge, slot = edge_of(key), replica.slots.get(key)
        node = edge[1] if edge else key
        if not pinned(replica, [node]) or (slot is not None and slot.shown.value == value):
            continue
        if edge is None and value is None:
            text, fix = f"{node} has started, so it cannot be removed", "propose the removal to the run instead"
            return FrozenNode(text, rule="started", fix=fix)
        if edge is not None and (value is not None or (slot is not None and slot.shown.pinned)):
            text = f"{node} has started, so its inputs cannot change (edge {named(key)})"
            return FrozenNode(text, rule="frozen-input", fix=f"add a new node after {edge[0]} instead")
    return None


def began(replica: Replica) -> Replica | None:
    """Return the initial graph of a draft, as a replica."""
    names = [name for name in replica.seen if name.startswith(BASE)]
    if not names:
        return None
    return Replica(names[0]).deliver(w for w in replica.log.values() if w.dot.replica == names[0])


def proposed(replica: Replica, shown: Dag, head: Dag) -> Changeset:
    """Return the changes of a draft since its initial graph, as a change of a run.

    The run may have applied an earlier state of the draft. That is not a conflict: the change then starts from it.

    Args:
        replica: A copy of the draft.
        shown: The graph that it shows.
        head: The run's current graph.
    """
    base = began(replica) or Replica("")
    start = {key: _wanted(slot.shown.value) for key, slot in base.slots.items()}
    change = Changeset.between(moved(EMPTY, Replica(base.id), base).dag, shown)
    ahead = Changeset.between(head, shown)
    written = {(w.key, _wanted(w.value)) for w in replica.log.values()}
    nodes, edges = dict[str, NodeChange](), dict[Edge, EdgeChange]()
    for key, now, new in (
        *((name, node.old, node.after) for name, node in ahead.nodes.items()),
        *((edge_key(*edge), wire.old, wire.new) for edge, wire in ahead.edges.items()),
    ):
        was, edge = start.get(key), edge_of(key)
        if now != was and (key, now) not in written:
            if new != was:
                return change  # both have changed it, so the run will report the conflict
            continue  # only the run has changed it
        if edge is None:
            nodes[key] = ahead.nodes[key]
        else:
            edges[edge] = ahead.edges[edge]
    found, rebased = Changeset(head.digest, FrozenDict(nodes), edges), change.rebase(head)
    return change if isinstance(rebased, Changeset) and rebased.digest == found.digest else found


def _wanted(value: Any) -> Any:
    """A value that can be compared: the digest of a node, or the wire itself."""
    return value.digest if isinstance(value, NodeSpec) else value


def pins(replica: Replica, ran: Dag, nodes: Iterable[str], by: str = "", at: int = 0) -> tuple[Write, ...]:
    """Return the writes that pin nodes and the edges into them. Deliver and send them like edits.

    Args:
        replica: A copy of the draft.
        ran: The run's graph, to which they are pinned.
        nodes: The nodes to pin. Those that are not in the initial graph, or are pinned already, are left out.
        by: The author.
        at: The time in unix milliseconds.
    """
    base = began(replica)
    known = [name for name in sorted(nodes) if base is not None and name in base.slots]
    fresh = sorted({*known} - pinned(replica, known))
    if base is None or not fresh:
        return ()
    wanted: dict[str, Any] = {name: ran.nodes[name] for name in fresh}
    wanted |= {edge_key(w.up, name): w for name in fresh for w in ran.wires(name) if w.up in base.slots}
    author = f"{PINS}{replica.id}"
    seen = base.seen.updated({author: replica.seen[author]}) if author in replica.seen else base.seen
    return tuple(Replica(author, seen).write(wanted, by, at, wanted).log.values())
