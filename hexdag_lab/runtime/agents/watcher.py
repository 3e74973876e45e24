"""`Watcher`: an `on_event` whose calls cost money, so that the desk makes as few as it can."""

from __future__ import annotations

from abc import ABC, abstractmethod

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.state import RunState


class Watcher(ABC):
    """Base of such functions. They get an event, or a list of the events that have piled up.

    The desk calls these methods on its event loop, so they have to be quick."""

    @abstractmethod
    def wants(self, event: AnyEvent, agent: str, state: RunState) -> bool:
        """Whether it has to be called for an event at all."""

    @abstractmethod
    def piles_up(self, event: AnyEvent, state: RunState) -> bool:
        """Whether one call answers this event together with the others of its kind that have come by then."""

    @abstractmethod
    def is_full(self, change: Changeset, agent: str, state: RunState) -> bool:
        """Whether its answer had no room for more, so that it may have left something out."""
