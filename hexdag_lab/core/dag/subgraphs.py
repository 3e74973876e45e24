"""Named subgraphs: `add_subgraph(parent, sub, name="asia")` adds `load` as `asia_load`, so `sub` can be added again."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import DuplicateNode, InvalidName, SchemaError
from hexdag_lab.core.base.field_types import brief, checked_as
from hexdag_lab.core.base.frozen import FrozenDict

from .node import part_of
from .options import check_name
from .structure.entry import Entry
from .wiring import MANY, Wire

Subgraphs = FrozenDict[tuple[str, ...]]  #: the nodes of each subgraph, sorted, by its name


def subgraph_name(name: object) -> str:
    """Return a subgraph's name as it is stored. Raises `InvalidName` unless a node could have it."""
    if not isinstance(name, str):
        raise InvalidName(f'the name of a subgraph must be text, not {brief(name)}; write name="asia"')
    try:
        check_name(composed(name))
    except InvalidName as error:
        raise InvalidName(f"a subgraph's name begins the names of its nodes, but {error}") from None
    return composed(name)


def prefixed(entry: Entry, subgraph: str, others: Container[str]) -> Entry:
    """Return a node of a subgraph under its full name, with the same wires.

    Its `inputs` point at the subgraph's own nodes. Once the graph is written as code, a parameter would otherwise be
    filled by the one of `others` that has its name, even if it had kept its default."""
    spec = entry.spec
    wires = tuple(sorted(Wire(f"{subgraph}_{wire.up}", wire.param) for wire in entry.wires))
    inputs = {wire.param: wire.up for wire in wires if wire.param not in (None, MANY)}
    for param in spec.code.params:
        keeps_default = not param.required and param.name not in inputs and param.name not in spec.params
        if keeps_default and param.name != spec.code.collector and spec.input_for(param.name) in others:
            inputs[param.name] = f"{subgraph}_{spec.input_for(param.name)}"
    if whole := part_of(spec):
        outputs = tuple(f"{subgraph}_{output}" for output in spec.params["outputs"])
        spec = spec.but(params={"of": f"{subgraph}_{whole}", "part": f"{subgraph}_{spec.name}", "outputs": outputs})
        inputs = {}
    return Entry(spec.but(name=f"{subgraph}_{spec.name}", inputs={**spec.inputs, **inputs}, outputs=()), wires)


def check_unused(subgraph: str, nodes: Iterable[str], graph: Container[str]) -> None:
    """Raise `DuplicateNode` if a graph already has a node of a subgraph."""
    if taken := sorted(node for node in nodes if node in graph):
        raise DuplicateNode(f"the graph already has {taken[0]!r}; give the subgraph another name than {subgraph!r}")


def with_subgraph(subgraphs: Subgraphs, name: str, nodes: Iterable[str]) -> Subgraphs:
    """Return subgraphs with one more, whose `nodes` lack the prefix. Raises `DuplicateNode` if its name is taken."""
    name = subgraph_name(name)
    if name in subgraphs:
        raise DuplicateNode(f"this change already has a subgraph {name!r}; give the second one another name")
    return subgraphs.updated({name: tuple(sorted(f"{name}_{node}" for node in nodes))})


def checked_subgraphs(value: object) -> Subgraphs:
    """Return subgraphs that were read from text, which may come from an agent. Raises `SchemaError`."""
    subgraphs = checked_as(Subgraphs, value, "the subgraphs of a change")
    for name, nodes in subgraphs.items():
        if not all(node.startswith(f"{name}_") for node in nodes):
            raise SchemaError(f"the nodes of the subgraph {name!r} must begin with its name")
    return subgraphs


def remaining(subgraphs: Mapping[str, tuple[str, ...]], nodes: Container[str]) -> Subgraphs:
    """Return subgraphs with only those of their nodes that a graph has. One that has none left is gone."""
    present = {name: tuple(node for node in members if node in nodes) for name, members in subgraphs.items()}
    return FrozenDict({name: members for name, members in present.items() if members})
