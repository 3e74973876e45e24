"""The report of a checked file in a terminal. It fits one screen: the worst findings keep their details longest."""

from __future__ import annotations

from typing import NamedTuple

from rich.cells import cell_len, chop_cells
from rich.console import Console
from rich.text import Text

from ...core.base.safe_text import safe_line
from ...core.evidence.digits import rounded_as_printed
from ...core.evidence.finding import MARKS
from ...plain_files.reporting.first_answer import FirstAnswer
from ...plain_files.reporting.report_text import ReportText, spell_advice, spell_problem
from ...plain_files.source.waves.marks import MarkedCells
from .terminal import rows_of

MAX_WIDTH = 100
PROMPT_ROWS = 2  #: for her command, and for the next prompt
MAX_ROWS = 4  #: of one sentence, which may quote a long value of hers
MAX_EDIT_LINES = 4  #: so that the findings keep their room
_STYLES = {"failed": "red", "warned": "yellow"}
_VERDICT_STYLES = {"better": "green", "worse": "red", "unclear": "", "unchecked": "yellow"}


class _ReportEntry(NamedTuple):
    """The rows of a finding, and the fewer rows that it gets if the screen is full."""

    whole: list[Text]
    short: list[Text]


def print_report(
    console: Console, text: ReportText, *, fix_command: str, full_command: str, cells: MarkedCells | None = None
) -> None:
    """Print a report. It names `fix_command`, if any, for the automatic fixes, and `full_command` if it is cut."""
    width = min(console.width, MAX_WIDTH)
    head = _rows(text.headline, width, f"bold {_colour(text)}") + _rows(text.about, width, "dim")
    for line in text.edit_lines("terminal")[:MAX_EDIT_LINES]:
        head += _rows(line, width)
    foot = _rows(text.counts, width, "dim")
    if cells is not None:
        foot = _rows(cells.line(width), width, "dim", most=1) + foot
    if fix_command:
        foot += _rows(text.fix_offer(fix_command), width)
    entries = _entries(text, width)
    gap = [Text()] if text.having("failed", "warned") else []
    room = console.height - PROMPT_ROWS - len(head) - len(foot) - 2 * len(gap)
    body = [row for entry in entries for row in entry.whole]
    if body and len(body) > room:  # in a low terminal, even the other rows may not fit
        body = _fit(entries, room, width, full_command)
    for row in (*head, *gap, *body, *gap, *foot):
        console.print(row, soft_wrap=True)


def first_answer_rows(console: Console, answer: FirstAnswer) -> list[Text]:
    """Return a first answer for the rows above the progress. They must fit the screen, or they cannot be erased."""
    width = min(console.width, MAX_WIDTH)
    head = _rows(answer.headline(), width, "bold")
    room = console.height - PROMPT_ROWS - len(head) - MAX_ROWS
    entries = _entries(answer.text, width)
    body = [row for entry in entries for row in entry.whole]
    if len(body) > room:
        body = [row for entry in entries for row in entry.short][: max(0, room)]
    return [*head, *body]


def _colour(text: ReportText) -> str:
    if text.having("failed"):
        return _STYLES["failed"]
    if text.edit is not None:
        return "" if text.edit.comparison.removed else _VERDICT_STYLES[text.edit.verdict]
    return _STYLES["warned"] if text.having("warned") else ""


def _entries(text: ReportText, width: int) -> list[_ReportEntry]:
    entries = []
    for finding in text.problems:
        style = _STYLES[finding.state]
        mark = MARKS[finding.state]
        place = finding.spell_place("terminal")
        worth = "" if finding.honest_value is None else f"without that, {rounded_as_printed(finding.honest_value)}"
        whole = _rows(f"{mark} {finding.text}", width, style)
        whole += _rows(" · ".join(filter(None, (place, worth, finding.check))), width, "dim", indent="  ")
        whole += _rows(spell_advice(finding, "terminal"), width, indent="  ")
        short = f"{mark} {': '.join(filter(None, (place, finding.text)))}"
        entries.append(_ReportEntry(whole, _rows(short, width, style, most=1)))
    for line in (*text.not_checked("terminal"), *(spell_problem(finding, "terminal") for finding in text.remarks)):
        entries.append(_ReportEntry(_rows(line, width, "dim"), _rows(line, width, "dim", most=1)))
    return entries


def _fit(entries: list[_ReportEntry], room: int, width: int, full_command: str) -> list[Text]:
    """The first stays whole. Then each gets one row, and what is left goes to the details of the next ones."""
    room -= len(_rows(f"… and {len(entries)} more. For all of it: {full_command}", width))
    shown = entries[: max(1, room - len(entries[0].whole) + 1)]
    spare = room - len(shown)
    rows = []
    for index, entry in enumerate(shown):
        spare -= len(entry.whole) - 1
        rows += entry.whole if spare >= 0 or index == 0 else entry.short
    more = f"… and {len(entries) - len(shown)} more. " if len(shown) < len(entries) else ""
    return rows + _rows(f"{more}For all of it: {full_command}", width, "dim")


def _rows(sentence: str, width: int, style: str = "", *, indent: str = "", most: int = MAX_ROWS) -> list[Text]:
    if not sentence:
        return []
    lines = rows_of(indent + safe_line(sentence), width)
    if max(map(cell_len, lines)) > width:  # one word is wider than the screen
        lines = chop_cells(indent + safe_line(sentence), width)
    rows = [Text(line, style) for line in lines]
    if len(rows) > most:
        rows[most - 1].truncate(width - 1)
        rows[most - 1].append("…")
    return rows[:most]
