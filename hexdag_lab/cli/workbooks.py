"""Reads the rows of an .xlsx file as text, so that a sheet gives the cases that a CSV file with its values gives.

Nothing is parsed before it is needed: a million rows take minutes, and a wrong `--key` shows in the first few.

A whole number that its format pads with zeros is read as shown. A row that 0.9 has added without them stays known.

Cells become text, such as `17`, `19.9` and `2027-01-04`. A formula gives its saved result. Formats other than padding
are ignored, so 15% is `0.15`. A merged cell fills only the group's column.
"""

from __future__ import annotations

import io
import re
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, time
from typing import Any
from zipfile import ZipFile

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.limits import check_file

from .case_rows import TableRow

MAX_EXACT = 10**15  #: Excel keeps 15 digits of a number
_NOT_A_WORKBOOK = "it is neither a text file nor a whole .xlsx workbook; save it as CSV"
_MERGED_CELLS = re.compile(rb"mergeCell\s+ref=[\"']([A-Z]+)(\d+):[A-Z]+(\d+)")
_LINE_END = re.compile(r"(?:_x000D_|\r)(?:_x000A_|\n)?|_x000A_", re.IGNORECASE)
#: A digit's place, a quoted text, an escaped or plain character, and what shows nothing: a colour or a locale.
_FORMAT_PART = re.compile(r'([0#])|"([^"]*)"|\\(.)|([^.,%?/@*_"\[\\])|\[\$-\w+\]|\[[A-Za-z]\w*\]|[_*].')


@contextmanager
def _reading() -> Iterator[None]:
    try:
        with warnings.catch_warnings(action="ignore"):  # about styles and extensions, which hold no values
            yield
    except SchemaError:
        raise
    except ImportError:
        fix = "in a clone, run pip install '.[xlsx]', or save it as CSV"
        raise SchemaError(f"a workbook needs the package openpyxl; {fix}") from None
    except Exception as error:  # a damaged file raises errors of zipfile, zlib, the XML parser and openpyxl
        raise SchemaError(_NOT_A_WORKBOOK) from error


@contextmanager
def open_sheets(data: bytes, wanted: str | None) -> Iterator[list[Sheet]]:
    """Give the sheet `wanted`, or each visible one. Read them inside the context, which raises `SchemaError`."""
    with _reading(), ZipFile(io.BytesIO(data)) as archive:
        check_file("unpacked, it", sum(part.file_size for part in archive.infolist()))
        # openpyxl gives either the stored results or the formulas.
        results = _open_book(data, data_only=True)
        formulas = _open_book(data, data_only=False)
        strings = _SharedStrings(results)
        parts = [(sheet, link.target) for sheet, link in results.parser.find_sheets() if "worksheet" in link.Type]
        names = [sheet.name for sheet, _ in parts]
        if wanted is not None and wanted not in names:
            raise SchemaError(f"it has no sheet {wanted!r}; its sheets are {', '.join(map(repr, names))}")
        chosen = [wanted] if wanted else [sheet.name for sheet, _ in parts if sheet.state == "visible"]
        paths = {sheet.name: path for sheet, path in parts if path in results.valid_files}
        yield [Sheet(name, paths[name], results, formulas, strings) for name in chosen if name in paths]


def _open_book(data: bytes, *, data_only: bool) -> Any:
    """Take the steps of `load_workbook` that parse neither cells nor texts."""
    import openpyxl

    reader = openpyxl.reader.excel.ExcelReader(io.BytesIO(data), read_only=True, data_only=data_only, keep_links=False)
    reader.read_manifest()
    reader.read_workbook()
    openpyxl.styles.stylesheet.apply_stylesheet(reader.archive, reader.wb)
    return reader


class _SharedStrings:
    """The texts to which cells refer by number. They are parsed only up to the highest number that was asked for."""

    def __init__(self, book: Any) -> None:
        self._texts: list[str] = []
        self._unread = self._parse(book)

    def __getitem__(self, number: int) -> str:
        while len(self._texts) <= number:
            self._texts.append(next(self._unread))
        return self._texts[number]

    @staticmethod
    def _parse(book: Any) -> Iterator[str]:
        from openpyxl.cell.text import Text
        from openpyxl.xml.constants import SHARED_STRINGS, SHEET_MAIN_NS
        from openpyxl.xml.functions import iterparse

        for _, node in iterparse(book.archive.open(book.package.find(SHARED_STRINGS).PartName[1:])):
            if node.tag == f"{{{SHEET_MAIN_NS}}}si":
                yield Text.from_tree(node).content.replace("x005F_", "")  # as openpyxl's `read_string_table` does
                node.clear()


