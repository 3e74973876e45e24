"""The owner's code that a study keeps from experiments: what only its holdout uses, and what makes the labels."""

from __future__ import annotations

import builtins
import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from types import MappingProxyType

from hexdag_lab.core.dag.code.display.hidden import HiddenCode, withheld
from hexdag_lab.core.dag.code.proposed_text.reach import NameGraph
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName
from hexdag_lab.core.dag.code.source.literals import literal
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import part_of
from hexdag_lab.core.dag.structure.levels import reached
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.core.runs.value import ValueRef

_COMMON = frozenset({"", "None", "True", "False", "0", "1", "{}", "[]", "()"})  #: values that tell nothing


def holdout_only(dag: Dag, objective: str, holdout: str) -> frozenset[str]:
    """Return the holdout's own nodes: itself, and those that it needs and the objective does not."""
    if holdout not in dag or objective not in dag:
        return frozenset()
    return (dag.above(holdout) | {holdout}) - dag.above(objective) - {objective}


def label_nodes(dag: Dag, may_change: Collection[str], *judges: str) -> frozenset[str]:
    """Return the nodes whose results reach some judges past all that changed code may take."""
    takes = frozenset(may_change).union(*map(dag.dependencies, may_change))
    above = reached(judges, lambda name: dag.dependencies(name) - takes)
    return above.union(judges) - dag.below(*may_change)


class Withheld:
    """What a study keeps from changed code and from its agents. Whatever the changeable nodes use stays theirs.

    Args:
        dag: The baseline.
        may_change: The changeable nodes.
        objective: The objective's node.
        holdout: The holdout's node; empty if there is none.
        offered: The owner's definitions besides those of the nodes.
        inputs: The run's inputs.

    Attributes:
        hidden: What is neither shown nor sent: the holdout's own nodes, and the definitions that only they use.
        barred: The definitions that changed code may not use, with the reasons: those, and the code of the labels.
    """

    def __init__(
        self,
        dag: Dag,
        may_change: Collection[str],
        objective: str,
        holdout: str,
        offered: Mapping[GlobalName, Definition] = MappingProxyType({}),
        inputs: Mapping[str, ValueRef] = MappingProxyType({}),
    ) -> None:
        own, scored = holdout_only(dag, objective, holdout), dag.above(objective) | {objective}
        specs = sorted(dag.nodes.values(), key=lambda spec: spec.name not in own)  # of equal names, the last counts
        self._dag, self._offered, self._inputs = dag, offered, inputs
        used = {part.place: part for spec in specs if spec.source for part in spec.source.definitions}
        self._known = {**used, **offered}
        cut = {
            place for place, part in offered.items() if part.kind in ("withheld", "module")
        }  # as the terms keep them
        self._reach = NameGraph(self._known | {place: used[place] for place in cut & used.keys()})
        self.hidden = HiddenCode(own, self._reach.with_users(dict(self._of_holdout(own)), exempt=self._used_by(scored)))

        labels = label_nodes(dag, may_change, *filter(None, (objective, holdout)))
        self._why = {name: f"the node {name}, which gives the labels that are scored" for name in sorted(labels - own)}
        self._why |= {name: _holdouts(name) for name in sorted(own)}
        code = self._functions(self._why)
        code |= {place: why for name, why in self._why.items() for place in self._reach.wrapped_by(dag.nodes[name])}
        scorers = self._functions(dict.fromkeys(scored & dag.below(*may_change), ""))  # the holdout may share one
        code = {place: why for place, why in code.items() if place not in scorers}
        self.barred = {**self._reach.with_users(code, exempt=self._used_by(may_change)), **self.hidden.names}

    def _functions(self, reasons: Mapping[str, str]) -> dict[GlobalName, str]:
        """The places of the functions of some nodes, each with the reason for its node."""
        nodes = self._dag.nodes
        return {place: why for name, why in reasons.items() for place in self._reach.functions_of(nodes[name])}

    def _used_by(self, nodes: Iterable[str]) -> set[GlobalName]:
        return self._reach.of_nodes(self._dag.nodes[name] for name in nodes)

    def _of_holdout(self, nodes: Iterable[str]) -> Iterator[tuple[GlobalName, str]]:
        """All that the holdout's own nodes use, and the constants that have the same values."""
        known, values = self._reach.known, dict[str, str]()
        for name in sorted(nodes, key=self._dag.level, reverse=True):  # the last reason counts
            values |= dict.fromkeys(self._given_to(name) - _COMMON, _holdouts(name))
            for place in self._used_by([name]) | self._reach.functions_of(self._dag.nodes[name]):
                if place in known and known[place].kind != "import":
                    if "," in (value := _value_of(known[place])):  # single numbers are often equal by chance
                        values[value] = _holdouts(name)
                    yield place, _holdouts(name)
        for place, part in self._offered.items():
            if part.kind == "withheld":
                yield place, part.lacks
            elif (value := _value_of(part)) in values:
                yield place, values[value]

    def _given_to(self, node: str) -> set[str]:
        """The values that a node gets as parameters and inputs, as they would be written in a constant."""
        entry = self._dag.entries[node]
        if part_of(entry.spec):
            return set()
        params = own_params(entry.spec)
        inputs = (self._inputs[name] for name in taken(entry, self._inputs))
        plain = [json.loads(kept.inline) for kept in inputs if kept.codec == "json" and kept.inline is not None]
        return {literal(value) for value in (params, *params.values(), *plain)}

    def names(self) -> dict[GlobalName, Definition]:
        """Return the owner's definitions for changed code. Those that it may not use only say why."""
        names = {part.place: part for part in self.hidden.definitions(self._known.values())}
        names |= {place: withheld(place, why) for place, why in self.barred.items()}
        modules = {spec.source.module for spec in self._dag.nodes.values() if spec.source}
        for node, why in self._why.items():  # a node whose function has another name, or none
            for module in () if hasattr(builtins, node) else modules:
                names.setdefault((module, node), withheld((module, node), why))
        return names

    def sent_whole(self, nodes: Iterable[str]) -> dict[str, str]:
        """Return the owner's modules that come whole with the code of some nodes, each with a hidden name in it."""
        sources = (self._dag.nodes[name].source for name in nodes)
        parts = [part for source in sources if source for part in source.definitions]
        whole = {part.module for part in parts if part.kind == "module"}
        whole |= {part.origin[0] for part in parts if part.origin and not part.origin[1]}
        return {module: name for module, name in sorted(self.hidden.names, reverse=True) if module in whole}


def _holdouts(node: str) -> str:
    return f"the node {node}, which only the holdout needs"


def _value_of(part: Definition) -> str:
    return part.text.partition(" = ")[2] if part.kind == "constant" else ""
