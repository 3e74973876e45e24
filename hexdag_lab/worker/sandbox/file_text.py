"""Describes the files of one input for a model. This parses the user's files, so it runs in the sandbox.

The text does not grow with the number of files or rows. Equal files get an equal text, or a stored conversation would
not replay.
"""

from __future__ import annotations

import codecs
import csv
import gzip
import re
import warnings
from collections import defaultdict
from collections.abc import Callable, Sequence
from io import StringIO
from pathlib import Path, PurePath
from typing import NamedTuple

from hexdag_lab.core.base.encoding import lenient_text
from hexdag_lab.core.base.secrets import HIDDEN, masked_text
from hexdag_lab.core.base.wording import and_more, counted, natural, shortened, size
from hexdag_lab.serialization.data_values import secret_place
from hexdag_lab.worker.databases.database import describe_database_file
from hexdag_lab.worker.files.databases import SUFFIXES
from hexdag_lab.worker.files.given import TABLE_SUFFIXES

MAX_DOCUMENT = 4000  #: characters of a text that is given whole
MAX_GROUPS = 30  #: lines of the list of files
MAX_NAMES = 1200  #: characters of the names in one such line
MAX_SAMPLES = 60  #: files of a group that are opened
MAX_SLOW_SAMPLES = 4  #: the same for workbooks and databases
MAX_LAYOUTS = 3  #: files of a group that are shown, if they differ
MIN_ALIKE = 4  #: files that make a group by their names
MIN_ROOM = 120  #: characters below which a preview tells nothing
FIRST_LINES = 6  #: enough for a title, a gap, the header and some rows
MAX_LINE = 1000  #: characters
HEAD_BYTES = 65_536
HEAD_ROWS = 200  #: by which a column is judged to be a secret
_DOCUMENTS = (".md", ".txt")
WORKBOOKS = (".xlsx", ".xlsm", ".xls", ".xlsb", ".ods")
PARQUET = (".parquet", ".pq")
_DIGITS = re.compile(r"\d+")
_NOT_UTF_8 = " (not UTF-8)"
_MARKS = {codecs.BOM_UTF8: "UTF-8 with a byte order mark", codecs.BOM_UTF16_LE: "UTF-16", codecs.BOM_UTF16_BE: "UTF-16"}

CellRows = list[list[str]]


class GivenFile(NamedTuple):
    name: str  #: as the model is to know it
    path: str
    size: int


class FilePreview(NamedTuple):
    """What is shown of one file."""

    text: str
    layout: str  #: files of a group with an equal one need no preview of their own
    is_document: bool = False


