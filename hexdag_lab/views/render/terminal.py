"""A run in a terminal, as rich renderables made from the models.

If a run does not fit, the least important parts are left out and counted. The waves around the current one stay. Within
a wave, failed, running and new nodes come before waiting ones, and finished nodes come last.
"""

from __future__ import annotations

import io
import re
import shlex
import time
from collections.abc import Iterable, Mapping, Sequence
from itertools import accumulate
from typing import Any, TextIO

from rich.cells import cell_len, chop_cells
from rich.console import Console, ConsoleOptions, Group, RenderableType
from rich.markup import escape as markup_escape
from rich.panel import Panel
from rich.segment import Segment
from rich.table import Table
from rich.text import Text

from hexdag_lab.core.base.safe_text import UNSAFE, safe, safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.word_diff import LONG_LINE, marked_lines
from hexdag_lab.core.base.wording import dots_more, duration
from hexdag_lab.core.evidence.finding import Reader
from hexdag_lab.core.evidence.text import verdict_line
from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.core.machine.explain.answers import proposed_answer
from hexdag_lab.core.machine.explain.cancelling import is_owners_cancel
from hexdag_lab.core.machine.explain.case_report import report_lines
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note, status_text
from hexdag_lab.core.machine.explain.goal import check_line
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.explain.turns import thinking_agents, troubles
from hexdag_lab.core.machine.queues.troubles import describe_held_groups
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.sandbox import UNCONFINED
from hexdag_lab.runtime.publish.answer_outputs import proposed_output
from hexdag_lab.runtime.publish.answer_results import proposed_result
from hexdag_lab.runtime.publish.receipts import VersionScore
from hexdag_lab.runtime.publish.run_view import Read, RunView
from hexdag_lab.views.model import card_model, models, outcomes, wording
from hexdag_lab.views.model.assumption_box import preview_of_proposal
from hexdag_lab.views.model.call_messages import read_inline
from hexdag_lab.views.model.calls import money_line
from hexdag_lab.views.model.finding import proposed_finding
from hexdag_lab.views.model.questions import question_card
from hexdag_lab.views.model.queue_panel import cases_line
from hexdag_lab.views.model.review_data import CheckData
from hexdag_lab.views.model.shown_diff import review
from hexdag_lab.views.model.tool_calls import grouped, heading_of

from .assumptions import decision_lines
from .terminal_answers import answer_parts, evidence_parts
from .terminal_calls import calls_card
from .terminal_rows import marked_text

STYLES = {
    NodeState.RUNNING: "bold cyan",
    NodeState.SUCCEEDED: "green",
    NodeState.FAILED: "bold red",
    NodeState.BLOCKED: "red",
    NodeState.SUSPENDED: "yellow",
}
SIGNS = {"+": "green", "-": "red", "~": "yellow"}
WRAPPED = "  ↪ "  #: starts the rest of a wrapped line; no line of a diff starts like that
WIDEST_CARD = 110  #: columns
MOST_ROWS = 14  #: nodes shown of a wave
MOST_FAILED_ITEMS = 3  #: of a map
VERDICT_STYLES = {"better": "bold green", "worse": "bold red"}
TONE_STYLES = {"": "bold", "ok": "bold green", "warn": "bold yellow", "bad": "bold red"}
NARROW = 76  #: columns; in a narrower terminal, tables become lists
GAP = 3  #: columns between two waves
#: which nodes of a wave are shown first
RANK = {NodeState.FAILED: 0, NodeState.RUNNING: 1, NodeState.SUSPENDED: 1, NodeState.READY: 2, NodeState.WAITING: 3}


