"""Two buttons below a question, such as whether to propose a change."""

from __future__ import annotations

from collections.abc import Callable
from html import escape
from typing import Any

import ipywidgets

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.lab.proposal import ProposalHandle

from .clicks import hear_beside_cells


class AskWidget(ipywidgets.HBox):  # type: ignore[misc]  # ipywidgets has no types
    """Asks whether to propose something. The proposal that `propose()` returns then replaces the buttons; an error is
    shown, and the buttons stay."""

    def __init__(
        self, question: str, propose: Callable[[], Any], yes: str = "Propose", no: str = "Cancel",
        declined: str = "cancelled; nothing was proposed",
    ) -> None:  # fmt: skip
        self._propose = propose
        self.proposal: ProposalHandle | None = None
        self.said = ipywidgets.HTML(escape(question))
        self.yes = ipywidgets.Button(description=yes, button_style="primary")
        self.no = ipywidgets.Button(description=no)
        self.yes.on_click(lambda _: self._answer())
        self.no.on_click(lambda _: self._finish(declined))
        super().__init__([self.yes, self.no, self.said])
        hear_beside_cells(self.yes, lambda _: self.yes.click())
        hear_beside_cells(self.no, lambda _: self.no.click())

    def _answer(self) -> None:
        """Make the proposal after a click on yes, and show its state until it is decided."""
        self.yes.disabled = self.no.disabled = True
        try:
            self.proposal = self._propose()
        except (HexdagError, ValueError, TypeError) as error:
            self.yes.disabled = self.no.disabled = False
            self.said.value = escape(str(error))
        else:
            self._finish(repr(self.proposal))
            if isinstance(self.proposal, ProposalHandle):
                feed, id_ = self.proposal.followed
                decided = feed.until(lambda state: state.proposals[id_].terminal)
                decided.add_done_callback(lambda _: self._finish(repr(self.proposal)))

    def _finish(self, text: str) -> None:
        self.said.value = escape(text)
        self.children = [self.said]
