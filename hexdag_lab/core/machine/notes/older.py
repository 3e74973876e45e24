"""Which notes are older than their node's question, because that was rewritten since."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.dag.code.display import exported_answers
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.notes import NodeNotes


def dated_notes(state: RunState, node: str) -> NodeNotes:
    """Return a node's notes, with `is_older` set on those that were sent for another text of its question.

    Only an agent that computes is told of that. Other tasks have to keep their prompts, so that they replay."""
    notes = state.nodes[node].notes
    spec = state.dag.nodes[node]
    if not notes.given or not computes(state, spec):
        return notes
    question = exported_answers.unmasked_question_of(spec)

    def with_age(note: NodeNote) -> NodeNote:
        spec_then = state.versions[note.version - 1].dag.nodes[node]
        if exported_answers.unmasked_question_of(spec_then) == question:
            return note
        return replace(note, is_older=True)

    return notes._replace(given=tuple(map(with_age, notes.given)))
