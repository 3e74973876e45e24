"""Tells whether a node in a study proposes the change that it has proposed in the run.

The digest of a function depends on whether its file can be read, and a sandbox reads fewer files than a worker. So a
node's proposal also has a "portable" digest, for which all code is hashed by its bytecode.
"""

from __future__ import annotations

import json
from typing import Any

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.codec import encode_data
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.typed import Typed
from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.code.identity.definition_source import without_sources
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.formats.spec_data import spec_to_data
from hexdag_lab.core.dag.kept_code import edited_classes, edits_since, needs_packing
from hexdag_lab.core.dag.node import MODELS, NodeSpec, current, live_parts
from hexdag_lab.core.runs.attempt import content_of
from hexdag_lab.core.runs.planners import PlannerPast


def decision_in_study(past: PlannerPast, node: str, change: Changeset) -> str:
    """Return the decision that a change got in the run. Raises `HexdagError` if it was not applied there."""
    decision = past.decisions.get(portable_digest(change).hex())
    if decision is None:  # an earlier release may have made the run
        decision = past.decisions.get(content_of(with_current_code(change)).hex())
    if decision is None:
        raise HexdagError(
            f"{node} proposes a change ({change.summary}) that was not applied in the run, and the graph of a study "
            'cannot change; to let the work depend on a result, use one node with @hx.node(each="…")'
        )
    return decision


def with_current_code(changeset: Changeset) -> Changeset:
    """Return a change with the code of its nodes as it is now: a closure or a constant may have changed."""
    nodes = {
        name: change if change.new is None else NodeChange(change.old, _as_proposed(change.new))
        for name, change in changeset.nodes.items()
    }
    return changeset.for_node(nodes)


def _as_proposed(spec: NodeSpec) -> NodeSpec:
    """On the inline pool, a node of `ctx.dag` has the notebook's live function. It keeps its stored code instead."""
    if spec.fn is None:
        return spec
    if spec.blob and (not needs_packing(spec) or edits_since(spec) or edited_classes(spec)):
        return spec.but(fn=None, code=spec.code)
    return current(spec)


def portable_digest(change: Changeset) -> bytes:
    """Return a digest of a change that is the same in each process that runs the same code."""
    reading = Reading()
    hashed = dict[int, str]()

    def digest_of(code: Any) -> str:
        if id(code) not in hashed:  # the nodes of a fan-out share their function
            hashed[id(code)] = code_of(code, reading=reading).digest.hex()
        return hashed[id(code)]

    def describe(spec: NodeSpec) -> str:
        is_of_graph = spec.fn is None or spec.source is not None  # in a study, the graph has only digests
        if is_of_graph:
            return spec.digest.hex()
        data = spec_to_data(spec, lambda code: code.name)
        data |= dict.fromkeys(("blob", *MODELS)) | {"params": encode_data(_without_digests(dict(spec.data)))}
        parts = {name: code for name, code in live_parts(spec).items() if code is not None}
        if spec.version is not None:  # the user's label stands for the function
            del parts["code"]
        return json.dumps([data, {name: digest_of(code) for name, code in parts.items()}])

    with without_sources():
        nodes = sorted((name, node.new and describe(node.new)) for name, node in change.nodes.items())
    return hash_of((nodes, sorted((edge, wire.new) for edge, wire in change.edges.items()), sorted(change.results)))


def _without_digests(value: Any) -> Any:
    """An object in a parameter names its class by a digest, too."""
    if isinstance(value, Typed):
        return [value.kind, value.of, _without_digests(value.data), _without_digests(dict(value.fields or {}))]
    if isinstance(value, dict):
        return {key: _without_digests(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_without_digests(item) for item in value]
    return value