class SafeConsole(Console):
    """A console that shows text as text: "[/data/may.csv]" is not markup, and escape codes do not get through."""

    def __init__(self, file: TextIO | None = None) -> None:
        super().__init__(file=file, markup=False, emoji=False, highlight=False)

    def render_str(self, text: str, **options: Any) -> Text:
        """Convert a string without its escape codes."""
        return super().render_str(safe(text), **options)

    def render(self, renderable: RenderableType, options: ConsoleOptions | None = None) -> Iterable[Segment]:
        """Render anything without control characters. They have no width, so the layout stays."""
        for segment in super().render(renderable, options):
            yield segment if segment.control else Segment(UNSAFE.sub("", segment.text), segment.style)


def say(console: Console, text: Text | str) -> None:
    """Print a sentence. On a screen, its lines end between words; into a file or a pipe, it goes as one line."""
    line = text if isinstance(text, Text) else Text(text)
    if console.is_terminal and line.cell_len > console.width:
        line = Text("\n".join(rows_of(line.plain, console.width)), line.style)
    console.print(line, soft_wrap=True)


def rows_of(sentence: str, width: int) -> list[str]:
    """Break a sentence between words, and never between a number and its unit. Further rows are indented."""
    rows = [""]
    for gap, word in re.findall(r"(\s*)(\S+(?: (?:%|s|min|h)(?!\w)\S*)?)", sentence):
        if rows[-1] and cell_len(rows[-1] + gap + word) > width:
            rows.append(f"  {word}")
        else:
            rows[-1] += gap + word
    return rows


def run(
    state: RunState,
    now: float | None = None,
    width: int = 100,
    height: int = 40,
    ask: str | None = None,
    *,
    read: Read = read_inline,
) -> Group:
    """Header, versions, waves and open proposals, within `width` x `height` characters where possible.

    `ask` names the proposal whose card is shown; by default, it is the most urgent one that waits for a person. If
    its diff does not fit, the caller of `ask` prints it above, and the graph makes room for it.
    """
    now = time.time() if now is None else now
    open_ = sorted(state.open_proposals(), key=lambda proposal: not is_owners_cancel(state, proposal.id))
    shown = next((p for p in open_ if p.id == ask or (ask is None and card_model.waits_for_person(state, p))), None)
    below: list[Panel | Text] = [Text(line, "red") for line in troubles(state)[:2]]
    if check := check_line(state):
        below.append(Text.assemble(("The goal is ", "dim"), check))
    if goal := wording.clean(masked_words(state.discussion.goal), 2 * width - len("Goal ")):
        below.insert(0, Text.assemble(("Goal ", "dim"), goal))
    if state.queue is not None and (held := describe_held_groups(state)):
        below.append(Text(safe_line(held), "red"))
    if state.dry_run:
        below.append(Text(dry_run_note(state), "magenta"))
    if shown is not None:
        elsewhere = "" if fits(state, shown, width, height) else "above" if ask else "shown by hexdag-lab inbox"
        below.append(card(state, shown, now, width, diff_is=elsewhere, read=read))
        height -= len(review(state, shown).diff.with_steps) if elsewhere and ask else 0
    others = grouped(state, (p for p in open_ if p is not shown))
    below += [_waiting(state, group, now) for group in others[:3]]
    lines = sum(height_of(part, width) for part in below)
    rows = min(MOST_ROWS, height - lines - 4)
    graph = [_graph(state, width, rows)] if rows >= 2 else []
    tallest = max(map(len, state.dag.waves), default=0)
    failed = _failed_items(state, room=height - lines - 4 - min(rows, tallest)) if graph else []
    return Group(header(state), history(state, width), *graph, *failed, *below)


def _failed_items(state: RunState, room: int) -> list[Text]:
    """The first failed items of each map, in at most `room` lines."""
    maps = sorted(name for name, rec in state.nodes.items() if rec.items.failed)
    lines = [f"✕ {name}: {line}" for name in maps for line in state.nodes[name].items.failed_lines(MOST_FAILED_ITEMS)]
    return [Text(line, "red", overflow="ellipsis", no_wrap=True) for line in lines[: max(0, room)]]


_MEASURE = SafeConsole(io.StringIO())


