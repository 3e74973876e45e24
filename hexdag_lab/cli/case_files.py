"""Reads the cases of a queue from CSV, JSON and workbooks, also as spreadsheets and Windows save them.

The cells of a table stay text, so 007 keeps its zeros, and no date or amount is guessed.

Only the bytes are limited. A sheet may have all of Excel's 1,048,576 rows, and other files any number.
"""

from __future__ import annotations

import csv
import json
import re
import unicodedata
import warnings
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.encoding import decode_text
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.limits import MOST_FILE
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.serialization.case_keys import MAX_NAMED, group_of, keyed_cases, record_key
from hexdag_lab.support.text_files import read_bytes

from .case_rows import TOTAL, TableRow, find_header, summary_rows, table_records
from .workbooks import Sheet, open_sheets

DELIMITERS = ",;\t|"
FIRST_ROWS = 1000  #: of a large table, whose keys are checked before the others are read
_ZIP = b"PK\x03\x04"
_OTHER_TABLES = (b"\xd0\xcf\x11\xe0", b"PAR1")  #: .xls or an encrypted workbook, and Parquet
_END_OF_FILE = "\x1a"  #: added by `copy` on Windows, and by some old exports
_JSON_START = re.compile(r"\s*(\{|\[\s*[{\]])")
_LINE = re.compile(r".*\n|.+")
_WHOLE_NUMBER = re.compile(r"0*(\d+?)(?:[.,]0+)?")
_ROUNDED_NUMBER = re.compile(r"\d(?:[.,]\d+)?[Ee]\+\d+")

PlacedRecords = dict[str, Any]  #: by their places, such as "line 3"


class FileRecords(NamedTuple):
    """`former` has the rows of a workbook that releases up to 0.9 have read differently, as they have read them."""

    records: PlacedRecords
    former: PlacedRecords
    is_table: bool = True


def read_cases(
    path: Path,
    key: Sequence[str],
    encoding: str | None = None,
    *,
    sheet: str | None = None,
    known: Collection[str] = (),
    exact_keys: bool = False,
    exact_rows: bool = False,
    group: str = "",
    known_groups: Collection[str] = (),
    known_value: Callable[[str], Any] = lambda _: None,
) -> dict[str, Any]:
    """Return the records of a file by their keys. Raises `SchemaError`, which names the line.

    `known` has the queue's keys, `known_value` returns the value of one, and `group` is the field of its groups.
    With `exact_keys`, no key or group is suspected of being a spreadsheet's work.
    With `exact_rows`, no row is suspected of being shifted or cut off."""
    try:
        records, former, is_table = _read_records(path, key, group, encoding, sheet, exact_rows=exact_rows)
        records |= _known_in_former_form(records, former, key, known, known_value)
        if is_table and not exact_keys:
            _check_summaries(records, key, known)
        places = list(records)
        cases = keyed_cases(list(records.values()), key, place=places.__getitem__)
        if not exact_keys:
            _check_spelling(dict(zip(cases, places, strict=True)), known)
        if group and not exact_keys:
            new = {place: cases[own] for own, place in zip(cases, places, strict=True) if own not in known}
            _check_groups(new, group, known_groups)
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}. No case was added") from None
    return cases


def _read_records(
    path: Path, key: Sequence[str], group: str, encoding: str | None, sheet: str | None, *, exact_rows: bool
) -> FileRecords:
    data = read_bytes(path)
    if data.startswith(_ZIP):
        with open_sheets(data, sheet) as sheets:
            return _sheet_records(sheets, key, group, exact_rows=exact_rows)
    text = re.sub(r"\r\n?", "\n", _decode(data, encoding))
    if sheet is not None:
        raise SchemaError("it is no workbook; leave out --sheet")
    if path.suffix.lower() in (".json", ".jsonl", ".ndjson") or _JSON_START.match(text):
        return FileRecords(_json_records(text, key), {}, is_table=False)
    return FileRecords(_csv_records(text, key, group, exact_rows=exact_rows), {})


def _known_in_former_form(
    records: PlacedRecords,
    former: PlacedRecords,
    key: Sequence[str],
    known: Collection[str],
    value: Callable[[str], Any],
) -> PlacedRecords:
    """Return the rows that the queue has in their former form. They must neither run again nor count as edited."""
    old_keys = {place: _key_or_nothing(record, key) for place, record in former.items()}
    counts = Counter(_key_or_nothing(record, key) for record in (records | former).values()) if former else Counter()
    rows = {}
    for place, old in old_keys.items():
        if old not in known:
            continue
        new = _key_or_nothing(records[place], key)
        is_renamed = new not in known and counts[old] == 1  # INV-0017 and CN-0017 were both 17
        if is_renamed or value(old) == former[place]:
            rows[place] = former[place]
    return rows


