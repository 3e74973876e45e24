"""A run as a single HTML file: what report_text.py says, and then the dashboard's components with a time slider.

The file needs no server, and its content security policy forbids requests. For the components it holds plain data,
declared in static/report/data.d.ts, and the script that draws it. The slider's frames are computed here by folding the
journal once. They repeat each other, so they share their cards and diffs, and are compressed.
"""

from __future__ import annotations

import gzip
import json
from base64 import b64encode
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import astuple, replace
from functools import cache
from html import escape
from itertools import islice
from typing import Any

from hexdag_lab.core.base.safe_text import visible
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import hiding
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.evolve import evolve, replayed
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.explain.story import seen_by, sentence
from hexdag_lab.core.machine.hiding import NOT_SHOWN
from hexdag_lab.core.machine.proposals.answer_reviews import answer_in
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.files import FileMarks
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.report import ALL_FINDINGS, ReportOptions
from hexdag_lab.runtime.publish.feed import with_marks
from hexdag_lab.runtime.publish.receipts import VersionScores
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.preview import Preview, fitted, size_of
from hexdag_lab.views.model import models, run_panel, tables, wording
from hexdag_lab.views.model.calls import box_labels, money_line
from hexdag_lab.views.model.case_table import saved_cases
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.finding import is_hidden
from hexdag_lab.views.model.graph import Stream
from hexdag_lab.views.model.health import health_page
from hexdag_lab.views.model.items import saved_items
from hexdag_lab.views.model.messages import LabelsMessage
from hexdag_lab.views.model.node_panel import failure_of, shown_as_data
from hexdag_lab.views.model.people_decisions import all_decisions
from hexdag_lab.views.model.queue_panel import cases_line
from hexdag_lab.views.model.shown_diff import between
from hexdag_lab.views.model.spans import spans_of
from hexdag_lab.views.model.tool_calls import is_about_call

from .module import STATIC, bundle_text
from .report_tables import LEFT_OUT, PrivateTables
from .report_text import ReportOpening, report_text
from .svg import run_svg
from .versions import version_pair

MOST_FRAMES = 1500  #: positions of the slider
MAX_DRAWN_NODES = 20_000  #: in all frames together. A graph that grows by many small changes gets fewer frames
MIN_FRAMES = 50
MOST_PAIRS = 50  #: pairs of versions that are drawn, the latest ones
MOST_FAILURES = 20
MOST_MAPS = 10  #: whose first items are listed
LONGEST_ITEM_ERROR = 1500  #: characters of an item's error, and of its traceback
LONGEST_LINE = 400  #: characters of a printed line
MOST_BYTES = 4_500_000  #: previews shrink to keep the file below this size
LEAST_FOR_RESULTS, MOST_FOR_PICTURES = 300_000, 1_000_000  #: bytes of previews, and of the pictures of versions
MOST_FOR_CODE, MOST_FOR_DIFFS = 800_000, 1_600_000  #: bytes of the last version's code, and of all diffs
_POLICY = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data: blob:"


