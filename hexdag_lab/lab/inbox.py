"""`InboxList`: the list that `Lab.inbox` returns."""

from __future__ import annotations

from ..core.base import screens
from .proposal import ProposalHandle
from .question import QuestionHandle


class InboxList(list[ProposalHandle | QuestionHandle]):
    """Open proposals and questions. In a cell, each proposal's line follows its vote."""

    def _ipython_display_(self) -> None:
        from IPython.display import publish_display_data

        try:
            screens.show(self, "outputs")
        except ImportError:
            publish_display_data({"text/plain": repr(self)})
