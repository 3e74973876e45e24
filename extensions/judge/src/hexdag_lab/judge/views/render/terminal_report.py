"""The report of a checked file in a terminal. It fits one screen: the worst findings keep their details longest."""

from __future__ import annotations

from typing import NamedTuple

from rich.cells import cell_len, chop_cells
from rich.console import Console
from rich.text import Text

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.word_diff import LineSegment, excerpt
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.finding import MARKS
from hexdag_lab.judge.plain_files.reporting.edit_text import OUTCOME_MARKS, EditText
from hexdag_lab.judge.plain_files.reporting.first_answer import FirstAnswer
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText, spell_advice, spell_problem
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells
from hexdag_lab.views.model.review_data import ChangedLines
from hexdag_lab.views.model.verdict_card import interval_picture
from hexdag_lab.views.render.terminal import rows_of
from hexdag_lab.views.render.terminal_rows import MIN_ROWS, marked_text, row_heading, row_table, whole_row_table

MAX_WIDTH = 100
PROMPT_ROWS = 2  #: for the user's command, and for the next prompt
MAX_ROWS = 4  #: of one sentence, which may quote a long value of the user's
MAX_NOTES = 4  #: so that the findings keep their room
AXIS_WIDTH = 25  #: columns of the picture of an interval
_STYLES = {"failed": "red", "warned": "yellow"}
_TONE_STYLES = {"ok": "green", "bad": "red"}
_OUTCOME_STYLES = {"proven": "green", "kept": "", "rejected": "red", "open": "yellow"}


class _ReportEntry(NamedTuple):
    """The rows of a finding, and the fewer rows that it gets if the screen is full."""

    whole: list[Text]
    short: list[Text]


class ReportCommands(NamedTuple):
    """The commands that a report names: for all of it if it is cut, for its fixes, and for its history."""

    full: str
    fix: str = ""
    history: str = ""


def print_report(
    console: Console,
    text: ReportText,
    commands: ReportCommands,
    *,
    cells: MarkedCells | None = None,
    changes: ChangedLines | None = None,
) -> None:
    """Print a report. After an edit, its `changes` take the place of its `cells`."""
    width = min(console.width, MAX_WIDTH)
    answer = _answer_rows(text, width)
    details = _detail_rows(text, width)
    foot = _rows(text.price_advice, width, "dim") + _rows(text.counts, width, "dim")
    if changes is not None and changes["lines"]:
        details += _change_rows(changes, width)
    elif cells is not None:
        foot = _rows(cells.line(width), width, "dim", most=1) + foot
    foot += _rows(text.fix_offer(commands.fix), width)
    # A command is never broken or cut, so that it can be copied.
    foot += [Text(f"{purpose}: {command}") for purpose, command in text.commands(commands.history, "terminal")]
    entries = _entries(text, width)
    gap = [Text()] if text.having("failed", "warned") and text.row_changes is None else []
    room = console.height - PROMPT_ROWS - len(answer) - len(details) - len(foot) - 2 * len(gap)
    body = [row for entry in entries for row in entry.whole]
    # The changed rows matter more than the details of a warning.
    is_first_whole = text.row_changes is None or bool(text.having("failed"))
    table = []
    if text.row_changes is not None:
        needed = len(entries) + 1 + (len(entries[0].whole) - 1 if is_first_whole else 0)
        table = row_table(text.row_changes, width, room - min(len(body), needed))
    room -= len(table)
    if body and len(body) > room:  # in a low terminal, even the other rows may not fit
        body = _fit(entries, room, width, commands.full, is_first_whole=is_first_whole)
    for row in (*answer, *table, *details, *gap, *body, *gap, *foot):
        console.print(row, soft_wrap=True)


def print_changed_rows(console: Console, text: ReportText) -> None:
    """Print the rows that the edit of a prompt has changed, however many screens they take."""
    if text.row_changes is None:
        console.print("No rows to list: only an edit of a file that calls a model has them, once it has a verdict.")
        return
    for row in whole_row_table(text.row_changes, console.width):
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


def _answer_rows(text: ReportText, width: int) -> list[Text]:
    edit = text.leading_edit
    if edit is None:
        worst = next(iter(text.problems), None)
        rows = _rows(text.headline, width, f"bold {'' if worst is None else _STYLES[worst.state]}")
    else:
        rows = _rows(f"{OUTCOME_MARKS[edit.outcome]} {text.headline}", width, f"bold {_OUTCOME_STYLES[edit.outcome]}")
    rows += _rows(_about(text, width), width, "dim")
    rows += _rows(text.cost, width)
    rows += _rows(text.lead, width)
    if text.row_changes is not None:
        heading = row_heading(text.row_changes)
        if len(text.row_changes.rows) > MIN_ROWS:
            heading += " --rows lists them."
        rows += _rows(heading, width)
    return rows


