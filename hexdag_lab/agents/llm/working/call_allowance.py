"""`CallsLeft`: how often an agent may still call its model for one node."""

from __future__ import annotations

from .note_reader import NoteReader


class CallsLeft:
    """The agent's `calls=`. With `ends_in_words`, the last of those can use no tool.

    Attributes:
        made: The calls so far, also those that were replayed.
    """

    def __init__(self, calls: int, reader: NoteReader | None, *, ends_in_words: bool) -> None:
        self._calls, self._reader = calls, reader
        self._ends_in_words = ends_in_words
        self._earlier_notes = 0
        self.made = 0

    @property
    def _note_count(self) -> int:
        return 0 if self._reader is None else len(self._reader.notes)  # a vote gets no notes

    @property
    def left(self) -> int:
        # A call for each note, or a note would fail a node that has used its last call for its answer.
        return self._calls + self._note_count - self._earlier_notes - self.made

    @property
    def must_reply(self) -> bool:
        """Whether the next call can use no tool."""
        return self._ends_in_words and self.left == 1

    def renew(self) -> None:
        """Allow all calls again."""
        self.made = 0
        self._earlier_notes = self._note_count
