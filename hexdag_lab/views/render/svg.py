"""A run or a graph as a static SVG, for nbconvert, forges and mail, where no script runs."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape

from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import CallTotals
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.views.model.calls import totals_by_node
from hexdag_lab.views.model.graph import ADDED, CHANGED, EDITED, PROPOSED, REMOVED, STATES, Drawn, Places, layout
from hexdag_lab.views.model.models import MARKS, progress_with_calls
from hexdag_lab.views.model.queue_panel import stage_counts, with_stage_states

#: Okabe-Ito, safe for colour-blind eyes; the same in static/graph/theme.js
COLOURS: dict[NodeState, str] = {
    NodeState.WAITING: "#9aa0a6",
    NodeState.READY: "#56B4E9",
    NodeState.RUNNING: "#0072B2",
    NodeState.SUSPENDED: "#E69F00",
    NodeState.SUCCEEDED: "#009E73",
    NodeState.FAILED: "#D55E00",
    NodeState.CANCELLED: "#7a7a7a",
    NodeState.SKIPPED: "#CC79A7",
    NodeState.BLOCKED: "#8c510a",
}
FRAMES = {ADDED: "#009E73", CHANGED: "#E69F00", PROPOSED: "#CC79A7", REMOVED: "#D55E00", EDITED: "#CC79A7"}
#: these keep their own frame in a new node, since a green one would hide a failure
URGENT = (NodeState.RUNNING, NodeState.SUSPENDED, NodeState.FAILED, NodeState.BLOCKED)
SIGNS = {ADDED: "+", CHANGED: "~", PROPOSED: "?", REMOVED: "−", EDITED: "~"}
PLAIN = "#56B4E9"  #: a node without a state
COLUMN, ROW, WIDTH, HEIGHT, MARGIN = 190, 40, 150, 28, 20


def run_svg(state: RunState) -> str:
    """Draw a run as SVG: its nodes with their states, marks of the last change, and open proposals."""
    drawn = Drawn(with_stage_states(state))
    nodes = [(name, STATES[code], mark) for name, code, mark in zip(drawn.names, drawn.codes, drawn.marks, strict=True)]
    edges = [(drawn.names[up], drawn.names[down]) for up, down in drawn.edges]
    calls = totals_by_node(state)
    cases = stage_counts(state)
    with_progress = sorted({*drawn.maps.values(), *(name for name in calls if name in state.dag)} - cases.keys())
    bars = [_progress(state.nodes[name], calls.get(name), drawn.places[name]) for name in with_progress]
    bars += [_caption(", ".join(words), drawn.places[name], "currentColor") for name, words in cases.items()]
    if state.dry_run:
        bars.append(f'<text x="2" y="{MARGIN - 7}" fill="#a56cc8" font-size="11" font-weight="bold">Dry run</text>')
    return _svg(drawn.places, nodes, edges, f"run {state.run}: {status_text(state)}, v{state.version}", bars)


def dag_svg(dag: Dag) -> str:
    """Draw a graph without a run as SVG."""
    places = layout(dag)
    nodes: list[tuple[str, NodeState | None, int]] = [(name, None, 0) for name in sorted(dag.entries)]
    return _svg(places, nodes, sorted(dag.edges), f"{counted(len(dag), 'node')} in {counted(len(dag.waves), 'wave')}")


def _svg(
    places: Places,
    nodes: list[tuple[str, NodeState | None, int]] | list[tuple[str, NodeState, int]],
    edges: list[tuple[str, str]],
    title: str,
    above: Sequence[str] = (),
) -> str:
    curves = [curve(places[up], places[down], 'stroke="#8888"') for up, down in edges]
    labels = [_wave_label(column) for column in sorted({column for column, _ in places.values()})]
    boxes = [_node(name, state, mark, *places[name]) for name, state, mark in nodes]
    return sheet(places, title, [*labels, *curves, *boxes, *above])


def _progress(rec: NodeRecord, calls: CallTotals | None, place: tuple[int, int]) -> str:
    """The progress of a map and the calls of a node, in the gap below its box."""
    line = progress_with_calls(rec, calls)
    if not line:
        return ""
    return _caption(line, place, COLOURS[NodeState.FAILED] if rec.items.failed else "currentColor")


def _caption(line: str, place: tuple[int, int], colour: str) -> str:
    x = MARGIN + place[0] * COLUMN
    y = MARGIN + place[1] * ROW + HEIGHT + 9
    return f'<text x="{x + 8}" y="{y}" fill="{colour}" font-size="9">{escape(line)}</text>'


def _wave_label(column: int) -> str:
    x = MARGIN + column * COLUMN + WIDTH // 2
    return f'<text x="{x}" y="{MARGIN - 7}" fill="#888" font-size="11" text-anchor="middle">Wave {column + 1}</text>'


def sheet(places: Places, title: str, parts: list[str]) -> str:
    """An SVG that is large enough for all places."""
    columns = max((c for c, _ in places.values()), default=0) + 1
    rows = max((r for _, r in places.values()), default=0) + 1
    width, height = columns * COLUMN + MARGIN, rows * ROW + 2 * MARGIN
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        f'role="img" font-family="sans-serif" font-size="12"><title>{escape(title)}</title>{"".join(parts)}</svg>'
    )


def curve(up: tuple[int, int], down: tuple[int, int], style: str) -> str:
    """An edge from the right side of one node to the left side of another. One that passes other columns runs between
    two rows of them."""
    x1, y1 = MARGIN + up[0] * COLUMN + WIDTH, MARGIN + up[1] * ROW + HEIGHT / 2
    x2, y2 = MARGIN + down[0] * COLUMN, MARGIN + down[1] * ROW + HEIGHT / 2
    path = f"M{x1} {y1}"
    if down[0] - up[0] > 1:
        gap, lane = COLUMN - WIDTH, y1 + (ROW / 2 if y2 >= y1 else -ROW / 2)
        path += f"C{x1 + gap / 2} {y1} {x1 + gap / 2} {lane} {x1 + gap} {lane}L{x2 - gap} {lane}"
        x1, y1 = x2 - gap, lane
    bend = (x2 - x1) / 2
    path += f"C{x1 + bend} {y1} {x2 - bend} {y2} {x2} {y2}"
    return f'<path d="{path}" fill="none" {style} />'


def _node(name: str, state: NodeState | None, mark: int, column: int, row: int) -> str:
    colour = COLOURS[state] if state is not None else PLAIN
    frame = FRAMES.get(mark, colour)
    if mark in (ADDED, CHANGED) and state in URGENT:
        frame = colour
    return box(
        name, (column, row), colour, frame, MARKS[state] if state is not None else "·",
        SIGNS.get(mark, ""), state.value if state is not None else "node",
        thick=bool(mark), dashed=mark in (PROPOSED, REMOVED, EDITED),
    )  # fmt: skip


def box(
    name: str, place: tuple[int, int], fill: str, frame: str, glyph: str, sign: str, title: str, word: str = "",
    *, ink: str = "", thick: bool = False, dashed: bool = False,
) -> str:  # fmt: skip
    """A node: a glyph for its state, a sign before its name, and a word at the end of the box."""
    x, y = MARGIN + place[0] * COLUMN, MARGIN + place[1] * ROW
    most = 12 if word else 18
    label = shortened(name, most)
    last = (
        f'<text x="{x + WIDTH - 6}" y="{y + 18}" fill="{ink}" font-size="9" text-anchor="end">{escape(word)}</text>'
        if word
        else ""
    )
    dash = ' stroke-dasharray="4 3"' if dashed else ""
    return (
        f"<g><title>{escape(name)}: {escape(title)}</title>"
        f'<rect x="{x}" y="{y}" width="{WIDTH}" height="{HEIGHT}" rx="5" fill="{fill}22" stroke="{frame}" '
        f'stroke-width="{2 if thick else 1}"{dash} />'
        f'<text x="{x + 8}" y="{y + 18}" fill="{ink or fill}">{escape(glyph)}</text>'
        f'<text x="{x + 24}" y="{y + 18}" fill="currentColor">{escape(sign)}{escape(label)}</text>{last}</g>'
    )
