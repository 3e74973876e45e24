"""A run as a single HTML file with the dashboard's views and a time slider, but without voting.

The file needs no server, and its content security policy forbids requests. The slider's frames are computed here by
folding the journal once; they hold the same messages that a live view gets. Frames repeat each other, so they
share the pieces of their HTML and are compressed.
"""

from __future__ import annotations

import gzip
import json
import re
from base64 import b64encode
from collections.abc import Mapping, Sequence
from html import escape
from typing import Any

from ...core.base.safe_text import visible
from ...core.machine.events import AnyEvent
from ...core.machine.evolve import evolve
from ...core.machine.explain.story import seen_by, sentence
from ...core.machine.state import RunState
from ...core.votes.proposal import Proposal
from ...runtime.publish.receipts import VersionScores
from ...runtime.publish.run_view import RunView
from ..model import wording
from ..model.graph import Stream
from ..model.shown_diff import ShownDiff, between, review
from ..model.spans import spans_of
from . import cards, html, lists
from .module import STATIC, report_script
from .report_results import ReportResults
from .timeline import timeline
from .versions import side_by_side, versions

MOST_FRAMES = 1500  #: steps of the slider
MOST_PAIRS = 50  #: pairs of versions that are drawn, the latest ones
MOST_BYTES = 4_500_000  #: previews shrink to keep the file below this size
LEAST_FOR_RESULTS, MOST_FOR_PICTURES = 300_000, 1_000_000  #: bytes of previews, and of the pictures of versions
MOST_FOR_CODE, MOST_FOR_DIFFS = 800_000, 1_600_000  #: bytes of the last version's code, and of all diffs
_PIECE = re.compile(r"(?=<div|<details)")
_POLICY = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data: blob:"
_STYLE = (STATIC / "report.css").read_text("utf-8")


def report(
    events: Sequence[AnyEvent],
    lines: Sequence[Any],
    standings: Mapping[str, Any],
    viewer: str = "",
    *,
    view: RunView | None = None,
    code: str = "",
) -> str:
    """Render the report of a run as one HTML page.

    Args:
        events: The run's events.
        lines: The output of its nodes.
        standings: The earned trust of each agent.
        viewer: The agent who reads it, which matters for sealed ballots.
        view: The run, to read the previews of its results. Without it, the report has none.
        code: The last version as a module.

    Returns:
        The text of the file.
    """
    results = ReportResults(view) if view is not None else None
    frames, state = _frames(events, viewer, results)
    spans = spans_of(events)
    data = {
        **_packed(frames),
        "events": [
            [event.seq, wording.clean(text, 300), event.node]
            for event in (seen_by(event, viewer, state) for event in events)
            if (text := sentence(event))
        ],
        "lines": [[line.at, line.node, wording.printed(line.text, html.LONGEST_LINE)] for line in lines],
        "time": [min((s.began for s in spans), default=0.0), max((s.ended or state.at for s in spans), default=0.0)],
    }
    title = f"{state.run}: {state.status.value}, v{state.version}"
    diffs = _Diffs()
    parts = {
        "timeline": f'<div class="cursor">{html.wrap(timeline(spans, state.at))}<i id="cursor"></i></div>',
        "versions": versions(state, None if view is None else VersionScores().of(view)) + _pairs(state, diffs),
        "unapplied": _unapplied(state, diffs),
        "code": _code(state, code),
        "agents": lists.agents(state, standings),
        "workers": lists.workers([], state),
        "failures": html.output(state, ()),
    }
    room = max(LEAST_FOR_RESULTS, MOST_BYTES - len(_page(title, data, parts, []).encode()))
    return _page(title, data, parts, results.rendered(room) if results is not None else [])