def fits(state: RunState, proposal: Proposal, width: int, height: int) -> bool:
    """Whether the screen of a run has room for a proposal's card with its diff."""
    lines, others = review(state, proposal).diff.with_steps, min(3, len(state.open) - 1)
    if not lines or len(lines) > height:
        return not lines
    return height_of(card(state, proposal, state.at, width), width) + others + 2 <= height


def height_of(part: RenderableType, width: int) -> int:
    """Return the number of lines that something takes at a width."""
    return len(_MEASURE.render_lines(part, _MEASURE.options.update(width=width)))


def reminder(state: RunState, proposal: Proposal) -> Group:
    """A few lines in place of a card that is taller than the screen, and is printed above it."""
    shown = card_model.card(state, proposal, state.at)
    verdict = alert_lines(shown["alerts"])[:1] + study_lines(state, proposal)[:1]
    votes = shown["votes"]
    said = [Text("; ".join(votes), overflow="ellipsis", no_wrap=True)] if votes else []
    above = Text("its card is above", "bold")
    return Group(header(state), _waiting(state, [proposal], state.at), *verdict, *said, above)


def _waiting(state: RunState, group: Sequence[Proposal], now: float) -> Text:
    if group[0].call is not None:
        return Text(f"◌ {heading_of(group)}", "dim", overflow="ellipsis", no_wrap=True)
    shown = card_model.card(state, group[0], now)
    return Text(f"◌ {shown['title']} · {shown['tally']}", "dim", overflow="ellipsis", no_wrap=True)


def history(state: RunState, width: int) -> Text:
    """The versions in one line, the latest last."""
    rows = outcomes.versions(state)
    words = [f"● v{row.number}" + (f" {row.by} {row.change}" if row.number > 1 else "") for row in rows]
    text = " ─ ".join(words)
    while len(words) > 1 and len(text) > width:
        words = words[1:]
        text = "… ─ " + " ─ ".join(words)
    return Text(text, "dim", overflow="ellipsis", no_wrap=True)


def header(state: RunState) -> Text:
    """The progress of the run in one line."""
    h = models.header(state)
    at, waves = models.wave(state)
    left = models.seconds_left(state)
    parts = [f"v{h.version}", f"wave {at} of {waves}", f"{h.done}/{h.nodes} nodes"]
    if state.ledger.totals.calls:  # 80 columns have no room for the wave too, which the graph shows
        parts = [parts[0], parts[2], money_line(state)]
    if state.queue is not None:
        parts = list(filter(None, [parts[0], cases_line(state), money_line(state)]))
    parts += thinking_agents(state)[:1] if state.discussion.open else []
    parts += [f"{h.running} running"] if h.running else []
    parts += [f"{h.open} to decide"] if h.open else []
    parts += [f"about {duration(left)} left"] if left is not None and left >= 1 else []
    parts += ["workers are starting"] if not state.slots and not state.resting else []
    return Text.assemble(
        (h.run, "bold"), "  ", (status_text(state), "bold"), "  " + " · ".join(parts), overflow="ellipsis", no_wrap=True
    )


def wave_lines(state: RunState) -> Group:
    """The header, and a line for each wave. That shows all of a small graph on a narrow screen."""
    lines = [header(state)]
    for number, rows in enumerate(models.waves(state), 1):
        parts = [Text(f"wave {number}", "dim"), *map(_node, rows)]
        lines.append(Text(" " * GAP).join(parts))
    return Group(*lines)


