"""The data of a graph for each node: `Entry` is its content, `NodePlace` is derived from that."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from typing import Any, NamedTuple

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import UnknownNode
from hexdag_lab.core.base.persistent.merkle import MerkleMap
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.node import NodeSpec, name_of
from hexdag_lab.core.dag.wiring import MANY, Wire, needs_item_parameter

Edge = tuple[str, str]


class Entry(NamedTuple):
    """A node in a graph: its spec and its wires, sorted by upstream."""

    spec: NodeSpec
    wires: tuple[Wire, ...] = ()

    @property
    def digest(self) -> bytes:
        """Content hash: 32 bytes. Not cached here, because the map of the entries caches its hashes."""
        # The length before each text makes the encoding unique. `canonical` would take three times as long.
        wires = "".join([f"{len(up)} {up} {'-' if p is None else f'{len(p)} {p}'} " for up, p in self.wires])
        return sha256(self.spec.identity() + wires.encode("utf-8", "surrogatepass")).digest()


type Downs = tuple[str, ...] | LayeredMap[bool]
"""The names of downstreams, unordered. More than `MAX_TUPLE` are a `LayeredMap`, which makes edits at a hub cheap."""

type NodePlace = tuple[int, Downs]
"""The level and the downstreams of a node. They share a record, so that an edit finds both with one lookup."""

MAX_TUPLE = 32


def downs_of(names: Sequence[str]) -> Downs:
    """Downstreams from distinct names."""
    return tuple(names) if len(names) <= MAX_TUPLE else LayeredMap(dict.fromkeys(names, True))


def with_down(downs: Downs, name: str) -> Downs:
    """Downstreams with one more name, which must be new."""
    if isinstance(downs, tuple):
        return (*downs, name) if len(downs) < MAX_TUPLE else downs_of((*downs, name))
    return downs.update({name: True})


def without_downs(downs: Downs, names: Collection[str]) -> Downs:
    """Downstreams without some names."""
    if isinstance(downs, tuple):
        return tuple([name for name in downs if name not in names])
    return downs.update(dict.fromkeys(names))


def unbound_params(entry: Entry, inputs: Container[str] = ()) -> list[str]:
    """The required parameters of a node without a wire, a value or one of these inputs of the run."""
    filled = {w.param for w in entry.wires}
    missing = [p.name for p in entry.spec.required() if p.name not in filled]
    collector = entry.spec.code.collector
    needs_many = any(p.name == collector and p.required for p in entry.spec.code.params)
    if needs_many and collector not in filled and MANY not in filled and collector not in entry.spec.params:
        missing.append(str(collector))
    missing = [param for param in missing if entry.spec.input_for(param) not in inputs]
    missing = [param for param in missing if f"{entry.spec.name}.{param}" not in inputs]
    if needs_item_parameter(entry.spec):
        named = [param for param in missing if param in entry.spec.inputs]
        return named + _without_item([param for param in missing if param not in named], str(entry.spec.each))
    return missing


def _without_item(missing: list[str], source: str) -> list[str]:
    """Leave out the parameter of a map that gets the item.

    If several are free, the map cannot run, and this only chooses what the error names: `paper` goes with `papers`."""
    free = [param for param in missing if param != source]
    likely = [param for param in free if source.startswith(param)] or free
    return [param for param in missing if param not in likely[:1]]


def unknown_node(name: str, names: Iterable[str], why: str = "") -> UnknownNode:
    """The error for a name that is not in the graph. It lists the existing names."""
    reason = f", but {why}" if why else ""
    return UnknownNode(f"there is no node {name!r}{reason}; {existing_nodes(names)}")


def existing_nodes(names: Iterable[str], most: int = 8) -> str:
    """The end of a message about an unknown node: the first names of the graph, which may be empty."""
    known = sorted(names)
    shown = ", ".join(known[:most]) + (", …" if len(known) > most else "")
    return f"the nodes are {shown}" if known else "the graph is empty"


class Specs(Mapping[str, NodeSpec]):
    """Read-only view of a graph's specs by name."""

    def __init__(self, entries: MerkleMap[Entry]) -> None:
        self._entries = entries

    def __getitem__(self, name: str) -> NodeSpec:
        entry = self._entries.get(name_of(name))
        if entry is None:
            raise unknown_node(name_of(name), self._entries)
        return entry.spec

    def get(self, name: str, default: Any = None) -> Any:
        entry = self._entries.get(composed(name))
        return default if entry is None else entry.spec

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and composed(name) in self._entries

    def __iter__(self) -> Iterator[str]:
        return iter(sorted(self._entries))

    def __len__(self) -> int:
        return len(self._entries)