def report(
    events: Sequence[AnyEvent],
    lines: Sequence[Any],
    standings: Mapping[str, Any],
    viewer: str = "",
    *,
    view: RunView | None = None,
    code: str = "",
    file_marks: FileMarks = (),
    options: ReportOptions = ALL_FINDINGS,
) -> str:
    """Render the report of a run as one HTML page.

    Args:
        events: The run's events.
        lines: The output of its nodes.
        standings: The earned trust of each agent.
        viewer: The agent who reads it, which matters for sealed ballots.
        view: The run, to read the previews of its results. Without it, the report has none.
        code: The last version as a module.
        file_marks: The changes of files that the events lack.
        options: Its title, and the answers that it shows.

    Returns:
        The text of the file.
    """
    is_private = cache(lambda node: view is not None and hiding.is_private(view.state, node))
    events = list(_without_private_text(events, is_private))
    lines = [line for line in lines if not is_private(line.node)]
    if view is not None and options.answers is not None:  # the history would show the other answers too
        state = with_marks(replayed(events), file_marks)
        reading = report_text(
            state, view.in_state(state).seen_by(viewer), all_decisions(state, events, viewer), options
        )
        return _page(reading)
    private_tables = None if view is None else PrivateTables(view, None)
    results, diffs = None if view is None else ReportResults(view, private_tables), _Diffs()
    cards = _Cards(viewer, diffs, private_tables)
    frames, state = _frames(events, cards, results)
    state = with_marks(state, file_marks)
    history = json.dumps({"frames": frames, "cards": cards.all}, separators=(",", ":"))
    failed = sorted(name for name, rec in state.nodes.items() if rec.state is NodeState.FAILED)[:MOST_FAILURES]
    metrics = {} if view is None else view.in_state(state).metrics
    labels = LabelsMessage(
        t="labels", labels=dict(run_panel.labels(state, metrics)), stale=list(outdated(state)), calls=box_labels(state)
    )
    labels["metrics"] = run_panel.label_metrics(state, metrics, labels["labels"])
    readers_view = view and view.in_state(state).seen_by(viewer)
    reading = report_text(state, readers_view, all_decisions(state, events, viewer), options)
    data = {
        "run": state.run,
        "read_above": reading.nodes,
        "history": b64encode(gzip.compress(history.encode(), 6, mtime=0)).decode(),
        "labels": labels,
        "svg": run_svg(state),
        "events": [
            [event.seq, wording.clean(text, 300), event.node]
            for event in (seen_by(event, viewer, state) for event in events if not is_about_call(state, event))
            if (text := sentence(event, proposals=state.proposals))
        ],
        "lines": [
            [one.at, one.node, wording.printed(one.text, LONGEST_LINE), one.stream, one.left_out] for one in lines
        ],
        "spans": [astuple(span) for span in spans_of(events)],
        "failures": [{"node": name, **why} for name in failed if (why := failure_of(state, name))],
        "items": [] if view is None else _items(view.in_state(state)),
        "cases": None if view is None or state.queue is None else saved_cases(view.in_state(state).cases),
        "health": None if state.queue is None else health_page(state),
        "versions": tables.versions(state, {} if view is None else VersionScores().of(view)),
        "steps": _steps(state, diffs),
        "code": _code(state, code),
        "agents": tables.agents(state, standings),
        "work": tables.work(state),
        "sources": list(diffs.sources),
    }
    room = max(LEAST_FOR_RESULTS, MOST_BYTES - len(_page(reading, data).encode()))
    return _page(reading, data | {"previews": [] if results is None else results.within(room)})


def _without_private_text(events: Iterable[AnyEvent], is_private: Callable[[str], bool]) -> Iterator[AnyEvent]:
    """Leave out the text of calls, and the errors and reasons that may quote hidden data. A report is passed on."""
    private_answers = set[str]()
    for event in events:
        match event:
            case ev.ProposalMade(proposal=proposal):
                if proposal.is_answer and (answer_in(proposal).is_private or is_private(proposal.answered_node)):
                    private_answers.add(proposal.id)
                yield replace(event, proposal=proposal.without_call_text())
            case ev.BallotCast() if event.proposal in private_answers:
                yield replace(event, ballot=event.ballot.without_text())
            case ev.ProposalRejected() | ev.ProposalWithdrawn() if event.proposal in private_answers:
                yield replace(event, why=NOT_SHOWN)
            case ev.NodeFailed() | ev.NodeRetrying() if event.failure is not None and is_private(event.node):
                hidden = replace(event, failure=Failure(event.failure.kind, NOT_SHOWN))
                yield replace(hidden, why=NOT_SHOWN) if isinstance(hidden, ev.NodeRetrying) else hidden
            case _:
                yield event


def _items(view: RunView) -> list[dict[str, Any]]:
    """The first page of each map that has items."""
    nodes = view.state.nodes
    maps = [name for name, rec in nodes.items() if rec.items.total and view.dag.nodes[name].each is not None]
    maps.sort(key=lambda name: (not nodes[name].items.failed, name))
    return [saved_items(view.items(name), LONGEST_ITEM_ERROR) for name in maps[:MOST_MAPS]]


class _Diffs:
    """Keeps each distinct diff once, while there is room. A diff is whole, or says where to read it."""

    def __init__(self) -> None:
        self.sources: dict[tuple[str, ...], int] = {(): 0}
        self._room = MOST_FOR_DIFFS

    def shared(self, diff: Mapping[str, Any], elsewhere: str) -> dict[str, Any]:
        """Return a diff or a card with the index of its lines in place of the lines."""
        lines = tuple(diff["source"])
        steps = diff.get("steps", ())
        if (size := size_in_report(steps)) > self._room:
            note = f"This change has {len(steps):,} nodes, too many for this file. See {elsewhere}"
            return {**diff, "source": 0, "steps": [], "unseen": [*diff["unseen"], note]}
        self._room -= size if steps else 0
        if lines not in self.sources:
            if (size := size_in_report(lines)) > self._room:
                note = f"This diff has {len(lines):,} lines, too many for this file. See {elsewhere}"
                return {**diff, "source": 0, "unseen": [*diff["unseen"], note]}
            self._room -= size
        return {**diff, "source": self.sources.setdefault(lines, len(self.sources))}


