"""`NoteReader`: how an `LLMAgent` reads the notes for its node."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.agents.prompts.context import framed_whole
from hexdag_lab.worker.context import RunContext
from hexdag_lab.worker.steps.looking import taken_actions

NOTES_HEADING = "Notes on this step from the people you work for. Follow them; a later one overrides what came before:"
QUESTION_IS_NEWER = "The question was rewritten after the notes above. It is newer, and wins where they disagree."
ACTIONS_STAND = "You have already taken these actions, and they stand. The very same call only returns its old result:"


class NoteReader:
    """The looks of one attempt. Without a context, as in a call by hand, there are no notes.

    Attributes:
        notes: All that it has read so far.
        looks: How often it has looked.
    """

    def __init__(self, ctx: RunContext | None) -> None:
        self._ctx = ctx
        self.notes: list[str] = []
        self.looks = 0
        self._ahead: list[str] | None = None

    def look(self) -> list[str]:
        """Return the notes that no earlier look has got."""
        new_notes = self.look_ahead()
        self._ahead = None
        return new_notes

    def look_ahead(self) -> list[str]:
        """Make the next look now. A replay need not look ahead, and still has the same number of looks."""
        if self._ahead is None:
            self._ahead = self._read()
        return self._ahead

    def _read(self) -> list[str]:
        if self._ctx is None:
            return []
        self.looks += 1
        known_count = len(self.notes)
        new_notes = self._ctx.notes()[known_count:]
        self.notes += new_notes
        # A later note overrides what came before, so a rewritten question takes its place among them.
        older_count = self._ctx.task.notes.older_count
        if known_count < older_count <= len(self.notes):
            new_notes.insert(older_count - known_count, QUESTION_IS_NEWER)
        return new_notes

    def with_actions(self, prompt: str) -> str:
        """Return a first prompt with the actions of a conversation that a note has ended, if any."""
        if self._ctx is None or not (actions := taken_actions(self._ctx.task)):
            return prompt
        return "\n".join([prompt, "", ACTIONS_STAND, framed_whole("\n".join(actions), "you")])

    def catch_up(self) -> None:
        """Read all notes at once. An agent whose calls are not replayed would otherwise pay for its old answers."""
        if self._ctx is not None and self._ctx.task.notes.given:
            for _ in range(self._ctx.task.notes.own.made):
                self.look()
        self.look()


def notes_text(notes: Sequence[str]) -> str:
    """Return notes as a part of a prompt. Only people write them, and they are applied, so they are instructions."""
    return "\n".join([NOTES_HEADING, *(f"- {note}" for note in notes)])
