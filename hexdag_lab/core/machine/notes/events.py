"""The events about notes. A note itself comes with a `VersionCommitted`."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.machine.event import Event
from hexdag_lab.core.runs.value import ValueRef


@record
class NotesRead(Event):
    """A node has called `ctx.notes()`.

    Attributes:
        scope: Empty unless the call was made inside a tool.
        look: The number of the call in its scope, from 0.
        count: How many notes it has got.
        next_step: The step that comes after it, from 1.
        first_read: The versions of the notes that no earlier look has got.
    """

    node: str
    version: int
    scope: str = ""
    look: int = 0
    count: int = 0
    next_step: int = 1
    first_read: tuple[int, ...] = ()


@record
class NoteMissed(Event):
    """A node has ended, or waits for a person, without a note. It starts again, and its last look gets the note."""

    node: str
    version: int
    why: str
    result: ValueRef | None = None  #: of a node with `effects=True`, in case a person does not want them repeated