class _Cards:
    """Collects the distinct cards of a run while its journal is folded."""

    def __init__(self, viewer: str, diffs: _Diffs, private_tables: PrivateTables | None) -> None:
        self.all: list[dict[str, Any]] = []
        self.changes: dict[str, None] = {}  # their ids, in order
        self._viewer, self._diffs, self._private_tables = viewer, diffs, private_tables
        self._latest: dict[str, tuple[Proposal, int]] = {}

    def of(self, state: RunState) -> list[int]:
        """Return the indices of the cards of all changes, open ones first. Calls of tools are only counted."""
        found = sorted(
            (state.proposals[id_] for id_ in self.changes), key=lambda p: (p.terminal, -(p.decided_at or p.at))
        )
        return [self._index(state, proposal) for proposal in found]

    def _index(self, state: RunState, proposal: Proposal) -> int:
        """The index in `all` of the proposal's card at this moment. An unchanged card is stored once."""
        before, index = self._latest.get(proposal.id, (None, -1))
        if before is proposal and proposal.terminal:
            return index
        card: dict[str, Any] = decision(state, proposal, state.at, self._viewer) | {"live": False, "deadline": None}
        if "answer" in card and self._quotes_private_table(state, proposal.answered_node):
            card["answer"] = card["answer"] | {"inputs": ""}
        card = self._diffs.shared(card, f"run.proposal({proposal.id!r}).diff")
        if before is None or self.all[index] != card:
            index = len(self.all)
            self.all.append(card)
        self._latest[proposal.id] = proposal, index
        return index

    def _quotes_private_table(self, state: RunState, name: str) -> bool:
        """Whether the description of a node's inputs, which has a few rows of each, is of a table that is left out."""
        tables = self._private_tables
        if tables is None or name not in state.dag:
            return tables is not None
        return tables.covers(name) or any(tables.has_rows(state, up) for up in state.dag.dependencies(name))