def _key_or_nothing(record: Any, key: Sequence[str]) -> str:
    try:
        return record_key(record, key)
    except SchemaError:  # `keyed_cases` will name its place
        return ""


def _check_groups(records: PlacedRecords, field: str, known: Collection[str]) -> None:
    """Raise `SchemaError` for a group that may be several customers, and warn of two that may be one."""
    spellings = {_plain_spelling(group): group for group in known}
    splits: dict[str, None] = {}
    for place, record in records.items():
        try:
            group = group_of(record, field)
        except SchemaError as error:
            raise SchemaError(f"{place}: {error}") from None
        if _ROUNDED_NUMBER.fullmatch(group):
            fix = "Save that column as text, or pass --exact-keys if it is right"
            raise SchemaError(f"{place}: the group {group} looks like a number that a spreadsheet has rounded. {fix}")
        other = spellings.setdefault(_plain_spelling(group), group)
        if other != group and group not in known:
            splits[f"{other} and {group}"] = None
    if splits:
        fix = "If a spreadsheet has rewritten them, save that column as text from now on"
        warnings.warn(f"these are separate groups: {first_few(list(splits), MAX_NAMED)}. {fix}", stacklevel=1)


def _check_summaries(records: PlacedRecords, key: Sequence[str], known: Collection[str]) -> None:
    for place in summary_rows(records, key):
        problem = f"{place} looks like a row of totals, or a note"
        try:
            own = record_key(records[place], key)
        except SchemaError:
            raise SchemaError(f"{problem}; delete that row, or give it a key if it is a case") from None
        if own not in known:
            raise SchemaError(f"{problem}; delete that row, or pass --exact-keys if it is a case")


def _check_spelling(places: Mapping[str, str], known: Collection[str]) -> None:
    """Raise `SchemaError` for a key that a spreadsheet may have added, or rewritten so that its case runs twice."""
    fix = "Save that column as text, or pass --exact-keys if it is a new case"
    spellings = {_plain_spelling(key): key for key in known if key not in places}
    for key, place in places.items():
        if key in known:
            continue
        if TOTAL.fullmatch(key):
            advice = "Delete that row, or pass --exact-keys if it is a case"
            raise SchemaError(f"{place}: the key {key} looks like a row of totals. {advice}")
        if any(map(_ROUNDED_NUMBER.fullmatch, key.split("/"))):
            raise SchemaError(f"{place}: the key {key} looks like a number that a spreadsheet has rounded. {fix}")
        if (other := spellings.get(_plain_spelling(key))) is not None:
            raise SchemaError(f"{place}: the key {key} looks like {other}, which the queue has already. {fix}")


def _plain_spelling(key: str) -> str:
    parts = unicodedata.normalize("NFKC", key).split("/")  # no-break spaces and full-width digits
    return "/".join(match[1] if (match := _WHOLE_NUMBER.fullmatch(part)) else part for part in parts)


def _decode(data: bytes, encoding: str | None) -> str:
    if data.startswith(_OTHER_TABLES):
        raise SchemaError("it is not a text file; save it as CSV, or as .xlsx without a password")
    fix = 'save it as "CSV UTF-8", or name its encoding: --encoding cp1252 for Excel on Windows, or utf-16-le'
    text = decode_text(data, encoding, fix=fix)
    return text.removesuffix(_END_OF_FILE)


def _json_records(text: str, key: Sequence[str]) -> PlacedRecords:
    """Read one object on each line, a list, or an object with one list."""
    lines = {number: line for number, line in enumerate(text.split("\n"), start=1) if line.strip()}
    if not lines:
        return {}
    if len(lines) > 1 and _is_object(next(iter(lines.values()))):
        return {f"line {number}": _parse_json(line, number) for number, line in lines.items()}
    value = _parse_json(text, 1)
    if isinstance(value, dict):
        lists = [name for name, inner in value.items() if isinstance(inner, list)]
        if key[0] in value or not lists:  # a single case, which may have lists of its own
            if len(lines) > 1 and any(_has_field(inner, key[0]) for name in lists for inner in value[name]):
                problem = f"both the object and the records in its list have {key[0]!r}"
                raise SchemaError(f"{problem}; save only the list, or put [ ] around the object if it is the case")
            return {f"line {min(lines)}": value}
        if len(lists) > 1:
            problem = f"its object has no field {key[0]!r}, and several lists: {first_few(lists, MAX_NAMED)}"
            raise SchemaError(f"{problem}; keep only the list of the cases")
        value = value[lists[0]]
    if not isinstance(value, list):
        raise SchemaError(f"it holds {brief(value)}; write a list of objects, or one object on each line")
    return {f"record {position}": record for position, record in enumerate(value, start=1)}


