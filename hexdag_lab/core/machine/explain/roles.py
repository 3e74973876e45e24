"""Tells the models that an objective scores from the data that it scores them on, by the edges of the graph."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from ...dag.dag import Dag
from ...dag.node import part_of


class Roles(NamedTuple):
    """The nodes above an objective. `unknown` are those that are probably models, though the graph does not say so."""

    data: frozenset[str]
    models: frozenset[str]
    unknown: frozenset[str]


def roles_in(dag: Dag, judges: Collection[str], may_change: Collection[str] = ()) -> Roles:
    """Split the upstreams of an objective's nodes. `may_change`: the nodes that a study of it may change.

    In `evaluate(model, split)` the data is `split` with its upstreams, and the nodes that reach `evaluate` only through
    `model` make the model. In `score(model)`, the data is among the inputs of `model`."""
    changeable = [name for name in may_change if name in dag]
    moved = dag.below(*changeable).union(changeable)
    data, unknown = set[str](), set[str]()
    for judge in judges:
        inputs = dag.dependencies(judge)
        if len(inputs) == 1:
            inputs = dag.dependencies(*inputs)
        model = _computed_from_others(dag, inputs) or _changed_by_study(dag, inputs, moved)
        likely = frozenset[str]() if model else _deepest(dag, inputs)
        data |= inputs - model - likely
        unknown |= likely
    data |= dag.above(*data)
    unknown = (unknown | dag.above(*unknown)) - data
    return Roles(frozenset(data), dag.above(*judges) - data - unknown, frozenset(unknown))


def _computed_from_others(dag: Dag, inputs: frozenset[str]) -> frozenset[str]:
    """The input that is computed from all others, or from the nodes whose `outputs` they are."""
    if len(inputs) < 2:
        return frozenset()
    last = max(inputs, key=dag.level)
    others = {part_of(dag.nodes[name]) or name for name in inputs - {last}}
    return frozenset({last} if others <= dag.above(last) and not part_of(dag.nodes[last]) else ())


def _changed_by_study(dag: Dag, inputs: frozenset[str], moved: frozenset[str]) -> frozenset[str]:
    """The inputs that a study changes, if another one is beyond its reach, and so gives the labels."""
    return (inputs & moved) - dag.above(*inputs) if inputs - moved else frozenset()


def _deepest(dag: Dag, inputs: frozenset[str]) -> frozenset[str]:
    """The input that takes more steps to compute than any other; none if there is a tie."""
    deepest = max(map(dag.level, inputs), default=0)
    last = frozenset(name for name in inputs if dag.level(name) == deepest)
    return last if len(last) == 1 < len(inputs) else frozenset()
