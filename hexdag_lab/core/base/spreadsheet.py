"""Writes CSV in which a spreadsheet takes no text for a formula. Every export of a table goes through it."""

from __future__ import annotations

import csv
import re
from collections.abc import Iterable
from typing import TextIO

BYTE_ORDER_MARK = "\ufeff"  #: without it, Excel reads UTF-8 in the encoding of its country
_SIGN = r"[-+=@\uff0d\uff0b\uff1d\uff20]"  # East Asian versions also take the wide signs
_FORMULA = re.compile(rf"[\t\r]|\s*{_SIGN}")
_BULLET = r" *- [\w ,.]+(?:[\r\n]|\Z)"  # a line of a list, which has nothing that could call a function
#: In much of Europe, a spreadsheet splits at semicolons, also those within a text.
_AFTER_SEPARATOR = re.compile(rf'(?<=[;\t])(?=[ "]*{_SIGN})')
#: It then misses the quotes around all cells but a row's first, so that a line break starts a cell too.
_AFTER_LINE_BREAK = re.compile(rf'(?<=[\r\n])(?!{_BULLET})(?=[ "]*{_SIGN})')
_NEGATIVE_NUMBER = re.compile(r"-[0-9]+(\.[0-9]+)?")


def write_csv(file: TextIO, rows: Iterable[Iterable[object]], *, for_excel: bool = True) -> int:
    """Write to a file that was opened as UTF-8 with `newline=""`. Return how many cells have got an apostrophe."""
    if for_excel:  # `csv.DictReader` takes the mark for a part of the first column's name
        file.write(BYTE_ORDER_MARK)
    writer = csv.writer(file)
    escaped = 0
    for row in rows:
        cells = list(row)
        safe_cells = [_as_text(cell, is_first=column == 0) for column, cell in enumerate(cells)]
        escaped += sum(safe is not cell for safe, cell in zip(safe_cells, cells, strict=True))
        writer.writerow(safe_cells)
    return escaped


def _as_text(cell: object, *, is_first: bool) -> object:
    """Return a cell with an apostrophe wherever a formula could start; the same object if there is no such place."""
    text = str(cell)
    if isinstance(cell, int | float) or _NEGATIVE_NUMBER.fullmatch(text):
        return cell
    safe_text = _AFTER_SEPARATOR.sub("'", text)
    if not is_first:
        safe_text = _AFTER_LINE_BREAK.sub("'", safe_text)
    if _FORMULA.match(text):
        return f"'{safe_text}"
    return cell if safe_text == text else safe_text
