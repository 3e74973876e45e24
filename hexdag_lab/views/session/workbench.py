"""`Workbench`: the server's side of one open screen. It knows neither Panel nor widgets.

The messages that it gets and sends are declared in model/messages.py.
"""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, Unpack, cast

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.signed import LIFETIME
from hexdag_lab.lab import Lab, Run
from hexdag_lab.lab.lab import connection_of, study_ids
from hexdag_lab.lab.leaderless import saved_votes
from hexdag_lab.lab.run import file_comparer, reopener
from hexdag_lab.lab.run_index import GOING_ON, RunRow
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.support.judge_registry import has_judge, load_part
from hexdag_lab.views.model.findings import has_tasks
from hexdag_lab.views.model.messages import (
    DoMessage,
    GoMessage,
    GraphRequest,
    HistoryRequest,
    ShownParts,
    TableFileRequest,
    ToPage,
    ToServer,
)
from hexdag_lab.views.model.run_list import goals_of
from hexdag_lab.views.model.shown_diff import without_known

from .conversations import Conversations
from .item_pages import checked_query
from .lab_files import LabFiles
from .lab_pages import LabPages, is_of_file
from .own_changes import step_choices
from .reading_requests import send_readings
from .reports import report_or_error
from .review_pages import ReviewPages
from .run_screen import FINDINGS, PANES, RunScreen
from .table_requests import send_table
from .updates import PageClosed, Updates, take_changes
from .user_session import Identity, UserSession, done, outcome_of

AGAIN = 0.5  #: seconds between two attempts to open the run of a cell
WHILE_RUNNING = 0.4  #: seconds between two looks at the lab while the file on the screen runs
FIRST_WITHIN = 1.2  #: seconds that a page waits for its first messages; then it is sent without them
PAGES = ("Decide", "Run", "Studies", "Runs", "Compare", "Agents", "Workers", "Drafts")
REVIEW = "Review"  #: the page of one proposal, which the navigation does not list
ORPHANED = (
    "Run {0} has no leader, so its nodes do not run. Its program has ended. A vote is saved, and counts if the run "
    f"continues within {LIFETIME // 60} minutes. To continue it: hexdag-lab attach {{0}}"
)

AWAY = "The store does not answer: {}. This page resumes when it is back."
OUT_OF_SCOPE = "This widget cannot do that. Use the dashboard."

SendToPage = Callable[[ToPage], None]


class PageAddress(NamedTuple):
    """The current place on a screen, so that a reload in the browser opens it again. If no page is given, one is
    chosen."""

    run: str = ""
    page: str = ""
    node: str = ""
    proposal: str = ""
    study: str = ""
    file: str = ""


START = PageAddress()


class Scope(NamedTuple):
    """The pages and actions that a widget is limited to. It starts on the first page, and has no navigation."""

    pages: tuple[str, ...]
    actions: tuple[str, ...]


DECIDING = Scope(
    pages=("Decide", "Review"),
    actions=(
        "vote",
        "vote_all",
        "try",
        "answer",
        "edit",
        "again",
        "ask_again",
        "withdraw",
        "request_review",
        "extend_study",
        "propose_revert",
    ),
)


