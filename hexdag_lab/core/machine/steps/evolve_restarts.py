"""Counts why scopes start again: a part of `evolve`. `replay_rules` says what follows from the counts.

Each function gets the state before an event, and the state after it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any, Literal

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import FROM_SCRATCH, Handling
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState

from . import note_restarts
from .evolve_steps import drop_waits_of_ended
from .record import PassProgress
from .replay_rules import RestartCounts

CountName = Literal["edits", "retries", "reruns", "action_reruns", "cleanups", "notes"]


def _has_record(state: RunState, node: str) -> bool:
    """Whether a node has recorded steps, or calls in the ledger, as in 0.6, whose keys need the same counts."""
    steps = state.steps.of_node(node)
    return bool(steps.scopes or steps.item_reruns or (state.ledger.totals.calls and node in state.ledger.accounts))


def _count(state: RunState, nodes: Iterable[str], count: CountName) -> RunState:
    steps = state.steps
    for node in nodes:
        if _has_record(state, node):
            stamp = steps.of_node(node).stamp
            steps = steps.with_node(node, stamp=replace(stamp, **{count: getattr(stamp, count) + 1}))
    return state._replace(steps=steps)


def count_poll(state: RunState, node: str) -> RunState:
    """A poll replays only the actions of a failed one, which may have taken messages that no case has yet."""
    if state.nodes[node].state is NodeState.SUCCEEDED:
        state = _count(state, [node], "action_reruns")
    return _count(state, [node], "reruns")


def _count_failure(state: RunState, node: str) -> RunState:
    if node not in state.steps.nodes and node not in state.ledger.accounts:
        return state
    stamp = state.steps.of_node(node).stamp
    stamp = replace(stamp, failures=(stamp.failures[0] + 1, 0))
    return state._replace(steps=state.steps.with_node(node, stamp=stamp))


def _node_started(before: RunState, state: RunState, e: ev.NodeStarted) -> RunState:
    """Under release 0.6, each start of a node with effects was a rerun, unless it had waited for money."""
    if state.steps.note_restarts:
        state = note_restarts.after_start(state, e.node)
    if e.replays or not state.ledger.totals.calls or not state.dag.entries[e.node].spec.effects:
        return state
    account = state.ledger.account(e.node)
    state = state._replace(ledger=state.ledger._replace(accounts=state.ledger.accounts.set(e.node, account)))
    return state if before.ledger.account(e.node).was_refused else _count(state, [e.node], "reruns")


def _node_retrying(before: RunState, state: RunState, e: ev.NodeRetrying) -> RunState:
    if e.asks_again:
        state = _count(state, [e.node], "retries")
    return state if e.failure is None else _count_failure(state, e.node)


def _node_failed(before: RunState, state: RunState, e: ev.NodeFailed) -> RunState:
    state = _count_failure(state, e.node)
    return _count(state, state.dag.above(e.node), "cleanups") if e.node in state.cleanups else state


def _node_succeeded(before: RunState, state: RunState, e: ev.NodeSucceeded) -> RunState:
    if e.node not in state.cleanups:
        return state
    # Its own actions count too: to replay them would leave standing what the next pass builds.
    return _count(state, {e.node, *state.dag.above(e.node)}, "cleanups")


def _version_committed(before: RunState, state: RunState, e: ev.VersionCommitted) -> RunState:
    """Counts a new version as a rerun, a retry or an edit for each node that it starts again."""
    state = _with_note_restarts(before, state, e)
    detailed = {name: how for name, how in e.changeset.detailed_reruns.items() if name in before.nodes}
    in_part = {name for name, how in detailed.items() if how.items}
    for name, how in detailed.items():
        state = _count_items(state, name, how) if how.items else _count(state, [name], "action_reruns")
    reruns, retries = restart_kinds(before, e)
    for name in sorted(_asked_for(before, e)):
        if before.nodes[name].items.rescued:
            state = _count_failure(state, name)
    fresh = sorted(state.dag.below(*reruns, *in_part).union(reruns))
    state = _count(state, fresh, "reruns")
    state = _count(state, retries, "retries")
    unchanged = retries | {name for name in in_part if not before.nodes[name].why_stale}
    noted = only_noted(before, e)
    state = _count(state, noted, "notes")
    for name in sorted(noted):
        if before.nodes[name].state is NodeState.FAILED:
            state = _without_last_failure(state, name)
    edited = {*e.restarted, *e.rerun, *e.changeset.added} - unchanged - noted
    # A try reads the node's inputs, which are not among its arguments. So it must not replay on other data.
    renewed = sorted(edited.union(name for name, outcome in e.changeset.results.items() if outcome is not None))
    state = _count(state, [name for name in renewed if computes(state, state.dag.nodes[name])], "reruns")
    return _count(state, edited, "edits")


def _with_note_restarts(before: RunState, state: RunState, e: ev.VersionCommitted) -> RunState:
    if state.steps.note_restarts:
        given = [name for name, outcome in e.changeset.results.items() if outcome is not None]
        state = note_restarts.after_given_results(state, given)
    # The new answer that ends a check was not asked for by the nodes below it, so they ask before they repeat effects.
    proposal = before.proposals.get(e.proposal) if before.rulebook.checks else None
    ends_check = proposal is not None and proposal.node in before.rulebook.checks
    if not (e.changeset.noted or e.changeset.unnoted or ends_check):
        return state
    told_nodes = {name for name in e.changeset.unnoted if _is_told_of_actions(state, name)}
    told_nodes |= noted_without_conversation(before, e)
    return note_restarts.after_note(before, state, {*e.restarted, *e.rerun}, e.version, told_nodes)


def noted_without_conversation(before: RunState, e: ev.VersionCommitted) -> set[str]:
    """Return the nodes whose `LLMAgent` begins a new conversation for a note, and has to be told of its actions."""
    starting = {*e.restarted, *e.rerun}
    names = (name for name in e.changeset.noted if name in before.nodes)
    names = (name for name in names if name in starting or not before.nodes[name].submitted)
    return {name for name in names if note_restarts.loses_conversation(before, name)}


def _is_told_of_actions(state: RunState, node: str) -> bool:
    """Whether a node's model hears of its actions after a removal. An answer's code may run without any model."""
    return node in state.dag and note_restarts.keeps_actions(state, node) and state.dag.nodes[node].answer is None


def _note_missed(before: RunState, state: RunState, e: ev.NoteMissed) -> RunState:
    return _count(note_restarts.after_missed_note(before, state, e), [e.node], "notes")


def _node_reused(before: RunState, state: RunState, e: ev.NodeReused) -> RunState:
    return note_restarts.after_given_results(state, [e.node]) if state.steps.note_restarts else state


def _asked_for(before: RunState, e: ev.VersionCommitted) -> set[str]:
    """The nodes that a change asks to run again as a whole, and does not edit."""
    asked = {name for name, outcome in e.changeset.results.items() if outcome is None and name in before.nodes}
    in_part = {name for name, how in e.changeset.detailed_reruns.items() if how.items}
    return asked.difference(e.refreshed, in_part)


def restart_kinds(before: RunState, e: ev.VersionCommitted) -> tuple[set[str], set[str]]:
    """Return the nodes for which a version is a rerun, and those for which it is a retry."""
    asked = _asked_for(before, e)
    detailed = e.changeset.detailed_reruns
    reruns = {name for name in asked if name in detailed or _is_rerun(before, e, name)}
    return reruns, {name for name in asked - reruns if _is_retry(before, name)}


def only_noted(before: RunState, e: ev.VersionCommitted) -> set[str]:
    """Return the nodes that start again for a new note alone. A map counts as edited instead."""
    names = set(e.changeset.noted).intersection(e.rerun)
    return {name for name in names if not before.nodes[name].why_stale and before.dag.nodes[name].each is None}


def _without_last_failure(state: RunState, node: str) -> RunState:
    """After a failure, models are asked afresh. A note must not make the calls before it cost twice."""
    stamp = state.steps.of_node(node).stamp
    if not stamp.failures[0]:
        return state
    stamp = replace(stamp, failures=(stamp.failures[0] - 1, 0))
    return state._replace(steps=state.steps.with_node(node, stamp=stamp))


def _count_items(state: RunState, node: str, how: Handling) -> RunState:
    counts = dict(state.steps.of_node(node).item_reruns)
    for item in how.items:
        old = counts.get(item.scope, RestartCounts())
        counts[item.scope] = RestartCounts(reruns=old.reruns + 1, action_reruns=old.action_reruns + bool(how.actions))
    return state._replace(steps=state.steps.with_node(node, item_reruns=FrozenDict(counts)))


def _is_rerun(before: RunState, e: ev.VersionCommitted, name: str) -> bool:
    """Whether a node runs again for its own sake, and not for new code, new inputs or a failure."""
    if e.changeset.handling.get(name) == FROM_SCRATCH:
        return True
    rec = before.nodes[name]
    follows_others = bool(before.dag.dependencies(name) & e.changeset.results.keys())
    return rec.state is NodeState.SUCCEEDED and not (rec.why_stale or rec.items.rescued or follows_others)


def _is_retry(before: RunState, name: str) -> bool:
    rec = before.nodes[name]
    return rec.state in (NodeState.FAILED, NodeState.CANCELLED) or (rec.items.rescued > 0 and not rec.why_stale)


def _node_checkpointed(before: RunState, state: RunState, e: ev.NodeCheckpointed) -> RunState:
    scope = state.steps.of_node(e.node).scopes.get("")
    if e.saved is None or scope is None:
        return state
    if scope.pass_id[0] == e.fence:
        scope = scope._replace(saved=scope.progress)
    elif before.nodes[e.node].saved is None:  # it has started from the top, and has taken no step yet
        scope = scope._replace(saved=PassProgress())
    return state._replace(steps=state.steps.with_scope(e.node, "", scope))


RESTARTS: dict[type, Callable[[RunState, RunState, Any], RunState]] = {
    ev.NodeStarted: _node_started,
    ev.NodeRetrying: _node_retrying,
    ev.NodeFailed: _node_failed,
    ev.NodeSucceeded: _node_succeeded,
    ev.VersionCommitted: _version_committed,
    ev.NoteMissed: _note_missed,
    ev.AnswerCheckBegan: lambda before, state, e: _count(state, [e.node], "reruns"),
    ev.NodeReused: _node_reused,
    ev.NodeCheckpointed: _node_checkpointed,
    ev.RunEnding: lambda before, state, e: drop_waits_of_ended(state),
    ev.RunFinished: lambda before, state, e: drop_waits_of_ended(state),
}
