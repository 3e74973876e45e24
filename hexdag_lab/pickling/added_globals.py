"""Adds the globals that a node's new parameters name, as "age > @LIMIT" does, to its stored code.

All other globals keep their stored values, so the change brings no draft from the user's cells along.
"""

from __future__ import annotations

from collections.abc import Callable
from types import FunctionType
from typing import Any

from hexdag_lab.core.dag.code.identity.full_digest import FullDigest, hidden_globals
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.references import module_of
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.node import NodeSpec

from .ship import LoadedCode, classes_of, pack_loaded, unpack


def with_named_globals(spec: NodeSpec, stored: bytes) -> tuple[NodeSpec, bytes]:
    """Return a node's code with the globals that its parameters name, and the spec that describes this code."""
    assert spec.fn is not None
    brought: dict[tuple[str, str], type] = {}
    # A copy of its own, because the cached one still serves the earlier version.
    loaded = LoadedCode(*unpack(stored, str(spec.blob).partition(".")[0], brought))._replace(brought=brought)
    named_by_module: dict[str, dict[str, Any]] = {}
    for function in _functions_of(spec.fn, spec):
        named_by_module.setdefault(module_of(function), {}).update(hidden_globals(function, spec.data))
    for function in _functions_of(loaded.fn, spec):
        for name, value in named_by_module.get(module_of(function), {}).items():
            function.__globals__.setdefault(name, value)
    data = pack_loaded(loaded.with_classes(classes_of(spec)), spec)
    # The cache must tell two values of an added global apart, so the digest has to cover it.
    code = code_of(loaded.fn, spec.version, given=spec.data)
    return _with_added_definitions(spec).but(code=code), data


def _functions_of(root: Callable[..., Any], spec: NodeSpec) -> list[FunctionType]:
    walk = FullDigest(root, Reading(), param_values=spec.data)
    walk.digest()
    return [part for part in walk.queue if type(part) is FunctionType]


def _with_added_definitions(spec: NodeSpec) -> NodeSpec:
    """Return the spec whose source also shows the added globals, for diffs and exports."""
    if spec.source is None:
        return spec
    stored = {definition.place: definition for definition in spec.source.definitions}
    live = {definition.place: definition for definition in source_of_node(spec).definitions}
    # The live source has the order in which the definitions need each other.
    definitions = [stored.get(place, definition) for place, definition in live.items()]
    only_stored = [definition for place, definition in stored.items() if place not in live]
    return spec.but(source=spec.source._replace(definitions=(*only_stored, *definitions), by_statements=None))
