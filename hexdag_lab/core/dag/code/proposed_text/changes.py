"""Turns new texts, parameter values and removals into one change of a graph.

A node's "text" is Python source that replaces its function. The "owner" is the user whose graph it is. A node that is
declared with `outputs=("train", "test")` has an "output node" for each of these parts of its result. A "wire" is an
edge from an upstream node, with the parameter that receives its result.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace
from hashlib import sha256
from typing import Any

from hexdag_lab.core.base.errors import DagError, SchemaError, error_with_fix
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code.syntax import Function, names_in
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import DIGEST, REPLACED, SOURCE, TEXT_PARAMS, NodeSpec, part_of
from hexdag_lab.core.dag.structure.entry import Entry, unknown_node
from hexdag_lab.core.dag.wiring import MANY, Wire, wire

from .parsing import checked_tree, without


def check_changeable(spec: NodeSpec) -> None:
    """Raise `SchemaError` for an output node: no file could hold other code or values for it."""
    if whole := part_of(spec):
        raise SchemaError(f"{spec.name} is one of the outputs of {whole}, and has no code of its own; change {whole}")


def with_params(spec: NodeSpec, params: Mapping[str, Any]) -> NodeSpec:
    """Return a node with other values for some parameters. Raises `SchemaError`, `UnboundParameter`."""
    check_changeable(spec)
    if is_text(spec) and (text := sorted(TEXT_PARAMS & params.keys())):
        fix = f"run.rewrite({spec.name!r}, …) changes that"
        raise error_with_fix(SchemaError, f"{spec.name}: {text[0]} belongs to its code", rule="part-of-code", fix=fix)
    return spec.but(params={**spec.params, **params})


def text_params(source: str, replaced: str) -> dict[str, str]:
    """Return the parameters that carry a node's text. `replaced` is the text before, if the journal lacks it."""
    return {SOURCE: source, DIGEST: sha256(source.encode()).hexdigest(), REPLACED: replaced}


def texts_by_node(dag: Dag, code: Mapping[str, str], *, by_owner: bool) -> dict[str, str]:
    """Return the new text of each node. `code` has the texts as they were submitted, by node.

    Others than the owner may submit one text with the functions of several nodes, which is split among these nodes.
    Raises `SchemaError` for a text that is not valid."""
    texts = dict(code)
    for name, source in code.items():
        if not isinstance(source, str):
            raise SchemaError(f"the code of {name} must be text, not {type(source).__name__}")
        functions = {part.name for part in checked_tree(source).body if isinstance(part, Function)}
        nodes_without_text = {function for function in functions if function in dag and function not in code}
        if name in functions and nodes_without_text and not by_owner:
            texts |= _split_among(source, nodes=[name, *nodes_without_text])
    return texts


def _split_among(source: str, nodes: Sequence[str]) -> dict[str, str]:
    """Return a copy of a text for each node, without the functions of the other nodes unless the text uses them."""
    unused_functions = set(nodes) - names_in(source).loaded
    return {node: without(source, unused_functions - {node}) for node in nodes}


def checked_removals(dag: Dag, removed: set[str], *, texts: AbstractSet[str], params: AbstractSet[str]) -> set[str]:
    """Return the `removed` nodes and their output nodes, which go with them.

    `texts` and `params` are the nodes that get a new text, and new parameter values, in the same change. Raises
    `DagError` if a node is unknown, cannot be changed, or is both changed and removed."""
    must_exist = removed | (params - texts)  # a text may add a node, but values alone cannot
    if unknown := must_exist - set(dag):
        raise unknown_node(min(unknown), dag)
    changed = {*texts, *params}
    for name in sorted(changed.intersection(dag)):
        check_changeable(dag.nodes[name])
    all_removed = removed | {output for name in removed for output in _output_nodes(dag, name)}
    if conflicts := changed & all_removed:
        raise DagError(f"{min(conflicts)} is both changed and removed; leave out one of the two")
    return all_removed


def _output_nodes(dag: Dag, node: str) -> list[str]:
    return [dependent for dependent in dag.dependents(node) if part_of(dag.nodes[dependent]) == node]


def change_to(
    dag: Dag, specs: Mapping[str, NodeSpec], removed: set[str], after: Mapping[str, Sequence[str]], *, rerun: bool
) -> Changeset:
    """Return the change that adds or replaces the nodes in `specs`, and removes the `removed` ones.

    `after` has the upstreams of each added node. `rerun` says whether changed nodes that have finished run again."""
    _check_only_new_nodes(after, dag)
    change = Changeset.between(dag, _edited_graph(dag, specs, removed, after))
    if_changed = Handling(running="finish_old", finished="rerun" if rerun else "keep")
    if_removed = Handling(running="restart", finished="keep")  # stops a running attempt, and nothing is left to start
    handling = {name: if_changed for name in change.touches if name in dag}
    handling |= dict.fromkeys(removed, if_removed)
    return replace(change, handling=FrozenDict(handling))


def _check_only_new_nodes(after: Mapping[str, Sequence[str]], dag: Dag) -> None:
    """Raise `SchemaError` if `after` gives upstreams to a node that the graph already has."""
    for name, upstreams in after.items():
        if upstreams and name in dag:
            raise SchemaError(
                f"{name} is already in the graph, after {', '.join(dag.dependencies(name)) or 'nothing'}; leave out "
                "after, and change its edges separately from its code"
            )


def _edited_graph(
    dag: Dag, specs: Mapping[str, NodeSpec], removed: set[str], after: Mapping[str, Sequence[str]]
) -> Dag:
    """Return the graph with the nodes in `specs`, and without the `removed` nodes and the wires from them.

    `after` has the upstreams of each added node."""
    remaining = {*dag, *specs} - removed
    entries = []
    for name in sorted(remaining):
        old_wires = dag.wires(name) if name in dag else ()
        kept_wires = tuple(old for old in old_wires if old.up in remaining)
        if name in specs:
            new_wires = _rewired(specs[name], kept_wires, after=after.get(name, ()), nodes=remaining)
            entries.append(Entry(specs[name], new_wires))
        else:
            entries.append(Entry(dag.nodes[name], kept_wires))
    return Dag.from_entries(entries, dag.version)


def _rewired(spec: NodeSpec, wires: Iterable[Wire], after: Iterable[str], nodes: set[str]) -> tuple[Wire, ...]:
    """Return the wires of a node with new code. An upstream is dropped with the parameter that it filled."""
    parameters, _, collector = spec.code.shape
    unfilled = {name for name in parameters if name not in spec.params}
    # A wire to None only sets the order. One to MANY needs a parameter that collects any number of upstreams.
    still_valid = {None, MANY, *unfilled} if collector else {None, *unfilled}
    return wire(spec, after, nodes.__contains__, [old for old in wires if old.param in still_valid])
