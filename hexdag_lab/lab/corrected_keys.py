"""Lets nodes that run again use the keys that the user has corrected since their code was stored.

A key in a global variable travels with the code. Any other edit stays out: that takes `run.reload`.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.changeset import Changeset, Handling, NodeChange
from hexdag_lab.core.dag.code.source.capture import MODEL_CLIENT, SECRET, source_of_node
from hexdag_lab.core.dag.code.source.definitions import Definition, needed
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code_change import changed_names, renewed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.pickling.ship import pack, traits_of
from hexdag_lab.runtime.artifacts.shipping import Shipping


def with_corrected_keys(state: RunState, change: Changeset, shipping: Shipping) -> Changeset:
    """Extend a change that runs nodes again, so that they and the nodes that wait for them get the current keys."""
    dag = state.dag
    again = {name for name, outcome in change.results.items() if outcome is None and name in dag}
    waiting = {name for name in dag.below(*again) if not state.nodes[name].started}
    nodes = {}
    for name, live in _live_specs(dag, (again | waiting) - change.nodes.keys()):
        stored = dag.nodes[name]
        with suppress(HexdagError):  # the stored code can still run
            if _differs_only_in_keys(stored, live, shipping):
                nodes[name] = NodeChange(stored.digest, shipping.spec(live))
    return _with_nodes(change, nodes)


def awaits_retry(state: RunState, new: NodeSpec) -> bool:
    """Whether a node has failed after its provider refused its last call, and only what it uses has changed since.

    A key is corrected in several cells, and until the last of them the client has the old one."""
    stored = state.dag.nodes[new.name]
    if state.nodes[new.name].state is not NodeState.FAILED or new.but(code=stored.code).digest != stored.digest:
        return False
    calls = (entry for entry in state.ledger.entries.values() if entry.source.node == new.name)
    last = max(calls, key=lambda entry: entry.seq, default=None)
    return last is not None and last.receipt.is_transient and stored.code.own == new.code.own


def with_held_code(state: RunState, change: Changeset, held: Iterable[NodeSpec], shipping: Shipping) -> Changeset:
    """Extend a change that runs nodes again by the code that a live notebook has held back for them."""
    again = (spec for spec in held if spec.name in change.results)
    nodes = {spec.name: NodeChange(state.dag.nodes[spec.name].digest, shipping.spec(spec)) for spec in again}
    return _with_nodes(change, nodes)


def _with_nodes(change: Changeset, nodes: dict[str, NodeChange]) -> Changeset:
    if not nodes:
        return change
    handling = {**dict.fromkeys(nodes, Handling("finish_old", "keep")), **change.handling}
    return replace(change, nodes=FrozenDict({**change.nodes, **nodes}), handling=FrozenDict(handling), target=None)


def _live_specs(dag: Dag, names: Iterable[str]) -> Iterator[tuple[str, NodeSpec]]:
    """Yield those of some nodes whose function this process has, each with its current code."""
    by_function: dict[int, dict[str, NodeSpec]] = {}
    for name in sorted(names):
        stored = dag.nodes[name]
        module_names = getattr(sys.modules.get(stored.code.module), "__dict__", {})
        fn = module_names.get(stored.code.name, stored.fn)
        if not callable(fn) or is_text(stored):
            continue
        if id(fn) not in by_function:
            by_function[id(fn)] = {}
            with suppress(HexdagError):  # the name may mean something else by now
                by_function[id(fn)] = renewed(dag, fn)
        if live := by_function[id(fn)].get(name):
            yield name, live


def _differs_only_in_keys(stored: NodeSpec, live: NodeSpec, shipping: Shipping) -> bool:
    """Whether the notebook's node is the stored one with other API keys, and no other change."""
    if stored.digest == live.digest:  # a digest leaves out what is passed as `api_key=`
        if not (live.code.has_keys and stored.blob):
            return False
        before = traits_of(shipping.code(stored.blob))
        now = traits_of(pack(live))
        return before is not None and now is not None and before.keys != now.keys
    has_same_options = live.but(code=stored.code).digest == stored.digest
    if stored.source is None or stored.code.own != live.code.own or not has_same_options:
        return False
    old = {part.place: part for part in stored.source.definitions}
    new = {part.place: part for part in source_of_node(live).definitions}
    if old.keys() != new.keys() or not all(_reads_the_same(old[place], new[place]) for place in new):
        return False
    # The text does not show data, so each name whose value has changed must lead to a secret, and to no data.
    with_secret = set[str]()
    for part in new.values():
        lacks = {one.lacks for one in needed([part.place], new) if one.kind != "unknown"} - {"", MODEL_CLIENT}
        if lacks and all(SECRET in text for text in lacks):
            with_secret |= {part.name, f"{part.module}.{part.name}"}
    changed = changed_names(stored.code, live.code)
    return bool(changed) and with_secret.issuperset(changed)


def _reads_the_same(old: Definition, new: Definition) -> bool:
    """Return whether two masked definitions are equal, or a secret has replaced None or a placeholder."""
    return new.text in (old.text, f'{new.name} = "{HIDDEN}"')
