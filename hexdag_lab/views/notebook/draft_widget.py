"""A draft in a notebook cell, as on the page Drafts. It is refreshed when a button is pressed or the cell runs again,
not in the background."""

from __future__ import annotations

from typing import Any

import anywidget
import traitlets

from ...core.base.errors import HexdagError
from ...lab import SharedDraft
from ..model.drafts import SETTLED, offered
from ..model.messages import DoChoose, HelloMessage
from ..render.module import draft_module
from ..session.lab_pages import draft_data


class DraftWidget(anywidget.AnyWidget):
    """A draft, edited by the notebook's owner. `problem` says why the last choice was refused."""

    _esm = draft_module()
    shown = traitlets.Dict().tag(sync=True)
    problem = traitlets.Unicode().tag(sync=True)

    def __init__(self, draft: SharedDraft) -> None:
        super().__init__(shown=draft_data(draft))
        self._draft = draft
        self.on_msg(self._heard)

    def _heard(self, _: Any, message: DoChoose | HelloMessage, __: Any) -> None:
        self.problem = self._choose(message) if message["t"] == "do" else ""
        self.shown = dict(draft_data(self._draft))

    def _choose(self, message: DoChoose) -> str:
        try:
            if (choice := offered(self._draft, message["conflict"], message["choice"])) is None:
                return SETTLED
            self._draft.choose(choice)
        except HexdagError as error:
            return str(error)
        return ""
