"""Reloading: new code for the nodes of a graph, with the same wires.

A change of code may also break types or leave parameters unfilled. The checks of every change find that.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.canon import order_of
from hexdag_lab.core.base.errors import UnboundParameter, UnknownNode, error_with_fix
from hexdag_lab.core.base.frozen import FrozenDict

from . import kept_answers
from .changeset import Changeset, Handling
from .code.identity.function_code import Code
from .code.identity.reached_names import MOST_NAMES
from .code.source import cell_order, unshown_data
from .code.source.capture import source_of_node
from .code.source.pieces import edited_defaults, same_source
from .code.source.text_nodes import is_text, own_params
from .dag import Dag
from .keys import under_first_scheme
from .node import NOT_READ, Node, NodeSpec, all_current, current, spec_of, variant
from .structure.entry import existing_nodes


def same_node(stored: NodeSpec, live: NodeSpec) -> bool:
    """Whether a node of a stored graph is what `live` defines, compared under the scheme that made `stored`.

    Approved code that was pulled into the file counts as the same: see `same_source`. So does code whose cells
    ran in another order. An agent's answer is no difference, since no definition has it."""
    if stored.answer is not None and live.answer is None:
        if kept_answers.has_other_docstring(live, stored):
            return False
        stored = stored.with_answer(None)
    if stored.digest == live.digest or same_source(stored, live) or cell_order.same_but_for_order(stored, live):
        return True
    if stored.code.own:
        return False
    return under_first_scheme(stored).digest == under_first_scheme(live).digest and order_of(stored.data) == live.order


def same_graph(stored: Dag, live: Dag) -> bool:
    """Whether a stored graph has the nodes and edges of `live`: see `same_node`."""
    change = Changeset.between(stored, live)
    if change.added or change.removed or change.edges:
        return False
    return all(same_node(stored.nodes[name], live.nodes[name]) for name in change.changed)


def same_code(stored: Code, live: Code) -> bool:
    """Whether stored code is the live code, compared under the scheme that made `stored`."""
    return stored.digest == live.digest or (not stored.own and stored.digest == live.first)


def changed_names(stored: Code, live: Code) -> tuple[str, ...]:
    """The helpers, constants and packages that have changed, sorted: ("RATE", "helpers.clean"). Empty if unknown.

    A helper is only named if it has changed itself, not if something that it uses has."""
    if not stored.own or stored.digest == live.digest:
        return ()
    before, now = dict(stored.reached), dict(live.reached)
    changed = [name for name in before.keys() & now.keys() if before[name] != now[name]]
    if not changed and stored.own == live.own and max(len(before), len(now)) < MOST_NAMES:
        return tuple(sorted(before.keys() ^ now.keys()))  # defined or deleted since
    return tuple(sorted(changed))


def same_but_for_libraries(stored: NodeSpec, live: NodeSpec) -> bool:
    """Whether two nodes have the same text, values and options, so that only the releases of libraries can differ."""
    has_same_options = live.but(code=stored.code).digest == stored.digest
    if stored.source is None or not has_same_options or stored.code.own != live.code.own:
        return False
    source = source_of_node(live)
    if (stored.source.definitions, stored.source.held) != (source.definitions, source.held):
        return False
    changed = {name.rpartition(".")[2] for name in changed_names(stored.code, live.code)}
    if not changed or len(stored.code.reached) >= MOST_NAMES:
        return False
    # The text does not show data, so their digests have to tell.
    return changed.isdisjoint(unshown_data.names_with_unshown_data(live))


def with_current_code(dag: Dag) -> Dag:
    """The graph with the current code of its functions; the same object if no code has changed.

    Raises `UnboundParameter` if new code lacks a parameter that an edge fills."""
    entries = list(dag.entries.values())
    specs = list(all_current([entry.spec for entry in entries]))
    if all(spec is entry.spec for spec, entry in zip(specs, entries, strict=True)):
        return dag
    return Dag.from_entries([(spec, entry.wires) for spec, entry in zip(specs, entries, strict=True)], dag.version)


def with_code_of(change: Changeset, dag: Dag) -> Changeset:
    """A change of a graph as a change of `dag`, which has the same nodes with other code."""
    nodes = {name: replace(node, old=node.old and dag.nodes[name].digest) for name, node in change.nodes.items()}
    return replace(change, base=dag.digest, nodes=FrozenDict(nodes), target=None)


