"""`InboxList`: the list that `Lab.inbox` and `Run.inbox` return."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base import screens

from .proposal import ProposalHandle
from .question import QuestionHandle


class InboxList(list[ProposalHandle | QuestionHandle]):
    """Open proposals and questions. In a cell, each proposal's line follows its vote."""

    @classmethod
    def by_urgency(cls, requests: Iterable[ProposalHandle | QuestionHandle]) -> InboxList:
        return cls(sorted(requests, key=lambda request: (-request.priority, request.at)))

    def _ipython_display_(self) -> None:
        from IPython.display import publish_display_data

        try:
            screens.show(self, "outputs")
        except ImportError:
            publish_display_data({"text/plain": repr(self)})
