"""The notes of a node in a run, and which of them each *look*, a call of `ctx.notes()`, has got.

The looks of a pass are numbered from 0. A look that was made before gets what it got then, so that the calls after it
replay. Any other look gets all notes.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.notes import NodeNote, NoteChange

from .value import ValueRef


class FirstReading(NamedTuple):
    """Where a note was first read: the number of the look, and the step that came next, counted from 1."""

    look: int
    step: int


class Looks(NamedTuple):
    """The looks of one scope."""

    readings: tuple[FirstReading, ...] = ()  #: one for each note that was read, the oldest first
    made: int = 0  #: how many looks have an answer to replay
    reached: int = 0  #: how many the latest attempt has made
    saved: int = 0  #: how many came before the latest checkpoint

    def count_at(self, look: int) -> int:
        """Return how many notes a look has got."""
        return sum(reading.look <= look for reading in self.readings)

    @property
    def read(self) -> int:
        """How many notes the latest attempt has read."""
        return self.count_at(self.reached - 1)

    def after(self, look: int, count: int, step: int) -> Looks:
        """Return the record after a look that has got `count` notes."""
        new = (FirstReading(look, step),) * (count - len(self.readings))
        made = max(self.made, look + 1)
        return Looks(self.readings + new, made, max(self.reached, look + 1), self.saved)

    def first(self, made: int) -> Looks:
        """Return the record of only the first looks, for a new attempt. The look after them will get all notes."""
        return Looks(tuple(reading for reading in self.readings if reading.look < made), made)

    def before_last(self) -> Looks:
        """Return the record without the latest attempt's last look."""
        return self.first(max(self.reached - 1, 0))


class TakenAction(NamedTuple):
    """A finished action, of which an `LLMAgent` is told at the start of a new conversation."""

    scope: str  #: that of its item; empty for a node that is no map
    call: str
    result: ValueRef | None = None  #: None: only the call is told


class NodeNotes(NamedTuple):
    """The notes of a node, the oldest first, and its looks."""

    given: tuple[NodeNote, ...] = ()
    looks: FrozenDict[Looks] = FrozenDict()  #: by scope. All items of a map count as the node itself, which is ""
    is_outdated: bool = False  #: the node was edited or rerun, so its next attempt replays no look
    #: Those that it had taken when a note ended its conversation. Its new one starts with them.
    actions: tuple[TakenAction, ...] = ()

    @property
    def own(self) -> Looks:
        """The looks outside of tools. Only these can be made again, because a finished tool is replayed."""
        return self.looks.get("") or Looks()

    @property
    def texts(self) -> tuple[str, ...]:
        return tuple(note.text for note in self.given)

    @property
    def older_count(self) -> int:
        """How many of the first notes came before the present question."""
        return max((place for place, note in enumerate(self.given, 1) if note.is_older), default=0)

    @property
    def has_missed_one(self) -> bool:
        """Whether the latest attempt has looked, and a note has come since."""
        return bool(self.own.reached) and self.own.read < len(self.given)

    def step_of(self, note: NodeNote) -> int:
        """Return the step at which the latest attempt has read a note; 0 if it has not."""
        if note not in self.given:
            return 0
        place = self.given.index(note)
        return min((looks.readings[place].step for looks in self.looks.values() if place < looks.read), default=0)

    def has_read_any(self, notes: tuple[NodeNote, ...]) -> bool:
        """Whether any attempt since the last edit has read one of these notes."""
        count = max((len(looks.readings) for looks in self.looks.values()), default=0)
        return any(note in notes for note in self.given[:count])

    def with_looks(self, scope: str, looks: Looks) -> NodeNotes:
        return self._replace(looks=self.looks.updated({scope: looks}))

    def before_last_look(self) -> NodeNotes:
        """Return the record for an attempt that starts as if all notes had come before the last look."""
        return self.with_looks("", self.own.before_last())

    def after_last_look(self) -> NodeNotes:
        """Return the record for an attempt that repeats the last look, and gets all notes at the next."""
        return self.with_looks("", self.own.first(self.own.reached))

    def changed(self, change: NoteChange, by: str, version: int) -> NodeNotes:
        """Return the record after a change that `by` has made in a version."""
        kept = tuple(note for note in self.given if note not in change.dropped)
        added = (note if note.version else replace(note, by=by, version=version) for note in change.added)
        given = (*kept, *(note for note in added if note not in kept))
        if self.has_read_any(change.dropped):
            return NodeNotes(given)
        return self._replace(given=given)


NO_NOTES = NodeNotes()
