"""The server's side of the cards in a cell: that of one proposal, all that one node waits for, or a conversation."""

from __future__ import annotations

import threading
import time
from contextlib import suppress

from hexdag_lab.lab import Run
from hexdag_lab.views.model.decision import calls_decision
from hexdag_lab.views.model.messages import DoMessage, GoMessage, ShownParts
from hexdag_lab.views.model.questions import asked
from hexdag_lab.views.model.tool_calls import grouped

from .conversations import Conversations
from .item_previews import ItemPreviews
from .review_pages import ReviewPages
from .run_parts import RunPart
from .run_screen import RunScreen
from .updates import PageClosed
from .user_session import UserSession, done, outcome_of
from .workbench import OUT_OF_SCOPE, SendToPage


class _DecidingPart(RunPart):
    """A part with buttons, which allows only its `actions`."""

    actions: tuple[str, ...]
    saves_tables_of: tuple[str, ...] = ("proposals",)

    def __init__(self, user: UserSession, run: Run, send: SendToPage, *, warning: str) -> None:
        super().__init__(user.lab, run, send)
        self._user, self._warning = user, warning
        may_rewind = "rewind" in self.actions
        self._conversations = Conversations(lambda _: self._reopen(), user.viewer, send, may_rewind=may_rewind)

    def _parts(self, screen: RunScreen) -> ShownParts:
        return {"me": {"name": self._user.viewer, "cell": True, "warning": self._warning}}

    def _act(self, message: DoMessage) -> None:
        """Act in a thread of its own, because that may wait for a store or a leader."""
        threading.Thread(target=self._answer, args=(message,), name="hexdag-action", daemon=True).start()

    def _answer(self, message: DoMessage) -> None:
        text = outcome_of(self._user, self._reopen(), message) if message["act"] in self.actions else OUT_OF_SCOPE
        with suppress(PageClosed):
            self._send(done(message["n"], text))


class ProposalPart(_DecidingPart):
    """A proposal with its buttons. Its links lead to other proposals of the same run, such as its revision."""

    actions = (
        "vote",
        "vote_all",
        "answer",
        "try",
        "edit",
        "again",
        "ask_again",
        "withdraw",
        "request_review",
        "extend_study",
        "leave_out",
        "answer_column",
        "propose_revert",
    )

    def __init__(self, user: UserSession, run: Run, proposal: str, send: SendToPage, *, warning: str = "") -> None:
        super().__init__(user, run, send, warning=warning)
        self._asked = GoMessage(t="go", proposal=proposal)
        self._reviews = ReviewPages(user, send)

    def _parts(self, screen: RunScreen) -> ShownParts:
        review = self._reviews.review_in(screen.run, str(self._asked["proposal"]))
        return {**super()._parts(screen), "review": review}


class RequestsPart(_DecidingPart):
    """The calls of tools and the questions with which a node waits for people."""

    actions = ("vote_all", "answer")

    def __init__(self, user: UserSession, run: Run, node: str, send: SendToPage, *, warning: str = "") -> None:
        super().__init__(user, run, send, warning=warning)
        self._node = node
        self._item_previews = ItemPreviews()

    def _parts(self, screen: RunScreen) -> ShownParts:
        state = screen.run.feed.state
        viewer = self._user.viewer
        calls = (p for p in state.open_proposals() if p.call is not None and p.node == self._node)
        cards = [calls_decision(state, group, time.time(), viewer) | {"live": True} for group in grouped(state, calls)]
        questions = [question for question in asked(state, viewer) if question["node"] == self._node]
        self._item_previews.add_to(cards, lambda _: screen.run.view, questions)
        return {**super()._parts(screen), "decisions": cards, "questions": questions}


class ConversationPart(_DecidingPart):
    """Tells the page which conversation to ask for."""

    actions: tuple[str, ...] = ("vote_all", "answer", "rewind")

    def _parts(self, screen: RunScreen) -> ShownParts:
        return {**super()._parts(screen), "conversation": self._asked.get("conversation", {})}
