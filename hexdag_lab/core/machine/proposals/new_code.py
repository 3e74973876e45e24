"""Keeps the old code of a reloaded function from coming back with nodes that were proposed at the same time.

A *reload* is a change that gives new code to the nodes of a function, as `run.reload(fn)` does. The three cases:

    a node that was added during the vote on a reload   gets the code with it, and keeps its result, which is stale
    an open proposal with the old code                  gets the new code when the reload is applied, and a new vote
    a proposal that arrives with the old code           gets the new code before anybody votes

A node that cannot take the new code is a conflict. `core.dag.reloads` says which nodes have the old code.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.catalog import key_of, operation_of
from hexdag_lab.core.dag.changeset import Changeset, Handling, NodeChange
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.reloads import Reload, operations_after, undoing, with_new_code
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

_KEEPS_WORK = Handling("finish_old", "keep")  #: of a node that nobody saw when they voted


def reloads_since(state: RunState, number: int) -> list[Reload]:
    """Return the reloads of the versions after one, the oldest first. With 0, also those that a fork has inherited."""
    return [reload for version in state.versions[number:] for reload in version.reloads]


def without_later_versions(state: RunState, number: int) -> RunState:
    """Return a state to fork from, whose history and catalog end with a version."""
    inverses = undoing(reloads_since(state, number), state.operations)
    return state._replace(versions=state.versions[:number], operations=operations_after(state.operations, inverses))


def rebased_with_code(state: RunState, proposal: Proposal) -> Changeset | Conflict:
    """Return a proposal's change for the present graph, with the code of the reloads that it has missed."""
    change = with_present_code(state, proposal)
    return change if isinstance(change, Conflict) else change.rebase(state.dag)


def with_present_code(state: RunState, proposal: Proposal) -> Changeset | Conflict:
    """Return a proposal's change, updated with the code that was reloaded since the proposal was made.

    Otherwise, applying the proposal would bring old code back. Returns the same object if nothing was missed, and a
    `Conflict` if the new code does not fit.
    """
    # A reload also updates the function in the run's catalog. Drop that part if an equal reload was quicker.
    change = _without_renewed_operations(state, proposal.changeset)
    # A revert, a study's finding (`evidence`) and a notebook's cell (`follows`) ask for exactly this code, even if old.
    if change.intent.is_revert or proposal.evidence is not None or proposal.follows:
        return change
    # If the proposal is itself a reload, it has the new code, but its nodes may have got other parameters since.
    is_reload = bool(change.reloads)
    try:
        if is_reload:
            updated_nodes = _nodes_with_newer_params(state, change)
        else:
            updated_nodes = _nodes_with_reloaded_code(state, proposal)
    except DagError as error:
        return Conflict("both-changed", change.touches, "has a function's old code", f"it was reloaded, and {error}")
    if not updated_nodes:
        return change
    updated_change = _with_nodes(change, updated_nodes)
    if not is_reload:
        return updated_change
    # A reload also covers the nodes that were added after its base version. An updated proposal gets the present
    # version as its base, and would then miss them. So add them now.
    return with_late_nodes(state, updated_change, proposal)


def _without_renewed_operations(state: RunState, change: Changeset) -> Changeset:
    """Return a change without its part in the catalog, if an equal reload was quicker."""
    if not change.operations or _catalog_conflict(state, change.reloads) is not None:
        return change
    if operations_after(state.operations, change.reloads) != state.operations:
        return change
    return replace(change, reloads=tuple(replace(reload, operation="") for reload in change.reloads))


def _nodes_with_reloaded_code(state: RunState, proposal: Proposal) -> dict[str, NodeChange]:
    """Return an updated edit for each node of a proposal that still has the old code of a reloaded function."""
    if not reloads_since(state, 0):  # most runs have no reload at all
        return {}
    missed_reloads = reloads_since(state, proposal.base)
    # A new node may even have missed earlier reloads, as when an agent has taken its code from an old catalog.
    reloads_for_new_nodes = [*_unknown_reloads(state, proposal), *missed_reloads]
    updated_nodes = {}
    for name, spec in proposal.changeset.new_specs.items():
        if operation_of(state.operations, spec) is not None:  # it is in the present catalog, so its code is current
            continue
        old_digest = proposal.changeset.nodes[name].old
        is_new_node = old_digest is None
        updated_spec = with_new_code(spec, reloads_for_new_nodes if is_new_node else missed_reloads)
        if updated_spec is not spec:
            # An edit conflicts unless the node still has the digest that the edit expects. The reloads have changed
            # the node in the graph too, so the edit now has to expect the digest after those reloads.
            replaced_digest = _reloaded_digest(state, proposal.base, name, old_digest)
            updated_nodes[name] = NodeChange(replaced_digest, updated_spec)
    return updated_nodes


