"""The server's side of a question's cell."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.asked import is_same_question
from hexdag_lab.lab import Run
from hexdag_lab.lab.kernel import NEEDS_IPYKERNEL_7, deaf_in_cells
from hexdag_lab.lab.notebook.questions import outdated_variables
from hexdag_lab.lab.notebook.taken_answers import take_answer
from hexdag_lab.lab.run import allow_spending
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.finding import mark_outdated_variables
from hexdag_lab.views.model.messages import DoneMessage, ShownParts, ToServer
from hexdag_lab.views.model.question_cell import concerns, question_cell, why_not_asked
from hexdag_lab.views.model.question_data import EditorCell, QuestionRequest, TakenCode
from hexdag_lab.views.model.steps import tries_of
from hexdag_lab.views.model.study_data import CellEdit, SavedPicture

from .card_trials import CardTrials
from .proposal_card import ProposalPart, RequestsPart
from .run_screen import RunScreen
from .user_session import UserSession, done
from .workbench import SendToPage


class QuestionPart(RequestsPart):
    """One question, and all that it waits for.

    It does not follow the run by itself, which would cost each cell two threads. Its owner calls `refresh`.

    Args:
        source: The text with which its cell was run.
        variables: Those of the notebook.
        picture: Returns the output that stands for the view in the saved notebook.
    """

    actions = (*ProposalPart.actions, "send_note", "remove_note", "decide", "retry", "steer")  # type: ignore[assignment]
    saves_tables_of = ("nodes", "proposals")

    def __init__(
        self,
        user: UserSession,
        run: Run,
        node: str,
        send: SendToPage,
        *,
        source: str,
        variables: Mapping[str, object],
        picture: Callable[[], SavedPicture],
    ) -> None:
        super().__init__(user, run, node, send)
        self._source, self._variables, self._picture = source, variables, picture
        self._trials = CardTrials(user.viewer)
        self._shows_tries = False
        self._decider = user.viewer

    def refresh(self) -> None:
        """Send the page what has changed. Call it on any thread."""
        self.updates.do(self._tell)

    def _hello(self) -> None:
        super()._hello()
        self.updates.follow(None)

    def _handle(self, message: ToServer) -> None:
        if message["t"] == "question":
            try:
                self._send(self._reply_to(message))
            except HexdagError as error:
                self._send(done(message["n"], str(error)))
        super()._handle(message)

    def _reply_to(self, request: QuestionRequest) -> DoneMessage:
        reply = done(request["n"], "")
        match request["ask"]:
            case "tries":
                self._shows_tries = True
            case "spend":
                allow_spending(self._reopen(), self._node)
            case "take":
                reply["answer"] = self._take_code(request.get("cells", []))
        return reply

    def _take_code(self, cells: Sequence[EditorCell]) -> TakenCode:
        name = self._node
        others = [cell for cell in cells if not cell["is_own"]]
        state = self._reopen().state
        taken = take_answer(state, name, [cell["text"] for cell in others], self._variables)
        own = next((cell for cell in cells if cell["is_own"]), None)
        if own is None or not is_same_question(own["text"], self._source, state.dag.nodes[name].input_order):
            remarks = [f"Where other cells have {name}.result(), write {name}."]
            if own is not None:
                remarks.append("This cell was edited after it had run, so it stays as it is.")
            return {"code": taken.cell, "edits": [], "remarks": remarks}

        changes = [(own, taken.cell), *zip(others, taken.other_cells, strict=True)]
        edits = [
            CellEdit(name=name, old=cell["text"], new=text, position=cell["position"])
            for cell, text in changes
            if text != cell["text"]
        ]
        remarks = []
        if len(edits) > 1:
            remarks.append(f"In {counted(len(edits) - 1, 'other cell')}, {name}.result() has become {name}.")
        if taken.loses_words:
            remarks.append(f"Remove {name}.explanation() from your cells, since a function has no words.")
        return {"code": taken.cell, "edits": edits, "remarks": remarks}

    def _parts(self, screen: RunScreen) -> ShownParts:
        viewer = self._user.viewer
        view = screen.run.view
        state = view.state
        parts = super()._parts(screen)
        for proposal in state.open_proposals():
            if concerns(state, proposal, self._node):
                card = decision(state, proposal, time.time(), viewer, with_texts=True)
                if card["needs_you"] or not proposal.is_answer:
                    parts["decisions"].append(card | {"live": True})
        self._trials.add_to(parts["decisions"], lambda _: view)
        if deaf_in_cells() and (parts["decisions"] or parts["questions"]):
            parts["me"]["warning"] = NEEDS_IPYKERNEL_7

        if absence := why_not_asked(state, self._node):
            return {**parts, "question_cell": None, "notice": absence}
        cell = question_cell(view, self._node, viewer)
        mark_outdated_variables(cell["finding"], outdated_variables(self._variables, self._node))
        if self._shows_tries:
            cell["tries"] = tries_of(view, self._node)
        # JupyterLab applies the kernel's updates of that output only in the page that has run the cell. Even the first
        # page that draws this view may be another, if the cell was out of sight there.
        cell["picture"] = self._picture()
        return {**parts, "question_cell": cell}
