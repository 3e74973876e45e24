"""The server's side of the widgets that show items: a map's, a trial's changed ones, and a queue's health."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.queues.table import graph_of
from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.runtime.publish.run_view import reader_of
from hexdag_lab.runtime.publish.trial_reader import TrialReader
from hexdag_lab.views.model.changed_items import ChangedItemLists
from hexdag_lab.views.model.item_data import ItemQuery
from hexdag_lab.views.model.messages import ShownParts

from .item_pages import NO_TABLE, checked_query
from .proposal_card import ConversationPart
from .run_parts import RunPart, no_such_node
from .run_screen import RunScreen
from .user_session import UserSession
from .workbench import SendToPage


class ItemsPart(ConversationPart):
    """The items of `node`, or else of the map that it is asked for, or else of the run's first map."""

    actions = (*ConversationPart.actions, "case", "rate")

    def __init__(self, user: UserSession, run: Run, send: SendToPage, *, node: str = "") -> None:
        super().__init__(user, run, send, warning="")
        self._node = node

    @property
    def query(self) -> ItemQuery:
        """How the user has searched, sorted and paged the table."""
        return checked_query(self._asked.get("items", {"node": self._node}))

    def _parts(self, screen: RunScreen) -> ShownParts:
        view = screen.run.view
        maps = [name for name, spec in view.dag.nodes.items() if spec.each is not None]
        if view.state.queue is not None:
            maps = ["", *graph_of(view.state).stages, *maps]  # without a node, it shows the cases
        node = screen.node = self._node or self._asked.get("node") or next(iter(maps), "")
        screen.items = checked_query(self._asked.get("items", screen.items))
        if node in maps or self._node:
            return {**super()._parts(screen), **screen.item_parts(view), "place": {"node": node}}
        if node and node not in view.dag:
            return {**NO_TABLE, "notice": no_such_node(view.state, node)}
        return {**NO_TABLE, "notice": f"{node or 'This run'} has no items. Only a node with each= has."}


class HealthPart(ConversationPart):
    """The health of a queue, and the cases of the figure that the viewer has opened."""

    actions = (*ItemsPart.actions, "propose_revert")

    def _parts(self, screen: RunScreen) -> ShownParts:
        screen.health = self._asked.get("health") or "figures"
        screen.items = checked_query(self._asked.get("items", screen.items))
        return {**super()._parts(screen), **screen.health_parts(screen.run.view)}


class TrialPart(RunPart):
    """The items of a trial that have ended otherwise than in the run, as they come."""

    def __init__(self, run: Run, trial: str, send: SendToPage) -> None:
        super().__init__(lab_of(run), run, send)
        self._trial, self._lists = trial, ChangedItemLists()

    def _parts(self, screen: RunScreen) -> ShownParts:
        view = screen.run.view
        reader = TrialReader(view, self._trial, reader_of(view))
        states = []
        for name, tried in view.state.trials[self._trial].nodes.items():
            why = f" ({tried.why})" if tried.why and tried.result is None else ""
            receipt = reader.receipt(name) if name in reader.maps else ""
            states.append(" · ".join(filter(None, [f"{name} {tried.state.value.lower()}{why}", receipt])))
        maps = self._lists.of({name: reader.changes(name) for name in reader.maps})
        return {"trial": {"title": safe_line(f"Trial {self._trial}: {'; '.join(states)}"), "maps": maps}}
