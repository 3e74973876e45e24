"""How events change the notes and looks of nodes: a part of `evolve`.

Each follow-up gets the state before an event, and the state after it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.readiness import recount_upstreams, with_downs
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import kept_answers, note_restarts
from hexdag_lab.core.machine.steps.evolve_restarts import noted_without_conversation, only_noted, restart_kinds
from hexdag_lab.core.runs.notes import Looks, NodeNotes, TakenAction
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.steps import call_text


def _with_notes(state: RunState, node: str, notes: NodeNotes) -> RunState:
    return state._replace(nodes=state.nodes.set(node, state.nodes[node]._replace(notes=notes)))


def _notes_read(state: RunState, e: ev.NotesRead) -> RunState:
    notes = state.nodes[e.node].notes
    looks = notes.looks.get(e.scope) or Looks()
    return _with_notes(state, e.node, notes.with_looks(e.scope, looks.after(e.look, e.count, e.next_step)))


def _for_restart(notes: NodeNotes, before: RunState, node: str) -> NodeNotes:
    """Return the record for a node that starts again to read a note."""
    return notes.after_last_look() if kept_answers.keeps_answer_at_restart(before, node) else notes.before_last_look()


def _note_missed(state: RunState, e: ev.NoteMissed) -> RunState:
    """The checkpoint goes too, because it may lie after the last look."""
    old = state.nodes[e.node]
    notes = _for_restart(old.notes, state, e.node)
    rec = old._replace(state=NodeState.WAITING, submitted=False, why=e.why, saved=None, waits_for="", notes=notes)
    state = state._replace(nodes=state.nodes.set(e.node, rec), outstanding=state.outstanding - old.submitted)
    return recount_upstreams(state, with_downs(state.dag, [e.node]))


def _run_started(before: RunState, state: RunState, e: ev.RunStarted) -> RunState:
    for node, given in e.notes.items():
        state = _with_notes(state, node, NodeNotes(given))
    return state


def _node_started(before: RunState, state: RunState, e: ev.NodeStarted) -> RunState:
    rec = state.nodes[e.node]
    notes = rec.notes
    if notes.is_outdated:
        return _with_notes(state, e.node, NodeNotes(notes.given))
    if not notes.own.reached or state.dag.nodes[e.node].each is not None:  # a map keeps its finished items
        return state
    reached = 0 if rec.saved is None else notes.own.saved
    return _with_notes(state, e.node, notes.with_looks("", notes.own._replace(reached=reached)))


def _node_checkpointed(before: RunState, state: RunState, e: ev.NodeCheckpointed) -> RunState:
    notes = state.nodes[e.node].notes
    if e.saved is None or not notes.own.reached:
        return state
    return _with_notes(state, e.node, notes.with_looks("", notes.own._replace(saved=notes.own.reached)))


def _call_skipped(before: RunState, state: RunState, e: ev.CallSkipped) -> RunState:
    """The next look has to get the note, even if an attempt with other answers of the model has come further."""
    if e.cause != "note" or not state.nodes[e.node].submitted:  # or the pool only computes a lost result again
        return state
    notes = state.nodes[e.node].notes
    looks = notes.own
    if looks.count_at(looks.reached) > looks.read:  # a replay, in which it does
        return state
    return _with_notes(state, e.node, notes.with_looks("", looks.first(looks.reached)._replace(reached=looks.reached)))


def _node_reused(before: RunState, state: RunState, e: ev.NodeReused) -> RunState:
    notes = state.nodes[e.node].notes
    if state.dag.nodes[e.node].answer is not None:  # the result has come with the answer, to which these looks have led
        return _with_notes(state, e.node, notes._replace(is_outdated=True))
    return _with_notes(state, e.node, NodeNotes(notes.given)) if notes.looks else state


def _version_committed(before: RunState, state: RunState, e: ev.VersionCommitted) -> RunState:
    change = e.changeset
    for node, of_node in change.notes.items():
        if node in state.nodes:
            state = _with_notes(state, node, state.nodes[node].notes.changed(of_node, e.by, e.version))
    noted = only_noted(before, e)
    for node in noted:
        old = before.nodes[node]
        rec = state.nodes[node]
        rec = rec._replace(notes=_for_restart(rec.notes, before, node), decisions=old.decisions, sees=old.sees)
        state = state._replace(nodes=state.nodes.set(node, rec))
    _, retries = restart_kinds(before, e)
    for node in {*e.restarted, *e.rerun, *change.changed} - retries - noted:
        if (notes := state.nodes[node].notes).looks:
            state = _with_notes(state, node, notes._replace(is_outdated=True))
    for node in {*e.restarted, *e.rerun}.intersection(change.unnoted) | noted_without_conversation(before, e):
        given = state.nodes[node].notes.given
        state = _with_notes(state, node, NodeNotes(given, actions=_actions_to_tell(before, node)))
    for node, outcome in change.results.items():
        if outcome is not None:
            state = _with_looks_of(state, node, outcome.version)
    return state


def _actions_to_tell(state: RunState, node: str) -> tuple[TakenAction, ...]:
    """Return what an `LLMAgent` has done in the conversation that a note ends, and what it was told of in it."""
    if not note_restarts.keeps_actions(state, node):
        return ()
    notes = state.nodes[node].notes
    told_actions = () if notes.is_outdated else notes.actions
    entries = sorted(note_restarts.actions_at_stake(state, node), key=lambda entry: entry.seq)
    # Recordings of a plain task whose note was removed have a prompt without results.
    tells_results = note_restarts.loses_conversation(state, node)
    actions = {(action.scope, action.call): action for action in told_actions}
    for entry in entries:
        if entry.state == "done" and entry.outcome is not None:
            scope, call = entry.intent.place.root, call_text(entry.intent.name, entry.arguments)
            actions.setdefault((scope, call), TakenAction(scope, call, entry.outcome.value if tells_results else None))
    return tuple(actions.values())


def _with_looks_of(state: RunState, node: str, version: int) -> RunState:
    """Gives a restored result the looks that led to it. A result that was set by hand has version 0, and none."""
    notes = state.nodes[node].notes
    then = state.versions[version - 1].nodes[node].notes if version else None
    if then is not None and notes.given[: len(then.given)] == then.given:
        return _with_notes(state, node, then._replace(given=notes.given))
    return _with_notes(state, node, notes._replace(looks=FrozenDict()))


NOTES: dict[type, Callable[[RunState, Any], RunState]] = {ev.NotesRead: _notes_read, ev.NoteMissed: _note_missed}

NOTE_FOLLOW_UPS: dict[type, Callable[[RunState, RunState, Any], RunState]] = {
    ev.RunStarted: _run_started,
    ev.NodeStarted: _node_started,
    ev.NodeCheckpointed: _node_checkpointed,
    ev.CallSkipped: _call_skipped,
    ev.NodeReused: _node_reused,
    ev.VersionCommitted: _version_committed,
}
