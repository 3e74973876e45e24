"""Tells the files that have the scored rows from the other tables that a run has read."""

from __future__ import annotations

from pathlib import PurePath
from typing import Any, NamedTuple

from hexdag_lab.judge.plain_files.rows.labels import length
from hexdag_lab.judge.plain_files.rows.tables import column_names

from .scoring import RunScore


class TableFiles(NamedTuple):
    """The files from which readers have returned tables, by their names without a folder.

    Attributes:
        with_rows: Those that have the scored rows, or others with labels.
        others: The rest, such as a table that is joined in.
        is_located: Whether the labels were found in what it has read. If not, any file may have the rows.
        rows: The number of rows that it divides; 0 without a score.
    """

    with_rows: frozenset[str] = frozenset()
    others: frozenset[str] = frozenset()
    is_located: bool = False
    rows: int = 0


def find_table_files(score: RunScore) -> TableFiles:
    """Return what the tables of a run are."""
    reads = {result.key: result for result in score.checked.trace.results if not result.is_own}
    tables = score.read_tables
    labelled = [tables[column.path] for column in score.layout.columns]
    labelled_paths = {column.path for column in score.layout.columns}
    label_names = {column.name for column in score.layout.columns if not column.name.isdigit()}
    keys = {name for table in labelled for name in _named_columns(table)} - label_names
    lengths = set(map(length, labelled))
    with_rows: set[str] = set()
    others: set[str] = set()
    for path, table in tables.items():
        columns = _named_columns(table)
        # Without a key to join it by, a table of that length is the other half of the rows, as X.csv is of y.csv.
        is_other_half = length(table) in lengths and columns.isdisjoint(keys)
        has_rows = path in labelled_paths or is_other_half or not columns.isdisjoint(label_names)
        (with_rows if has_rows else others).add(PurePath(reads[path[0]].source).name)
    is_located = any(reads[path[0]].written_by is None for path in labelled_paths)
    return TableFiles(frozenset(with_rows), frozenset(others - with_rows), is_located, len(score.rows.split.labels))


def _named_columns(table: Any) -> set[str]:
    return {name for name in column_names(table) if not name.isdigit() and not name.startswith("Unnamed: ")}
