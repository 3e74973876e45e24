"""The pages *Review* and *Studies* of a workbench."""

from __future__ import annotations

import secrets
import shlex
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import cast

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.core.machine.proposals.tool_voters import latest_request
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, run_of
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import Run
from hexdag_lab.lab.connection.paths import address_of
from hexdag_lab.lab.file_support import file_support
from hexdag_lab.lab.lab import DEFAULT_STORE, connection_of, study_ids
from hexdag_lab.lab.run_index import RunRow
from hexdag_lab.views.model.changed_rows import add_row_texts
from hexdag_lab.views.model.messages import BoardRequest, ExperimentRequest, ToPage
from hexdag_lab.views.model.parts import choices_data, hidden_columns
from hexdag_lab.views.model.review import no_review, review_data
from hexdag_lab.views.model.review_data import ReviewData
from hexdag_lab.views.model.study_data import StudiesData

from .board import BoardSession
from .card_trials import CardTrials
from .expired import Renewals
from .item_previews import ItemPreviews
from .run_screen import receipt_of
from .user_session import UserSession, study_named

MOST_STUDIES = 200


def _script_behind(state: RunState, proposal: Proposal) -> str:
    """Return the Python file that lacks an applied change, or "". A notebook offers a change below its cells."""
    change = proposal.changeset
    if proposal.follows or proposal.is_answer or not (change.nodes or change.edges):
        return ""
    file = Path(state.defined_in)
    return state.defined_in if file.suffix == ".py" and file.is_file() else ""


class ReviewPages:
    """Makes the content of both pages, and keeps the session of the board that is shown."""

    def __init__(self, user: UserSession, send: Callable[[ToPage], None]) -> None:
        self._user, self._send = user, send
        self._renewals = Renewals()
        self._item_previews = ItemPreviews()
        self._trials = CardTrials(user.viewer)
        self._board: BoardSession | None = None
        self._study = ""
        self._key = secrets.token_hex(8)

    def review(self, id_: str) -> ReviewData:
        """Return the review of a proposal."""
        run_id = run_of(id_)
        if not run_id:
            return no_review("This address names no proposal. Choose one on Decide.")
        try:
            run = self._user.lab.open_run(run_id)
        except StoreUnavailable:
            raise
        except HexdagError as error:
            return no_review(str(error))
        return self.review_in(run, id_)

    def review_in(self, run: Run, id_: str) -> ReviewData:
        """Return the review of a proposal of a run."""
        state = run.feed.state
        if (proposal := state.proposals.get(id_)) is None:
            return no_review(f"The run {run.id} has no proposal {id_}.")
        proposal = latest_request(state, proposal)  # the card of a call follows it through new messages
        renewal = next((new for new in self._renewals.of_run(state) if new.renews == id_), None)
        proposal = add_row_texts(run, proposal)
        tried = self._trials.lines_of(run.view, id_)
        found = review_data(state, proposal, time.time(), self._user.viewer, renewal=renewal, tried=tried)
        if (card := found["card"]) is not None and card["version"]:
            card["receipt"] = receipt_of(run, cast(dict[str, object], card))
            if self._user.viewer == state.owner:
                found["pull"] = self._pull_command(run, card["file"] or _script_behind(state, proposal))
        self._item_previews.add_to([card] if card else [], lambda _: run.view)
        self._trials.add_to([card] if card else [], lambda _: run.view, is_review=True)
        if proposal.evidence is not None and proposal.evidence.is_of_file and not proposal.terminal:
            is_asked = proposal.evidence.asked_columns or hidden_columns(proposal.evidence)
            answers = file_support().answers_for(connection_of(self._user.lab), state) if is_asked else {}
            found["choices"] = choices_data(proposal, answers, may_choose=self._user.viewer == state.owner)
        return found

    def _pull_command(self, run: Run, file: str) -> str:
        """Return the command that writes a run's changes into a file; empty if no command could."""
        store = connection_of(self._user.lab).address
        if not file or not store:  # no other process can open a lab in memory
            return ""
        words = ["hexdag-lab", "pull", run.id, file]
        if store != address_of(DEFAULT_STORE):
            words += ["--store", without_password(store)]
        return shlex.join(words)

    def only_review(self, rows: Sequence[RunRow]) -> str:
        """Return what a colleague has come for: a study's proposal or a fix, if nothing else is open; else ""."""
        waiting = [row for row in rows if row.open]
        if len(waiting) != 1 or waiting[0].open != 1:
            return ""
        state, viewer = self._user.lab.open_run(waiting[0].id).feed.state, self._user.viewer
        measured = (proposal.id for proposal in state.open_proposals() if proposal.evidence or proposal.fix)
        return next(measured, "") if viewer in state.seats and viewer != state.owner else ""

    def studies(self, id_: str, run_id: str) -> StudiesData:
        """Return the studies of the lab. Without `id_`, the latest one of the run is shown, or else the latest."""
        ids = study_ids(self._user.lab)[::-1][:MOST_STUDIES]
        shown = id_ or next((one for one in ids if parent_of(one) == run_id), ids[0] if ids else "")
        return {"studies": ids if shown in ("", *ids) else [shown, *ids], "study": shown, "key": self._key}

    def receive(self, message: BoardRequest | ExperimentRequest) -> None:
        """Take a message of the board."""
        if message["t"] == "board" and (self._board is None or message.get("study") != self._study):
            self.close_board()
            self._study = str(message.get("study", ""))
            try:
                self._board = BoardSession(self._user, study_named(self._user.lab, self._study), self._send)
            except HexdagError as error:
                self._send({"t": "ledger", "study": self._study, "seq": 0, "rows": [], "error": str(error)})
        if self._board is not None:
            self._board.receive(message)

    def close_board(self) -> None:
        """Stop following the study that was shown."""
        board, self._board = self._board, None
        if board is not None:
            board.stop()

    def restart(self) -> None:
        """Make a board that may have missed messages ask for its study again."""
        self._key = secrets.token_hex(8)