class Sheet:
    def __init__(self, name: str, path: str, results: Any, formulas: Any, strings: _SharedStrings) -> None:
        from openpyxl.reader.excel import ReadOnlyWorksheet

        class Unmeasured(ReadOnlyWorksheet):  # type: ignore[misc]  # openpyxl has no types
            def _get_size(self) -> None:
                """If the file states no size, openpyxl parses the whole sheet to look for it."""

        self.name = name
        self._path = path
        self._archive = results.archive
        self._results = Unmeasured(results.wb, name, path, strings)
        self._formulas = Unmeasured(formulas.wb, name, path, strings)
        # Libraries that write formulas leave their calculation to Excel, and some store 0 until then.
        self._is_uncalculated = b'fullCalcOnLoad="1"' in self._archive.read(results.parser.workbook_part_name)

    def rows(self) -> Iterator[TableRow]:
        self._results.reset_dimensions()  # some exporters state a wrong size, which would cut off rows
        self._formulas.reset_dimensions()
        for number, (cells, written) in enumerate(zip(self._results.rows, self._formulas.rows, strict=True), start=1):
            problem = self._problem(cells, written)
            stored = [_text(cell) for cell in cells]
            texts = [_shown_text(cell, text) for cell, text in zip(cells, stored, strict=True)]
            while texts and not texts[-1].strip():
                texts.pop()
            if texts or problem:
                place = f"row {number} of sheet {self.name!r}"
                former = None if stored[: len(texts)] == texts else stored[: len(texts)]
                yield TableRow(place, texts, problem=problem and f"{place}: {problem}", number=number, former=former)

    def _problem(self, cells: Any, written: Any) -> str:
        problem = ""
        for cell, source in zip(cells, written, strict=True):
            is_empty = cell.value is None and cell.data_type != "str"
            if source.data_type == "f" and (is_empty or (self._is_uncalculated and cell.value == 0)):
                fix = "open the workbook in a spreadsheet program, let it recalculate, and save it"
                problem = f"cell {source.coordinate} has a formula without a result; {fix}"
            elif cell.data_type == "e":
                problem = f"cell {source.coordinate} has the error {cell.value}; correct that cell, or clear it"
        return problem

    def with_merged_cells(self, rows: list[TableRow], column: int) -> Iterator[TableRow]:
        """Yield the rows, in which a merged cell of one column, counted from 0, fills all that it spans."""
        from openpyxl.utils import get_column_letter

        letter = get_column_letter(column + 1).encode()
        merges = _MERGED_CELLS.findall(self._archive.read(self._path))  # openpyxl's quick mode ignores them
        last_rows = {int(first): int(last) for start, first, last in merges if start == letter}
        text = ""
        last_row = 0
        for row in rows:
            cells = row.cells + [""] * (column + 1 - len(row.cells))
            if row.number in last_rows:
                text = cells[column]
                last_row = last_rows[row.number]
            elif row.number <= last_row:
                cells[column] = text
                yield row._replace(cells=cells, former=row.former or row.cells)
                continue
            yield row


def _shown_text(cell: Any, stored: str) -> str:
    """Decode line ends, and pad an id with zeros. Amounts, shares and dates keep their values, whatever is shown."""
    if isinstance(cell.value, str):
        return _LINE_END.sub("\n", stored)
    is_whole = type(cell.value) in (int, float) and 0 <= cell.value < MAX_EXACT and cell.value == int(cell.value)
    if is_whole and "00" in (number_format := cell.number_format):
        return _pad_with_zeros(int(cell.value), number_format) or stored
    return stored


def _pad_with_zeros(number: int, number_format: str) -> str:
    """Return "INV-0017" for 17 and `"INV-"0000`; empty if the format has decimals, separators or a percent sign."""
    section = number_format.partition(";")[0]
    parts = list(_FORMAT_PART.finditer(section))
    places = [part[1] for part in parts if part[1]]
    is_plain = "".join(part[0] for part in parts) == section and not re.search(r"[0#][Ee][-+]", section)
    if not is_plain or places.count("0") < 2:
        return ""
    digits = str(number).zfill(len(places) - places.index("0")).rjust(len(places))
    surplus = len(digits) - len(places)  # the first place takes the digits that have none
    filling = iter([digits[: surplus + 1], *digits[surplus + 1 :]])
    return "".join(next(filling).strip() if part[1] else part[2] or part[3] or part[4] or "" for part in parts).strip()


def _text(cell: Any) -> str:
    value = cell.value
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).upper()
    if isinstance(value, datetime) and value.time() == time():
        return value.date().isoformat()
    if not isinstance(value, int | float):
        return str(value)
    if abs(value) >= MAX_EXACT:  # in this form, it is refused as a key
        return f"{value:.14E}"
    if re.fullmatch("0+", cell.number_format) and value == int(value):  # 7 is shown as 007
        return str(int(value)).zfill(len(cell.number_format))
    return f"{value:.15g}"
