"""Makes the change of a reload: new code for a function's nodes, for those that come later, and for the catalog."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.catalog import key_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code_change import is_same_function, nodes_of, reloaded, reloaded_spec
from hexdag_lab.core.dag.node import NodeLike, NodeSpec, current, spec_of
from hexdag_lab.core.dag.reloads import Reload, with_new_code
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.agents.stored_catalog import catalog_for

from .agents.invitation import shared_catalog
from .connection.connection import Connection


def reload_change(connection: Connection, state: RunState, fn: NodeLike, *, rerun: bool) -> Changeset:
    """Return the change that gives a function's nodes and operations its present code. It is empty if they have that.

    Raises `UnknownNode` if neither the graph nor the catalog has the function, and `UnboundParameter`."""
    operations = _operations_of(connection, state, fn)
    if operations and not nodes_of(state.dag, fn):
        change = Changeset.on(state.dag)
    else:
        change = reloaded(state.dag, fn, rerun)
    reloads: dict[tuple[str, str], Reload] = {}
    for name, old in operations.items():
        reload = _of_operation(connection, name, state.operations[name].key, old, fn)
        reloads[reload.old_key, name] = reload
        change = _with_nodes_of(state, change, reload, rerun=rerun)
    change = change.with_intent(spares_effects=True)
    renewed_keys = {key for key, _ in reloads}
    for old, new in _samples(state, change, fn):
        if (key := key_of(old)) not in renewed_keys:
            renewed_keys.add(key)
            new = connection.shipping.spec(new)
            reloads[key, ""] = Reload(key, key_of(new), old, new)
    return replace(change, reloads=tuple(reload for reload in reloads.values() if reload.old_key != reload.new_key))


def _with_nodes_of(state: RunState, change: Changeset, reload: Reload, *, rerun: bool) -> Changeset:
    """Add the nodes of a reloaded operation whose function came from elsewhere, such as a module or an outer scope."""
    for name, old in state.dag.nodes.items():
        if name not in change.nodes and key_of(old) == reload.old_key != reload.new_key:
            new = with_new_code(old, [reload])
            change = change.replace_node(name, new, running="finish_old", finished="rerun" if rerun else "keep")
    return change


def _samples(state: RunState, change: Changeset, fn: NodeLike) -> Iterator[tuple[NodeSpec, NodeSpec]]:
    """Yield each node that had an earlier form of the function, before and after. A spec stands for one node only."""
    if isinstance(fn, NodeSpec):
        return
    for name, new in change.new_specs.items():
        old = state.dag.nodes.get(name)
        if old is not None and is_same_function(old, new) and not is_text(old):
            yield old, new


def _operations_of(connection: Connection, state: RunState, fn: NodeLike) -> dict[str, NodeSpec]:
    """Return a node of each operation that has the function, or its name.

    The graph's nodes come first, because a second process may lack the catalog that the run has begun with."""
    if not state.operations:
        return {}
    samples: dict[str, NodeSpec] = {}
    with suppress(HexdagError):  # a stored catalog that cannot be loaded must not keep the nodes from their code
        catalog = catalog_for(state, "", shared_catalog(connection), connection.shipping)
        samples |= {name: catalog[name] for name in catalog if name in state.operations}
    specs = (state.dag.nodes[name] for name in nodes_of(state.dag, fn))
    by_key = {key_of(spec): spec for spec in specs}
    samples |= {name: by_key[listed.key] for name, listed in state.operations.items() if listed.key in by_key}
    new = spec_of(fn)
    return {
        name: spec
        for name, spec in sorted(samples.items())
        if name == new.name or (not isinstance(fn, NodeSpec) and is_same_function(spec, new))
    }


def _of_operation(connection: Connection, name: str, key: str, sample: NodeSpec, fn: NodeLike) -> Reload:
    """Return the reload of an operation. It keeps the capabilities that `Operation(needs=…)` has added."""
    code = current(spec_of(fn)).code
    fitting = sample.but(params={param: value for param, value in sample.params.items() if code.accepts(param)})
    new = reloaded_spec(fitting, fn).placed()
    new = connection.shipping.spec(new.but(requires=frozenset({*new.requires, *sample.requires})))
    return Reload(key, key_of(new), _stored_sample(connection, sample, key), new, name)


def _stored_sample(connection: Connection, sample: NodeSpec, key: str) -> NodeSpec | None:
    """Return a node with the code that an operation has in the run; None if that code is nowhere to be had."""
    if sample.blob and key_of(sample) == key:
        return sample
    with suppress(HexdagError):
        if key_of(current(sample)) == key:  # else an edited helper has changed the catalog's function, too
            return connection.shipping.spec(current(sample))
    return None
