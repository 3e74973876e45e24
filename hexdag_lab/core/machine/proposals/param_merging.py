"""Merges two changes of different parameters of one node, as git merges two edits of different lines."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.canon import canonical, order_of
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.catalog import has_plain_params, key_of, operation_of
from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import TEXT_PARAMS, NodeSpec
from hexdag_lab.core.machine import decisions
from hexdag_lab.core.machine.case_tests.results import test_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import TakesParams
from hexdag_lab.core.proposals.proposal import Proposal


def with_merged_params(state: RunState, proposal: Proposal, takes: TakesParams) -> Changeset:
    """Return a proposal's change with the parameters that others have set meanwhile on the same nodes.

    If the proposal sets `depth=3` on a node that has since got `rate=0.1`, the merged change has both. If no node was
    merged, this returns the very same changeset. `takes` tells whether a catalog's operation accepts some parameters.
    """
    change = proposal.changeset
    if change.intent.choice is not None:  # a decision keeps the others' options, and reaches new answers too
        return decisions.refreshed(state, change)
    merged_nodes = {}
    for name in change.changed:
        # A node that cannot be merged stays as proposed, and the rebase then reports its conflict.
        if (merged_node := _merge_node(state, proposal, name, takes)) is not None:
            merged_nodes[name] = merged_node
    if not merged_nodes:
        return change
    # `target`, the graph after the change, is outdated now. The rebase computes it again.
    return replace(change, nodes=FrozenDict({**change.nodes, **merged_nodes}), target=None)


def _merge_node(state: RunState, proposal: Proposal, name: str, takes: TakesParams) -> NodeChange | None:
    """Return the three-way merge of a proposal's edit of a node; None if no merge is needed or possible."""
    edit = proposal.changeset.nodes[name]  # `old` and `after` are the node's digests before and after the edit
    current_spec = state.dag.nodes.get(name)
    if current_spec is None or current_spec.digest in (edit.old, edit.after) or not _may_merge(state, proposal):
        return None
    base_spec = _common_spec(state, name, edit.old)
    if base_spec is None:
        return None
    merged_spec = _merged_spec(base_spec, proposal.changeset.new_specs[name], current_spec)
    if merged_spec is None or not _is_accepted(state, merged_spec, takes):
        return None
    if merged_spec.digest == current_spec.digest:  # the graph has it already, so the rebase will drop this edit
        return NodeChange(edit.old, merged_spec)
    return NodeChange(current_spec.digest, merged_spec)


def merges_with(state: RunState, proposal: Proposal, other: Proposal, name: str) -> bool:
    """Whether two open proposals set different parameters of a node, so that both can be applied."""
    if name not in proposal.changeset.changed or name not in other.changeset.changed:
        return False
    if not (_may_merge(state, proposal) and _may_merge(state, other)):
        return False
    base = _common_spec(state, name, proposal.changeset.nodes[name].old)
    ours, theirs = proposal.changeset.new_specs[name], other.changeset.new_specs[name]
    return base is not None and _merged_spec(base, ours, theirs) is not None


def _may_merge(state: RunState, proposal: Proposal) -> bool:
    """A revert, a study's evidence, a test and a notebook's cell each stand for the node exactly as they have it."""
    return not (_is_exact(state, proposal) or proposal.follows)


def _is_exact(state: RunState, proposal: Proposal) -> bool:
    is_measured = proposal.evidence is not None or proposal.fix is not None or test_of(state, proposal.id) is not None
    return is_measured or proposal.changeset.intent.is_revert


def _common_spec(state: RunState, name: str, digest: bytes | None) -> NodeSpec | None:
    """Return the spec that both changes began with; None if a version since then allows no merge."""
    for version in reversed(state.versions):
        spec: NodeSpec | None = version.dag.nodes.get(name)
        if spec is None or spec.digest == digest:
            return spec
        other = state.proposals.get(version.proposal or "")
        if other is not None and name in other.changeset.nodes and _is_exact(state, other):
            return None
    return None


def _merged_spec(base: NodeSpec, ours: NodeSpec, theirs: NodeSpec) -> NodeSpec | None:
    """Return `theirs` with the parameters that `ours` sets; None if either has changed more, or both the same one."""
    if len({(key_of(spec), spec.cost) for spec in (base, ours, theirs)}) > 1:
        return None
    params = dict(theirs.data)
    inputs = dict(theirs.inputs)
    for param in sorted({name for spec in (base, ours, theirs) for name in (*spec.data, *spec.inputs)}):
        before, our_setting, their_setting = (_setting(spec, param) for spec in (base, ours, theirs))
        if before == our_setting == their_setting:
            continue
        if _is_code(base, param):
            return None
        if our_setting in (before, their_setting):
            continue
        if their_setting != before:
            return None
        _copy_entry(param, ours.data, params)
        _copy_entry(param, ours.inputs, inputs)
    try:
        return theirs.but(params=params, inputs=inputs)
    except HexdagError:  # together, they are too large
        return None


def _setting(spec: NodeSpec, param: str) -> tuple[bytes, bytes, str | None]:
    """What fills a parameter, in a form that tells 1 from 1.0 and True."""
    value = FrozenDict({name: item for name, item in spec.data.items() if name == param})
    return canonical(value), order_of(value), spec.inputs.get(param)


def _is_code(spec: NodeSpec, param: str) -> bool:
    return param in TEXT_PARAMS if is_text(spec) else not has_plain_params(spec)


def _copy_entry(key: str, source: Any, target: dict[str, Any]) -> None:
    target.pop(key, None)
    if key in source:
        target[key] = source[key]


def _is_accepted(state: RunState, spec: NodeSpec, takes: TakesParams) -> bool:
    """Values that are valid alone may break a rule of their operation together, such as `low < high`."""
    operation = operation_of(state.operations, spec)
    return operation is None or takes(operation, spec)