def _about(text: ReportText, width: int) -> str:
    """The line on what the file is about. After an edit the user knows that, so it gives way on a narrow screen."""
    whole = " · ".join(filter(None, (text.about, text.direction)))
    if text.edit is None or cell_len(whole) <= width:
        return whole
    return " · ".join(filter(None, (text.edit.versions_and_verdict, text.direction)))


def _detail_rows(text: ReportText, width: int) -> list[Text]:
    rows = []
    if (edit := text.leading_edit) is not None:
        rows += _interval_rows(edit)
        rows += _rows(edit.since, width)
    for line in [*text.notes("terminal"), *text.lines_of_edit_findings("terminal")][:MAX_NOTES]:
        rows += _rows(line, width)
    return rows


def _interval_rows(edit: EditText) -> list[Text]:
    picture = interval_picture(edit.intervals, edit.comparison.evidence.best, edit.verdict)
    if picture is None:
        return []
    rows = []
    for row in picture["rows"]:
        axis = ["─"] * AXIS_WIDTH
        for index in range(_column(row["start"]), _column(row["end"]) + 1):
            axis[index] = "━"
        axis[_column(row["point"])] = "●"
        axis[_column(picture["zero"])] = "┿" if row["start"] <= picture["zero"] <= row["end"] else "┼"
        drawn = Text("".join(axis), _TONE_STYLES.get(row["tone"], ""))
        rows.append(Text.assemble(f"  {row['label']:<11}", drawn, f"  {row['text']}"))
    return rows


def _column(place: float) -> int:
    return 1 + round(place * (AXIS_WIDTH - 3))


def _change_rows(changes: ChangedLines, width: int) -> list[Text]:
    rows = []
    for line in changes["lines"]:
        place = Text(line["place"] and f"  {safe_line(line['place'])}", "dim")
        place.truncate(width // 3, overflow="ellipsis")
        sign, style = ("+", "green") if line["is_added"] else ("-", "red")
        start = Text(f"  {sign} ", style)
        words = [LineSegment(safe_line(part["text"]).replace("\t", " "), part["is_changed"]) for part in line["words"]]
        code = marked_text(excerpt(words, width - start.cell_len - place.cell_len, cell_len), style)
        rows.append(Text.assemble(start, code, place))
    if changes["more"]:
        rows.append(Text(f"  … and {changes['more']:,} more", "dim"))
    return rows


def _entries(text: ReportText, width: int) -> list[_ReportEntry]:
    """Each finding and remark in a whole and a one-line form, so that the report can shrink to fit."""
    entries = []
    for finding in text.problems:
        style = _STYLES[finding.state]
        mark = MARKS[finding.state]
        place = finding.spell_place("terminal")
        worth = "" if finding.honest_value is None else f"without that, {rounded_as_printed(finding.honest_value)}"
        whole = _rows(f"{mark} {finding.text}", width, style)
        details = " · ".join(filter(None, (place, worth)))
        whole += _rows(f"{details} [{finding.check}]".lstrip(), width, "dim", indent="  ")
        whole += _rows(spell_advice(finding, "terminal"), width, indent="  ")
        short = f"{mark} {': '.join(filter(None, (place, finding.text)))}"
        entries.append(_ReportEntry(whole, _rows(short, width, style, most=1)))
    remarks = [spell_problem(finding, "terminal") for finding in text.remarks]
    doubts = [] if text.leading_edit is None else text.leading_edit.doubts
    for line in filter(None, (*text.not_checked("terminal"), *remarks, " ".join(doubts))):
        entries.append(_ReportEntry(_rows(line, width, "dim"), _rows(line, width, "dim", most=1)))
    return entries


def _fit(entries: list[_ReportEntry], room: int, width: int, full_command: str, *, is_first_whole: bool) -> list[Text]:
    """Fit the entries into `room` rows, and add the command that shows all of them."""
    # The first may stay whole. Then each gets one row, and what is left goes to the details of the next ones.
    room -= len(_rows(f"… and {len(entries)} more. For all of it: {full_command}", width))
    shown = entries[: max(1, room - len(entries[0].whole) + 1 if is_first_whole else room)]
    spare = room - len(shown)
    rows = []
    for index, entry in enumerate(shown):
        spare -= len(entry.whole) - 1
        rows += entry.whole if spare >= 0 or (index == 0 and is_first_whole) else entry.short
    more = f"… and {len(entries) - len(shown)} more. " if len(shown) < len(entries) else ""
    return rows + _rows(f"{more}For all of it: {full_command}", width, "dim")


def _rows(sentence: str, width: int, style: str = "", *, indent: str = "", most: int = MAX_ROWS) -> list[Text]:
    """Wrap a sentence into at most `most` rows of the terminal."""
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
