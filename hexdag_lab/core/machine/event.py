"""The base of all events: see `events`."""

from __future__ import annotations

from dataclasses import field
from typing import TYPE_CHECKING

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.proposals.proposal import Proposal


class Base:
    """What all events have in common."""

    __slots__ = ()

    # An event that has no node, version or proposal has None there, so that a hook can read these of any event.
    if TYPE_CHECKING:  # with `__getattr__`, a type checker would accept every name

        @property
        def node(self) -> str | None: ...
        @property
        def version(self) -> int | None: ...
        @property
        def proposal(self) -> str | Proposal | None: ...

    else:

        def __getattr__(self, name: str) -> None:
            if name not in ("node", "version", "proposal"):
                raise AttributeError(f"{type(self).__name__} has no {name}")

    @property
    def kind(self) -> str:
        """The name of the event's class."""
        return type(self).__name__


@record
class Event(Base):
    """The fields of every event.

    Attributes:
        seq: Its position in the run's journal, from 1.
        at: When it was journaled, in unix seconds.
        happened: If the report came late, when it happened by the clock of the process that reported it.
    """

    seq: int
    at: float
    happened: float | None = field(default=None, kw_only=True)