def _frames(
    events: Sequence[AnyEvent], viewer: str, results: ReportResults | None = None
) -> tuple[list[dict[str, Any]], RunState]:
    """A frame for each step of the slider: the graph's messages, the header, and changed cards and results."""
    stream, state, frames = Stream(), RunState(), list[dict[str, Any]]()
    step = max(1, -(-len(events) // MOST_FRAMES))
    shown = ""
    for number, event in enumerate(events, 1):
        state = evolve(state, event)
        if not state.started or (number % step and number < len(events)):
            continue
        messages = stream.update(state) if frames else stream.hello(state)
        frame: dict[str, Any] = {"seq": event.seq, "at": event.at, "graph": messages, "head": html.header(state)}
        now = _cards(state, viewer)
        if now != shown or not frames:
            frame["cards"] = shown = now
        if results is not None and (changed := results.changes(state)):
            frame["results"] = changed
        frames.append(frame)
    return frames, state


def _packed(frames: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """The frames as gzip in base64. Their HTML is replaced by the numbers of its pieces, each of which is kept once."""
    pieces: dict[str, int] = {}

    def numbers(text: str) -> list[int]:
        return [pieces.setdefault(piece, len(pieces)) for piece in _PIECE.split(text)]

    short = [{**frame, **{key: numbers(frame[key]) for key in ("head", "cards") if key in frame}} for frame in frames]
    packed = gzip.compress(json.dumps(short, separators=(",", ":")).encode(), 6, mtime=0)
    return {"frames": b64encode(packed).decode(), "pieces": list(pieces)}


def _cards(state: RunState, viewer: str) -> str:
    """The cards of all proposals, open ones first. They link to their diffs, which no frame repeats."""
    found = sorted(state.proposals.values(), key=lambda p: (p.terminal, -(p.decided_at or p.at)))
    box = '<div class="hx box">{}</div>'
    shown = [
        box.format(html.card(state, p, state.at, viewer, diff_at=_anchor(p)) + html.whole(state, p, viewer))
        for p in found
    ]
    return "".join(shown) or html.said("No proposals yet.")


def _anchor(proposal: Proposal) -> str:
    return f"diff-{proposal.id}"


class _Diffs:
    """Renders diffs while they fit into the report. Each is whole, or says where to read it."""

    def __init__(self) -> None:
        self._room = MOST_FOR_DIFFS

    def render(self, found: ShownDiff, anchor: str, elsewhere: str) -> str:
        shown = cards.source(found.lines, found.unseen)
        if (size := len(shown.encode())) > self._room:
            shown = html.said(f"This diff has {len(found.lines):,} lines, too many for this file. See {elsewhere}")
        else:
            self._room -= size
        return f'<div class="hx" id="{escape(anchor)}">{shown}</div>'


def _pairs(state: RunState, diffs: _Diffs) -> str:
    """Each version's diff, collapsed. The latest versions also have pictures, as far as there is room."""
    pairs, room = list[str](), MOST_FOR_PICTURES
    for new in range(state.version, 1, -1):
        shown = side_by_side(state, new - 1, new) if room > 0 and len(pairs) < MOST_PAIRS else ""
        room -= len(shown)
        made_by = state.proposals.get(state.versions[new - 1].proposal or "")
        anchor = f"diff-v{new}" if made_by is None else _anchor(made_by)
        shown += diffs.render(between(state, new - 1, new), anchor, f"hexdag-lab diff {state.run} {new - 1} {new}")
        pairs.append(f"<details><summary>v{new - 1} → v{new}</summary>{shown}</details>")
    return "".join(reversed(pairs))


def _unapplied(state: RunState, diffs: _Diffs) -> str:
    """The diffs of the proposals that have not become a version, collapsed."""
    found = []
    for proposal in state.proposals.values():
        if proposal.version is None and proposal.changes_graph:
            elsewhere = f"run.proposal({proposal.id!r}).diff"
            shown = diffs.render(review(state, proposal).diff, _anchor(proposal), elsewhere)
            found.append(f"<details><summary>{escape(proposal.id)}, {proposal.state}</summary>{shown}</details>")
    return "".join(found)


def _code(state: RunState, code: str) -> str:
    """The last version as a module, collapsed. With the diffs, it gives the code of every version."""
    if not code:
        return ""
    shown = html.wrap(cards.source([visible(line) for line in code.rstrip("\n").split("\n")], signs=False))
    if len(shown.encode()) > MOST_FOR_CODE:
        shown = html.said(f"The code is too long for this file. See hexdag-lab code {state.run}")
    return f"<h2>Code</h2><details><summary>v{state.version} as a module</summary>{shown}</details>"


def _page(title: str, data: Mapping[str, Any], parts: Mapping[str, str], previews: Sequence[str]) -> str:
    text = json.dumps(data, ensure_ascii=False, separators=(",", ":")).replace("<", "\\u003c")
    templates = "".join(f"<template>{shown}</template>" for shown in previews)
    return f"""<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="{_POLICY}">
<title>{escape(title)}</title><style>{html.STYLE}{_STYLE}</style></head>
<body><div id="head"></div>
<nav aria-label="Time"><button type="button" id="play">Play</button>
<input type="range" id="slider" min="0" aria-label="as of event"><span id="when" role="status"></span></nav>
<main><section class="wide"><div id="graph"></div><h2>Timeline</h2>{parts["timeline"]}
<h2>Output</h2>{parts["failures"]}<div class="hx"><pre class="log" id="lines" tabindex="0"></pre></div></section>
<section><h2>Proposals</h2><div id="cards"></div><h2 id="of">Events</h2>
<div class="hx"><pre class="log" id="events" tabindex="0"></pre></div></section></main>
<h2 id="results-of">Results</h2><div class="hx" id="results"></div><div id="previews" hidden>{templates}</div>
<h2>Versions</h2>{parts["versions"]}{parts["unapplied"]}{parts["code"]}
<h2>Agents</h2>{parts["agents"]}<h2>Workers</h2>{parts["workers"]}
<script type="application/json" id="data">{text}</script>
<script type="module">{report_script()}</script></body></html>
"""
