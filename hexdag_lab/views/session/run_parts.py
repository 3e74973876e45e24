"""The server's side of the widgets that show one part of a run. They send only that part, and allow no actions."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from contextlib import suppress
from functools import cached_property, partial
from typing import Any, cast

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.lab import Lab, Run
from hexdag_lab.lab.run import file_comparer, reopener
from hexdag_lab.views.model.messages import DoMessage, GoMessage, GraphRequest, ShownParts, ToServer
from hexdag_lab.views.model.shown_diff import without_known

from .conversations import Conversations
from .item_pages import checked_query
from .lab_pages import LabPages
from .reading_requests import send_readings
from .run_screen import RunScreen
from .table_requests import send_table
from .updates import Updates, take_changes
from .user_session import UserSession
from .workbench import ORPHANED, SendToPage

ONLY_SHOWS = "This widget only shows the run. Use `widgets.Approvals`, `pn.panel(run)` or the dashboard to act on it."


class RunPart(ABC):
    """A screen that follows a run from the page's hello to its goodbye. `send` gets its messages."""

    has_graph = False
    saves_tables_of: tuple[str, ...] = ()  # "nodes" and "proposals", as far as it shows their findings
    shows_progress = False  # it would say that nodes run, so it looks whether they have a leader
    needs_dry_run_note = False  # its own parts do not say so
    _decider = ""  # the viewer, if the part has the buttons of a decision

    def __init__(self, lab: Lab, run: Run, send: SendToPage) -> None:
        self._lab, self._send = lab, send
        self._reopen = reopener(run)  # not the run itself, which would stay in memory
        self._screen: RunScreen | None = None
        self._asked: GoMessage = {"t": "go"}  # all that it was asked to show
        self._shown: dict[str, Any] = {}
        self._diffs: set[str] = set()  # the keys of the long diffs that the page has
        self._drawn = False  # whether the page shows a graph
        self._conversations = Conversations(lambda _: self._reopen(), "", send)
        refresh = self._look_for_leader if self.shows_progress else None
        self.updates = Updates(self._draw, self._tell, refresh, ended=self._forget, needs_run=True)

    @abstractmethod
    def _parts(self, screen: RunScreen) -> ShownParts:
        """Return what the widget shows now."""

    def receive(self, message: ToServer) -> None:
        """Handle a message of the page, on any thread."""
        self.updates.do(partial(self._handle, message))

    def stop(self) -> None:
        """End the updates, and release the run."""
        self.updates.stop()

    def _forget(self) -> None:
        self._screen, self._drawn = None, False
        self._conversations.close()

    def _handle(self, message: ToServer) -> None:
        match message["t"]:
            case "hello":
                self._hello()
            case "graph":
                self._greet(message)
            case "go":
                self._asked.update(message)
                if "calls" in message and self._screen is not None:
                    self._screen.calls.ask(message["calls"])
            case "conversation":
                self._conversations.receive(message)
            case "do":
                self._act(message)
            case "table_file" if ("proposals" if message["address"]["proposal"] else "nodes") in self.saves_tables_of:
                send_table(message, lambda: self._reopen().view.seen_by(""), self._send)
            case "readings" | "preview":
                send_readings(message, self._reopen, self._decider, self._send)
            case "table_file" | "report" | "history" | "decided_calls":  # a button waits for the answer
                self._send({"t": "done", "n": message["n"], "text": ONLY_SHOWS})
            case "bye":
                self._forget()
                self.updates.follow(None)
                self._send({"t": "there"})
        self._tell()

    def _act(self, message: DoMessage) -> None:
        self._send({"t": "done", "n": message["n"], "text": ONLY_SHOWS})

    def _hello(self) -> None:
        self._shown, self._diffs = {}, set()
        if self._screen is None:
            run = self._reopen()
            with suppress(HexdagError):  # a closed lab still shows what it has in memory
                self._lab.open_run(run.id)
            self._screen = RunScreen(run, "", self._send, look_again=self.updates.look_again)
            self.updates.follow(run.feed, file_comparer(run))
            if self.shows_progress:
                self._screen.look_for_leader()

    def _look_for_leader(self) -> None:
        if self._screen is not None and self._screen.look_for_leader():
            self._tell()

    def _greet(self, request: GraphRequest) -> None:
        if self.has_graph and (screen := self._screen) is not None:
            self._drawn = True
            screen.greet(request)

    def _draw(self, state: RunState) -> None:
        if self._drawn and (screen := self._screen) is not None:
            screen.draw(state)

    def _tell(self, _: RunState | None = None) -> None:
        """Send the page the parts that have changed."""
        if (screen := self._screen) is None:
            return
        parts: ShownParts = {"me": {"name": "", "cell": True}, "notice": str(self.updates.broken or "")}
        if self.needs_dry_run_note and (note := dry_run_note(screen.run.feed.state)):
            parts["me"]["warning"] = note
        if self.shows_progress:
            parts["is_orphaned"] = screen.is_orphaned
        if screen.is_orphaned:
            parts["me"]["warning"] = ORPHANED.format(screen.run.id)
        try:
            parts.update(self._parts(screen))
        except HexdagError as error:
            parts["notice"] = str(error)
        if new := take_changes(self._shown, parts):
            self._send({"t": "show", "parts": cast(ShownParts, without_known(new, self._diffs))})