def _graph(state: RunState, width: int, most: int) -> Table:
    """The waves as columns: as many around the current one as fit into `width`."""
    waves = models.waves(state)
    current = models.wave(state)[0] - 1
    columns = [_wave(rows, most) for rows in waves]
    first, last = _window([max(8, *(line.cell_len for line in c.split("\n"))) for c in columns], current, width)
    table = Table(box=None, show_edge=False, pad_edge=False, padding=(0, GAP, 0, 0))
    cells = []
    for number in range(first, last):
        before = f"… {first} before  " if number == first and first else ""
        after = f"  {len(waves) - last} after …" if number == last - 1 and last < len(waves) else ""
        style = "bold" if number == current else "dim"
        table.add_column(Text(f"{before}wave {number + 1}{after}", style), no_wrap=True)
        cells.append(columns[number])
    table.add_row(*cells)
    return table


def _window(widths: list[int], current: int, width: int) -> tuple[int, int]:
    """The waves that fit beside the current one: later ones first, then earlier ones."""
    if not widths:
        return 0, 0
    first, last, room = current, current + 1, width - widths[current] - 20
    while True:
        if last < len(widths) and widths[last] + GAP <= room:
            room -= widths[last] + GAP
            last += 1
        elif first > 0 and widths[first - 1] + GAP <= room:
            first -= 1
            room -= widths[first] + GAP
        else:
            return first, last


def _wave(rows: tuple[models.NodeRow, ...], most: int) -> Text:
    """A wave in at most `most` lines. Urgent nodes are kept, and the rest are counted."""
    shown = set(range(len(rows)))
    if len(rows) > most:
        shown = set(sorted(shown, key=lambda i: (RANK.get(rows[i].state, 4), not rows[i].new, i))[: most - 1])
    lines = [_node(rows[i]) for i in sorted(shown)]
    if len(rows) > len(shown):
        rest = [rows[i].state for i in range(len(rows)) if i not in shown]
        done = sum(state is NodeState.SUCCEEDED for state in rest)
        lines.append(Text(dots_more(len(rest)) + (f", {done} done" if done else ""), "dim"))
    return Text("\n").join(lines)


def _node(row: models.NodeRow) -> Text:
    text = Text(f"{row.mark} {row.name}", STYLES.get(row.state, "" if row.new else "dim"))
    if row.progress:
        text.append(f" {row.progress}")
    if row.note and row.state is NodeState.SUCCEEDED:
        text.append(f" {row.note}", "dim")
    if row.new:
        text.append(" new", "magenta")
    return text


