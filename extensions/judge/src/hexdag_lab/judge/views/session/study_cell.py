"""`StudyCellSession`: the server's side of a study in a cell. It joins the report, the board and the review."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.judge.file_changes.history.pulls import write_version
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.views.model.study_cell import find_change, merged_edits, study_cell
from hexdag_lab.judge.views.render.model_errors import errors_html
from hexdag_lab.lab import ProposalHandle, Run, Study
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.lab.lab import connection_of, lab_of
from hexdag_lab.lab.run import run_holding
from hexdag_lab.views.model.messages import CellRequest, DoneMessage, ToPage, ToServer
from hexdag_lab.views.model.study_data import SavedPicture, StudyCellData
from hexdag_lab.views.session.board import BoardSession
from hexdag_lab.views.session.proposal_card import ProposalPart
from hexdag_lab.views.session.updates import PageClosed, Updates
from hexdag_lab.views.session.user_session import Identity, UserSession
from hexdag_lab.views.session.workbench import SendToPage

from .file_history import HistoryPart

_log = logging.getLogger(__name__)


class StudyCellSession:
    """Follows a search, and passes each message of the page on to the board or the review of its latest study.

    Args:
        search: What it shows.
        send: Gets the messages for the view in static/study/cell.tsx.
        update_picture: Brings the saved picture up to date, and returns it. With it, the session follows the search
            even if no page shows it.
        warning: What the page says above the view.
    """

    def __init__(
        self,
        search: Search,
        send: SendToPage,
        *,
        update_picture: Callable[[], SavedPicture] | None = None,
        warning: str = "",
    ) -> None:
        self._search, self._send, self._update_picture, self._warning = search, send, update_picture, warning
        self._study: Study | None = None
        self._board: BoardSession | None = None
        self._card: ProposalPart | None = None
        self._history: HistoryPart | None = None
        self._history_moment: object = None
        self._proposal = ""
        self._pull_notes: dict[str, list[str]] = {}  # by proposal
        self._counts_at_pull: dict[str, int | None] = {}  # by proposal: the kernel's execution count
        self._writes = 0
        self._is_shown = False
        self._sent: StudyCellData | None = None
        self._stop_observing: Callable[[], None] = lambda: None
        self._fix: ProposalHandle | None = None
        self._stop_observing_fix: Callable[[], None] = lambda: None
        self._updates = Updates(lambda _: None, lambda _: self._look(), ended=self._release)
        search.observers.append(self._look_soon)
        self._look_soon()

    def receive(self, message: ToServer) -> None:
        """Take a message of the page, on any thread."""
        self._updates.do(partial(self._handle, message))

    def stop(self) -> None:
        """End the updates."""
        with suppress(ValueError):
            self._search.observers.remove(self._look_soon)
        self._updates.stop()

    def _look_soon(self, _: object = None) -> None:
        self._updates.do(self._look)

    def _handle(self, message: ToServer) -> None:
        match message["t"]:
            case "hello":
                self._hello()
            case "bye":
                self._is_shown = False
                self._release()
                self._send({"t": "there"})
            case "cell":  # in a thread of its own, because a file runs for a while
                threading.Thread(target=self._answer, args=(message,), name="hexdag-action", daemon=True).start()
            case "board" | "experiment":
                self._pass_on(self._board, message)
            case "do":
                self._pass_on(self._board if "study" in message else self._card, message)
            case "history" if self._history is not None:
                self._history.receive(message)
            case "history":
                self._send({"t": "done", "n": message["n"], "text": "This history is no longer shown here."})
            case "go":
                self._pass_on(self._card, message)

    def _pass_on(self, part: BoardSession | ProposalPart | None, message: ToServer) -> None:
        if part is not None:
            part.receive(message)
        elif message["t"] == "do":
            self._send({"t": "done", "n": message["n"], "text": "This study is no longer shown here."})

    def _hello(self) -> None:
        self._is_shown, self._sent = True, None
        self._close_card()
        self._close_history()
        self._send({"t": "show", "parts": {"me": {"name": "", "cell": True, "warning": self._warning}}})
        self._look()
        if self._board is not None:  # another view of the same widget may wait for it
            self._board.receive({"t": "board"})

    def _look(self) -> None:
        """Follow the search's present study and fix, and update the cell and its saved picture."""
        if not self._is_shown and self._update_picture is None:
            return
        try:
            if self._search.study is not self._study:
                self._follow(self._search.study)
            self._follow_fix(self._search.fix.proposal if self._search.fix else None)
            data = study_cell(self._search)
        except HexdagError as error:  # for example because its lab is closed
            self._send({"t": "show", "parts": {"notice": str(error)}})
            return
        for change in filter(None, (data, data["fix"])):
            change["pull_notes"] = self._pull_notes.get(change["proposal"], [])
        if (report := self._search.report) is not None and report.errors is not None:
            data["errors_html"] = errors_html(report.errors)
        if self._update_picture is not None:
            data["picture"] = self._update_picture()
        if self._is_shown:
            self._show(data)

    def _follow(self, study: Study | None) -> None:
        self._release()
        if study is not None:
            self._study = study
            self._board = BoardSession(self._user(study.run), study, self._send)
            self._updates.follow(study.feed)
            self._stop_observing = study.run.feed.observe(self._look_soon)  # the votes are in the run

    def _follow_fix(self, fix: ProposalHandle | None) -> None:
        if fix is self._fix:
            return
        self._stop_observing_fix()
        self._fix = fix
        self._stop_observing_fix = (lambda: None) if fix is None else run_holding(fix).feed.observe(self._look_soon)

    def _under_review(self, data: StudyCellData) -> tuple[str, Run | None]:
        """The id and run of the cell's one card: the study's proposal or, before there is a study, the fix."""
        if data["proposal"] and self._study is not None:
            return data["proposal"], self._study.run
        if data["fix"] is not None and data["fix"]["is_of_report"] and self._fix is not None:
            return self._fix.id, run_holding(self._fix)
        return "", None

    def _show(self, data: StudyCellData) -> None:
        proposal, run = self._under_review(data)
        if proposal != self._proposal:
            self._close_card()
        if run is not None and self._card is None:
            self._proposal = proposal
            self._card = ProposalPart(self._user(run), run, proposal, self._send, warning=self._warning)
            self._card.receive({"t": "hello"})
        if data != self._sent:
            self._sent = data
            self._send({"t": "show", "parts": {"study_cell": data}})
        if not data["step"]:
            self._show_history(data)

    def _show_history(self, data: StudyCellData) -> None:
        """Show or refresh the file's history."""
        # It is read again only after what can add a version, since a study changes many times a second.
        moment = (self._search.report, data["study"], data["are_files_written"], data["fix"], self._writes)
        if moment == self._history_moment:
            return
        self._history_moment = moment
        if self._history is not None:
            self._history.refresh()
            return
        with suppress(HexdagError, OSError):  # the report says if the lab cannot keep a history
            if (history := self._search.find_history()) is not None:
                self._history = HistoryPart(lambda: history, self._send_for_history, is_here=self._search.is_here)
                self._history.receive({"t": "hello"})

    def _send_for_history(self, message: ToPage) -> None:
        self._send(message)
        self._look_soon()  # an accepted version has another card

    def _close_history(self) -> None:
        if self._history is not None:
            self._history.stop()
        self._history, self._history_moment = None, None

    def _user(self, run: Run) -> UserSession:
        lab = lab_of(run)
        return UserSession(lab, Identity(lab.owner.id, "notebook"))

    def _close_card(self) -> None:
        if self._card is not None:
            self._card.stop()
        self._card, self._proposal = None, ""

    def _release(self) -> None:
        """Close the cell's parts, and stop following the study unless the saved picture still needs it."""
        self._close_card()
        self._close_history()
        if self._board is not None:
            self._board.stop()
        if self._update_picture is None or self._search.study is not self._study:
            self._stop_observing()
            self._follow_fix(None)
            self._updates.follow(None)
            self._study, self._board = None, None

    def _answer(self, request: CellRequest) -> None:
        """Do what a button has asked for, and tell the page that it is done, or why not."""
        done: DoneMessage = {"t": "done", "n": request["n"], "text": ""}
        try:
            if request["ask"] == "merge":
                done["edits"] = merged_edits(self._search, request.get("cells", []), request.get("proposal", ""))
            else:
                self._perform(request)
        except Exception as error:  # a button waits for the answer
            if not isinstance(error, HexdagError | OSError):
                _log.exception("an action failed: %s", request["ask"])
            done["text"] = str(error) or type(error).__name__
        if request["ask"] in ("pull", "undo"):  # after the new state, or the page would show the old one again
            self._updates.do(partial(self._send, done))
            return
        with suppress(PageClosed):
            self._send(done)

    def _perform(self, request: CellRequest) -> None:
        search = self._search
        match request["ask"]:
            case "stop":
                search.stop()
            case "search" | "search_again" if study_cell(search)["may_search"]:
                search.start_next(may_wait=request["ask"] == "search_again")
            case "add_features" if search.can_start:
                search.start_with_new_features()
            case "check_again" | "compare" if search.is_check:
                search.check_again(may_go_unconfined=request["ask"] == "compare")
            case "fix" if search.report is not None:
                if request.get("unconfined"):
                    search.report.checked.allow_unconfined()
                chosen = request.get("findings", [])
                findings = [finding for index, finding in enumerate(search.report.findings) if index in chosen]
                search.propose_fix(findings)
            case "pull" | "undo":
                self._write_files(request.get("proposal", ""), undo=request["ask"] == "undo")

    def _write_files(self, id_: str, *, undo: bool) -> None:
        """Write an approved change into the user's files, or with `undo` the version before it."""
        path = self._search.path
        change = find_change(self._search, id_)
        if path is None or change is None:
            return
        run, proposal = change
        fix = None if proposal.fix is None else self._search.fix
        holder = self._search.study if fix is None else run_holding(fix.proposal)
        assert holder is not None
        number = proposal.base if undo else run.version
        count = self._execution_count()
        # Only the first write counts. If that is an Undo, the new code was there before, and may have run.
        first_count = self._counts_at_pull.setdefault(proposal.id, None if undo else count)
        may_have_run = count is None or count != first_count
        connection = connection_of(lab_of(holder))
        is_here = self._search.is_here
        notes = write_version(connection, run, number, path, only_modules=is_here, may_have_run=may_have_run)
        self._writes += 1
        self._pull_notes[proposal.id] = [safe_line(f"Note: {note}.") for note in notes]
        self._look_soon()

    def _execution_count(self) -> int | None:
        """The kernel's count of executed cells. None for another file, which runs without this kernel."""
        shell = current_shell()
        if shell is None or not self._search.is_here:
            return None
        return int(shell.execution_count)
