"""`Watcher`: an `on_event` whose calls cost money, so that the desk makes as few as it can."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.keys import spec_key
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.state import RunState


class Watcher(ABC):
    """Base of such functions. The desk calls the other methods on its event loop, so they have to be quick."""

    @abstractmethod
    async def __call__(self, event: AnyEvent | list[AnyEvent], context: Any) -> Changeset | None:
        """Answer an event, or those that have piled up."""

    @abstractmethod
    def wants(self, event: AnyEvent, agent: str, state: RunState) -> bool:
        """Whether it has to be called for an event at all."""

    @abstractmethod
    def piles_up(self, event: AnyEvent, state: RunState) -> bool:
        """Whether one call answers this event together with the others of its kind that have come by then."""

    @abstractmethod
    def is_full(self, change: Changeset, agent: str, state: RunState) -> bool:
        """Whether its answer had no room for another such branch, so that it may have left something out."""

    @abstractmethod
    def is_at_limit(self, change: Changeset, state: RunState) -> bool:
        """Whether its answer had no room for even one more step or node."""


def work_in(change: Changeset) -> tuple[list[bytes], set[str]]:
    """Return what a change would run, and the existing nodes that it connects, without the new nodes' names.

    A model that repeats its answer gets new names each time, so the changes themselves never compare equal."""
    node_keys = sorted(map(spec_key, change.new_specs.values()))
    connected_nodes = {name for edge in change.edges for name in edge}
    return node_keys, connected_nodes.difference(change.added)
