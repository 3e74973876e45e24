"""Reads the columns of secrets in a task's files and databases. This parses files, so it runs in the sandbox.

`secret_masks` hides their values in what a model gets.
"""

from __future__ import annotations

import codecs
import csv
import gzip
import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from itertools import batched, islice
from pathlib import Path
from typing import IO, Any, NamedTuple

import pandas as pd

from hexdag_lab.core.base.data_secrets import is_password_name
from hexdag_lab.core.base.encoding import lenient_text
from hexdag_lab.serialization.data_values import secret_place
from hexdag_lab.worker.databases.database import Database, locate_database_file, reachable
from hexdag_lab.worker.databases.schema import DatabaseColumn

from .file_text import FIRST_LINES, HEAD_BYTES, HEAD_ROWS, PARQUET, WORKBOOKS, GivenFile, header_rows, sampled_groups

MAX_CELLS = 100_000  #: that are fetched of one column. Its other cells are only compared with the words of an output
MAX_VALUES = 300_000  #: of all columns, after which each gives only its first rows
MAX_WORDS = 1000  #: in one query
_RANDOM_TEXT = "x7Kq92LmPz4Rt8Vw1a"
_NUMERIC_TYPE = re.compile(r"\w*int\w*|bool|date|time|float|double|real|decimal|numeric", re.IGNORECASE)
_JSON_FIELD = re.compile(r'"(\w[\w -]*)"\s*:\s*("(?:[^"\\]|\\.)*"|\d+)')
#: Most dialects have `limit`.
_FIRST_ROWS = {"mssql": "select top {count} {column} from {table}", "oracle": "{select} fetch first {count} rows only"}


class Suspect(NamedTuple):
    """A column whose name may make its cells secrets."""

    name: str
    first_cells: Callable[[int], Iterable[Any]]  #: takes their number
    cells_among: Callable[[Sequence[str]], Iterable[Any]]  #: takes some words


def find_suspects(files: Sequence[GivenFile], databases: Sequence[Database]) -> tuple[list[str], list[int]]:
    """Return the paths of those files, and the positions of those databases, that have a suspect column."""
    paths = []
    for group, samples in sampled_groups(files):
        if any(_suspects_in_file(sample.path) for sample in samples):
            paths += [file.path for file in group]
    positions = [position for position, database in enumerate(databases) if _suspects_in_database(database)]
    return paths, positions


def read_secrets(paths: Sequence[str], databases: Sequence[Database], words: Sequence[str]) -> tuple[list[str], bool]:
    """Return the secrets in some files and databases, and whether these are all. With `words`, only those count."""
    suspects = [suspect for path in paths for suspect in _suspects_in_file(path)]
    suspects += [suspect for database in databases for suspect in _suspects_in_database(database)]
    secrets = set[str]()
    is_complete = True
    for suspect in suspects:
        count = MAX_CELLS if len(secrets) < MAX_VALUES else HEAD_ROWS
        cells = list(suspect.first_cells(count))
        if not _is_secret(suspect.name, cells):
            continue
        is_complete &= len(cells) < count
        if words:
            cells = list(suspect.cells_among(words))
        secrets.update(map(_text_of, cells))
    return sorted(secrets), is_complete


def _is_secret(name: str, cells: list[Any]) -> bool:
    place = secret_place({name: cells})
    return place is not None and place.position is None


@lru_cache(maxsize=4096)
def _is_suspect(name: str) -> bool:
    return _is_secret(name, [_RANDOM_TEXT])


def _text_of(cell: Any) -> str:
    if isinstance(cell, bytes):
        return repr(cell)[2:-1]
    if isinstance(cell, float):  # a PIN in a column with gaps
        return f"{cell:.0f}" if cell.is_integer() else ""
    return "" if cell is None or cell is pd.NA else str(cell).strip()


# -- databases


def _suspects_in_database(database: Database) -> list[Suspect]:
    location = database._locate()
    tables = (table for table in reachable(location).schema().tables if not table.error)
    columns = ((table, column) for table in tables for column in table.columns if _may_hold_secrets(column))
    return [_suspect_in_table(database, location.dialect, table.name, column.name) for table, column in columns]


def _may_hold_secrets(column: DatabaseColumn) -> bool:
    name = column.name.strip('"`')
    return is_password_name(name) or (_is_suspect(name) and not _NUMERIC_TYPE.match(column.type))


