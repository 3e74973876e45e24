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

from ...core.base.safe_text import safe
from ...core.dag.diff import diff
from ...core.machine.events import AnyEvent
from ...core.machine.evolve import evolve
from ...core.machine.explain.story import seen_by, sentence
from ...core.machine.state import RunState
from ...runtime.publish.receipts import VersionScores
from ...runtime.publish.run_view import RunView
from ..model import wording
from ..model.graph import Stream
from ..model.spans import spans_of
from . import html, lists
from .module import STATIC, report_script
from .report_results import ReportResults
from .timeline import timeline
from .versions import side_by_side, versions

MOST_FRAMES = 1500  #: steps of the slider
MOST_PAIRS = 50  #: pairs of versions that are compared, the latest ones
MOST_BYTES = 4_500_000  #: previews shrink to keep the file below this size
LEAST_FOR_RESULTS, MOST_FOR_PICTURES = 300_000, 1_000_000  #: bytes of previews, and of the pictures of versions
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
) -> str:
    """Render the report of a run as one HTML page.

    Args:
        events: The run's events.
        lines: The output of its nodes.
        standings: The earned trust of each agent.
        viewer: The agent who reads it, which matters for sealed ballots.
        view: The run, to read the previews of its results. Without it, the report has none.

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
    parts = {
        "timeline": f'<div class="cursor">{html.wrap(timeline(spans, state.at))}<i id="cursor"></i></div>',
        "versions": versions(state, None if view is None else VersionScores().of(view)) + _pairs(state),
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
    cards = ""
    for number, event in enumerate(events, 1):
        state = evolve(state, event)
        if not state.started or (number % step and number < len(events)):
            continue
        messages = stream.update(state) if frames else stream.hello(state)
        frame: dict[str, Any] = {"seq": event.seq, "at": event.at, "graph": messages, "head": html.header(state)}
        now = _cards(state, viewer)
        if now != cards or not frames:
            frame["cards"] = cards = now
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
    """The cards of all proposals, open ones first."""
    found = sorted(state.proposals.values(), key=lambda p: (p.terminal, -(p.decided_at or p.at)))
    box = '<div class="hx box">{}</div>'
    shown = [box.format(html.card(state, p, state.at, viewer) + html.whole(state, p, viewer)) for p in found]
    return "".join(shown) or html.said("No proposals yet.")


def _pairs(state: RunState) -> str:
    """Each version beside the previous one, collapsed. Of a large graph, only the latest versions have pictures."""
    pairs, room = [], MOST_FOR_PICTURES
    for new in range(state.version, max(1, state.version - MOST_PAIRS), -1):
        if room > 0:
            shown = side_by_side(state, new - 1, new)
        else:
            lines = safe(str(diff(state.versions[new - 2].dag, state.versions[new - 1].dag)))
            shown = html.wrap(f'<pre class="log" tabindex="0">{escape(lines)}</pre>')
        room -= len(shown)
        pairs.append(f"<details><summary>v{new - 1} → v{new}</summary>{shown}</details>")
    return "".join(reversed(pairs))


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
<h2 id="results-of">ReportResults</h2><div class="hx" id="results"></div><div id="previews" hidden>{templates}</div>
<h2>Versions</h2>{parts["versions"]}<h2>Agents</h2>{parts["agents"]}<h2>Workers</h2>{parts["workers"]}
<script type="application/json" id="data">{text}</script>
<script type="module">{report_script()}</script></body></html>
"""