def _frames(
    events: Sequence[AnyEvent], cards: _Cards, results: ReportResults | None
) -> tuple[list[dict[str, Any]], RunState]:
    """A frame for each position of the slider: the graph's messages, the header, and changed cards and results."""
    stream, state, frames = Stream(), RunState(), list[dict[str, Any]]()
    step = max(1, -(-len(events) // _count_frames(events)))
    shown: list[int] = []
    hidings = [event for event in events if isinstance(event, ev.ResultsHidden)]
    for number, event in enumerate(events, 1):
        state = evolve(state, event)
        if isinstance(event, ev.ProposalMade) and event.proposal.call is None:
            cards.changes[event.proposal.id] = None
        if not state.started or (number % step and number < len(events)):
            continue
        state = hiding.with_later_hidings(state, hidings)
        messages = stream.update(state) if frames else stream.hello(state)
        head = models.header(state)._asdict() | {"word": run_panel.WORDS[state.status]}
        if state.queue is not None:
            head["cases"] = cases_line(state)
        if state.dry_run:
            head["dry_run"] = dry_run_note(state)
        if state.ledger.totals.calls:
            head["spent"] = money_line(state)
        frame: dict[str, Any] = {"seq": event.seq, "at": event.at, "graph": messages, "head": head}
        if (now := cards.of(state)) != shown:
            frame["cards"] = shown = now
        if results is not None and (changed := results.changes(state)):
            frame["results"] = changed
        frames.append(frame)
    return frames, state


def _count_frames(events: Sequence[AnyEvent]) -> int:
    """Return the most positions of the slider. Each change draws the whole graph again, and lists all cards."""
    changes = [event.proposal.changeset for event in events if isinstance(event, ev.ProposalMade)]
    size = sum(len(change.added) for change in changes)
    drawings = 2 * sum(not change.empty for change in changes)  # with the open change, and after it
    if size * drawings <= MAX_DRAWN_NODES:
        return MOST_FRAMES
    return min(MOST_FRAMES, max(MIN_FRAMES, MAX_DRAWN_NODES // size))


def _steps(state: RunState, diffs: _Diffs) -> list[dict[str, Any]]:
    """Each version's diff. The latest versions also have pictures, as far as there is room."""
    steps, room = list[dict[str, Any]](), MOST_FOR_PICTURES
    for new in range(state.version, 1, -1):
        pair = version_pair(state, new - 1, new) if room > 0 and len(steps) < MOST_PAIRS else None
        room -= size_in_report(pair)
        diff = diffs.shared(between(state, new - 1, new).as_data(), f"hexdag-lab diff {state.run} {new - 1} {new}")
        steps.append({"number": new, "pair": pair, "diff": diff})
    return steps[::-1]


def _code(state: RunState, code: str) -> str:
    """The last version as a module. With the diffs, it gives the code of every version."""
    shown = "\n".join(map(visible, code.rstrip("\n").split("\n")))
    if size_in_report(shown) > MOST_FOR_CODE:
        return f"# The code is too long for this file. See hexdag-lab code {state.run}"
    return shown


def _page(reading: ReportOpening, data: Mapping[str, Any] | None = None) -> str:
    history = "" if data is None else _history(data)
    return f"""<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="{_POLICY}">
<title>{escape(reading.title)}</title><style>{(STATIC / "report" / "reading.css").read_text("utf-8")}</style></head>
<body><main>{reading.html}{history}</main></body></html>
"""


def _history(data: Mapping[str, Any]) -> str:
    return f"""<div id="machinery">
<noscript><p class="reading">Allow JavaScript to see how it ran: its graph, proposals and versions.</p></noscript>
</div>
<script type="application/json" id="data">{to_json(data)}</script>
<script type="module">{bundle_text("report")}</script>"""


# -- The results in a report: the previews of all moments, within a number of bytes.


MOST_METRICS = 12
LATEST = 0.6  #: the share of the room that the latest results may take from earlier ones


class ReportResults:
    """Collects the distinct previews of a run while its journal is folded.

    Args:
        view: The run, to read its previews.
        private_tables: Those that are left out.
    """

    def __init__(self, view: RunView, private_tables: PrivateTables | None = None) -> None:
        self._view, self._nodes, self._private_tables = view, RunState().nodes, private_tables
        self._previews: list[Preview] = []
        self._numbers: dict[ValueRef | None, int] = {}
        self._latest: dict[str, int | None] = {}

    def changes(self, state: RunState) -> dict[str, int | None]:
        """Return the number of each node's preview where it has changed since the last call; None if it has none."""
        numbers = {name: self._number(state, name) for name, _, _ in state.nodes.diff(self._nodes)}
        changed = {name: number for name, number in numbers.items() if number != self._latest.get(name)}
        self._nodes = state.nodes
        self._latest |= changed
        return changed

    def _number(self, state: RunState, name: str) -> int | None:
        rec = state.nodes.get(name)
        if rec is None or rec.state is not NodeState.SUCCEEDED:
            return None
        if not state.dag.nodes[name].hides_result and is_hidden(state, name):  # an answer inherits that
            return None
        is_left_out = self._private_tables is not None and self._private_tables.has_rows(state, name)
        stored = None if is_left_out else rec.preview or rec.result
        if stored not in self._numbers:
            self._numbers[stored] = len(self._previews)
            preview = Preview("none", LEFT_OUT) if is_left_out else self._view.in_state(state).result_preview(name)
            self._previews.append(preview)
        return self._numbers[stored]

    def within(self, room: int) -> list[dict[str, Any]]:
        """Return each preview as data, by its number. If all of them exceed `room` bytes, the largest shrink."""
        found = [_data(shown) for shown in self._previews]
        latest = {number for number in self._latest.values() if number is not None}
        earlier = set(range(len(found))) - latest
        reserved = min(int(room * (1 - LATEST)), sum(size_in_report(found[number]) for number in earlier))
        used = self._shrink(found, latest, room - reserved)
        self._shrink(found, earlier, room - used)
        return found

    def _shrink(self, found: list[dict[str, Any]], numbers: Iterable[int], room: int) -> int:
        """Let some of the previews share `room`, and return the bytes that they take."""
        sizes, used = sorted((size_in_report(found[number]), number) for number in numbers), 0
        for done, (size, number) in enumerate(sizes):
            share, shown = (room - used) // (len(sizes) - done), self._previews[number]
            if size > share:
                found[number] = _data(fitted(shown._replace(curves={}), size_of(shown) * share // size))
                if size_in_report(found[number]) > share * 1.25:  # `fitted` measures in its own way
                    found[number] = _data(Preview("text", wording.clean(shown.text, max(40, share // 2))))
            used += size_in_report(found[number])
        return used


def to_json(data: object) -> str:
    """Return JSON that can stand in a script element: no text in it can end the element."""
    return json.dumps(data, ensure_ascii=False, separators=(",", ":")).replace("<", "\\u003c")


def size_in_report(data: object) -> int:
    """Return the bytes that data takes in a report."""
    return len(to_json(data).encode(errors="replace"))


def _data(shown: Preview) -> dict[str, Any]:
    if shown.kind == "chart":  # its library has several megabytes
        shown = shown._replace(kind="none", text=f"{shown.text}. A report cannot draw charts; the dashboard does.")
        shown = shown._replace(data=None)
    return shown_as_data(shown._replace(metrics=dict(islice(shown.metrics.items(), MOST_METRICS))))
