"""Notes, as a change carries them. A note is a person's text for one node, and no part of the graph."""

from __future__ import annotations

from collections.abc import Mapping

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import checked_as
from hexdag_lab.core.base.frozen import FrozenDict


@record
class NodeNote:
    """A note. It gets its author and its version when it is applied, and the version identifies it from then on."""

    text: str
    by: str = ""
    version: int = 0
    is_older: bool = False  #: than its node's question. `dated_notes` sets it, and forks and copies keep it


@record
class NoteChange:
    """What a change does to the notes of one node. Only a revert adds those of earlier versions."""

    added: tuple[NodeNote, ...] = ()
    dropped: tuple[NodeNote, ...] = ()
    is_removal: bool = False  #: a person drops them with `run.remove_notes`, and not with a revert
    is_remembered: bool = False  #: the added notes also go into the team's rules

    @classmethod
    def between(cls, old: tuple[NodeNote, ...], new: tuple[NodeNote, ...]) -> NoteChange:
        """Return the change from the notes `old` to the notes `new`."""
        kept = tuple(note for note in old if note in new)
        while kept != new[: len(kept)]:  # notes are added at the end, and their order says which one wins
            kept = kept[:-1]
        dropped = tuple(note for note in old if note not in kept)
        return cls(new[len(kept) :], dropped)

    @property
    def is_new(self) -> bool:
        """Whether it adds a note that no version has had."""
        return any(not note.version for note in self.added)


def how_to_look(node: str, agent: str | None) -> str:
    """Return the advice for a node that has never looked at its notes. `reload` does not reach an agent's code."""
    call = "call hx.context().notes()"
    if agent is None:
        return f"{call} in it, outside of any tool, then run.reload({node}, rerun=True)"
    return f"{call} in the run function of {agent}, outside of any tool, add that agent again, then run.rerun({node!r})"


def checked_notes(notes: object) -> FrozenDict[NoteChange]:
    """Return the notes of a decoded change, which may come from an agent. Raises `SchemaError`."""
    if not isinstance(notes, Mapping):
        raise SchemaError("the notes of a change must be listed by node")
    for change in notes.values():
        checked_as(NoteChange, change, "the notes of a node")
        for note in checked_as(tuple[NodeNote, ...], change.added + change.dropped, "the notes of a node"):
            checked_as(str, note.text, "the text of a note")
    return FrozenDict(notes)