def list_files(files: Sequence[GivenFile], room: int) -> str:
    """Return the names of some files, without opening any."""
    groups = _groups_of(files)
    lines = [_group_line(pattern, group, min(MAX_NAMES, room // len(groups))) for pattern, group in groups.items()]
    return _first_lines("\n".join(lines), room)


def describe_files(files: Sequence[GivenFile], room: int) -> str:
    """Return the names of some files, and how one of each kind begins."""
    listing = list_files(files, room // 2)
    previews = [preview for group in _groups_of(files).values() for preview in _previews_of(group, room)]
    return "\n".join([listing, *_fitted(previews, room - len(listing))])


# -- the list


def _groups_of(files: Sequence[GivenFile]) -> dict[str, list[GivenFile]]:
    """Group files by ever wider patterns, until the groups are few."""
    files = sorted(files, key=lambda file: natural(file.name))
    documents = [file for file in files if file.name.lower().endswith(_DOCUMENTS)]
    singles = set(documents) if len(documents) < MIN_ALIKE else set()  # a README must not vanish in a group
    for pattern_of in (_without_numbers, _without_stem, _only_suffix):
        alike = defaultdict(list)
        for file in files:
            alike[file.name if file in singles else pattern_of(file.name)].append(file)
        groups: dict[str, list[GivenFile]] = {}
        for pattern, group in alike.items():
            is_split = len(group) < MIN_ALIKE and pattern_of is _without_numbers
            groups |= {file.name: [file] for file in group} if is_split else {pattern: group}
        if len(groups) <= MAX_GROUPS:
            break
    return groups


def _without_numbers(name: str) -> str:
    return _DIGITS.sub("*", name)


def _without_stem(name: str) -> str:
    path = PurePath(_without_numbers(name))
    return str(path.parent / f"*{path.suffix}")


def _only_suffix(name: str) -> str:
    return f"**/*{PurePath(name).suffix}"


def _group_line(pattern: str, group: list[GivenFile], room: int) -> str:
    total = size(sum(file.size for file in group))
    if len(group) == 1:
        return f"{group[0].name!r}, {total}"
    heading = f"{pattern!r}, {counted(len(group), 'file')}, {total}"
    if all(_without_numbers(file.name) == pattern for file in group):
        return f"{heading}: {group[0].name!r}, {group[1].name!r}, …, {group[-1].name!r}"
    names: list[str] = []
    for file in group:
        room -= len(file.name) + len("'', ")
        if room < len(heading) + len(and_more(len(group))):
            return f"{heading}: {', '.join([*names, and_more(len(group) - len(names))])}"
        names.append(repr(file.name))
    return f"{heading}: {', '.join(names)}"


def _fitted(previews: list[FilePreview], room: int) -> list[str]:
    """Share the room. Documents come first, and then short previews leave what they do not need to the long ones."""
    previews = previews[: room // MIN_ROOM]
    texts: dict[FilePreview, str] = {}
    for preview in sorted(previews, key=lambda preview: (not preview.is_document, len(preview.text))):
        waiting = len(previews) - len(texts)
        fits_whole = preview.is_document and len(preview.text) < room - MIN_ROOM * min(waiting - 1, MAX_LAYOUTS)
        share = room if fits_whole else room // waiting
        texts[preview] = _first_lines(preview.text, share - 1) if share >= MIN_ROOM else ""
        room -= len(texts[preview]) + 1
    return [texts[preview] for preview in previews if texts[preview]]


def _first_lines(text: str, room: int) -> str:
    if len(text) <= room:
        return text
    ending = "… (cut)"
    return text[: room - len(ending)] + ending


# -- what is in a file


def _previews_of(group: list[GivenFile], room: int) -> list[FilePreview]:
    """Return a preview for each layout in a sample, so that an untidy or damaged file hides no other."""
    read = _reader_of(group[0].name)
    layouts: dict[str, FilePreview] = {}
    for file in _samples_of(group):
        try:
            preview = read(file, room)
        except Exception as error:  # the readers of damaged files raise anything
            reason = shortened(" ".join(masked_text(f"{type(error).__name__}: {error}").split()), MIN_ROOM)
            preview = FilePreview(f"{file.name!r} cannot be read: {reason}", type(error).__name__)
        if preview is not None:
            layouts.setdefault(preview.layout, preview)
    return list(layouts.values())[:MAX_LAYOUTS]


def sampled_groups(files: Sequence[GivenFile]) -> list[tuple[list[GivenFile], list[GivenFile]]]:
    """Return each group of similar files, with those of them that a description opens."""
    return [(group, _samples_of(group)) for group in _groups_of(files).values()]


def _samples_of(group: list[GivenFile]) -> list[GivenFile]:
    is_quick = _reader_of(group[0].name) in (_text_preview, _parquet_preview)
    count = min(len(group), MAX_SAMPLES if is_quick else MAX_SLOW_SAMPLES)
    return [group[number * (len(group) - 1) // max(count - 1, 1)] for number in range(count)]


def _reader_of(name: str) -> Callable[[GivenFile, int], FilePreview | None]:
    if name.lower().endswith(WORKBOOKS):
        return _workbook_preview
    if name.lower().endswith(PARQUET):
        return _parquet_preview
    if name.lower().endswith(SUFFIXES):
        return _database_preview
    return _text_preview


def _database_preview(file: GivenFile, room: int) -> FilePreview | None:
    text = describe_database_file(file.path, room - len(file.name) - len("'': "))
    return _text_preview(file, room) if text is None else FilePreview(f"{file.name!r}: {text}", text)


def _text_preview(file: GivenFile, room: int) -> FilePreview | None:
    name = file.name.lower()
    with gzip.open(file.path) if name.endswith(".gz") else Path(file.path).open("rb") as stream:
        head = stream.read(HEAD_BYTES)
    text = lenient_text(head)
    if "\0" in text or not text:
        return None
    encoding = _encoding_note(head, text)
    if encoding == _NOT_UTF_8:  # from its bytes, a model can tell GBK from Windows-1252
        text = head.decode("ascii", "backslashreplace")
    is_document = name.endswith(_DOCUMENTS) and len(text) <= MAX_DOCUMENT
    text = masked_text(_without_secret_columns(text, is_table=name.removesuffix(".gz").endswith(TABLE_SUFFIXES)))
    if is_document:
        return FilePreview(f"{file.name!r}{encoding} says:\n{text.rstrip()}", text, is_document=True)
    lines = [shortened(line, MAX_LINE) for line in text.splitlines()[:FIRST_LINES]]
    return FilePreview("\n".join([f"{file.name!r}{encoding} begins:", *lines]), encoding + _without_numbers(lines[0]))


def _encoding_note(head: bytes, text: str) -> str:
    for mark, name in _MARKS.items():
        if head.startswith(mark):
            return f" ({name})"
    return _NOT_UTF_8 if "\ufffd" in text[:-1] and "\ufffd".encode() not in head else ""  # the last may be cut


def _workbook_preview(file: GivenFile, room: int) -> FilePreview:
    import pandas as pd

    with warnings.catch_warnings(action="ignore"):  # of styles
        sheets = pd.read_excel(file.path, sheet_name=None, header=None, nrows=HEAD_ROWS, dtype=str, na_filter=False)
    names = ", ".join(map(repr, sheets))
    lines, headers = [f"{file.name!r} has the sheets {names}"], [names]
    for name, sheet in sheets.items():
        rows = _masked_rows(sheet.to_numpy().tolist())[:FIRST_LINES]
        first_lines = [shortened(line, MAX_LINE) for line in masked_text(_joined(rows, ",")).splitlines()]
        lines += [f"{name!r} begins:", *first_lines] if rows else [f"{name!r} is empty"]
        headers += first_lines[:1]
    return FilePreview("\n".join(lines), _without_numbers("\n".join(headers)))


def _parquet_preview(file: GivenFile, room: int) -> FilePreview:
    from pyarrow.parquet import ParquetFile

    with ParquetFile(file.path) as table:  # only its footer is read
        columns = ", ".join(f"{field.name!r} {field.type}" for field in table.schema_arrow)
        return FilePreview(f"{file.name!r} has {counted(table.metadata.num_rows, 'row')}: {columns}", columns)


# -- secrets


def _without_secret_columns(text: str, *, is_table: bool) -> str:
    """Return a text as it is, unless it is a table with a column of secrets."""
    head = "\n".join(text.splitlines()[:HEAD_ROWS])
    for separator in sorted(",;\t| ", key=head.count, reverse=True):
        rows = list(csv.reader(StringIO(text, newline=""), delimiter=separator))
        widths = [len(row) for row in rows[:HEAD_ROWS] if row]
        if separator not in head or (separator == " " and len(set(widths)) > 1):  # such as prose
            continue
        if (masked := _masked_rows(rows)) != rows:
            return _joined(masked, separator)
    rows = [[line] for line in text.splitlines()]
    header = r"[\w\"' -]+" if is_table else r"\w+"  # of a single column
    if re.fullmatch(header, head.partition("\n")[0]) and (masked := _masked_rows(rows)) != rows:
        return _joined(masked, ",")
    return text


def header_rows(rows: CellRows) -> list[int]:
    """Return the numbers of the rows that may be a table's header. A title, with one cell, may stand above that."""
    widths = [sum(bool(cell.strip()) for cell in row) for row in rows[:FIRST_LINES]]
    numbers = range(widths.index(max(widths)) + 1 if widths else 0)
    return [number for number in numbers if not widths[number] == 1 < max(widths)]


def _masked_rows(rows: CellRows) -> CellRows:
    """Mask the columns that would be secrets in a table."""
    masked = [list(row) for row in rows]
    for number in header_rows(rows):
        for column, name in enumerate(rows[number]):
            below = [row for row in masked[number + 1 :] if column < len(row)]
            place = secret_place({name.strip(): [row[column] for row in below[:HEAD_ROWS]]})
            if place is not None and place.position is None:
                for row in below:
                    row[column] = HIDDEN
    return masked


def _joined(rows: CellRows, separator: str) -> str:
    text = StringIO()
    csv.writer(text, delimiter=separator, lineterminator="\n").writerows(rows)
    return text.getvalue()