class Workbench:
    """One screen. `send` gets its messages.

    only   the run of a notebook's cell, whose screen shows nothing else;  warning  a notice about this screen
    """

    def __init__(
        self,
        lab: Lab,
        identity: Identity | None,
        send: SendToPage,
        place: PageAddress = START,
        only: Run | None = None,
        warning: str = "",
        *,
        scope: Scope | None = None,
    ) -> None:
        self._scope = scope
        self.user = UserSession(lab, identity)
        self._lab, self._to_page = lab, send
        # not the run itself, which would stay in memory
        self._only: Callable[[], Run] | None = None if only is None else reopener(only)
        self._pages = LabPages(self.user)
        self._reviews = ReviewPages(self.user, self._send)
        self._conversations = Conversations(
            self._run_named, self.user.viewer, self._send, may_rewind=scope is None, only_of_calls=scope is not None
        )
        self._place = place
        if place.page not in ("", *PAGES, REVIEW):  # an address may be mistyped, or come from an old message
            self._place = place._replace(page="Run")
        self._run: RunScreen | None = None
        self._rows: Sequence[RunRow] = ()
        self._shown: dict[str, Any] = {}
        self._diffs: set[str] = set()  # the keys of the long diffs that the page has
        self._greeted, self._drawn, self._warning = False, False, warning  # drawn: the page shows a graph
        self._key = secrets.token_hex(8)
        self._sides = ("", "")  # of the page Compare
        self._reads_lab = only is None or is_of_file(only)
        self._files = LabFiles()
        if self._reads_lab and has_judge():  # the cell of a graph or a queue does not load the judge
            self._files = load_part("FilePages")(self.user)
        self.updates = Updates(self._draw, self._tell, self._refresh, ended=self._forget, needs_run=not self._reads_lab)

    # -- messages

    def receive(self, message: ToServer) -> None:
        """A message of the browser. It may be called on any thread."""
        if "t" not in set(message):  # ignored, like a message of an unknown kind
            return
        match message["t"]:
            case "hello":
                self.updates.do(partial(self._hello, message.get("known")))
            case "graph":
                self.updates.do(partial(self._greet, message))
            case "conversation":
                self.updates.do(partial(self._conversations.receive, message))
            case "decided_calls":
                self.updates.do(partial(self._conversations.list_decided, message))
            case "go":
                self.updates.do(partial(self._go, message.copy()))
            case "board" | "experiment" if self._scope is None:
                self.updates.do(partial(self._reviews.receive, message))
            case "history":
                self.updates.do(partial(self._respond, message.copy()))
            case "report" if self._scope is None:  # in a thread of its own, because a long run takes seconds
                threading.Thread(target=self._report, args=(message["n"],), name="hexdag-report", daemon=True).start()
            case "report":
                self.updates.do(partial(self._send, done(message["n"], OUT_OF_SCOPE)))
            case "table_file":
                send_table(message, partial(self._view_for_table, message), self._send)
            case "readings" | "preview":
                viewer = self.user.viewer if self._scope is None else ""
                send_readings(message, partial(self._run_named, str(message.get("run"))), viewer, self._send)
            case "bye":
                self.updates.do(self._rest)
            case "do":  # in a thread of its own, because it may wait for a store or a leader
                threading.Thread(target=self._act, args=(message.copy(),), name="hexdag-action", daemon=True).start()

    def first(self) -> dict[str, Any]:
        """The messages that a new page would get, so that it can have them from the start; none if that takes long. It
        says by their `key` that it has them."""
        found: list[ToPage] = []
        ready = threading.Event()

        def look() -> None:
            send, self._to_page = self._to_page, found.append
            screen = None
            try:
                self._hello()
                screen = self._run if self._whole else None
                if screen is not None and (screen.is_large or screen.findings.is_open):  # it asks for the graph later
                    self._tell(screen.run.feed.state)
                    found[:] = [message for message in found if message["t"] == "show"]
                elif screen is not None:
                    self._greet()
            finally:
                self._to_page, self._greeted = send, False
                ready.set()
            if screen is not None and screen.is_large:
                screen.prepare()

        self.updates.do(look)
        return {"key": self._key, "messages": found if ready.wait(FIRST_WITHIN) else []}

    def stop(self) -> None:
        """The page is closed."""
        self.updates.stop()

    def _forget(self) -> None:
        self._reviews.close_board()
        self._conversations.close()
        self._run = None  # now, and not when the garbage collector finds this screen

    def _send(self, message: ToPage) -> None:
        self._to_page(message)

    def _hello(self, known: object = None) -> None:
        """Answer a page's greeting with the present state."""
        # `known`: the key of what `first` has returned to the page, which may be that of an expired session.
        self._greeted = True
        if known != self._key:
            self._reviews.restart()
            self._shown, self._diffs, self._drawn = {}, set(), False
            if known is not None:  # it shows a graph of then
                self.updates.do(self._greet)
        self._show(me=self._me())
        if self._only is not None and self._run is None:
            self._open_only(self._only)
        if self._run is not None:
            state = self._run.run.feed.state
            self._tell(state)
            self._draw(state)  # what has changed between `first` and now was not drawn
        self._refresh()

    def _open_only(self, only: Callable[[], Run]) -> None:
        """Open the run of a cell; again and again while the store does not answer."""
        if self._run is not None or not self._greeted:
            return
        run = only()
        try:
            self._lab.open_run(run.id)
        except StoreUnavailable as error:
            self._show(notice=AWAY.format(error))
            time.sleep(AGAIN)
            self.updates.do(partial(self._open_only, only))
            return
        except HexdagError as error:
            if not run.feed.state.started:  # a closed lab still shows what it has in memory
                self._show(notice=str(error))
                return
        self._follow(run)
        if self._drawn:
            self._greet()

    def _rest(self) -> None:
        """Follow nothing until a screen says hello. Notebooks keep the widgets of all outputs that they ever had."""
        self._greeted, self._run, self._shown = False, None, {}
        self._conversations.close()
        self._reviews.close_board()
        self.updates.follow(None)
        self._send({"t": "there"})

    def _greet(self, request: GraphRequest | None = None) -> None:
        self._drawn = True
        if self._run is not None:
            self._run.greet(request)
            self._tell(self._run.run.feed.state)

    def _me(self) -> dict[str, Any]:
        found = self.user.identity
        via, survives = found.via if found else "", self._lab.durability.words
        return {
            "name": self.user.viewer, "who": self.user.who, "via": via, "cell": self._only is not None,
            "keys": bool(found) and via not in ("notebook", "app"), "survives": survives, "panes": PANES,
            "warning": self._warning, "pages": self._scope and self._scope.pages,
        }  # fmt: skip

    def _go(self, message: GoMessage) -> None:
        """Look at another page, run, node, moment or pane."""
        page, run = str(message.get("page", self._place.page)), str(message.get("run", self._place.run))
        if self._scope is not None and page not in self._scope.pages:
            return
        if self._only is None and "file" in message:
            self._open_file(str(message["file"]))
        elif self._only is None and run != self._place.run:
            self._open(run)
        if page != self._place.page:
            self._place = self._place._replace(page=page if page in (*PAGES, REVIEW) else "Run", proposal="", study="")
            self._reviews.close_board()
            self._drawn = False  # it asks for the graph when it shows it again
        proposal, study = message.get("proposal", self._place.proposal), message.get("study", self._place.study)
        self._place = self._place._replace(proposal=str(proposal), study=str(study))
        if self._run is not None:
            for key in ("node", "group", "tab", "items", "health", "pane", "search", "past", "compared"):
                if key in message:
                    setattr(self._run, key, _checked(key, message[key]))
            if "calls" in message:
                self._run.calls.ask(message["calls"])
            if "findings" in message:
                self._run.findings.ask(message["findings"])
            if message.get("adds_step"):
                self._show(step_choices=step_choices(self._run.run, self.user.viewer))
            self._place = self._place._replace(node=self._run.node)
            if message.get("past", self) is None:
                self._run.draw(self._run.run.feed.state)
            self._tell(self._run.run.feed.state)
        if "sides" in message:
            one, two = message["sides"]
            self._sides = str(one), str(two)
        self._refresh()
        self._show(place=self._place._asdict())

    def _run_named(self, id_: str) -> Run:
        return self._lab.open_run(id_ or self._place.run) if self._only is None else self._only()

    def _act(self, message: DoMessage) -> None:
        """Execute an action of the user, and report its outcome."""
        run = None if self._run is None else self._run.run
        allowed = self._scope is None or message.get("act") in self._scope.actions
        text = outcome_of(self.user, run, message) if allowed else OUT_OF_SCOPE
        with suppress(PageClosed):
            self._send(done(message.get("n", 0), text))
            self.updates.do(self._refresh)

    def _view_for_table(self, request: TableFileRequest) -> RunView:
        if self._scope is not None and not request["address"]["proposal"]:  # such a widget shows only cards
            raise HexdagError(OUT_OF_SCOPE)
        return self._run_named(request["address"]["run"]).view.seen_by(self.user.viewer)

    def _report(self, number: int) -> None:
        answer = report_or_error(None if self._run is None else self._run.run, self.user.viewer)
        with suppress(PageClosed):
            self._send(done(number, answer))

    def _respond(self, request: HistoryRequest) -> None:
        """Answer the history of a file."""
        file = self._files.get(str(request.get("file"))) if self._scope is None else None
        if file is None or (self._only is not None and request["file"] != self._place.file):
            self._send(done(request.get("n", 0), "This screen does not show that file."))
            return
        answer = file.respond(request)
        if request["ask"] != "diff":
            self._refresh()
        self._send(answer)

    # -- the content

    def _show(self, **parts: Unpack[ShownParts]) -> None:
        """Send the parts that the browser does not have already."""
        if self._greeted and (new := take_changes(self._shown, parts)):
            self._send({"t": "show", "parts": cast(ShownParts, without_known(new, self._diffs))})

    def _draw(self, state: RunState) -> None:
        if self._run is not None and self._drawn and self._whole and state.run == self._run.run.id:
            self._run.draw(state)

    def _tell(self, _: RunState) -> None:
        """Send the page the open run's parts."""
        if self._run is None or not self._greeted:
            return
        notice = ""
        try:
            self._show(**self._run.parts(self._whole))
            if self._only is not None and self._place.proposal:  # a cell has no page Review
                self._show(review=self._reviews.review_in(self._run.run, self._place.proposal))
        except HexdagError as error:  # for example because its lab is closed
            notice = str(error)
        if self._only is not None:
            if self._run.is_orphaned:
                notice = notice or ORPHANED.format(self._run.run.id)
            broken = self.updates.broken
            self._show(notice=notice if broken is None else str(broken))

    @property
    def _whole(self) -> bool:
        """Whether the run itself is on the screen, and not only its name."""
        return self._greeted and (self._only is not None or self._place.page == "Run")

    def _refresh(self) -> None:
        """Read the lab: its runs, its open decisions, and the open page."""
        if not self._greeted:
            return None
        if not self._reads_lab:
            return self._look_for_leader()
        if self._only is not None:
            return self._show_file_in_cell()
        try:
            self._rows = self._lab.runs()
            if self._scope is None:
                self._files.refresh(self._rows)
            if self._run is not None and not self.updates.follows(self._run.run.feed):  # a repaired run
                self._follow(self._run.run)
            self._choose()
            self._show(nav=self._nav())
            self._show_saved_votes([row.id for row in self._rows if row.open and not row.led])
            self._show_page()
        except StoreUnavailable as error:
            return self._show(notice=AWAY.format(error))
        except HexdagError as error:
            return self._show(notice=str(error))
        is_orphaned = self._needs_leader()
        return self._show(notice=ORPHANED.format(self._place.run) if is_orphaned else "", is_orphaned=is_orphaned)

    def _look_for_leader(self) -> None:
        """Tell a cell or an app whether its run has lost its leader."""
        if self._run is None:
            return
        if self._run.look_for_leader():
            self._tell(self._run.run.feed.state)
        self._show(is_orphaned=self._run.is_orphaned)
        with suppress(HexdagError):
            self._show_saved_votes([self._run.run.id] if self._run.is_orphaned else [])

    def _show_saved_votes(self, run_ids: list[str]) -> None:
        connection, viewer = connection_of(self._lab), self.user.viewer
        self._show(saved_votes=[id_ for run_id in run_ids for id_ in saved_votes(connection, run_id, viewer)])

    def _needs_leader(self) -> bool:
        if self._run is None:
            return False
        run = self._run.run
        if not any(row.id == run.id and row.status in GOING_ON and not row.led for row in self._rows):
            return False
        # The run of a file never ends, but has nothing to do between two studies.
        return not self._place.file or bool(run.feed.state.open) or any(study.open for study in run.studies)

    def _show_file_in_cell(self) -> None:
        with suppress(HexdagError):  # a closed lab still shows the run that it has in memory
            self._files.refresh(self._lab.runs())
            if self._run is not None and (name := self._files.by_run().get(self._run.run.id)):
                self._place = self._place._replace(file=name)
                self._show_file()

    def _show_file(self) -> None:
        parts = self._files.page(self._place.file)
        self._show(**parts)
        if "file_waves" in parts and parts["file_waves"]["is_running"]:
            self.updates.refresh_within(WHILE_RUNNING)

    def _nav(self) -> dict[str, Any]:
        of_files = self._files.by_run()
        rows = [row for row in reversed(self._rows) if row.id not in of_files][:200]
        return {
            "drafts": bool(self._lab.drafts()),
            "studies": bool(study_ids(self._lab)),
            "waiting": self._pages.count_own_decisions() if any(row.open for row in self._rows) else 0,
            "runs": [row.id for row in rows],
            "goals": goals_of(rows),
            "files": self._files.names(),
            "runs_of_file": [row.id for row in self._files.runs_of(self._place.file)],
        }

    def _choose(self) -> None:
        """Open the latest run or file, and the page where there is something to do, unless the address names them."""
        named = bool(self._place.run or self._place.node or self._place.file)
        if self._run is None:
            self._open_named_or_latest()
        if self._run is not None:  # its history may have come after it
            self._place = self._place._replace(file=self._files.by_run().get(self._run.run.id, ""))
        if not self._place.page:
            waits = not named and any(row.open for row in self._rows if row.status in GOING_ON)
            asked = self._reviews.only_review(self._rows) if waits else ""
            self._place = self._place._replace(page="Decide" if waits else "Run")
            if asked:
                self._place = self._place._replace(page=REVIEW, proposal=asked)
        self._show(place=self._place._asdict())

    def _open_named_or_latest(self) -> None:
        files = self._files.names()
        if any(row.id == self._place.run for row in self._rows):
            self._open(self._place.run)
        elif self._place.file in files:
            self._open_file(self._place.file)
        elif files and (not self._rows or self._files.worked_on_at(files[0]) >= self._rows[-1].started):
            self._open_file(files[0])
        elif self._rows:
            self._open(self._rows[-1].id)
        else:
            self._place = self._place._replace(file="")

    def _show_review(self) -> None:
        review = self._reviews.review(self._place.proposal)
        card = review["card"]
        if card is not None and "calls" in card:  # a message may have replaced the request in the address
            self._place = self._place._replace(proposal=card["id"])
        self._show(review=review, place=self._place._asdict())

    def _show_page(self) -> None:
        page, state = self._place.page, None if self._run is None else self._run.run.feed.state
        if page == "Compare" and (file := self._files.get(self._place.file)) is not None:
            self._show(file_history=file.history_data())
        if page == "Run" and self._place.file:
            self._show_file()
        elif page == "Decide":
            self._show(decide=self._pages.decide(self._rows))
        elif page == REVIEW:
            self._show_review()
        elif page == "Studies":
            self._show(studies=self._reviews.studies(self._place.study, self._place.run))
        elif page == "Runs":
            self._show(runs=self._files.with_files(self._pages.runs(self._rows)))
        elif page == "Compare" and self._run is None:
            self._show(compare={"none": True})  # there is no run yet
        elif page == "Agents" and self._run is None:
            self._show(agents={"none": True})
        elif page == "Compare" and state is not None and state.queue is not None:
            self._show(compare={"is_queue": True})  # its versions have handled other cases, so the page has its health
        elif page == "Compare" and self._run is not None:
            self._show(compare=self._pages.compare(self._run.run, *self._sides))
        elif page == "Drafts":
            self._show(drafts=self._pages.drafts())
        elif page == "Workers":
            self._show(workers=self._pages.workers(state))
        elif page == "Agents" and state is not None:
            self._show(agents=self._pages.agents(state))

    # -- the run

    def _open(self, run_id: str) -> None:
        self._follow(self._lab.open_run(run_id))
        self._place = self._place._replace(run=run_id)

    def _open_file(self, name: str) -> None:
        """Show a file, with its latest run behind the fold. One that was only checked has no run."""
        if self._files.get(name) is None:
            return
        runs = self._files.runs_of(name)
        if runs:
            self._open(next((row.id for row in runs if row.open), runs[0].id))
        else:
            self._run = None
            self.updates.follow(None)
            self._place = self._place._replace(run="", node="")
        self._place = self._place._replace(file=name)

    def _follow(self, run: Run) -> None:
        before = self._run
        self._run = RunScreen(run, self.user.viewer, self._send, look_again=self.updates.look_again)
        if self._only is not None:
            self._run.pane = "Log"  # in a notebook, people want the output of their code
        if before is not None:
            self._run.pane = before.pane
        elif self._place.node:
            self._run.node = self._place.node
        if before is not None and before.run.id == run.id:  # a repaired run, whose page stays as it is
            self._run.findings = before.findings
        elif run.feed.state.resting and has_tasks(run.feed.state) and not self._run.node:
            self._run.pane = FINDINGS  # the page will open on that tab
            self._run.findings.ask({})
        self.updates.follow(run.feed, file_comparer(run))


def _checked(key: str, value: Any) -> Any:
    """A value from the browser, of the type that a screen expects."""
    if key == "past":
        return None if value is None else float(value)
    if key == "group":
        return [str(name) for name in value or ()]
    if key == "compared":
        old, new = value
        return int(old), int(new)
    if key == "items":
        return checked_query(value)
    if key == "pane":
        return value if value in (*PANES, FINDINGS) else PANES[0]
    return str(value or "")
