"""Who may send or remove a note, and what it may say."""

from __future__ import annotations

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.turn import MAX_MESSAGE

IN_A_QUEUE = "change the prompt or code, and call lab.queue again; for one case, send a message that ctx.receive reads"


def unfit_notes(state: RunState, change: Changeset, by: str) -> Refused | None:
    """Why the notes of a change cannot be proposed; None if they can."""
    if change.notes and state.queue is not None:
        return Refused(f"the queue {state.run} takes no notes", rule="queue", fix=IN_A_QUEUE)
    if change.unnoted and not state.seats[by].human:
        return NotAllowed(f"only a person can remove a note, not {by}", rule="person", fix=f"ask {state.owner} to")
    for node, of_node in change.notes.items():
        for note in of_node.added:
            refusal = _unfit_old_note(state, node, note) if note.version else _unfit_new_note(state, note, by)
            if refusal is not None:
                return refusal
    return None


def _unfit_new_note(state: RunState, note: NodeNote, by: str) -> Refused | None:
    if not state.seats[by].human:  # a model takes a note as an instruction, and an agent may have read strangers' text
        return NotAllowed(f"only a person can send a note, not {by}", rule="person", fix=f"ask {state.owner} to do it")
    if not note.text.strip():
        return Refused("the note is empty", rule="not-text", fix="say in words what you want")
    if len(note.text) > MAX_MESSAGE:
        text = f"the note has {len(note.text):,} characters; the limit is {MAX_MESSAGE:,}"
        return Refused(text, rule="too-long", fix="shorten it")
    return None


def _unfit_old_note(state: RunState, node: str, note: NodeNote) -> Refused | None:
    records = (version.nodes.get(node) for version in state.versions)
    if any(rec is not None and note in rec.notes.given for rec in records):
        return None
    return NotAllowed(f"no earlier version has this note for {node}", rule="person", fix="use run.revert(to=…)")
