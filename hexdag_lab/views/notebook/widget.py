"""The workbench in a notebook cell: that of one run or of the whole lab, or a draft.

A thread of its own sends the updates, so the view stays live while other cells run.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import partial
from typing import Any
from uuid import uuid4

import anywidget
import traitlets

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.lab import Lab, Run, SharedDraft
from hexdag_lab.lab.kernel import NEEDS_IPYKERNEL_7, deaf_in_cells, in_kernel
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.views.model.drafts import SETTLED, offered
from hexdag_lab.views.model.item_data import ItemQuery
from hexdag_lab.views.model.messages import DoChoose, HelloMessage, ToPage, ToServer
from hexdag_lab.views.render.module import bundle_text
from hexdag_lab.views.session.item_parts import ItemsPart, TrialPart
from hexdag_lab.views.session.lab_pages import draft_data
from hexdag_lab.views.session.proposal_card import ConversationPart, ProposalPart, RequestsPart
from hexdag_lab.views.session.updates import OpenScreen, PageClosed
from hexdag_lab.views.session.user_session import Identity, UserSession
from hexdag_lab.views.session.workbench import DECIDING, PageAddress, SendToPage, Workbench

from .clicks import hear_beside_cells

#: seconds between the greetings in the name of a page that the kernel cannot hear
GREETING_PAUSES = (0.5, 1, 2, 4, 8, 16, 32, 64)


class BenchWidget(anywidget.AnyWidget):
    """A screen in a cell. `open_bench(send)` makes its server's side, and `heard` gives it the page's messages."""

    _esm = bundle_text("workbench")
    cell = traitlets.Bool(True).tag(sync=True)
    kind = traitlets.Unicode().tag(sync=True)  # its view in static/widgets/views.js
    hides = traitlets.Unicode().tag(sync=True)  # the CSS class of a picture that stands for it in a saved notebook
    comm_id = traitlets.Unicode().tag(sync=True)  # for static/widgets/kernel.js

    def __init__(
        self,
        open_bench: Callable[[SendToPage], OpenScreen],
        *,
        heard: Callable[[OpenScreen, ToServer], None] = lambda bench, message: bench.receive(message),
        **traits: Any,
    ) -> None:
        comm_id = uuid4().hex  # it is part of the first state, since a slow page misses later ones
        super().__init__(model_id=comm_id, comm_id=comm_id, **traits)
        self.bench = open_bench(self._put)
        self._hand_over = partial(heard, self.bench)
        self._is_greeted = threading.Event()
        self.on_msg(lambda _, message, __: self._receive(message))
        if not hear_beside_cells(self, self._receive) and in_kernel():
            threading.Thread(target=self._greet_for_page, name="hexdag-greeting", daemon=True).start()

    def _receive(self, message: ToServer) -> None:
        self._is_greeted.set()
        self._hand_over(message)

    def _greet_for_page(self) -> None:
        """Send the page's greeting in its place, several times, until the page's own arrives."""
        # The page's hello waits behind the running cell. We repeat ours, since we cannot tell when it is drawn.
        for pause in GREETING_PAUSES:
            if self._is_greeted.wait(pause):
                return
            self._hand_over({"t": "hello"})
            self._hand_over({"t": "graph"})

    def _put(self, message: ToPage) -> None:
        if self.comm is None:
            raise PageClosed
        self.send(message)

    def close(self) -> None:
        """Stop the updates, and remove the widget."""
        self._is_greeted.set()
        self.bench.stop()
        super().close()

    def __repr__(self) -> str:
        # A saved notebook shows this text in the widget's place.
        return f"<{self.kind or 'Dashboard'}: run this cell to see the live widget>"


class WorkbenchWidget(BenchWidget):
    """The pages of a lab, or with `only` one run of it."""

    def __init__(self, lab: Lab, identity: Identity | None, only: Run | None = None) -> None:
        warning = NEEDS_IPYKERNEL_7 if deaf_in_cells() else ""
        super().__init__(partial(Workbench, lab, identity, only=only, warning=warning))


class RunWidget(WorkbenchWidget):
    """A run: its graph, the selected node, the open proposals, and what its nodes print."""

    def __init__(self, run: Run, user: UserSession) -> None:
        super().__init__(user.lab, user.identity, only=run)


class ProposalWidget(BenchWidget):
    """The card of one proposal, on which the notebook's owner decides."""

    def __init__(self, run: Run, proposal: str, *, hides: str) -> None:
        lab = lab_of(run)
        user = UserSession(lab, Identity(lab.owner.id, "notebook"))
        warning = NEEDS_IPYKERNEL_7 if deaf_in_cells() else ""
        super().__init__(partial(ProposalPart, user, run, proposal, warning=warning), kind="ProposalCard", hides=hides)


class RequestsWidget(BenchWidget):
    """What one node waits for, below its cell."""

    def __init__(self, run: Run, node: str) -> None:
        lab = lab_of(run)
        user = UserSession(lab, Identity(lab.owner.id, "notebook"))
        warning = NEEDS_IPYKERNEL_7 if deaf_in_cells() else ""
        super().__init__(partial(RequestsPart, user, run, node, warning=warning), kind="Requests")


class ItemsWidget(BenchWidget):
    """The table of a map's items, below its cell. It is empty until the map starts."""

    def __init__(self, run: Run, node: str, *, hides: str = "") -> None:
        lab = lab_of(run)
        user = UserSession(lab, Identity(lab.owner.id, "notebook"))
        super().__init__(partial(ItemsPart, user, run, node=node), kind="CellItems", hides=hides)

    def query(self) -> ItemQuery:
        assert isinstance(self.bench, ItemsPart)
        return self.bench.query


class RewindWidget(BenchWidget):
    """A rewind beside the conversation of its run."""

    def __init__(self, run: Run, trial: str, node: str, item: str | None) -> None:
        lab = lab_of(run)
        user = UserSession(lab, Identity(lab.owner.id, "notebook"))
        super().__init__(partial(ConversationPart, user, run, warning=""), kind="Rewind")
        self.bench.receive({"t": "go", "conversation": {"node": node, "item": item, "trial": trial}})


class TrialWidget(BenchWidget):
    """The items that a trial has changed."""

    def __init__(self, run: Run, trial: str) -> None:
        super().__init__(partial(TrialPart, run, trial), kind="Trial")


class InboxWidget(BenchWidget):
    """The page *Decide*, for the notebook's owner."""

    def __init__(self, lab: Lab) -> None:
        identity = Identity(lab.owner.id, "notebook")
        warning = NEEDS_IPYKERNEL_7 if deaf_in_cells() else ""
        place = PageAddress(page="Decide")
        super().__init__(
            partial(Workbench, lab, identity, place=place, warning=warning, scope=DECIDING), kind="Approvals"
        )


# -- A draft in a notebook cell, as on the page Drafts. It is refreshed when a button is pressed or the cell runs again,
# not in the background.


class DraftWidget(anywidget.AnyWidget):
    """A draft, edited by the notebook's owner. `problem` says why the last choice was refused."""

    _esm = bundle_text("draft")
    shown = traitlets.Dict().tag(sync=True)
    problem = traitlets.Unicode().tag(sync=True)

    def __init__(self, draft: SharedDraft) -> None:
        super().__init__(shown=draft_data(draft))
        self._draft = draft
        self.on_msg(lambda _, message, __: self._heard(message))
        hear_beside_cells(self, self._heard)

    def _heard(self, message: DoChoose | HelloMessage) -> None:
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
