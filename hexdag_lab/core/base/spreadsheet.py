"""Writes CSV in which a spreadsheet takes no text for a formula. Every export of a table goes through it."""

from __future__ import annotations

import csv
import re
from collections.abc import Iterable
from typing import TextIO

BYTE_ORDER_MARK = "\ufeff"  #: without it, Excel reads UTF-8 in the encoding of its country
_FORMULA = re.compile(r"[\t\r]|\s*[-+=@\uff0d\uff0b\uff1d\uff20]")  # East Asian versions also take the wide signs
_NEGATIVE_NUMBER = re.compile(r"-[0-9]+(\.[0-9]+)?")


def write_csv(file: TextIO, rows: Iterable[Iterable[object]], *, for_excel: bool = True) -> int:
    """Write to a file that was opened as UTF-8 with `newline=""`. Return how many cells have got an apostrophe."""
    if for_excel:  # `csv.DictReader` takes the mark for a part of the first column's name
        file.write(BYTE_ORDER_MARK)
    writer = csv.writer(file)
    escaped = 0
    for row in rows:
        cells = list(row)
        escaped += sum(map(_looks_like_formula, cells))
        writer.writerow(f"'{cell}" if _looks_like_formula(cell) else cell for cell in cells)
    return escaped


def _looks_like_formula(cell: object) -> bool:
    text = str(cell)
    if isinstance(cell, int | float) or _NEGATIVE_NUMBER.fullmatch(text):
        return False
    return _FORMULA.match(text) is not None