def card(
    state: RunState,
    proposal: Proposal,
    now: float,
    width: int = 100,
    viewer: str = "",
    *,
    diff_is: str = "",
    read: Read = read_inline,
) -> Panel:
    """A proposal's card with its whole diff; or without it, if `diff_is` says where it is instead."""
    if proposal.call is not None:
        return calls_card(state, [proposal], min(width, WIDEST_CARD), viewer, read=read)
    shown = card_model.card(state, proposal, now, viewer)
    reviewed = review(state, proposal)
    reason, source, objective = shown["reason"], reviewed.diff.with_steps, shown["objective"]
    lines: list[RenderableType] = [*alert_lines(shown["alerts"]), *study_lines(state, proposal, with_texts=True)]
    if (answer := proposed_answer(state, proposal)) is not None:
        output = proposed_output(state, proposal, read)
        lines += answer_parts(state.run, answer, proposed_result(state, proposal, read), output)
        lines += evidence_parts(proposed_finding(RunView(state, read).seen_by(viewer), proposal.id))
    elif proposal.title:
        lines.append(Text(proposal.title, "bold"))
    lines += map(Text, decision_lines(preview_of_proposal(RunView(state, read), proposal)))
    lines += [Text(line, "dim") for line in shown["thread"]]
    lines += [Text(f'"{reason}"  — {wording.clean(proposal.byline, 80)}', "italic")] if reason else []
    if answer is None and (diff_is or not reviewed.diff.steps):
        for line in card_model.changes(proposal.changeset, state.dag, card_model.MOST_CHANGES - bool(diff_is)):
            lines.append(Text("  " + line, SIGNS.get(line[:1], "dim"), overflow="ellipsis", no_wrap=True))
    if source and diff_is:
        lines.append(Text(f"its diff of {len(source):,} lines is {diff_is}", "bold"))
    elif source:
        lines.append(diff(_with_since(source, reviewed.since.with_steps), min(width, WIDEST_CARD) - 4))
    lines += [Text(text, "bold red") for text in shown["unseen"]]
    if objective is not None:
        lines.append(Text(objective["text"], "bold red" if objective["warns"] else "dim"))
    table = Table.grid(padding=(0, 2, 0, 0))
    table.add_column(style="dim")
    table.add_column(overflow="fold")
    for line in shown["standing"]:
        table.add_row("now", Text(safe_line(line)))
    has_work = proposal.opens is None and proposal.fix is None
    if has_work:
        table.add_row("effect", Text(shown["effect"]))
    if answer is None and has_work and state.queue is None and (shown["estimate"] or proposal.evidence is None):
        table.add_row("estimate", Text(shown["estimate"]))
    has_checks = shown["checks"] or (state.queue is None and answer is None)
    if proposal.fix is None and has_checks:  # these are about the graph, which is ours
        if shown["outlook"] and width >= NARROW:
            table.add_row("outlook", Text(shown["outlook"]))
        table.add_row("checks", _checks(shown["checks"]))
    votes = Text("; ".join(shown["votes"]) or "none yet").append(f"  →  {shown['tally']}", "bold")
    table.add_row("votes", votes)
    subtitle = " · ".join(filter(None, (shown["id"], shown["state"], card_model.countdown(shown, now))))
    title = Text.assemble((shown["title"], "bold"), overflow="ellipsis", no_wrap=True)
    return Panel(
        Group(*lines, table), title=title, title_align="left", width=min(width, WIDEST_CARD), border_style="yellow",
        subtitle=Text(subtitle), subtitle_align="right",
    )  # fmt: skip


def alert_lines(alerts: Iterable[Alert]) -> list[Text]:
    """The alerts that a card begins with."""
    lines = []
    for alert in alerts:
        lines.append(Text(f"! {safe_line(alert['headline'])}", TONE_STYLES[alert["tone"]]))
        lines += [Text(f"  {safe_line(detail)}") for detail in alert["details"]]
    return lines


def study_lines(
    state: RunState, proposal: Proposal, reader: Reader = "terminal", *, with_texts: bool = False
) -> list[Text]:
    """The terms of the study that a proposal opens, the evidence of the study that has made it, its fix or its test."""
    styles = {UNCONFINED: "bold red"}
    outline = CardOutline(state, proposal)
    if (terms := outline.terms) is not None:
        lines = list(terms.lines(reader=reader))
    elif (evidence := outline.evidence) is not None:
        lines = list(evidence.lines(steps=not evidence.is_of_file, reader=reader, with_texts=with_texts))
        lines.append(outline.handover)
        styles = {finding.marked(reader): "yellow" for finding in evidence.findings if finding.is_problem}
        styles[verdict_line(evidence)] = VERDICT_STYLES.get(evidence.verdict, "bold yellow")
    elif proposal.fix is not None:
        lines = proposal.fix.lines(reader)
        styles = {proposal.fix.score_line: "bold"}
    elif (report := outline.test) is not None:
        headline, *lines = report_lines(report)
        return [Text(headline, TONE_STYLES[report["tone"]]), *map(Text, lines)]
    else:
        return []
    return [Text(safe_line(line), styles.get(line, "")) for line in lines if line]


def _with_since(whole: Sequence[str], since: Sequence[str]) -> tuple[str, ...]:
    """A revision's whole diff, after its diff against the revision before."""
    return ("Changes since the last revision:", *since, "", "The whole change:", *whole) if since else tuple(whole)


def print_card(console: Console, state: RunState, proposal: Proposal, viewer: str, *, read: Read = read_inline) -> None:
    """Print a proposal's card, and below it the whole diff."""
    console.print(card(state, proposal, time.time(), console.width, viewer, diff_is="below", read=read))
    print_diff(console, state, proposal)


