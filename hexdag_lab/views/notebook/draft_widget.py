"""A draft in a notebook cell: its editors, and a card with buttons for each conflict. It is refreshed when a button is
pressed or the cell runs again, not in the background."""

from __future__ import annotations

import time

import ipywidgets

from ...core.base.errors import HexdagError
from ...core.replica.conflicts import Resolution
from ...core.replica.view import Held
from ...lab import SharedDraft
from ..render import drafts, html

_WRAPPED = ipywidgets.Layout(flex_flow="row wrap")
_BOX = {"border": "1px solid #8886", "padding": "6px", "margin": "4px 0"}


class DraftWidget(ipywidgets.VBox):  # type: ignore[misc]  # ipywidgets has no types
    """A draft, edited by the notebook's owner."""

    def __init__(self, draft: SharedDraft) -> None:
        self._draft = draft
        self._head, self._message, self._who, self._picture, self._changes = (ipywidgets.HTML() for _ in range(5))
        self.cards = ipywidgets.VBox([])
        self.refresh_button = ipywidgets.Button(description="Refresh")
        self.refresh_button.on_click(lambda _: self.refresh())
        style = ipywidgets.HTML(html.style(), layout=ipywidgets.Layout(display="none"))
        below = [self._message, self._who, self._picture, self._changes, self.refresh_button, style]
        super().__init__([self._head, self.cards, *below])
        self.refresh()

    def refresh(self) -> None:
        """Show the current state of the draft."""
        draft, now, held = self._draft, time.time(), self._draft.conflicts
        self._head.value = drafts.head(draft, held)
        self._who.value = drafts.who(draft.copies(), now)
        self._picture.value = drafts.picture(draft.dag)
        self._changes.value = drafts.changes(draft.changes(), now)
        self.cards.children = [self._card(conflict, now) for conflict in held]

    def _card(self, conflict: Held, now: float) -> ipywidgets.VBox:
        choices, buttons = self._draft.choices(conflict), []
        sides = drafts.conflict(conflict, self._draft.intents(conflict), now)
        text = ipywidgets.HTML(sides + drafts.choices(self._draft.dag, choices))
        for choice in choices:
            button = ipywidgets.Button(description=choice.label, layout=ipywidgets.Layout(width="auto"))
            button.on_click(lambda _, choice=choice: self._choose(choice))
            buttons.append(button)
        return ipywidgets.VBox([text, ipywidgets.HBox(buttons, layout=_WRAPPED)], layout=ipywidgets.Layout(**_BOX))

    def _choose(self, choice: Resolution) -> None:
        message = ""
        try:
            self._draft.choose(choice)
        except HexdagError as error:
            message = html.note(str(error))
        self.refresh()
        self._message.value = message