def _has_field(record: Any, name: str) -> bool:
    return isinstance(record, dict) and name in record


def _is_object(line: str) -> bool:
    try:
        return isinstance(_parse_json(line, 1), dict)
    except SchemaError:
        return False


def _parse_json(text: str, first_line: int) -> Any:
    try:
        return json.loads(text.lstrip("\ufeff").rstrip())
    except json.JSONDecodeError as error:
        where = f"line {first_line + error.lineno - 1}, column {error.colno}"
        fix = "check that the file is whole, and is a list of objects, or has one object on each line"
        raise SchemaError(f"{where} is not JSON ({error.msg}); {fix}") from None
    except RecursionError:
        raise SchemaError(f"line {first_line} is nested too deeply") from None
    except ValueError:
        raise SchemaError(f"line {first_line} has a number with too many digits; put quotes around it") from None


def _sheet_records(sheets: list[Sheet], key: Sequence[str], group: str, *, exact_rows: bool) -> FileRecords:
    """Read the one sheet that has the key's columns."""
    tables = {}
    for sheet in sheets:
        below = sheet.rows()
        if (header := find_header(below, key, group)) is not None:
            tables[sheet.name] = sheet, header, below
    if not tables:
        names = first_few([sheet.name for sheet in sheets], MAX_NAMED)
        raise SchemaError(f"{_no_header(key)}, and no such column is in {names}")
    if len(tables) > 1:
        names = first_few(list(map(repr, tables)), MAX_NAMED)
        raise SchemaError(f"the sheets {names} all have the column {key[0]!r}; choose one with --sheet")
    sheet, header, below = tables.popitem()[1]
    rows = _read_rows(header, below, key)
    if group and group in header:
        rows = list(sheet.with_merged_cells(rows, header.index(group)))
    records = table_records(header, iter(rows), key, exact_rows=exact_rows)
    former_rows = (row._replace(cells=row.former) for row in rows if row.former and row.place in records)
    return FileRecords(records, table_records(header, former_rows, key, exact_rows=True))


def _read_rows(header: list[str], below: Iterator[TableRow], key: Sequence[str]) -> list[TableRow]:
    """Return all rows. Raises `SchemaError` early if `--key` names a column whose values repeat, or an empty one."""
    first = list(islice(below, FIRST_ROWS))
    if len(first) == FIRST_ROWS:
        records = table_records(header, iter(first), key, exact_rows=True)
        places = [place for place, record in records.items() if _key_or_nothing(record, key)] or list(records)
        keyed_cases([records[place] for place in places], key, place=places.__getitem__)
    return [*first, *below]


def _csv_records(text: str, key: Sequence[str], group: str, *, exact_rows: bool) -> PlacedRecords:
    """The key's name tells the separator, and where a title ends."""
    if not text.strip():
        return {}
    csv.field_size_limit(MOST_FILE)
    lines = _LINE.findall(text)
    for delimiter in DELIMITERS:
        rows = _csv_rows(lines, delimiter)
        header = None
        with suppress(SchemaError):  # with the wrong separator, quotes seem misplaced
            header = find_header(rows, key, group)
        if header is not None:
            return table_records(header, iter(_read_rows(header, rows, key)), key, exact_rows=exact_rows)
    raise SchemaError(f"{_no_header(key)}, and it begins {brief(text.strip().splitlines()[0])}")


def _no_header(key: Sequence[str]) -> str:
    return f"no header has {' and '.join(map(repr, key))}; --key names a column"


def _csv_rows(lines: list[str], delimiter: str) -> Iterator[TableRow]:
    # Unless it is strict, one unclosed quote swallows all later cases.
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=True)
    start = 0
    try:
        for cells in reader:
            if any(cell.strip() for cell in cells):
                yield TableRow(f"line {start + 1}", cells, "".join(lines[start : reader.line_num]))
            start = reader.line_num
    except csv.Error as error:
        fix = "check that the file is whole, and close the quote, or double it inside a text"
        raise SchemaError(f"line {start + 1} has a misplaced quote ({error}); {fix}") from None
