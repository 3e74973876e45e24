"""The changed rows of a prompt, and the changed words of a line, in a terminal."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len
from rich.text import Text

from hexdag_lab.core.base.word_diff import LineSegment
from hexdag_lab.core.evidence.row_changes import RowChanges
from hexdag_lab.core.evidence.row_text import (
    RowTexts,
    count_line,
    has_texts,
    limits_of,
    number_lines,
    room_for,
    rows_in_view,
)

MIN_ROWS = 2  #: one mended and one broken, however full the screen is
MIN_TEXT_LENGTH = 8
CHANGED_WORDS = "reverse"
_AROUND_ANSWERS = len("label  ·  → ")


def row_heading(changes: RowChanges) -> str:
    """Return the count of the changed rows, and what limits their worth."""
    return " ".join([f"{count_line(changes)}.", *limits_of(changes)])


def row_table(changes: RowChanges, width: int, height: int) -> list[Text]:
    """Return as many changed rows as fit. Each has one line, or two if its answers leave its input too little room."""
    if not has_texts(changes):
        return [_cut(Text(f"  {line}"), width) for line in number_lines(changes)]
    most = room_for(changes)
    while len(lines := _table(changes, most, width)) > height and most > MIN_ROWS:
        most -= 1
    more = changes.mended + changes.broken - min(most, len(changes.rows))
    if more and len(lines) < height:  # else the counts above have to tell
        lines.append(_cut(Text(f"  … and {more:,} more in Python: evidence.changed_rows", "dim"), width))
    return lines


def whole_row_table(changes: RowChanges, width: int) -> list[Text]:
    """Return all changed rows that were kept."""
    if not has_texts(changes):
        return [Text(f"  {line}") for line in number_lines(changes)]
    return _table(changes, len(changes.rows), width)


def _table(changes: RowChanges, most: int, width: int) -> list[Text]:
    inputs = rows_in_view(changes, most, width)
    digits = max(len(str(row.number)) for row in inputs)
    indent = len("  ✓  ") + digits
    answers = _fitting_answers(changes, most, width - indent)
    widest = max(cell_len(row.row) for row in inputs)
    is_one_line = indent + widest + 2 + max(map(cell_len, answers)) <= width
    lines = []
    for row, answer in zip(inputs, answers, strict=True):
        line = _input_line(row, digits)
        if is_one_line:
            line.pad_right(widest - cell_len(row.row) + 2)
            lines.append(line.append(answer, "dim"))
            continue
        lines.append(_cut(line, width))
        if answer:
            lines.append(_cut(Text(" " * indent + answer, "dim"), width))
    return lines


def _fitting_answers(changes: RowChanges, most: int, room: int) -> list[str]:
    """Each row's label and answers, cut to fit on one line, so that a long one does not push the others out."""
    third = (room - _AROUND_ANSWERS) // 3
    lengths = (room, third, third // 2)  # the last is for characters that take two columns
    forms = zip(*(rows_in_view(changes, most, max(MIN_TEXT_LENGTH, length)) for length in lengths), strict=True)
    return [next((row.answers for row in rows if cell_len(row.answers) <= room), rows[-1].answers) for rows in forms]


def _input_line(row: RowTexts, digits: int) -> Text:
    mark = Text(row.mark, "green" if row.is_mended else "red")
    return Text.assemble("  ", mark, (f" {row.number:>{digits}} ", "dim"), row.row)


def _cut(line: Text, width: int) -> Text:
    line.truncate(width, overflow="ellipsis")
    return line


def marked_text(stretches: Sequence[LineSegment], style: str = "") -> Text:
    """Return a line whose changed words stand out."""
    return Text.assemble(*((text, CHANGED_WORDS if is_changed else "") for text, is_changed in stretches), style=style)
