"""A run, a graph or a change as a static SVG, for nbconvert, forges and mail, where no script runs.

It has the boxes of the live graph, all open. No font can be measured here, so widths are generous guesses.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from html import escape
from itertools import accumulate
from typing import NamedTuple
from unicodedata import east_asian_width

from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.views.model.boxes.data import (
    NO_NODE,
    NO_STATE,
    STATES,
    Box,
    BoxHead,
    BoxTable,
    ChangeMark,
    Chip,
    GraphPicture,
)
from hexdag_lab.views.model.boxes.grouping import nodes_in
from hexdag_lab.views.model.boxes.pictures import dag_picture, first_waves_picture, run_picture
from hexdag_lab.views.model.calls import totals_by_node
from hexdag_lab.views.model.models import MARKS, progress_with_calls
from hexdag_lab.views.model.queue_panel import stage_counts, with_stage_states

MAX_CHIPS = 300  #: of a graph; the nodes of later waves are only counted
MAX_ROWS = 8  #: of a table
MAX_CURVE = 75  #: pixels of height
MAX_NOTE = 28  #: characters
GAP, SPACING, PADDING, TOP, TITLE, ROW, LINE = 24, 8, 8, 28, 26, 20, 15
GREY, GREEN, RED, AMBER, BLUE, VIOLET = "#8a9099", "#009E73", "#D55E00", "#E69F00", "#2f81d6", "#a56cc8"


class Look(NamedTuple):
    """How a node is told apart: by a sign and a word, and by a colour. Only what needs attention is tinted."""

    sign: str
    word: str
    colour: str
    is_tinted: bool = True


PLAIN = Look("·", "node", GREY, is_tinted=False)
MARK_LOOKS = {
    ChangeMark.ADDED: Look("+", "added", GREEN),
    ChangeMark.CHANGED: Look("~", "changed", AMBER),
    ChangeMark.REMOVED: Look("−", "removed", RED),
    ChangeMark.WOULD_ADD: Look("+", "proposed", VIOLET),
    ChangeMark.WOULD_CHANGE: Look("~", "would change", VIOLET),
    ChangeMark.WOULD_REMOVE: Look("−", "would be removed", RED),
}
_TINTS = {NodeState.FAILED: RED, NodeState.SUSPENDED: AMBER, NodeState.RUNNING: BLUE}  #: the most urgent first
_STATE_LOOKS = [
    Look(MARKS[state], state.value, _TINTS.get(state, GREEN if state is NodeState.SUCCEEDED else GREY), state in _TINTS)
    for state in STATES
]


def run_svg(state: RunState) -> str:
    """Draw a run as SVG: its nodes with their states and authors, and the open proposals."""
    state = with_stage_states(state)
    picture = run_picture(state)
    if _is_too_large(picture):
        picture = first_waves_picture(state, state.dag, MAX_CHIPS)
    calls = totals_by_node(state)
    facts = {name: progress_with_calls(record, calls.get(name)) for name, record in state.nodes.items()}
    facts |= {name: ", ".join(words) for name, words in stage_counts(state).items()}
    title = f"run {state.run}: {status_text(state)}, v{state.version}"
    return picture_svg(picture, title, facts=facts, stale=outdated(state), banner="Dry run" if state.dry_run else "")


def dag_svg(dag: Dag) -> str:
    """Draw a graph without a run as SVG."""
    picture = dag_picture(dag)
    if _is_too_large(picture):
        picture = first_waves_picture(None, dag, MAX_CHIPS)
    return picture_svg(picture, f"{counted(len(dag), 'node')} in {counted(len(dag.waves), 'wave')}")


def change_svg(picture: GraphPicture | None, title: str) -> str:
    """Draw a change as SVG. Empty if there is nothing to draw, or too much."""
    return "" if picture is None or _is_too_large(picture) else picture_svg(picture, title)


def _is_too_large(picture: GraphPicture) -> bool:
    return sum(len(box["chips"]) for box in picture["boxes"]) > MAX_CHIPS


def picture_svg(
    picture: GraphPicture,
    title: str,
    *,
    facts: Mapping[str, str] | None = None,
    banner: str = "",
    stale: Collection[str] = (),
) -> str:
    """Draw a picture. `facts` has a line for some nodes, by their names, such as the progress of a map."""
    sheet = _Sheet(picture, facts or {}, stale)
    boxes = [part for box in picture["boxes"] for part in sheet.draw_box(box)]
    lines = [sheet.draw_link(*link) for link in picture["links"]]
    remarks = [f"{head['letter']} {head['title']} clashes with another proposal" for head in picture["clashes"]]
    remarks += [banner] if banner else []
    bottom = max(sheet.floors, default=TOP)
    below = [_text(SPACING, bottom + LINE * row, text, VIOLET) for row, text in enumerate(remarks, 1)]
    width = max([sheet.lefts[-1], *(_width(text) + 2 * SPACING for text in remarks)])
    height = bottom + LINE * len(remarks) + SPACING
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        f'role="img" font-family="sans-serif" font-size="12"><title>{escape(title)}</title>'
        f"{''.join([*sheet.draw_waves(), *lines, *boxes, *below])}</svg>"
    )


class _Sheet:
    """Places each box below the earlier boxes of its waves, as static/graph/layout.ts does."""

    def __init__(self, picture: GraphPicture, facts: Mapping[str, str], stale: Collection[str]) -> None:
        self._picture = picture
        self._facts = facts
        marks = picture["marks"]
        in_run = {name: node for node, name in enumerate(picture["names"]) if marks[node] != ChangeMark.WOULD_ADD}
        self._stale = {in_run[name] for name in stale}
        self._titles = dict(picture["titles"])
        self._letters = dict(picture["letters"])
        self._ports: dict[int, tuple[int, int, int]] = {}  # the left, the right and the height of each node's lines
        self._frames: dict[int, tuple[int, int, int, int]] = {}  # the first and last column, top and bottom of its box
        self._widths = [0] * len(picture["waves"])
        for box in picture["boxes"]:
            self._make_room(box)
        self.lefts = list(accumulate((width + GAP for width in self._widths), initial=SPACING))
        self.floors = [TOP] * len(self._widths)

    def _span(self, box: Box) -> tuple[int, int]:
        columns = [self._picture["columns"][node] for node in nodes_in(box)]
        return min(columns), max(columns)

    def _make_room(self, box: Box) -> None:
        needs: Counter[int] = Counter()
        if table := box.get("table"):
            needs[table["waves"][0]] = _label_width(table)
            for index, wave in enumerate(table["waves"]):
                needs[wave] += self._column_width(table, index)
        for chip in box["chips"]:
            column = self._picture["columns"][chip["nodes"][0]]
            needs[column] = max(needs[column], max(map(_width, self._lines(chip))) + 30)
        for column, width in needs.items():
            self._widths[column] = max(self._widths[column], width + 2 * _inset(box))
        if head := box.get("head"):
            first, last = self._span(box)
            room = sum(self._widths[first : last + 1]) + GAP * (last - first)
            self._widths[last] += max(0, _width(" ".join(_head_texts(head))) + 4 * PADDING - room)

    def _column_width(self, table: BoxTable, index: int) -> int:
        texts = {self._cell_text(cells[index]) for cells in table["cells"] if cells[index] in self._stale}
        return max(map(_width, [table["columns"][index], *texts])) + PADDING

    def _cell_text(self, node: int) -> str:
        sign = self._look(node).sign
        return f"{sign} stale" if node in self._stale else sign

    def _stale_text(self, nodes: Iterable[int]) -> str:
        count = len(self._stale.intersection(nodes))
        return f"{count:,} stale" if count else ""

    def _look(self, node: int) -> Look:
        code = self._picture["codes"][node]
        state_look = PLAIN if code == NO_STATE else _STATE_LOOKS[code]
        return MARK_LOOKS.get(ChangeMark(self._picture["marks"][node]), state_look)

    def _lines(self, chip: Chip) -> list[str]:
        """Return the name of a chip, and the lines below it."""
        node = chip["nodes"][0]
        name, mark = self._picture["names"][node], ChangeMark(self._picture["marks"][node])
        word = "" if mark in (ChangeMark.NONE, ChangeMark.WOULD_ADD) else MARK_LOOKS[mark].word
        change = f"{self._letters[node]}: {word}" if node in self._letters else word
        if len(chip["nodes"]) > 1:
            signs = Counter(self._look(each).sign for each in chip["nodes"])
            details = ["  ".join(f"{sign} {count:,}" for sign, count in signs.items()) if len(signs) > 1 else ""]
            details.append(self._stale_text(chip["nodes"]))
        else:
            facts = "" if mark is ChangeMark.WOULD_ADD else self._facts.get(name, "")
            details = [facts, "stale" if node in self._stale else "", shortened(self._picture["notes"][node], MAX_NOTE)]
        return [
            chip.get("label") or self._titles.get(node, name),
            *filter(None, [change, *details, chip.get("byline", ""), chip.get("changed", "")]),
        ]

    def draw_waves(self) -> Iterator[str]:
        """Yield the heading of each column."""
        for left, (first, last) in zip(self.lefts, self._picture["waves"], strict=False):
            name = f"Wave {first}" if first == last else f"Waves {first}–{last}"
            yield _text(left, TOP - 10, name if last else "New wave", GREY if last else VIOLET, size=11)

    def draw_box(self, box: Box) -> Iterator[str]:
        """Place a box, and yield its parts."""
        first, last = self._span(box)
        left, right = self.lefts[first], self.lefts[last + 1] - GAP
        top = max(self.floors[first : last + 1])
        start = top + (TITLE if "head" in box else 0)
        floors = dict.fromkeys(range(first, last + 1), start)
        if table := box.get("table"):
            rows = self._shown_rows(table)
            yield from self._draw_table(table, rows, start)
            height = ROW * (1 + len(rows) + (len(rows) < len(table["rows"])))
            floors |= dict.fromkeys(range(table["waves"][0], table["waves"][-1] + 1), start + height + 4)
        for chip in box["chips"]:
            column = self._picture["columns"][chip["nodes"][0]]
            lines = self._lines(chip)
            yield self._draw_chip(chip, lines, column, floors[column], _inset(box))
            floors[column] += _chip_height(lines) + 4
        bottom = max(floors.values()) + (2 if _inset(box) else -4)
        self.floors[first : last + 1] = [bottom + SPACING] * (last - first + 1)
        self._frames |= dict.fromkeys(nodes_in(box), (first, last, top, bottom))
        head = box.get("head")
        if _inset(box):
            is_proposed = head is not None and "letter" in head
            yield _rect(left, top, right - left, bottom - top, VIOLET if is_proposed else GREY, is_dashed=is_proposed)
        if head:
            title, byline = _head_texts(head)
            yield _text(left + PADDING, top + 17, title, VIOLET if "letter" in head else "", 'font-weight="bold"')
            yield _text(right - PADDING, top + 17, byline, GREY, 'text-anchor="end"', size=11)

    def _draw_chip(self, chip: Chip, lines: list[str], column: int, top: int, inset: int) -> str:
        left, width = self.lefts[column] + inset, self._widths[column] - 2 * inset
        nodes = chip["nodes"]
        self._ports |= dict.fromkeys(nodes, (left, left + width, top + TITLE // 2))
        look = min(map(self._look, nodes), key=_calmness)
        is_dashed = self._picture["marks"][nodes[0]] >= ChangeMark.REMOVED
        colour = look.colour if look.is_tinted else GREY
        parts = [
            _rect(left, top, width, _chip_height(lines), colour, is_dashed=is_dashed, is_tinted=look.is_tinted),
            _text(left + 7, top + 17, look.sign, look.colour),
            _text(left + 22, top + 17, lines[0]),
            *(_text(left + 22, top + 17 + LINE * row, line, GREY, size=11) for row, line in enumerate(lines[1:], 1)),
        ]
        if len(nodes) == 1:
            return self._named(nodes[0], parts)
        return f'<g data-count="{len(nodes)}">{"".join(parts)}</g>'

    def _named(self, node: int, parts: Sequence[str]) -> str:
        name = escape(self._picture["names"][node])
        return f'<g data-node="{name}"><title>{name}: {self._look(node).word}</title>{"".join(parts)}</g>'

    def _shown_rows(self, table: BoxTable) -> list[int]:
        """Return the rows to draw, among them those that have failed or run."""
        looks = [[self._look(node) for node in cells if node != NO_NODE] for cells in table["cells"]]
        by_urgency = sorted(range(len(looks)), key=lambda row: min(map(_calmness, looks[row]))[:2])
        return sorted(by_urgency[:MAX_ROWS])

    def _draw_table(self, table: BoxTable, rows: list[int], top: int) -> Iterator[str]:
        left = self.lefts[table["waves"][0]] + PADDING
        yield _text(left, top + 14, table["parameter"], GREY, size=11)
        for position, row in enumerate(rows, 1):
            yield _text(left, top + 14 + ROW * position, table["rows"][row])
        taken = Counter({table["waves"][0]: _label_width(table)})
        for index, (wave, heading) in enumerate(zip(table["waves"], table["columns"], strict=True)):
            width = self._column_width(table, index)
            middle = self.lefts[wave] + PADDING + taken[wave] + width // 2
            taken[wave] += width
            yield _text(middle, top + 14, heading, GREY, 'text-anchor="middle"', size=11)
            port = (self.lefts[wave] + PADDING, self.lefts[wave + 1] - GAP - PADDING, top + ROW * 3 // 2)
            self._ports |= dict.fromkeys((cells[index] for cells in table["cells"]), port)
            for position, row in enumerate(rows, 1):
                if (node := table["cells"][row][index]) != NO_NODE:
                    text = self._cell_text(node)
                    colour = AMBER if node in self._stale else self._look(node).colour
                    sign = _text(middle, top + 14 + ROW * position, text, colour, 'text-anchor="middle"')
                    yield self._named(node, [sign])
        hidden = [cells for row, cells in enumerate(table["cells"]) if row not in rows]
        if hidden:
            nodes = [node for cells in hidden for node in cells if node != NO_NODE]
            text = " · ".join(filter(None, [f"{len(hidden):,} more", self._stale_text(nodes)]))
            more = _text(left, top + 14 + ROW * (len(rows) + 1), text, GREY)
            yield f'<g data-count="{len(nodes)}">{more}</g>'

    def draw_link(self, up: int, down: int, mark: int) -> str:
        """Return a line between two placed nodes. It passes between the boxes that are in its way."""
        first, last = self._picture["columns"][up], self._picture["columns"][down]
        (_, x1, y1), (x2, _, y2) = self._ports[up], self._ports[down]
        source, target = self._frames[up], self._frames[down]
        if source[1] < target[0]:  # from frame to frame
            first, last = source[1], target[0]
            x1, x2 = self.lefts[first + 1] - GAP, self.lefts[last]
        between = {frame for frame in self._frames.values() if frame[1] > first and frame[0] < last}
        lane = y1 if last == first + 1 else _free_lane(y1, y2, between)
        path = f"M{x1} {y1}{_bend(self.lefts[first + 1], y1, lane) if last > first + 1 else ''}"
        path += f"{_bend(self.lefts[last], lane, y2)}H{x2}"
        if not mark:
            return f'<path d="{path}" fill="none" stroke="{GREY}" />'
        look = MARK_LOOKS[ChangeMark(mark)]
        dashes = ' stroke-dasharray="4 3"' if mark >= ChangeMark.REMOVED else ""
        title = escape(f"{self._picture['names'][up]} → {self._picture['names'][down]}: {look.word}")
        return f'<path d="{path}" fill="none" stroke="{look.colour}"{dashes}><title>{title}</title></path>'


def _calmness(look: Look) -> tuple[bool, bool, bool]:
    """Sort what has failed first, then what is tinted, and what has succeeded last."""
    return look.colour != RED, not look.is_tinted, look.colour == GREEN


def _free_lane(start: int, end: int, frames: set[tuple[int, int, int, int]]) -> int:
    """Return a height at which a line crosses none of the frames."""
    spans = sorted((top - 2, bottom + 2) for _, _, top, bottom in frames)
    for height in (start, end):
        if not any(top < height < bottom for top, bottom in spans):
            return height
    lane = min(start, end)
    for top, bottom in spans:
        if top < lane < bottom:
            lane = bottom + 2
    return lane


def _bend(right: int, start: int, end: int) -> str:
    """Return a change of height in the gap before a wave. Curves keep near lines apart, and far ones share a trunk."""
    left, middle = right - GAP, right - GAP // 2
    if abs(end - start) <= MAX_CURVE:
        return f"H{left}C{middle + 4} {start} {middle - 4} {end} {right} {end}"
    turn = GAP // 2 if end > start else -GAP // 2
    return f"H{left}Q{middle} {start} {middle} {start + turn}V{end - turn}Q{middle} {end} {right} {end}"


def _inset(box: Box) -> int:
    return PADDING if "head" in box or "table" in box else 0


def _head_texts(head: BoxHead) -> tuple[str, str]:
    version = f"v{head['version']}" if head["version"] > 1 else ""
    byline = " · ".join(filter(None, [head["by"], version, head.get("changed")]))
    return f"{head.get('letter', '')} {head['title']}".strip(), byline


def _chip_height(lines: Sequence[str]) -> int:
    return TITLE + LINE * (len(lines) - 1)


def _label_width(table: BoxTable) -> int:
    return max(map(_width, [table["parameter"], "99 more", *table["rows"]])) + PADDING


def _width(text: str) -> int:
    return sum(13 if east_asian_width(letter) in "WF" else 9 if letter.isupper() else 7 for letter in text) + 4


def _text(x: int, y: int, text: str, colour: str = "", attributes: str = "", *, size: int = 12) -> str:
    style = f'fill="{colour or "currentColor"}" font-size="{size}" {attributes}'.rstrip()
    return f'<text x="{x}" y="{y}" {style}>{escape(text)}</text>'


def _rect(x: int, y: int, width: int, height: int, colour: str, *, is_dashed: bool, is_tinted: bool = False) -> str:
    fill = f"{colour}22" if is_tinted else "none"
    style = f'fill="{fill}" stroke="{colour}"'
    dashes = ' stroke-dasharray="4 3"' if is_dashed else ""
    return f'<rect x="{x}" y="{y}" width="{width}" height="{height}" rx="6" {style}{dashes} />'
