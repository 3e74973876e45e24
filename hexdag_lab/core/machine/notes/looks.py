"""Decides what a call of `ctx.notes()` gets, and when a node starts again for a note that it has missed."""

from __future__ import annotations

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.core.runs.notes import Looks
from hexdag_lab.core.runs.steps import StepGrant, StepIntent
from hexdag_lab.core.runs.value import ValueRef


def decide_look(step: Step, node: str, intent: StepIntent) -> StepGrant:
    """Answer a look with the notes that it has got before, or else with all."""
    state = step.state
    rec = state.nodes[node]
    notes = rec.notes
    is_map = state.dag.nodes[node].each is not None  # a note starts all its items again, so they all get the same
    scope = "" if is_map else intent.place.scope
    looks = notes.looks.get(scope) or Looks()
    look = 0 if is_map else intent.number
    if intent.place.is_resumed and not is_map:
        look += looks.saved

    is_replay = look < looks.made or not rec.submitted  # the pool may compute a lost result again
    count = looks.count_at(look) if is_replay else len(notes.given)
    if rec.submitted and look >= looks.reached:
        first_read = tuple(note.version for note in notes.given[len(looks.readings) : count])
        steps = ScopePass.at(state, node, intent.place, step.at).scope.progress.steps
        step.emit(
            ev.NotesRead,
            node=node,
            version=state.version,
            scope=scope,
            look=look,
            count=count,
            next_step=max(len(steps), look) + 1,  # the turns of a plain loop are not recorded as steps
            first_read=first_read,
        )
    return StepGrant("run", notes=notes.texts[:count])


def has_missed_note(state: RunState, node: str) -> bool:
    """Whether a note has come since a node's last look. That cannot happen to a map, which starts again at once."""
    return state.nodes[node].notes.has_missed_one and state.dag.nodes[node].each is None


def start_again(step: Step, node: str, why: str, result: ValueRef | None = None) -> None:
    """End a node's attempt, and discard what it has made, before any node below can use that."""
    step.take_back_below(node, f"upstream {node} starts again for a note")
    step.recall([node])
    has_effects = step.state.dag.nodes[node].effects
    step.emit(ev.NoteMissed, node=node, version=step.state.version, why=why, result=result if has_effects else None)