def print_diff(console: Console, state: RunState, proposal: Proposal) -> None:
    """Print the whole diff of a proposal. Into a file or a pipe, its lines go as they are."""
    reviewed = review(state, proposal)
    if lines := _with_since(reviewed.diff.with_steps, reviewed.since.with_steps):
        on_screen = console.is_terminal or console.is_jupyter
        console.print(diff(lines, console.width if on_screen else None), soft_wrap=True)


def diff(lines: Iterable[str], width: int | None) -> Text:
    """A diff in colour. Lines that are wider than `width` continue after a mark, and lose no character."""
    shown = tuple(line if width is None else line[:1] + line[1:].expandtabs(8) for line in lines)
    marked = {line.position: line.stretches for line in marked_lines(shown) if len(line.text) > LONG_LINE}
    text = Text(no_wrap=True)
    for position, line in enumerate(shown):
        style = SIGNS.get(line[:1], "")
        whole = Text.assemble(line[:1], marked_text(marked[position])) if position in marked else Text(line)
        rows = [line] if width is None else _wrapped(line, width)
        parts = whole.divide(accumulate(map(len, rows[:-1])))
        text.append("\n" * bool(text))
        text.append(Text(f"\n{WRAPPED}", style).join(parts))
    return text


def _wrapped(line: str, width: int) -> list[str]:
    """Break a line between words where possible, into rows that leave room for the mark."""
    if cell_len(line) <= width:
        return [line]
    room, rows = max(2, width - len(WRAPPED)), [""]
    for word in re.findall(r"\S+|\s+", line):
        for piece in chop_cells(word, room):
            if cell_len(rows[-1] + piece) > room:
                rows.append("")
            rows[-1] += piece
    return rows


def question(state: RunState, id_: str, now: float, viewer: str = "", read: Read = read_inline) -> Group:
    """An open question, and the command that answers it."""
    card = question_card(state, state.questions[id_], viewer, read)
    if card.to and not card.may_answer:  # with --by, this terminal answers for them, so it reads what they read
        card = question_card(state, state.questions[id_], card.to[0], read)
    lines = [Text(card.text, "bold"), Text(f"{card.asker} asks {', '.join(card.to) or 'nobody in this run'}", "dim")]
    lines += [Text(line, "dim") for line in (card.countdown(now), *card.notes) if line]
    if card.result_with:
        for option in card.options:
            result = " [--result JSON]" if option == card.result_with else ""
            lines.append(Text(f"hexdag-lab answer {card.id} '{option}'{result}", "dim"))
        return Group(*lines)
    value = "|".join(map(shlex.quote, card.options)) or (f"'{card.example}'" if card.example else "TEXT")
    return Group(*lines, Text(f"hexdag-lab answer {card.id} {safe_line(value)}", "dim"))


def _checks(checks: Sequence[CheckData]) -> Text:
    parts = []
    for check in checks:
        sign, style = ("✓", "green") if check["ok"] else ("✕", "bold red")
        parts.append(Text(f"{sign} {check['text']}", style))
    return Text("  ").join(parts)


def versions(state: RunState, width: int = 100, scores: Mapping[int, VersionScore] | None = None) -> Table:
    """All versions of the graph with their `scores`, then the proposals that were not applied."""
    heads, rows = outcomes.history_table(state, scores or {})
    title = f"{state.run}: who changed what, and why"
    if width < NARROW:
        table = Table(title=title, title_justify="left", box=None, show_header=False, padding=(0, 1, 0, 0))
        for number, by, *rest in rows:
            table.add_row(Text(number), Text(" · ".join(part for part in (by, *rest) if part)))
        return table
    table = Table(*map(markup_escape, heads), title=title, title_justify="left")
    for row in rows:
        table.add_row(*map(Text, row), style="dim" if row[0] == "–" else "")
    return table
