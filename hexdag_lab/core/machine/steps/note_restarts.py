"""Records what was at stake when a note started a node again: a part of `evolve`.

`explain/forgotten_actions` compares that with what the node has done since, and `notes/repeated_effects` asks people.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.steps import call_text

from .passes import restart_ahead
from .record import NoteRestarts, StepEntry
from .replay_rules import UNCHANGED, Restart


def has_had_effects(state: RunState, node: str) -> bool:
    """Whether a node with `effects=True` has run, or runs. In a dry run it has no effects."""
    rec = state.nodes[node]
    if not state.dag.entries[node].spec.effects or state.dry_run is not None:
        return False
    if rec.state is NodeState.SKIPPED:
        return rec.started > 0 and not rec.declined
    return rec.state in (NodeState.RUNNING, NodeState.SUSPENDED, NodeState.SUCCEEDED, NodeState.FAILED)


def actions_at_stake(state: RunState, node: str) -> Iterator[StepEntry]:
    """Yield the latest step of each action that a node has begun, unless an edit or a rerun has left it behind.

    Actions inside a tool are left out, since the replay of that tool stands for them."""
    if node not in state.steps.actors:
        return
    for name, scope in state.steps.of_node(node).scopes.items():
        actions = filter(None, map(state.steps.last_action, scope.tools.values()))
        for entry in actions:
            is_inherited = entry.seq < 0
            is_current = is_inherited or restart_ahead(state, entry) in (*UNCHANGED, Restart.NOTE)
            if is_current and name == entry.intent.place.root:
                yield entry


def keeps_actions(state: RunState, node: str) -> bool:
    """Whether a node is the work of an `LLMAgent`, which reads a note after its actions, or is told of them."""
    spec = state.dag.entries[node].spec
    seat = state.seats.get(spec.agent or "")
    return seat is not None and bool(seat.runs) and seat.catalogued


def loses_conversation(state: RunState, node: str) -> bool:
    """Whether an `LLMAgent` has actions that a replay would not bring back before a note.

    A map's items read a note at their first look. A fork inherits actions, but not the model's answers."""
    if node not in state.steps.actors or not keeps_actions(state, node):
        return False
    is_unseen = not state.nodes[node].notes.own.made
    return state.dag.nodes[node].each is not None or is_unseen


def is_told(state: RunState, entry: StepEntry) -> bool:
    """Whether the conversation of an `LLMAgent` begins with an earlier action and its result."""
    notes = state.nodes[entry.node].notes
    told_calls = ((action.scope, action.call) for action in notes.actions if action.result is not None)
    return (entry.intent.place.root, call_text(entry.intent.name, entry.arguments)) in told_calls


def _with_restarts(state: RunState, node: str, restarts: NoteRestarts) -> RunState:
    by_node = state.steps.note_restarts.updated({node: restarts})
    return state._replace(steps=state.steps._replace(note_restarts=by_node))


def _result_of(state: RunState, node: str) -> Made | None:
    rec = state.nodes[node]
    if rec.result is None or rec.result.where == "pool":
        return None
    return Made(state.run, node, rec.version, rec.seconds, rec.result, rec.preview)


def after_note(
    before: RunState, state: RunState, nodes: Iterable[str], version: int, told_nodes: Collection[str] = ()
) -> RunState:
    """Return the state after the note of a version has started some nodes again. `told_nodes` forget no action."""
    for node in sorted(nodes):
        if node not in before.nodes:
            continue
        old = state.steps.note_restarts.get(node) or NoteRestarts()
        untold = (entry for entry in actions_at_stake(before, node) if not is_told(before, entry))
        actions = {} if node in told_nodes else {entry.id: version for entry in untold}
        restarts = old._replace(actions=FrozenDict({**actions, **old.actions}))
        if has_had_effects(before, node):
            restarts = restarts._replace(repeat_due=version, result=_result_of(before, node) or old.result)
        if restarts != old:
            state = _with_restarts(state, node, restarts)
    return state


def after_missed_note(before: RunState, state: RunState, e: ev.NoteMissed) -> RunState:
    rec = before.nodes[e.node]._replace(result=e.result)
    before = before._replace(nodes=before.nodes.set(e.node, rec))
    return after_note(before, state, [e.node], rec.notes.given[-1].version)


def after_start(state: RunState, node: str) -> RunState:
    restarts = state.steps.note_restarts.get(node)
    if restarts is None or not restarts.repeat_due:
        return state
    return _with_restarts(state, node, NoteRestarts(restarts.actions))


def after_repeats(state: RunState, node: str, ids: Collection[str]) -> RunState:
    """Return the state after a new pass has taken some steps over, and so knows of them."""
    restarts = state.steps.note_restarts.get(node)
    if restarts is None:
        return state
    return _with_restarts(state, node, restarts._replace(actions=restarts.actions.without(ids)))


def after_given_results(state: RunState, nodes: Iterable[str]) -> RunState:
    """Return the state after some nodes have got results without running, as in a revert."""
    for node in nodes:
        if node in state.steps.note_restarts:
            state = _with_restarts(state, node, NoteRestarts())
    return state
