"""`HiddenCode`: the nodes and definitions whose code and values a study keeps from a reader until it has ended.

A `Definition` is the text of one helper, constant or import of a node. Its "place" is its module and its name.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.code.proposed_text.reach import file_without
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec

HIDDEN = "hidden until the study has ended"


class HiddenCode(NamedTuple):
    """What a study hides of the owner's code.

    Attributes:
        nodes: The nodes whose code and parameters are hidden.
        names: The hidden definitions, each with the reason.
    """

    nodes: frozenset[str] = frozenset()
    names: Mapping[GlobalName, str] = MappingProxyType({})

    def union(self, other: HiddenCode) -> HiddenCode:
        return HiddenCode(self.nodes | other.nodes, {**self.names, **other.names})

    def covers(self, spec: NodeSpec) -> bool:
        """Return whether a node is hidden, or has a hidden definition in its code."""
        parts = spec.source.definitions if spec.source and self.names else ()
        return spec.name in self.nodes or any(part.place in self.names for part in parts)

    def definitions(self, definitions: Iterable[Definition]) -> list[Definition]:
        """Return definitions without the text of the hidden ones, also inside the files of modules."""
        return [self._definition(part) for part in definitions]

    def _definition(self, part: Definition) -> Definition:
        """Return a placeholder for a hidden definition, a file without its hidden statements, or else `part` itself."""
        if part.place in self.names:
            return withheld(part.place, self.names[part.place])
        return file_without(part, self.names) if part.kind == "module" and self.names else part

    def graph(self, dag: Dag) -> Dag:
        """Return a graph without the hidden parameter values. It is only good for display."""
        specs = [dag.nodes[name] for name in self.nodes if name in dag and own_params(dag.nodes[name])]
        nodes = {spec.name: NodeChange(spec.digest, _without_values(spec)) for spec in specs}
        return dag.apply(Changeset(dag.digest, nodes)) if nodes else dag

    def change(self, change: Changeset) -> Changeset:
        """Return a change without the hidden parameter values. It is only good for display."""
        nodes = dict(change.nodes)
        for name in self.nodes.intersection(nodes):
            if (spec := nodes[name].new) is not None:
                nodes[name] = NodeChange(nodes[name].old, _without_values(spec))
        return replace(change, nodes=FrozenDict(nodes), target=None) if self.nodes else change


NOTHING_HIDDEN = HiddenCode()


def withheld(place: GlobalName, why: str) -> Definition:
    """Return what stands in for a definition that is withheld."""
    module, name = place
    return Definition(module, name, "withheld", f"{name or '_'} = ...  # {HIDDEN}", lacks=why)


def _without_values(spec: NodeSpec) -> NodeSpec:
    return spec.but(params={**spec.params, **dict.fromkeys(own_params(spec), "hidden")})