class WavesPart(RunPart):
    """The header, the team and the graph."""

    has_graph = True
    shows_progress = True

    def _parts(self, screen: RunScreen) -> ShownParts:
        node = self._asked.get("node", "")
        return {**screen.wave_parts(), "place": {"node": node}, "result_id": _result_id(screen.run.feed.state, node)}


class NodeResultPart(RunPart):
    """One node. It may be one that a later version adds."""

    shows_progress = True
    needs_dry_run_note = True

    def _parts(self, screen: RunScreen) -> ShownParts:
        screen.node, screen.tab = self._asked.get("node", ""), self._asked.get("tab", "Result")
        screen.items = checked_query(self._asked.get("items", screen.items))
        state = screen.run.feed.state
        if screen.node and screen.node not in state.nodes:
            return {"node": None, "notice": no_such_node(state, screen.node), "result_id": ""}
        return {**screen.node_parts(), "result_id": _result_id(state, screen.node)}


class CallsPart(RunPart):
    """The calls of a node, or without one those of the whole run."""

    needs_dry_run_note = True

    def _parts(self, screen: RunScreen) -> ShownParts:
        screen.node = self._asked.get("node", "")
        state = screen.run.feed.state
        parts: ShownParts = {**screen.call_parts(), "place": {"node": screen.node}}
        if screen.node and screen.node not in state.nodes:
            parts["notice"] = no_such_node(state, screen.node)
        return parts


class FindingsPart(RunPart):
    """The tab Findings. The run's tasks may still be to come."""

    saves_tables_of = ("nodes", "proposals")
    shows_progress = True
    needs_dry_run_note = True

    def _parts(self, screen: RunScreen) -> ShownParts:
        screen.findings.ask(self._asked.get("findings") or {})
        return screen.findings.parts(screen.run.view)


class DiffPart(RunPart):
    """The differences between two versions. They may be versions that the run does not have yet."""

    @cached_property
    def _pages(self) -> LabPages:
        return LabPages(UserSession(self._lab, None))

    def _parts(self, screen: RunScreen) -> ShownParts:
        old, new = (side if re.fullmatch(r"v\d+", side) else "" for side in self._asked.get("sides", ("", "")))
        return {
            **screen.parts(whole=False),
            "compare": self._pages.compare(screen.run, old, new),
        }


def no_such_node(state: RunState, node: str) -> str:
    names = ", ".join(sorted(state.nodes)[:8]) + (", …" if len(state.nodes) > 8 else "")
    return f"Run {state.run} has no node {node!r}. It has {names}."


def _result_id(state: RunState, node: str) -> str:
    """Return a text that differs for each result of a node; empty while it has none."""
    rec = state.nodes.get(node)
    if rec is None or rec.state is not NodeState.SUCCEEDED or rec.result is None:
        return ""
    return f"{node}-{rec.fence}-{rec.result.sha256[:12]}"
