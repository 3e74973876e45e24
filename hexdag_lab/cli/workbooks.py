"""Reads the rows of an .xlsx file as text, so that a sheet gives the cases that a CSV file with its values gives."""

from __future__ import annotations

import io
import re
import warnings
from collections.abc import Iterator
from datetime import datetime, time
from typing import Any
from zipfile import ZipFile

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.limits import check_file

from .case_rows import TableRow

MAX_EXACT = 10**15  #: Excel keeps 15 digits of a number
_NOT_A_WORKBOOK = "it is neither a text file nor a whole .xlsx workbook; save it as CSV"


def read_sheets(data: bytes, wanted: str | None) -> dict[str, list[TableRow]]:
    """Return the rows of the sheet `wanted`, or of each visible one, by its name. Raises `SchemaError`."""
    try:
        with ZipFile(io.BytesIO(data)) as archive:
            check_file("unpacked, it", sum(part.file_size for part in archive.infolist()))
            # Libraries that write formulas leave their calculation to Excel, and some store 0 until then.
            is_uncalculated = b'fullCalcOnLoad="1"' in archive.read("xl/workbook.xml")
        with warnings.catch_warnings(action="ignore"):  # about styles and extensions, which hold no values
            return _read_sheets(data, wanted, is_uncalculated=is_uncalculated)
    except SchemaError:
        raise
    except ImportError:
        fix = "in a clone, run pip install '.[xlsx]', or save it as CSV"
        raise SchemaError(f"a workbook needs the package openpyxl; {fix}") from None
    except Exception as error:  # a damaged file raises errors of zipfile, zlib, the XML parser and openpyxl
        raise SchemaError(_NOT_A_WORKBOOK) from error


def _read_sheets(data: bytes, wanted: str | None, *, is_uncalculated: bool) -> dict[str, list[TableRow]]:
    from openpyxl import load_workbook

    # openpyxl gives either the stored results or the formulas.
    results = load_workbook(io.BytesIO(data), read_only=True, data_only=True)
    formulas = load_workbook(io.BytesIO(data), read_only=True)
    names = [sheet.title for sheet in results.worksheets]
    if wanted is not None and wanted not in names:
        raise SchemaError(f"it has no sheet {wanted!r}; its sheets are {', '.join(map(repr, names))}")
    chosen = [wanted] if wanted else [name for name in names if results[name].sheet_state == "visible"]
    return {name: list(_rows(results[name], formulas[name], is_uncalculated=is_uncalculated)) for name in chosen}


def _rows(results: Any, formulas: Any, *, is_uncalculated: bool) -> Iterator[TableRow]:
    results.reset_dimensions()  # some exporters state a wrong size, which would cut off rows
    formulas.reset_dimensions()
    for number, (cells, written) in enumerate(zip(results.rows, formulas.rows, strict=True), start=1):
        problem = ""
        for cell, source in zip(cells, written, strict=True):
            has_no_result = (cell.value is None and cell.data_type != "str") or (is_uncalculated and cell.value == 0)
            if source.data_type == "f" and has_no_result:
                fix = "open the workbook in a spreadsheet program, let it recalculate, and save it"
                problem = f"cell {source.coordinate} has a formula without a result; {fix}"
            elif cell.data_type == "e":
                problem = f"cell {source.coordinate} has the error {cell.value}; correct that cell, or clear it"
        texts = [_text(cell) for cell in cells]
        while texts and not texts[-1].strip():
            texts.pop()
        if texts or problem:
            place = f"row {number} of sheet {results.title!r}"
            yield TableRow(place, texts, problem=problem and f"{place}: {problem}")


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