def _unknown_reloads(state: RunState, proposal: Proposal) -> list[Reload]:
    """Return the reloads up to a proposal's base that still hold, and that its proposer may not know of.

    A node has the code that was sent along with it, and an agent may keep an operation of an older catalog. Any other
    old code is there on purpose."""
    proposer = state.seats.get(proposal.by)
    if not proposal.node and proposer is not None and proposer.human:
        return []
    in_force: list[Reload] = []
    for reload in (reload for version in state.versions[: proposal.base] for reload in version.reloads):
        undone = [other for other in in_force if (other.old_key, other.new_key) == (reload.new_key, reload.old_key)]
        if undone:
            in_force.remove(undone[-1])
        else:
            in_force.append(reload)
    return [reload for reload in in_force if proposal.node or reload.operation]


def _reloaded_digest(state: RunState, base: int, name: str, digest: bytes | None) -> bytes | None:
    """Return the digest that a node has now, if only reloads have changed it since a version; else `digest`."""
    for version in state.versions[base:]:
        if version.reloads and version.proposal is not None and name in version.dag:
            before = state.versions[version.number - 2].dag.nodes.get(name)
            if before is not None and before.digest == digest:
                digest = version.dag.nodes[name].digest
    return digest


def _nodes_with_newer_params(state: RunState, change: Changeset) -> dict[str, NodeChange]:
    """Return the nodes of a reload that have got other parameters since it was proposed, with these and its code."""
    nodes = {}
    for name in change.changed:
        spec, node = state.dag.nodes.get(name), change.nodes[name]
        if spec is None or spec.digest in (node.old, node.after):
            continue
        if (new := with_new_code(spec, change.reloads)) is not spec:
            nodes[name] = NodeChange(spec.digest, new)
    return nodes


def with_late_nodes(state: RunState, change: Changeset, proposal: Proposal) -> Changeset | Conflict:
    """Return a reload for the present graph, with the nodes that have come with the old code during its vote.

    Its voters have approved the new code for all nodes of the function, so this needs no new vote."""
    if (conflict := _catalog_conflict(state, change.reloads)) is not None:
        return conflict
    original = state.proposals.get(proposal.edits, proposal)  # an editor could untick only the nodes of the original
    base = state.versions[min(original.base, proposal.base) - 1].dag
    nodes = {}
    for name, spec in sorted(state.dag.nodes.items()):
        if name in change.nodes or _has_same_code(base.nodes.get(name), spec):
            continue
        try:
            new = with_new_code(spec, change.reloads)
        except DagError as error:
            return Conflict("both-changed", (name,), "reloads its function", f"it came with the old code, and {error}")
        if new is not spec:
            nodes[name] = NodeChange(spec.digest, new)
    handling = {**dict.fromkeys(nodes, _KEEPS_WORK), **change.handling}
    return replace(_with_nodes(change, nodes), handling=FrozenDict(handling)).rebase(state.dag)


def _has_same_code(old: NodeSpec | None, new: NodeSpec) -> bool:
    return old is not None and (old is new or key_of(old) == key_of(new))


def _catalog_conflict(state: RunState, reloads: Sequence[Reload]) -> Conflict | None:
    operations = state.operations
    for reload in reloads:
        operations = operations_after(operations, [reload])
        listed = operations.get(reload.operation)
        if listed is not None and listed.key != reload.new_key:
            return Conflict("both-changed", (reload.operation,), "renews it in the catalog", "it got other code there")
    return None


def _with_nodes(change: Changeset, nodes: Mapping[str, NodeChange]) -> Changeset:
    return replace(change, nodes=FrozenDict({**change.nodes, **nodes}), target=None)
