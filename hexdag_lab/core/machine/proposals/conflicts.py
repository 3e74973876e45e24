"""Finds out who has caused a proposal's conflict, and says so in plain words."""

from __future__ import annotations

from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.catalog import has_plain_params, key_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from .checks import subgraph_checks
from .lineage import has_revisions_left, may_try_again

MAX_PARAMS = 3  #: in a sentence


def conflict_over_reused_name(state: RunState, proposal: Proposal) -> Conflict | None:
    """Return a conflict if a new edge connects a node that was removed, and whose name another node has taken.

    Say the proposal connects `fit` as of v1, v2 removes `fit`, and v3 adds another `fit`. From v1 to v3 that looks like
    a mere edit of the node, so the versions in between are searched.
    """
    change = proposal.changeset
    base_dag = state.versions[proposal.base - 1].dag
    later_versions = state.versions[proposal.base :]
    # The rebase finds the other conflicts: over a node that the change itself edits, and over one that is missing now.
    connected_nodes = {name for edge in change.edges_added for name in edge if name not in change.nodes}
    for name in sorted(connected_nodes):
        if name not in base_dag or name not in state.dag:
            continue
        # A node that has come back unchanged is still the one that the proposer meant.
        is_different = base_dag.nodes[name].digest != state.dag.nodes[name].digest
        if is_different and any(name not in version.dag for version in later_versions):
            return Conflict("remove-vs-change", (name,), "connects it", "it was replaced by another node")
    return None


def conflict_over_subgraph_name(state: RunState, rebased: Changeset) -> Conflict | None:
    """Return the conflict of a change whose subgraph has a name that another one has got meanwhile."""
    if not rebased.subgraphs or not (checks := subgraph_checks(state, rebased)):
        return None
    return Conflict("both-added", (checks[0].node,), "adds the subgraph", "another subgraph has got that name")


def rival_of(state: RunState, proposal: Proposal, conflict: Conflict) -> Proposal | None:
    """Return the applied proposal that caused a conflict: the latest one that touched the same nodes or edges."""
    names = {name for key in conflict.keys for name in key.split(" -> ")}
    change = proposal.changeset
    if conflict.kind in ("dangling", "unbound", "type"):  # any node that it connects can be the cause
        names |= {*change.nodes, *(name for edge in change.edges for name in edge)}
    for version in reversed(state.versions[proposal.base :]):
        if version.proposal is None:
            break
        other = state.proposals[version.proposal]
        nodes, edges = other.changeset.nodes, other.changeset.edges
        if names & {*nodes, *other.changeset.subgraphs} or any(_is_concerned(conflict, names, edge) for edge in edges):
            return other
    return None


def _is_concerned(conflict: Conflict, names: set[str], edge: tuple[str, str]) -> bool:
    if conflict.kind == "cycle" or " -> " in conflict.keys[0]:
        return names.issuperset(edge)
    return edge[1] in names or (conflict.kind == "dangling" and edge[0] in names)


def cause_of(proposal: Proposal, conflict: Conflict, rival: Proposal | None) -> str:
    """Say who else has changed what."""
    if rival is None:
        return str(conflict)
    source = f"{rival.id}, v{rival.version}"
    node = rival.changeset.nodes.get(conflict.keys[0])
    if node is None or conflict.kind not in ("both-added", "both-changed", "remove-vs-change"):
        return f"{rival.proposer} was quicker to {rival.action} ({source}): {conflict}"
    own = proposal.changeset.nodes.get(conflict.keys[0])
    if own is not None and own.old is not None and (values := _other_values(own.new, node.new)):
        ours, theirs = values
        return (
            f"this change gives {conflict.keys[0]} {ours}, but meanwhile {rival.proposer} has set {theirs} ({source})"
        )
    if node.new is None:
        deed = "removed it"
    elif node.old is None:
        deed = "given that name to another node"
    else:
        deed = "changed it"
    return f"this change {conflict.action}, but meanwhile {rival.proposer} has {deed} ({source})"


def _other_values(ours: NodeSpec | None, theirs: NodeSpec | None) -> tuple[str, str] | None:
    """Return the parameters in which two nodes differ, such as "depth=2" and "depth=3"; None if more differs."""
    if ours is None or theirs is None or key_of(ours) != key_of(theirs) or not has_plain_params(ours):
        return None
    names = [name for name in ours.data if name in theirs.data and repr(ours.data[name]) != repr(theirs.data[name])]
    if not names:
        return None
    return _settings(ours, names), _settings(theirs, names)


def _settings(spec: NodeSpec, names: list[str]) -> str:
    return first_few([f"{name}={brief(masked(name, spec.params[name]))}" for name in names], MAX_PARAMS)


def next_step(state: RunState, proposal: Proposal, rival: Proposal | None) -> str:
    """Say what happens after a conflict."""
    if not may_try_again(state, proposal, rival):
        return f"If it is still wanted, {proposal.proposer} has to propose it again on v{state.version}"
    if has_revisions_left(state, proposal):
        return f"{proposal.proposer} is asked again"
    return f"{proposal.proposer} has no revisions left, but a message makes it try again"
