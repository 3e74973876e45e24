"""Recognizes a stored node of a queue, although the caches and counters of the user's modules have changed since.

A node's digest covers those. So the cell also keeps a *bare* digest, without them, for each node that it has stored.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from types import ModuleType
from typing import Any

from hexdag_lab.core.dag.code.identity.assigned_globals import assigned_globals
from hexdag_lab.core.dag.code.identity.definition_source import DefinitionSource
from hexdag_lab.core.dag.code.identity.full_digest import IMPORT, FullDigest
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.lookups import Lookups
from hexdag_lab.core.dag.code.signature.callback import Callback
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import CALLBACKS, NodeSpec
from hexdag_lab.pickling.settings.caches import ModuleCaches
from hexdag_lab.pickling.ship import own_modules


class _BareDigest(FullDigest):
    def __init__(self, function: Any, spec: NodeSpec, caches: ModuleCaches) -> None:
        super().__init__(function, Reading(assigned_globals(spec.setup and spec.setup.fn)), spec.data)
        self._caches = caches

    def reached(self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any = None) -> dict[str, Any]:
        reached = super().reached(source, scope, defaults)
        return {name: value for name, value in reached.items() if not self._is_cache(name, scope)}

    def reached_by_imports(self, lookups: Lookups, package: str) -> dict[str, Any]:
        reached = super().reached_by_imports(lookups, package)
        for label in list(reached):
            module, _, name = label.removeprefix(IMPORT).split()[0].rpartition(".")
            if label.endswith(" as loaded") and name in self._caches.names_in(module):
                del reached[label]
        return reached

    def members_of(self, module: ModuleType) -> dict[str, Any]:
        names = self._caches.names_in(module.__name__)
        return {name: value for name, value in super().members_of(module).items() if name not in names}

    def describe_instance(self, value: Any) -> list[bytes]:
        names = self._caches.names_in(type(value).__module__)
        match self.reading.reduced(value) if names else None:
            case [_, _, dict(state), *_] as parts:  # the reading is this walk's own
                parts[2] = {name: item for name, item in state.items() if f".{name}" not in names}
        return super().describe_instance(value)

    def _is_cache(self, dotted: str, scope: Mapping[str, Any]) -> bool:
        *modules, name = dotted.split(".")
        for module in modules:
            if type(scope.get(module)) is not ModuleType:
                return False
            scope = vars(scope[module])
        return name in self._caches.names_in(str(scope.get("__name__")))


def bare_digests(dag: Dag) -> dict[str, str]:
    """Return the bare digests of a live graph by the names of its nodes."""
    caches = ModuleCaches(own_modules())
    return {name: _bare_digest(spec, caches) for name, spec in dag.nodes.items()}


def _bare_digest(spec: NodeSpec, caches: ModuleCaches) -> str:
    parts: dict[str, Any] = {}
    if spec.fn is not None and spec.version is None and not is_text(spec):
        parts["code"] = replace(spec.code, digest=_BareDigest(spec.fn, spec, caches).digest())
    for name in CALLBACKS:
        if (callback := getattr(spec, name)) and callback.fn is not None:
            code = replace(callback.code, digest=_BareDigest(callback.fn, spec, caches).digest())
            parts[name] = Callback(code, callback.fn)
    return spec.but(**parts).digest.hex()


def with_stored_nodes(dag: Dag, bare: Mapping[str, str], stored: Iterable[Dag], known: Mapping[str, str]) -> Dag:
    """Replace each node by the first stored one with its bare digest. `known` has those of stored nodes by digest."""
    matches: dict[str, NodeSpec] = {}
    for graph in stored:
        for name in graph.nodes.keys() & dag.nodes.keys():
            if same_node(graph.nodes[name], dag.nodes[name]):
                matches.setdefault(name, dag.nodes[name])
            elif known.get(graph.nodes[name].digest.hex()) == bare[name]:
                matches.setdefault(name, graph.nodes[name])
    entries = [(matches.get(name, entry.spec), entry.wires) for name, entry in dag.entries.items()]
    return Dag.from_entries(entries, dag.version)
