"""Editing a proposal before it is approved: leave out nodes, or change parameters.

The edited change becomes a new proposal by the user who edited it. On the original, that user requests changes and
refers to the new proposal.
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from ...core.base.errors import DagError
from ...core.base.frozen import FrozenDict
from ...core.dag.changeset import Changeset
from ...core.dag.code.source.text_nodes import own_params
from ...core.dag.dag import Dag


class NodeEdit(NamedTuple):
    """The change of one node. `params`: its new parameters, with their values as Python literals."""

    node: str
    label: str
    params: Mapping[str, str]


def parts(change: Changeset) -> list[NodeEdit]:
    """The parts of a change that can be edited, one for each node."""
    signs = {"+": change.added, "~": change.changed, "−": change.removed}
    return [NodeEdit(name, f"{sign} {name}", _params(change, name)) for sign, names in signs.items() for name in names]


def _params(change: Changeset, name: str) -> dict[str, str]:
    spec = change.nodes[name].new
    return {key: repr(value) for key, value in own_params(spec).items()} if spec is not None else {}


def edited(change: Changeset, dag: Dag, kept: Collection[str], values: Mapping[tuple[str, str], str]) -> Changeset:
    """The kept parts of a change, rebased on the current graph. `values` maps (node, parameter) to a Python literal.
    Raises `DagError`."""
    rebased = change.rebase(dag)
    target = getattr(rebased, "target", None)
    if target is None:
        raise DagError(f"the proposal conflicts with v{dag.version}: {rebased}")
    for part in parts(change):
        if part.node not in kept:
            target = _undone(target, dag, part.node)
    for (name, key), text in values.items():
        if name in kept and name in target:
            spec = target.nodes[name]
            if text == repr(spec.params[key]):  # unchanged; the repr of some values is no literal
                continue
            value = literal(text, f"{name}: {key}")
            if spec.params[key] != value or type(spec.params[key]) is not type(value):
                target = target.replace_node(name, spec.but(params={**spec.params, key: value}))
    made = Changeset.between(dag, target)
    if made.empty:
        raise DagError("the edit leaves nothing to propose; reject the proposal instead")
    handling = {name: how for name, how in change.handling.items() if name in made.nodes}
    return replace(made, handling=FrozenDict(handling))


def _undone(target: Dag, dag: Dag, name: str) -> Dag:
    """The graph with the change of one node reverted."""
    if name in target and name not in dag:
        return target.remove_node(name)
    if name in target:
        return target.replace_node(name, dag.nodes[name])
    return target.add_node(dag.nodes[name])


def literal(text: str, what: str) -> Any:
    """A value that a user has typed. Raises `DagError`."""
    try:
        return ast.literal_eval(text)
    except (ValueError, SyntaxError) as error:
        raise DagError(f"{what} must be a Python literal, such as 3 or 'text', not {text}") from error