def reloaded(dag: Dag, fn: Any, rerun: bool = False) -> Changeset:
    """The change that gives new code to the node with the function's name, and to those made of it with `as_node`.

    Running nodes finish with the old code. Finished results stay, unless `rerun` is true. A plain function changes the
    code only, a `@node` also the options. A `NodeSpec` only replaces the node with its name. Raises `UnknownNode`,
    `UnboundParameter`."""
    change = Changeset.on(dag)
    for name, spec in renewed(dag, fn).items():
        old = dag.nodes[name]
        new = old.after(spec.deps) if same_node(old, spec) and old.digest != spec.digest else spec
        change = change.replace_node(name, new, running="finish_old", finished="rerun" if rerun else "keep")
        _check_contract(dag, change, name)
    if change.target is dag:
        raise UnknownNode(f"cannot reload {spec_of(fn).name!r}: the graph has no such node; {existing_nodes(dag)}")
    return change


def renewed(dag: Dag, fn: Any) -> dict[str, NodeSpec]:
    """The nodes that use a function, each with the function's current code."""
    new = current(spec_of(fn))
    names = nodes_of(dag, fn)
    olds = [dag.nodes[name] for name in names]
    if len(olds) == 1 and olds[0].name == new.name:
        olds = [_without_overruled(olds[0], new)]
    specs = [_renewed(old, new, fn) for old in olds]
    return dict(zip(names, all_current(specs) if new.code.looks_up else specs, strict=True))


def nodes_of(dag: Dag, fn: Any) -> list[str]:
    """The nodes that use a function, sorted."""
    new = spec_of(fn)
    named = [new.name] if new.name in dag else []
    if isinstance(fn, NodeSpec):
        return named
    same = (name for name, spec in dag.nodes.items() if is_same_function(spec, new))
    return sorted({*named, *same})


def is_same_function(old: NodeSpec, new: NodeSpec) -> bool:
    """Whether two nodes have the same function by its name, in whatever form."""
    if new.code.name.endswith("<lambda>"):  # all lambdas of a module have that name
        return False
    return (old.code.name, old.code.module) == (new.code.name, new.code.module)


def reloaded_spec(old: NodeSpec, fn: Any) -> NodeSpec:
    """One node with a function's current code, as `reloaded` would leave it."""
    return _renewed(old, current(spec_of(fn)), fn)


def _without_overruled(old: NodeSpec, new: NodeSpec) -> NodeSpec:
    """Return a node without the values whose defaults the new code has changed, as a pull or an edit after it does."""
    if not own_params(old) or old.code.digest == new.code.digest:
        return old
    overruled = edited_defaults(old, new)
    return old.but(params={name: value for name, value in old.params.items() if name not in overruled})


def _renewed(old: NodeSpec, new: NodeSpec, given: Any) -> NodeSpec:
    """The spec that results from reloading the node `old`. The type of `given` decides how much of `old` is kept."""
    if isinstance(given, NodeSpec):
        return new
    params = {**own_params(old), **new.params}
    if isinstance(given, Node):
        return variant(new, old.name, params).with_inputs_of(old)
    code = new.code if old.version is None else NOT_READ  # with a version, the digest covers that instead of the code
    if is_text(old):
        old = old.but(fn=new.fn, code=code, params=own_params(old))
    return old.but(fn=new.fn, code=code, blob=None)


def _check_contract(dag: Dag, change: Changeset, name: str) -> None:
    """Raise `UnboundParameter` if new code lacks a parameter that an edge fills."""
    assert change.target is not None
    now = {wire.up: wire.param for wire in change.target.entries[name].wires}
    for wire in dag.entries[name].wires:
        if now.get(wire.up) != wire.param:
            text = f"{name}: the new code has no parameter {wire.param!r}, which {wire.up} fills"
            fix = f"put it back, or propose a change of the graph: Changeset.on(run.dag).replace_node({name!r}, …)"
            raise error_with_fix(UnboundParameter, text, rule="lost-parameter", fix=fix)


def removal(dag: Dag, names: Iterable[str]) -> Changeset:
    """Return the change that removes nodes, even running or finished ones. Their order does not matter."""
    target = dag
    for name in names:
        if name in target:  # else it was named twice, or has gone as an output of another node
            target = target.remove_node(name)
    change = Changeset.between(dag, target)
    return replace(change, handling=FrozenDict(dict.fromkeys(change.removed, Handling("restart", "keep"))))
