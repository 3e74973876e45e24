"""Gives the new nodes of a change other names, without changing what they compute."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from graphlib import TopologicalSorter

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.frozen import FrozenDict

from .changeset import Changeset, EdgeChange, NodeChange
from .node import NodeSpec, part_of
from .structure.entry import Entry
from .wiring import Wire

_ANY_NAME = "node"


def renamed(change: Changeset, names: Mapping[str, str]) -> Changeset:
    """Return a change in which some added nodes have new names. `names` maps each old name to the new one."""
    names = {old: new for old, new in names.items() if old != new}
    if not names:
        return change
    nodes = {}
    for name, node in change.nodes.items():
        spec = None if node.new is None else _renamed_spec(node.new, names)
        nodes[names.get(name, name)] = NodeChange(node.old, spec)
    edges = {}
    for (up, down), edge in change.edges.items():
        wire = None if edge.new is None else _renamed_wire(edge.new, names)
        edges[names.get(up, up), names.get(down, down)] = EdgeChange(edge.old, wire)
    generated = {first: names.get(name, name) for first, name in change.intent.generated.items()}
    return replace(
        change,
        nodes=FrozenDict(nodes),
        edges=dict(sorted(edges.items())),
        handling=FrozenDict({names.get(name, name): how for name, how in change.handling.items()}),
        results=FrozenDict({names.get(name, name): outcome for name, outcome in change.results.items()}),
        intent=replace(change.intent, generated=FrozenDict(generated)),
        target=None,
    )


def renamed_entry(entry: Entry, names: Mapping[str, str]) -> Entry:
    """Return a node with new names for itself and its upstreams."""
    wires = sorted(_renamed_wire(wire, names) for wire in entry.wires)
    return Entry(_renamed_spec(entry.spec, names), tuple(wires))


def _renamed_wire(wire: Wire, names: Mapping[str, str]) -> Wire:
    return Wire(names.get(wire.up, wire.up), wire.param)


def _renamed_spec(spec: NodeSpec, names: Mapping[str, str]) -> NodeSpec:
    if (whole := part_of(spec)) in names:
        spec = spec.but(params={**spec.params, "of": names[whole]})
    name = names.get(spec.name, spec.name)
    inputs = {param: names.get(source, source) for param, source in spec.inputs.items()}
    if (name, inputs) == (spec.name, dict(spec.inputs)):
        return spec
    return spec.but(name=name, inputs=inputs)


def added_entries(change: Changeset) -> dict[str, Entry]:
    """Return the nodes that a change adds, with their wires. Upstream nodes come first."""
    specs = change.new_specs
    wires: dict[str, list[Wire]] = {name: [] for name in change.added}
    for (_, down), edge in sorted(change.edges.items()):
        if down in wires and edge.new is not None:
            wires[down].append(edge.new)
    upstreams = {name: [wire.up for wire in own if wire.up in wires] for name, own in wires.items()}
    order = TopologicalSorter(upstreams).static_order()
    return {name: Entry(specs[name], tuple(wires[name])) for name in order}


def work_key(entry: Entry) -> bytes:
    """Return what nodes share that do the same work: the spec without its name, and the upstreams."""
    return Entry(entry.spec.but(name=_ANY_NAME), entry.wires).digest


def nameless_digest(change: Changeset) -> bytes:
    """Return a digest that is the same for changes that differ only in their generated names."""
    generated = set(change.intent.generated.values())
    labels: dict[str, str] = {}
    for name, entry in added_entries(change).items():
        if name in generated:
            labels[name] = _label(work_key(renamed_entry(entry, labels)), labels.values())
    return renamed(change, labels).digest


def _label(key: bytes, taken: Iterable[str]) -> str:
    stem = f"node_{hash_of(key).hex()[:16]}"
    equal_nodes = sum(label.startswith(stem) for label in taken)  # one change may add the same work twice
    return f"{stem}_{equal_nodes}"
