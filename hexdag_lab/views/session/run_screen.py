"""The content of a workbench for one run, now or at an earlier moment, as plain data by part."""

from __future__ import annotations

import bisect
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.evidence.text import verdict_line
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.explain.story import story
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.queues.watches import outcome_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import connection_of, lab_of
from hexdag_lab.lab.leaderless import is_orphaned
from hexdag_lab.runtime.publish.receipts import VersionScores
from hexdag_lab.runtime.publish.replay_notes import replay_notes
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.publish.shown_items import has_steps
from hexdag_lab.views.model import models, run_panel
from hexdag_lab.views.model.calls import box_labels
from hexdag_lab.views.model.changed_rows import add_row_texts
from hexdag_lab.views.model.decision import calls_decision, decided, decision, expired
from hexdag_lab.views.model.discussion import Thread
from hexdag_lab.views.model.final_results import final_results
from hexdag_lab.views.model.findings import has_tasks
from hexdag_lab.views.model.graph import Stream
from hexdag_lab.views.model.health import health_page
from hexdag_lab.views.model.item_data import ItemQuery
from hexdag_lab.views.model.members import members
from hexdag_lab.views.model.messages import GraphRequest, LabelsMessage, ShownParts, SvgMessage
from hexdag_lab.views.model.node_panel import group_panel, node_panel
from hexdag_lab.views.model.questions import asked
from hexdag_lab.views.model.replay import Moment, Replay
from hexdag_lab.views.model.shown_diff import between
from hexdag_lab.views.model.spans import Span, Spans
from hexdag_lab.views.model.tool_calls import grouped
from hexdag_lab.views.render import versions
from hexdag_lab.views.render.svg import run_svg

from .call_lists import CallLists
from .card_trials import CardTrials
from .case_pages import CasePages
from .expired import Renewals
from .findings_tab import FindingsTab
from .item_pages import ItemPages
from .item_previews import ItemPreviews

MOST_DECIDED = 20  #: decided proposals beside the open ones
MOST_SPANS = 2000  #: attempts in the timeline, the latest ones and all that run
LARGE = 10_000  #: nodes; the graph of a larger run is sent after its page has loaded
FIRST_ESTIMATE = 5.0  #: seconds until the remaining time of a large run is estimated
ESTIMATE_REUSE = 20  #: an estimate that took 0.1 s is shown for 20 times as long
PANES = ("Timeline", "Log", "Results", "History")
FINDINGS = "Findings"


