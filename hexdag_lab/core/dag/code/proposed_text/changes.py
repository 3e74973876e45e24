"""Turns new texts, parameter values and removals into one change of a graph."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace
from hashlib import sha256
from typing import Any

from ....base.errors import DagError, SchemaError
from ....base.frozen import FrozenDict
from ...changeset import Changeset, Handling
from ...dag import Dag
from ...node import DIGEST, REPLACED, SOURCE, TEXT_PARAMS, NodeSpec, part_of
from ...structure.entry import Entry, unknown_node
from ...wiring import MANY, Wire, wire
from ..source.text_nodes import is_text
from ..syntax import Function, names_in
from .parsing import checked_tree, without


def check_changeable(spec: NodeSpec) -> None:
    """Raise `SchemaError` for one of a node's `outputs`: no file could hold other code or values for it."""
    if whole := part_of(spec):
        raise SchemaError(f"{spec.name} is one of the outputs of {whole}, and has no code of its own; change {whole}")


def with_params(spec: NodeSpec, params: Mapping[str, Any]) -> NodeSpec:
    """Return a node with other values for some parameters. Raises `SchemaError`, `UnboundParameter`."""
    check_changeable(spec)
    if is_text(spec) and (text := sorted(TEXT_PARAMS & params.keys())):
        raise SchemaError(f"{spec.name}: {text[0]} belongs to its code; run.rewrite({spec.name!r}, …) changes that")
    return spec.but(params={**spec.params, **params})


def text_params(source: str, replaced: str) -> dict[str, str]:
    """Return the parameters that carry a node's text. `replaced` is the text before, if the journal lacks it."""
    return {SOURCE: source, DIGEST: sha256(source.encode()).hexdigest(), REPLACED: replaced}


def texts_by_node(dag: Dag, code: Mapping[str, str], *, by_owner: bool) -> dict[str, str]:
    """Return the new text of each node, from the texts in `code`. Raises `SchemaError` for one that is not valid.

    Unless it is the owner's, a text that also defines the functions of other nodes changes those nodes, too. Each of
    them gets the text without the functions of the others, except for those that the text calls."""
    texts = dict(code)
    for name, source in code.items():
        if not isinstance(source, str):
            raise SchemaError(f"the code of {name} must be text, not {type(source).__name__}")
        functions = {part.name for part in checked_tree(source).body if isinstance(part, Function)}
        other_nodes = {other for other in functions if other in dag and other not in code}
        if name in functions and other_nodes and not by_owner:
            never_called = {*other_nodes, name} - names_in(source).loaded
            texts |= {node: without(source, never_called - {node}) for node in (name, *other_nodes)}
    return texts


def checked_removals(dag: Dag, removed: set[str], *, texts: AbstractSet[str], params: AbstractSet[str]) -> set[str]:
    """Return the removed nodes with their `outputs`. Raises `DagError` for a node that cannot be edited as asked.

    `texts` and `params` are the nodes that get a new text, and new values."""
    changed = {*texts, *params}
    if unknown := {*removed, *(params - texts)} - set(dag):  # only a text may add a node
        raise unknown_node(min(unknown), dag)
    outputs = {part for name in removed for part in dag.dependents(name) if part_of(dag.nodes[part]) == name}
    for name in sorted(changed.intersection(dag)):
        check_changeable(dag.nodes[name])
    if conflicts := changed & (removed | outputs):
        raise DagError(f"{min(conflicts)} is both changed and removed; leave out one of the two")
    return removed | outputs


def change_to(
    dag: Dag, specs: Mapping[str, NodeSpec], removed: set[str], after: Mapping[str, Sequence[str]], *, rerun: bool
) -> Changeset:
    """Return the change that sets some nodes and removes others.

    `after` has the upstreams of new nodes. `rerun` says whether changed nodes that have finished run again."""
    for name in (name for name in after if name in dag and after[name]):
        raise SchemaError(
            f"{name} is already in the graph, after {', '.join(dag.dependencies(name)) or 'nothing'}; leave out after, "
            "and change its edges separately from its code"
        )
    remaining = {*dag, *specs} - removed
    entries = []
    for name in sorted(remaining):
        kept_wires = tuple(old for old in dag.wires(name) if old.up in remaining) if name in dag else ()
        if name in specs:
            entries.append(Entry(specs[name], _rewired(specs[name], kept_wires, after.get(name, ()), remaining)))
        else:
            entries.append(Entry(dag.nodes[name], kept_wires))
    change = Changeset.between(dag, Dag.from_entries(entries, dag.version))
    handling = {name: Handling("finish_old", "rerun" if rerun else "keep") for name in change.touches if name in dag}
    handling |= dict.fromkeys(removed, Handling("restart", "keep"))  # stops a running attempt at once
    return replace(change, handling=FrozenDict(handling))


def _rewired(spec: NodeSpec, wires: Iterable[Wire], after: Iterable[str], nodes: set[str]) -> tuple[Wire, ...]:
    """Return the wires of a node with new code. An upstream is dropped with the parameter that it filled."""
    parameters, _, collector = spec.code.shape
    unfilled = {name for name in parameters if name not in spec.params}
    # A wire to None only sets the order. One to MANY needs a parameter that collects any number of upstreams.
    still_valid = {None, MANY, *unfilled} if collector else {None, *unfilled}
    return wire(spec, after, nodes.__contains__, [old for old in wires if old.param in still_valid])
