"""`InboxList`: the list that `Lab.inbox` and `Run.inbox` return."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base import screens
from hexdag_lab.core.machine.explain.cancelling import is_owners_cancel

from .proposal import ProposalHandle
from .question import QuestionHandle


class InboxList(list[ProposalHandle | QuestionHandle]):
    """Open proposals and questions. In a cell, each proposal's line follows its vote."""

    @classmethod
    def by_urgency(cls, requests: Iterable[ProposalHandle | QuestionHandle]) -> InboxList:
        def urgency(request: ProposalHandle | QuestionHandle) -> tuple[bool, int, float]:
            return not is_owners_cancel(request.run_state, request.id), -request.priority, request.at

        return cls(sorted(requests, key=urgency))

    def _ipython_display_(self) -> None:
        from IPython.display import publish_display_data

        try:
            screens.show(self, "outputs")
        except ImportError:
            publish_display_data({"text/plain": repr(self)})