class RunScreen:
    """One run. `send(message)` gets the messages of the graph, `parts()` returns everything else."""

    def __init__(
        self, run: Run, viewer: str, send: Callable[[Any], None], *, look_again: Callable[[], None] = lambda: None
    ) -> None:
        self.run, self._viewer, self._send = run, viewer, send
        self._replay, self._stream, self._spans = Replay(run.feed), Stream(), Spans()
        self._read: LayeredMap[NodeRecord] = LayeredMap({})  # the nodes whose metrics are in `_found`
        self._found: dict[str, dict[str, float]] = {}
        self._scores = VersionScores()
        self._running = set[str]()
        self._estimate: float | None = None
        self._estimate_due = time.monotonic() + FIRST_ESTIMATE if self.is_large else 0.0
        self._labels: dict[str, str] = {}
        self._call_labels: dict[str, tuple[str, str]] = {}
        self._decided: dict[str, tuple[tuple[Any, ...], dict[str, Any]]] = {}  # cards, and what they are made of
        self._stale: list[str] = []
        self._renewals = Renewals()
        self._thread = Thread(viewer)
        self.past: float | None = None  # the moment that is shown, in unix seconds; None: the present
        self.node, self.group, self.tab = "", list[str](), "Result"
        self.pane, self.search = PANES[0], ""
        self.compared = (0, 0)
        self.items = ItemQuery(node="")
        self.health = ""  # as in `GoMessage`
        self._item_pages = ItemPages()
        self._case_pages = CasePages()
        self._item_previews = ItemPreviews()
        self._trials = CardTrials(viewer)
        self.calls = CallLists()
        self.findings = FindingsTab(viewer, look_again)
        self._has_sent_graph = False
        self.is_orphaned = False

    def look_for_leader(self) -> bool:
        """Update `is_orphaned`, and return whether it has changed. No event tells that a leader has ended."""
        before = self.is_orphaned
        with suppress(HexdagError):  # a closed lab or a store that is away cannot tell
            has_work = not self.run.feed.state.resting
            self.is_orphaned = has_work and is_orphaned(connection_of(lab_of(self.run)), self.run.id)
        return self.is_orphaned != before

    @property
    def is_large(self) -> bool:
        """Whether sending the graph takes long."""
        return len(self.run.feed.state.dag.entries) > LARGE

    def prepare(self) -> None:
        """Compute the layout of the graph while the page is still loading."""
        self._stream.hello(self._moment().state)

    # -- the graph

    def greet(self, request: GraphRequest | None = None) -> None:
        """Send the whole graph, to a view that is new or has missed a message, or as a file if it asks for one."""
        state = self._moment().state
        if request and request.get("as_svg"):
            self._send(SvgMessage(t="svg", name=f"{state.run}-v{state.version}.svg", svg=run_svg(state)))
            return
        self._has_sent_graph = True
        self._labels = {}
        self._call_labels = {}
        self._stale = []
        for message in self._stream.hello(state, str(request.get("proposal", "")) if request else ""):
            self._send(message)

    def draw(self, state: RunState) -> None:
        """Send the changes of the graph."""
        if self.past is None:
            for message in self._stream.update(state):
                self._send(message)
                if message["t"] == "graph":  # it has no labels, and the text may have been told already
                    labels, self._labels, old, self._stale = self._labels, {}, self._stale, []
                    self._call_labels = {}
                    self._label(state, labels, old, box_labels(state))

    # -- the rest

    def _moment(self) -> Moment:
        if self.past is None:
            return self._replay.now()
        events = self.run.feed.events[:]
        return self._replay.at(bisect.bisect_right(events, self.past, key=lambda event: event.at))

    def parts(self, whole: bool = True) -> ShownParts:
        """All that is shown now; without `whole`, only the header."""
        moment = self._moment()
        state, view = moment.state, self.run.view
        if not moment.live:
            view = view.in_state(state)
            for message in self._stream.update(state):
                self._send(message)
                if message["t"] == "graph":
                    self._call_labels = {}
        found = self._metrics(view, state)
        if whole and (self._has_sent_graph or not self.findings.is_open):
            self._label(state, run_panel.labels(state, found), list(outdated(state)), box_labels(state))
        if self.node not in state.nodes:
            self.node = ""
        head = run_panel.header(state, found, self._viewer, self._seconds_left(moment))
        latest = self.run.feed.state  # its first event would have to be read with all that a snapshot covers
        head["time"] = [latest.versions[0].at, latest.at] if latest.started else [0, 0]
        head["versions"] = [{"number": v.number, "at": v.at} for v in self.run.feed.state.versions]  # later ones, too
        head["past"] = None if moment.live else state.at
        head["has_tasks"], head["has_rested"] = has_tasks(latest), latest.resting  # also at a past moment
        if not whole:
            return {"run": head, **self.health_parts(self.run.view)}  # other pages have no slider to go back
        questions = asked(state, self._viewer) if moment.live else []
        decisions = self._decisions(moment, view)
        self._item_previews.add_to(decisions, lambda _: view, questions)
        self._trials.add_to(decisions, lambda _: view)
        return {
            "run": head, "questions": questions, "members": members(state, self._viewer),
            "discussion": self._thread.data(state),
            "decisions": decisions, "final_results": [] if head["has_tasks"] else final_results(view),
            **self.findings.parts(view),
            "node": self._panel(moment, view, found) if self.node else None,
            "more": self._more(moment, view), "group": group_panel(view, self.group, found) if self.group else None,
            "pane": self._pane(moment, view, found), **self._calls(moment, view),
            **({} if self.health and state.queue is not None else self.item_parts(view)), **self.health_parts(view),
        }  # fmt: skip

    def wave_parts(self) -> ShownParts:
        """The header and the team. It also sends the labels of the graph."""
        parts = self.parts(whole=False)
        state = self.run.feed.marked_state
        self._label(state, run_panel.labels(state, self._found), list(outdated(state)), box_labels(state))
        return {**parts, "members": members(state, self._viewer)}

    def node_parts(self) -> ShownParts:
        """The selected node alone."""
        moment, view = self._moment(), self.run.view
        if self.node not in moment.state.nodes:
            return {"node": None}
        panel = self._panel(moment, view, self._metrics(view, moment.state))
        more = self._more(moment, view)
        return {"node": panel, "more": more, **self._calls(moment, view), **self.item_parts(view)}

    def _panel(self, moment: Moment, view: RunView, found: dict[str, dict[str, float]]) -> dict[str, Any]:
        return node_panel(view.seen_by(self._viewer), self.node, found, moment.lines_of(self.node))

    def item_parts(self, view: RunView) -> ShownParts:
        """The table of the selected node's items, or of a queue's cases."""
        has_cases = is_stage(view.state, self.node) if self.node else view.state.queue is not None
        pages = self._case_pages if has_cases else self._item_pages
        parts = pages.parts(view, self.node, self.items)
        if self.past is not None and (opened := parts["opened_item"]):  # a conversation is always the present one
            return {**parts, "opened_item": {**opened, "has_steps": False}}
        return parts

    def health_parts(self, view: RunView) -> ShownParts:
        """A queue's health while that is shown, and the cases of a figure while those are."""
        if view.state.queue is None:
            return {}
        parts: ShownParts = {"health": health_page(view.state) if self.health else None}
        if self.health == "cases":
            parts.update(self._case_pages.parts(view, "", self.items))
        return parts

    def call_parts(self) -> ShownParts:
        """The lists of calls alone."""
        return self._calls(self._moment(), self.run.view)

    def _calls(self, moment: Moment, view: RunView) -> ShownParts:
        node = self.node if self.node in moment.state.nodes else ""
        view = view.in_state(moment.state).seen_by(self._viewer)
        return self.calls.parts(view, node, self.run.feed.log if moment.live else None)

    def _seconds_left(self, moment: Moment) -> float | None:
        """The estimated remaining time. A slow estimate is reused for a while."""
        now = time.monotonic()
        if not moment.live or moment.state.resting or now >= self._estimate_due:
            self._estimate = models.seconds_left(moment.state, moment.lines)
            self._estimate_due = now + ESTIMATE_REUSE * (time.monotonic() - now) if moment.live else 0.0
        return self._estimate

    def _metrics(self, view: RunView, state: RunState) -> dict[str, dict[str, float]]:
        """The metrics of all nodes that have some. Only those of running and changed nodes are read."""
        changed = {name for name, _, _ in state.nodes.diff(self._read)}
        for name in changed | self._running:
            rec = state.nodes.get(name)
            is_under_way = rec is not None and rec.is_under_way
            (self._running.add if is_under_way else self._running.discard)(name)
            has = is_under_way or (rec is not None and rec.state is NodeState.SUCCEEDED)
            if has and (found := dict(view.result_preview(name).metrics)):
                self._found[name] = found
            else:
                self._found.pop(name, None)
        self._read = state.nodes  # only now: if a read fails, it is repeated next time
        return dict(self._found)

    def _label(
        self, state: RunState, labels: Mapping[str, str], old: list[str], calls: dict[str, tuple[str, str]]
    ) -> None:
        """Send the graph the labels that have changed, and the `old` nodes, whose results are outdated."""
        changed = {name: text for name, text in labels.items() if self._labels.get(name) != text}
        changed |= dict.fromkeys(self._labels.keys() - labels.keys(), "")
        message = LabelsMessage(t="labels", labels=changed, stale=old)
        if changed:
            message["metrics"] = run_panel.label_metrics(state, self._found, changed)
        if calls != self._call_labels:
            new = {name: texts for name, texts in calls.items() if self._call_labels.get(name) != texts}
            message["calls"] = new | dict.fromkeys(self._call_labels.keys() - calls.keys(), ("", ""))
        if changed or old != self._stale or "calls" in message:
            self._labels = dict(labels)
            self._stale = old
            self._call_labels = calls
            self._send(message)

    def _decisions(self, moment: Moment, view: RunView) -> list[dict[str, Any]]:
        """The open proposals, and the latest decided ones."""
        state = moment.state
        found = decided(state, MOST_DECIDED)
        cards = [self._open_card(state, group, moment.now) for group in grouped(state, state.open_proposals())]
        cards.sort(key=lambda card: not card["may_decide"])  # a cell has little room, so the viewer's own come first
        cards.sort(key=lambda card: not card["comes_first"])
        cards += [self._decided_card(state, proposal, moment.now) for proposal in found]
        self._decided = {proposal.id: self._decided[proposal.id] for proposal in found}
        if moment.live and any(proposal.state is ProposalState.EXPIRED for proposal in found):
            renewals = {new.renews: new for new in self._renewals.of_run(state)}
            cards = [expired(state, renewals[c["id"]], self._viewer) if c["id"] in renewals else c for c in cards]
        receipts = [receipt_of(self.run, card) if moment.live and card["version"] else "" for card in cards]
        return [{**card, "live": moment.live, "receipt": text} for card, text in zip(cards, receipts, strict=True)]

    def _open_card(self, state: RunState, group: list[Proposal], now: float) -> dict[str, Any]:
        if group[0].call is not None:
            return calls_decision(state, group, now, self._viewer)
        return decision(state, add_row_texts(self.run, group[0]), now, self._viewer, with_texts=True)

    def _decided_card(self, state: RunState, proposal: Proposal, now: float) -> dict[str, Any]:
        """Return the card of a decided proposal, cached until it, its trial, its test or its outcome changes."""
        about: tuple[object, ...] = proposal, state.trials.get(proposal.id), state.case_tests.of(proposal.id)
        if outcome := outcome_of(state, proposal.version):  # only the newest version offers its revert
            about += outcome, state.version, state.finished
        if (made := self._decided.get(proposal.id)) is not None and made[0] == about:
            return made[1]
        card = decision(state, proposal, now, self._viewer)
        self._decided[proposal.id] = about, card
        return card

    def _more(self, moment: Moment, view: RunView) -> dict[str, Any]:
        """What the open tab of the selected node needs."""
        if self.node and self.tab in ("Result", "Calls") and moment.live and has_steps(moment.state, self.node):
            return {"has_steps": True}
        if not self.node or self.tab not in ("Code", "Story"):
            return {}
        if self.tab == "Story":
            lines = story(moment.events, self.node, replay_notes(view, self.node))
            if len(lines) > run_panel.MOST_EVENTS or len(moment.events) < moment.state.seq:
                lines = ["Only the latest events are shown.", *lines[-run_panel.MOST_EVENTS :]]
            return {"story": lines}
        try:
            return {"code": self.run.source(self.node)}
        except (HexdagError, OSError) as error:
            return {"code": "", "error": str(error)}

    def _pane(self, moment: Moment, view: RunView, found: dict[str, dict[str, float]]) -> dict[str, Any]:
        """The pane below the graph."""
        if moment.state.queue is not None and self.pane == "Timeline":  # stages have no attempts to draw
            self.pane = "Log"
        state, pane, search = moment.state, {"name": self.pane}, run_panel.text_of(self.search)
        if self.pane == FINDINGS:  # that tab has its own parts
            return pane
        if self.pane == "Log":
            return pane | {"lines": run_panel.log(moment.lines, search)}
        if self.pane == "Results":
            return pane | run_panel.results(view, found, search)
        if self.pane == "History":
            compared = {"compared": list(self.compared), **self._diff(state)}
            scores = (self._scores if moment.live else VersionScores()).of(view)
            return pane | run_panel.history(state, moment.events, scores, search, self._viewer) | compared
        if len(moment.events) < self._spans.taken:
            self._spans = Spans()
        self._spans.take(moment.events)
        spans = self._spans.all
        shown = [span for span in spans[:-MOST_SPANS] if span.ended is None] + spans[-MOST_SPANS:]
        end = None if moment.live and not state.resting else state.at
        return pane | {"spans": [_span(span) for span in shown], "more": len(spans) - len(shown), "end": end}

    def _diff(self, state: RunState) -> dict[str, Any]:
        old, new = self.compared
        if not 0 < old < new <= len(state.versions):
            return {"diff": None, "code": None}
        return {"diff": versions.version_pair(state, old, new), "code": between(state, old, new).as_data()}


def _span(span: Span) -> list[Any]:
    ended = None if span.ended is None else round(span.ended, 3)
    return [span.node, span.worker, span.attempt, round(span.began, 3), ended, span.how]


_RECEIPTS: dict[str, str] = {}  # of proposals whose nodes have all ended, because these do not change any more
MOST_RECEIPTS = 1000


def receipt_of(run: Run, card: dict[str, Any]) -> str:
    """The outcome of an applied proposal, in a few words."""
    key = f"{card['id']} {card['decided_at']}"
    if key in _RECEIPTS:
        return _RECEIPTS[key]
    proposal = run.proposal(card["id"])
    if card["file"] and proposal.evidence is not None:  # its run has only the validation score
        return verdict_line(proposal.evidence)
    if card["file"] or (receipt := proposal.receipt) is None:  # the run of a fix computes nothing
        return ""
    text = run_panel.receipt(receipt, proposal.evidence)
    if receipt.done:
        if len(_RECEIPTS) >= MOST_RECEIPTS:
            _RECEIPTS.clear()
        _RECEIPTS[key] = text
    return text
