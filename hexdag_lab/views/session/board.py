"""`BoardSession`: the server's side of a study's board. It knows neither Panel nor widgets, and needs no workbench."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import Experiment, Study
from hexdag_lab.views.model import board
from hexdag_lab.views.model.messages import BoardMessage, DoMessage, ToPage, ToServer
from hexdag_lab.views.model.shown_diff import shown
from hexdag_lab.views.model.study_data import ExperimentData, StudyHead

from .updates import PageClosed, Updates, Work
from .user_session import UserSession, outcome_of


class BoardSession:
    """Sends a study to one board, first whole and then its changes. Its thread runs only while a board is shown.

    Args:
        user: Who looks at it.
        study: The study.
        send: Gets the messages for the board in static/study. It raises `PageClosed` if the page is closed.
    """

    def __init__(self, user: UserSession, study: Study, send: Callable[[ToPage], None]) -> None:
        self._user, self._study, self._send = user, study, send
        self._run = user.lab.open_run(parent_of(study.id))
        self._updates: Updates | None = None
        self._lock = threading.RLock()  # a stopped thread may still be sending when the next one starts
        self._asked = False
        self._seq = 0
        self._head: StudyHead | None = None
        self._sent: StudyState | None = None
        self._error = ""
        self._is_orphaned = False
        self._told_orphaned = False
        self._selected = ("", False)  # the experiment, and whether its diff is against the baseline
        self._detailed: tuple[ExperimentRecord, bool, int] | None = None

    def receive(self, message: ToServer) -> None:
        """Take a message of the board, on any thread."""
        match message["t"]:
            case "hello":
                self._do(self._hello)
            case "board":
                self._do(self._greet)
            case "experiment":
                self._do(partial(self._select, str(message["id"]), bool(message.get("against_baseline"))))
            case "go" if "best" not in message:  # the host of a widget selects an experiment
                place = {"experiment": str(message.get("experiment", ""))}
                self._do(partial(self._send, {"t": "show", "parts": {"place": place}}))
            case "bye":
                self.stop()
                with suppress(PageClosed):
                    self._send({"t": "there"})
            case "do":  # in a thread of its own, because a proposal waits for the holdout
                threading.Thread(target=self._act, args=(message.copy(),), name="hexdag-action", daemon=True).start()

    def stop(self) -> None:
        """End its thread. The next request of a board starts another one."""
        updates, self._updates = self._updates, None
        if updates is not None:
            updates.stop()

    def _do(self, work: Work) -> None:
        self._updates = self._updates or Updates(lambda _: None, lambda _: self._look(), self._refresh)
        self._updates.do(work)

    def _hello(self) -> None:
        """Answer the frame of a widget, which then draws the board."""
        self._send({"t": "show", "parts": {"me": {"name": self._user.viewer, "cell": True}}})
        if self._asked:  # another view of the same widget has left
            self._greet()

    def _act(self, message: DoMessage) -> None:
        text = outcome_of(self._user, None, message)
        with suppress(PageClosed):
            self._send({"t": "done", "n": message.get("n", 0), "text": text})

    def _greet(self) -> None:
        with self._lock:
            self._asked = True
            self._seq, self._head, self._sent, self._detailed = 0, None, None, None
            self._refresh()

    def _refresh(self) -> None:
        """Ask the store whether the study's process has ended, which no event tells, and update the board."""
        state = self._sent
        if self._asked and (state is None or not state.ended or state.proposing):
            with suppress(HexdagError):  # `_look` reports it
                rows = self._user.lab.open_studies()
                self._is_orphaned = any(row.id == self._study.id and not row.led for row in rows)
        self._look()

    def _select(self, id_: str, against_baseline: bool) -> None:
        self._selected = id_, against_baseline
        self._look()

    def _look(self) -> None:
        """Send what has changed. The study's events cause this, and so does a timer, for those of its run."""
        with self._lock:
            if (updates := self._updates) is None or not self._asked:
                return
            try:
                feed = self._study.feed
                if not updates.follows(feed):
                    updates.follow(feed)
                self._tell(feed.state, str(feed.broken or ""))
            except HexdagError as error:  # for example because its lab is closed
                self._tell(None, str(error))

    def _tell(self, state: RunState | None, error: str) -> None:
        """Send the page what has changed in the study since the last message."""
        viewer = self._user.viewer
        message: BoardMessage = {"t": "ledger", "study": self._study.id, "seq": self._seq, "rows": [], "error": error}
        head = self._head if state is None else board.head(self._run.feed.state, state, self._study.id, viewer)
        if head is not None and head != self._head:
            message["head"] = self._head = head
        if state is not None and state.study is not None:
            if (selected := self._details(state.study)) is not None:
                message["selected"] = selected
            control = state.study.control
            is_new = self._sent is None or self._sent.control is None
            if control is not None and control.outcome == "changed" and is_new:
                is_of_file = self._study.plan is not None
                message["control"] = _experiment_data(self._study.control, BASELINE, is_of_file=is_of_file)
            message["rows"], self._sent = board.changed_rows(state.study, self._sent), state.study
        if not self._seq or self._is_orphaned != self._told_orphaned:
            message["is_orphaned"] = self._told_orphaned = self._is_orphaned
        has_news = bool(message["rows"] or message.keys() & {"head", "selected", "control", "is_orphaned"})
        if not self._seq or has_news or error != self._error:
            self._seq, self._error = self._seq + 1, error
            self._send(message)

    def _details(self, study: StudyState) -> ExperimentData | None:
        """The selected experiment; None if the board has it as it is."""
        id_, against_baseline = self._selected
        record = study.experiments.get(id_)
        printed = self._study.feed.log.seq if id_ in study.queue else 0
        if record is None or record.look or self._detailed == (record, against_baseline, printed):
            return None
        against = BASELINE if against_baseline else record.parent
        details = _experiment_data(self._study.experiment(id_), against, is_of_file=self._study.plan is not None)
        self._detailed = record, against_baseline, printed
        return details


def _experiment_data(experiment: Experiment, against: str, *, is_of_file: bool = False) -> ExperimentData:
    on_screen = experiment.on_screen()
    displays = experiment.displays()
    if is_of_file:  # our nodes mean nothing to the user
        displays = [("", item) for _, item in displays]
    return {
        "id": experiment.id,
        "against": against,
        "reason": board.long_text(experiment.reason),
        "error": board.long_text(on_screen.error),
        "traceback": board.long_text(on_screen.traceback),
        "diff": shown(experiment.diff_against(against)).as_data(),
        "outputs": board.outputs(displays),
    }