def _suspect_in_table(database: Database, dialect: str, table: str, column: str) -> Suspect:
    select = f"select {column} from {table} where {column} is not null"

    def first_cells(count: int) -> list[Any]:
        sql = _FIRST_ROWS.get(dialect, "{select} limit {count}")
        return list(database.query(sql.format(select=select, column=column, table=table, count=count)).iloc[:, 0])

    def cells_among(words: Sequence[str]) -> Iterator[Any]:
        for batch in batched(words, MAX_WORDS, strict=False):
            sql = f"select distinct {column} from {table} where concat({column}, '') in :words"
            yield from database.query(sql, {"words": batch}).iloc[:, 0]

    return Suspect(column.strip('"`'), first_cells, cells_among)


# -- files


def _suspects_in_file(path: str) -> list[Suspect]:
    with suppress(Exception):  # the readers of damaged files raise anything, and then no try can read it either
        if path.lower().endswith(WORKBOOKS):
            return _suspects_in_workbook(path)
        if path.lower().endswith(PARQUET):
            return _suspects_in_parquet(path)
        if (location := locate_database_file(path)) is not None:
            return _suspects_in_database(Database(location))
        return _suspects_in_text(path)
    return []


def _suspect_in_file(name: str, read_cells: Callable[[], Iterable[Any]]) -> Suspect:
    def filled_cells() -> Iterator[Any]:
        return filter(_text_of, read_cells())

    def cells_among(words: Sequence[str]) -> set[str]:
        return set(words).intersection(map(_text_of, read_cells()))

    return Suspect(name, lambda count: islice(filled_cells(), count), cells_among)


def _suspects_in_rows(read_rows: Callable[[], Iterable[list[str]]]) -> list[Suspect]:
    def read_cells(header: int, column: int) -> Iterator[str]:
        return (row[column] for row in islice(read_rows(), header + 1, None) if column < len(row))

    head = list(islice(read_rows(), FIRST_LINES))
    names = ((header, column, name.strip()) for header in header_rows(head) for column, name in enumerate(head[header]))
    return [_suspect_in_file(name, partial(read_cells, *place)) for *place, name in names if _is_suspect(name)]


def _suspects_in_workbook(path: str) -> list[Suspect]:
    read = partial(pd.read_excel, path, header=None, dtype=str, na_filter=False)

    def read_rows(sheet: str, head: list[list[str]]) -> Iterator[list[str]]:
        yield from head  # a large sheet is read only if it has a suspect
        yield from read(sheet_name=sheet).to_numpy().tolist()[len(head) :]

    heads = read(sheet_name=None, nrows=FIRST_LINES)
    readers = (partial(read_rows, sheet, head.to_numpy().tolist()) for sheet, head in heads.items())
    return [suspect for reader in readers for suspect in _suspects_in_rows(reader)]


def _suspects_in_parquet(path: str) -> list[Suspect]:
    from pyarrow.parquet import ParquetFile, read_schema

    def read_cells(name: str) -> Iterator[Any]:
        with ParquetFile(path) as file:
            for batch in file.iter_batches(columns=[name]):
                yield from batch.column(0).to_pylist()

    columns = (DatabaseColumn(field.name, str(field.type)) for field in read_schema(path))
    names = (column.name for column in columns if _may_hold_secrets(column))
    return [_suspect_in_file(name, partial(read_cells, name)) for name in names]


def _suspects_in_text(path: str) -> list[Suspect]:
    open_file: Callable[..., IO[Any]] = gzip.open if path.lower().endswith(".gz") else open
    with open_file(path, "rb") as stream:
        start = stream.read(HEAD_BYTES)
    head = lenient_text(start)
    if "\0" in head:
        return []
    encoding = "utf-16" if start.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    if "\ufffd" in head[:-1]:
        encoding = "latin-1"
    open_text = partial(open_file, path, "rt", encoding=encoding, errors="replace", newline="")

    def read_fields(name: str) -> Iterator[Any]:
        with open_text() as lines:
            yield from (json.loads(text) for line in lines for key, text in _JSON_FIELD.findall(line) if key == name)

    def read_rows() -> Iterator[list[str]]:
        with open_text() as lines:
            yield from csv.reader(lines, delimiter=separator, skipinitialspace=True)

    if {".json", ".jsonl", ".ndjson"} & set(Path(path.lower()).suffixes):
        names = dict.fromkeys(key for key, _ in _JSON_FIELD.findall(head))
        return [_suspect_in_file(name, partial(read_fields, name)) for name in names if _is_suspect(name)]
    csv.field_size_limit(2**31 - 1)
    return _suspects_in_rows(read_rows) if (separator := _separator_in(head)) else []


def _separator_in(head: str) -> str:
    """Return the separator of a table that every line has, or else the most frequent. It is empty for prose."""
    lines = head.splitlines()[:FIRST_LINES]
    separator = max(",;\t|", key=lambda each: (sum(each in line for line in lines), head.count(each)))
    if separator in head:
        return separator
    widths = {len(line.split()) for line in lines if line.strip()}
    return " " if len(widths) == 1 else ","
