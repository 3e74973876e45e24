"""Notices that a new action may have moved here: from another node, or into or out of a tool.

Two nodes may make equal calls by design. So an equal call counts only if something has changed since it ran.
"""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.steps import StepIntent, is_keyed_scope

from .passes import ScopePass, code_of
from .record import StepEntry


def former_nodes(current: ScopePass, intent: StepIntent) -> list[str]:
    """Return the nodes in which this action may have run already. Its own node can be among them."""
    state = current.state
    is_fork = 0 in state.steps.actors.values()
    if (state.version == 1 and not is_fork) or current.tool(intent.key) is not None:
        return []
    return [node for node in sorted(state.steps.actors) if _has_moved_from(current, intent, node)]


def root_in(current: ScopePass, node: str) -> str:
    """Return the scope that the item of a pass has in another node, which may know its key by another name."""
    own, other = (current.state.steps.of_node(name).renamed for name in (current.node, node))
    root = current.place.root
    if own == other:
        return root
    key = next((key for key, scope in own.items() if scope == root), root)
    return other.get(key, key)


def are_both_keyed(one: StepIntent, other: StepIntent) -> bool:
    return is_keyed_scope(one.place.root) and is_keyed_scope(other.place.root)


def actions_in(state: RunState, node: str, scope: str) -> Iterator[StepEntry]:
    """Yield the actions of a scope, and those inside them."""
    for entry in filter(None, map(state.steps.last_action, state.steps.scope(node, scope).tools.values())):
        if entry.may_have_acted:
            yield entry
        yield from actions_in(state, node, f"{scope}/{entry.call}")


def _has_moved_from(current: ScopePass, intent: StepIntent, node: str) -> bool:
    """Whether the announced action seems to be one that has already run in `node`, before the code was rearranged."""
    state = current.state
    equal = state.steps.equal_action(node, intent.key)
    root = root_in(current, node)
    of_case = [] if equal is None else [equal]
    if root:  # an item has few actions, but a plain node may have thousands
        of_case = list(actions_in(state, node, root))
    for entry in of_case:
        if (entry.intent.place.root, entry.intent.name) != (root, intent.name):
            continue
        if node == current.node:
            has_moved = entry.key == intent.key and _has_changed_depth(current, entry)
        elif entry.key == intent.key:
            has_moved = _is_dropped(state, entry) or _is_added_since(current, entry)
        else:  # a model rewords it in its new node
            has_moved = _may_be_reworded(current, entry)
        if has_moved:
            return True
    if equal is None or are_both_keyed(equal.intent, intent):
        return False
    is_usual_here = state.steps.equal_action(current.node, intent.key) is not None
    return not is_usual_here and _is_added_since(current, equal)


def _may_be_reworded(current: ScopePass, entry: StepEntry) -> bool:
    """Whether the action `entry` of another node may have moved to this one, with other arguments."""
    state = current.state
    if not _is_added_since(current, entry):
        return False
    if _is_dropped(state, entry):
        return True
    if any(own.intent.name == entry.intent.name for own in current.left_out()):  # it needs a vote as it is
        return False
    # An edited node below has yet to show whether it still makes the call.
    is_unfinished = state.nodes[entry.node].state is not NodeState.SUCCEEDED
    return is_unfinished and _outermost(state, entry).stamp.code != code_of(state, entry.node)


def _outermost(state: RunState, entry: StepEntry) -> StepEntry:
    """The replay of a tool stands for the actions inside it."""
    root, *calls = entry.intent.place.scope.split("/")
    if not calls:
        return entry
    outer = (state.steps.entries[id_] for id_ in state.steps.scope(entry.node, root).tools.values())
    return next((each for each in outer if each.call == calls[0]), entry)


def _has_changed_depth(current: ScopePass, entry: StepEntry) -> bool:
    if entry.intent.place.scope.count("/") == current.place.scope.count("/"):
        return False
    then, now = _outermost(current.state, entry).stamp, current.scope.stamp
    return then.action_reruns == now.action_reruns and (then.code, then.edits) != (now.code, now.edits)


def _is_dropped(state: RunState, entry: StepEntry) -> bool:
    """Whether the node of an action is gone, or has run again without it."""
    rec = state.nodes.get(entry.node)
    if rec is None:
        return True
    is_inherited = entry.seq < 0
    if rec.state is not NodeState.SUCCEEDED or is_inherited or state.steps.scope(entry.node, "").is_resumed:
        return False
    first_fence = rec.fence if state.dag.nodes[entry.node].each is None else rec.items.since
    return _outermost(state, entry).pass_id[0] < first_fence


def _is_added_since(current: ScopePass, entry: StepEntry) -> bool:
    """Whether an edit may have brought the call into this node after it had run in another."""
    state, node = current.state, current.node
    first = state.steps.entries.get(entry.origin, entry)
    if first.seq < 0:  # a fork does not know the code that its run had
        return True
    then = state.versions[first.version - 1]
    if node not in then.dag:
        return True
    old = then.nodes.get(node)
    has_new_modules = old is not None and old.code not in ("", state.nodes[node].code)
    if then.dag.nodes[node].digest == state.dag.nodes[node].digest and not has_new_modules:
        return False
    if entry.node not in state.nodes or _outermost(state, entry).stamp.code != code_of(state, entry.node):
        return True
    # The user may edit the other node next. But a node that has never finished may have had the call all along.
    records = filter(None, (version.nodes.get(node) for version in state.versions[first.version - 1 :]))
    return any(rec.state is NodeState.SUCCEEDED for rec in records)
