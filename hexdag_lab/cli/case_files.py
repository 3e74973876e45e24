"""Reads the cases of a queue from CSV and JSON lines, also as spreadsheets and Windows save them.

The cells of a CSV file stay text, so 007 keeps its zeros, and no date or amount is guessed.
"""

from __future__ import annotations

import codecs
import csv
import io
import json
import re
import unicodedata
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import islice, zip_longest
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.limits import MOST_FILE, check_file
from hexdag_lab.serialization.case_keys import keyed_cases

DELIMITERS = ",;\t|"
MAX_TITLE_ROWS = 20  #: above the header
_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"PAR1")
_WHOLE_NUMBER = re.compile(r"0*(\d+?)(?:[.,]0+)?")
_ROUNDED_NUMBER = re.compile(r"\d(?:[.,]\d+)?[Ee]\+\d+")
_TOTAL = re.compile(r"(grand |sub-?)?totals?:?|(sum|summe|gesamt|ergebnis|totale|totaal):?", re.IGNORECASE)

PlacedRecords = Iterator[tuple[str, Any]]


def read_cases(path: Path, key: Sequence[str], encoding: str | None = None) -> dict[str, Any]:
    """Return the records of a file by their keys. Raises `SchemaError`, which names the line."""
    check_file(str(path), path.stat().st_size)
    try:
        text = _decode(path.read_bytes(), encoding)
        is_json = path.suffix.lower() in (".json", ".jsonl", ".ndjson") or text.lstrip().startswith("{")
        records = list(_json_records(text) if is_json else _csv_records(text, key))
        return keyed_cases([record for _, record in records], key, place=lambda position: records[position][0])
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}. No case was added") from None


def check_spelling(keys: Collection[str], known: Collection[str]) -> None:
    """Raise `SchemaError` for a key that a spreadsheet may have added, or rewritten so that its case runs twice."""
    fix = "Save that column as text, or pass --exact-keys if it is a new case. No case was added"
    spellings = {_plain_spelling(key): key for key in known if key not in keys}
    for key in keys:
        if key in known:
            continue
        if _TOTAL.fullmatch(key):
            advice = "Delete that row, or pass --exact-keys if it is a case. No case was added"
            raise SchemaError(f"the key {key} looks like a row of totals. {advice}")
        if any(map(_ROUNDED_NUMBER.fullmatch, key.split("/"))):
            raise SchemaError(f"the key {key} looks like a number that a spreadsheet has rounded. {fix}")
        if (other := spellings.get(_plain_spelling(key))) is not None:
            raise SchemaError(f"the key {key} looks like {other}, which the queue has already. {fix}")


def _plain_spelling(key: str) -> str:
    parts = unicodedata.normalize("NFKC", key).split("/")  # no-break spaces and full-width digits
    return "/".join(match[1] if (match := _WHOLE_NUMBER.fullmatch(part)) else part for part in parts)


def _decode(data: bytes, encoding: str | None) -> str:
    if data.startswith(_WORKBOOKS):
        raise SchemaError("it is not a text file; save it as CSV")
    if encoding is None:
        encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8"
    try:
        text = data.decode(encoding)
    except LookupError:
        raise SchemaError(f"there is no encoding {encoding!r}; common ones are utf-8 and cp1252") from None
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        fix = 'save it as "CSV UTF-8", or name its encoding, such as --encoding cp1252 for Excel on Windows'
        raise SchemaError(f"line {line} is not {encoding}; {fix}") from None
    if "\0" in text:
        raise SchemaError("it has NUL characters; remove them, or name its encoding, such as --encoding utf-16-le")
    return text.lstrip("\ufeff").removesuffix("\x1a")


def _json_records(text: str) -> PlacedRecords:
    is_array = text.lstrip().startswith("[")
    for number, line in enumerate([text] if is_array else io.StringIO(text, newline=None), start=1):
        if not line.strip():
            continue
        try:
            value = json.loads(line.lstrip("\ufeff").rstrip())
        except json.JSONDecodeError as error:
            where = f"line {number + error.lineno - 1}, column {error.colno}"
            raise SchemaError(f"{where} is not JSON ({error.msg}); write one object on each line") from None
        except RecursionError:
            raise SchemaError(f"line {number} is nested too deeply") from None
        if is_array:
            yield from ((f"record {position}", record) for position, record in enumerate(value, start=1))
        else:
            yield f"line {number}", value


def _csv_records(text: str, key: Sequence[str]) -> PlacedRecords:
    if not text.strip():
        return
    csv.field_size_limit(MOST_FILE)
    header, rows = _find_header(text, key)
    if doubled := [name for name, count in Counter(header).items() if name and count > 1]:
        raise SchemaError(f"two columns are named {doubled[0]!r}; rename one of them")
    for line, cells in rows:
        if _column_names(cells, key) == header:  # several exports were joined
            continue
        if len(cells) == 1 < len(header):  # a footer would become a case
            raise SchemaError(f"line {line} has only one cell, {brief(cells[0])}; complete that line, or delete it")
        if any(cell.strip() for cell in cells[len(header) :]):
            problem = f"line {line} has {len(cells)} cells, but the header has {len(header)}"
            raise SchemaError(f"{problem}; put quotes around a text that contains the separator")
        columns = enumerate(zip_longest(header, cells, fillvalue=""), start=1)
        yield f"line {line}", {name or f"column {n}": cell for n, (name, cell) in columns if name or cell.strip()}


def _find_header(text: str, key: Sequence[str]) -> tuple[list[str], Iterator[tuple[int, list[str]]]]:
    """Return the header and the rows below it. The key's name tells the separator, and where a title ends."""
    for delimiter in DELIMITERS:
        rows = _rows(text, delimiter)
        with suppress(SchemaError):  # with the wrong separator, quotes seem misplaced
            for _, cells in islice(rows, MAX_TITLE_ROWS + 1):
                header = _column_names(cells, key)
                if set(key) <= set(header):
                    return header, rows
    first_line = brief(text.strip().splitlines()[0])
    raise SchemaError(f"no header has {' and '.join(map(repr, key))}; --key names a column, and it begins {first_line}")


def _column_names(cells: list[str], key: Sequence[str]) -> list[str]:
    names = [cell.lstrip("\ufeff").strip() for cell in cells]
    in_other_case = {name.casefold(): name for name in key if name not in names}
    return [in_other_case.get(name.casefold(), name) for name in names]


def _rows(text: str, delimiter: str) -> Iterator[tuple[int, list[str]]]:
    # Unless it is strict, one unclosed quote swallows all later cases.
    reader = csv.reader(io.StringIO(text, newline=None), delimiter=delimiter, skipinitialspace=True, strict=True)
    line = 1
    try:
        for cells in reader:
            if any(cell.strip() for cell in cells):
                yield line, cells
            line = reader.line_num + 1
    except csv.Error as error:
        raise SchemaError(
            f"line {line} has a misplaced quote ({error}); close it, or double it inside a text"
        ) from None
