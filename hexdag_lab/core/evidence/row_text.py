"""The changed rows of a prompt in words. Only `rows_in_view` and `row_lines` return any text of a row."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line, visible
from hexdag_lab.core.base.word_diff import compare_words, excerpt, text_of
from hexdag_lab.core.base.wording import counted, first_few, shortened

from .row_changes import ChangedRow, RowChanges

MIN_TELLING_ROWS = 60  #: fewer can prove only a very large change
ROWS_IN_VIEW = 6
ROWS_IN_VIEW_OF_FEW = 12  #: if there are too few for a proof, the rows themselves are the answer
MAX_NUMBERS = 30  #: of each kind, in a sentence
PRINTED_LENGTH = 100  #: characters of an input in a printed text
EMPTY = "(empty)"


class RowTexts(NamedTuple):
    """A changed row as one line each. Its label is empty if none is known, and so are its two answers."""

    number: int
    is_mended: bool
    row: str
    label: str
    before: str
    after: str

    @property
    def mark(self) -> str:
        """The sign of its kind."""
        return "✓" if self.is_mended else "✕"

    @property
    def answers(self) -> str:
        """The label and both answers: "label pin · card → pin"."""
        parts = (self.label and f"label {self.label}", self.after and f"{self.before} → {self.after}")
        return " · ".join(filter(None, parts))


def count_line(changes: RowChanges) -> str:
    """Return "18 rows mended and 7 broken, of 300"."""
    if not changes.mended and not changes.broken:
        return f"No row mended and none broken, of {changes.compared:,}"
    return f"{counted(changes.mended, 'row')} mended and {changes.broken:,} broken, of {changes.compared:,}"


def limits_of(changes: RowChanges) -> list[str]:
    """Return what the reader must know to weigh the rows: that they are few, and that some are left out."""
    lines = []
    if 0 < changes.compared < MIN_TELLING_ROWS:
        advice = ", so judge by the changed ones" if changes.mended or changes.broken else ""
        lines.append(f"{prove_little(changes.compared)}{advice}.")
    if changes.left_out == 1:
        lines.append("1 row is left out on both sides, because a call for it has failed.")
    elif changes.left_out:
        lines.append(f"{changes.left_out:,} rows are left out on both sides, because calls for them have failed.")
    return lines


def prove_little(rows: int) -> str:
    """Return "30 rows can prove little"."""
    return f"{counted(rows, 'row')} can prove little"


def number_lines(changes: RowChanges) -> list[str]:
    """Return "Mended: rows 3, 17", and the same for the broken ones, for a reader who gets no text."""
    lines = []
    kinds = (("Mended", changes.mended, _mended_rows(changes)), ("Broken", changes.broken, _broken_rows(changes)))
    for name, count, rows in kinds:
        numbers = sorted(row.number for row in rows)[:MAX_NUMBERS]
        if numbers:
            more = f" and {count - len(numbers):,} more" if count > len(numbers) else ""
            lines.append(f"{name}: {'row' if count == 1 else 'rows'} {first_few(numbers, MAX_NUMBERS)}{more}")
    return lines


def has_texts(changes: RowChanges) -> bool:
    """Return whether the texts of the rows were known, and could be kept."""
    return any(row.row or row.label or row.before or row.after for row in changes.rows)


def room_for(changes: RowChanges) -> int:
    """Return how many rows are shown without a fold."""
    return ROWS_IN_VIEW_OF_FEW if changes.compared < MIN_TELLING_ROWS else ROWS_IN_VIEW


def rows_in_view(changes: RowChanges, most: int, length: int) -> list[RowTexts]:
    """Return mended rows and then broken ones, as many of each as possible. `length` limits each of their texts."""
    mended = _mended_rows(changes)
    broken = _broken_rows(changes)
    broken = broken[: max(most - most // 2, most - len(mended))]
    mended = mended[: most - len(broken)]
    # An empty text is worth a word only if other rows have one.
    has_labels = any(row.label for row in changes.rows)
    has_answers = any(row.before or row.after for row in changes.rows)
    shown = []
    for row in (*mended, *broken):
        text = shortened(" ".join(safe_line(row.row).split()), length) or EMPTY
        label = shortened(_exactly(row.label), length) if has_labels else ""
        before, after = _both_answers(row, length) if has_answers else ("", "")
        shown.append(RowTexts(row.number, row.gain > 0, text, label, before, after))
    return shown


def row_lines(changes: RowChanges, *, with_texts: bool) -> list[str]:
    """Return the count of the changed rows, and the first of them or else their numbers, for a text without a fold."""
    lines = [f"{count_line(changes)}.", *limits_of(changes)]
    if not with_texts or not has_texts(changes):
        return [*lines, *(f"{line}." for line in number_lines(changes))]
    shown = rows_in_view(changes, room_for(changes), PRINTED_LENGTH)
    for row in shown:
        lines.append(f"  {row.mark} row {row.number}: {row.row}")
        if row.answers:
            lines.append(f"    {row.answers}")
    if more := changes.mended + changes.broken - len(shown):
        lines.append(f"  … and {more:,} more in evidence.changed_rows")
    return lines


def _mended_rows(changes: RowChanges) -> list[ChangedRow]:
    return _largest_first([row for row in changes.rows if row.gain > 0])


def _broken_rows(changes: RowChanges) -> list[ChangedRow]:
    return _largest_first([row for row in changes.rows if row.gain < 0])


def _largest_first(rows: Sequence[ChangedRow]) -> list[ChangedRow]:
    return sorted(rows, key=lambda row: -abs(row.gain))  # a judge's marks move by different amounts


def _both_answers(row: ChangedRow, length: int) -> tuple[str, str]:
    """Two wordy answers may differ only at their end."""
    before, after = compare_words(_exactly(row.before), _exactly(row.after))
    return text_of(excerpt(before, length)), text_of(excerpt(after, length))


def _exactly(text: str) -> str:
    """`text` on one line with visible whitespace, since an answer may be wrong by only a blank or a line break."""
    if not text:
        return EMPTY
    line = safe_line(visible(text.replace("\n", "↵").replace("\t", "⇥")))
    return line if line == line.strip() else f'"{line}"'
