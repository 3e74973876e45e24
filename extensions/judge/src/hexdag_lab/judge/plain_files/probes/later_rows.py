"""Do the first forecasts stay the same if the later rows are missing or disturbed?"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

from hexdag_lab.core.evidence.finding import Finding, failed, passed
from hexdag_lab.judge.plain_files.rows.cv_strategy import ID_NAME
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.rows.tables import column_names, read_column, write_column

from .probed_change import ProbedChange, is_stable_under

USES_FUTURE = (
    "The predictions for the first test rows change with the later rows, so the changed code looks into the future. "
    "Let each forecast use only its own row and earlier ones."
)


def later_rows(change: ProbedChange) -> Iterator[Finding]:
    """Yield whether a forecast looks into the future."""
    is_stable = is_stable_under(change, "later_rows")
    if is_stable is None:
        return
    if is_stable:
        yield passed("future_rows", "The first new forecasts stay the same without the later rows")
    else:
        yield failed("future_rows", USES_FUTURE)


def reverse_rows(table: Any, later: RowNumbers, labels: Collection[int | None]) -> None:
    """Reverse the measured values of a table's later rows, in place. The columns with `labels` stay."""
    if None in labels:
        return
    for column, values in _measured_columns(table):
        if column not in labels:
            values[later] = values[later[::-1]]
            write_column(table, column, values)


def forget_rows(test_table: Any, kept: int) -> Iterator[tuple[int | None, Array]]:
    """Yield the columns of amounts, in which all rows below the `kept` ones have the value of the first."""
    for column, values in _measured_columns(test_table):
        if values.dtype.kind == "f":  # whole numbers may say which series a row belongs to
            values[kept:] = values[0]
            yield column, values


def _measured_columns(table: Any) -> Iterator[tuple[int | None, Array]]:
    """Yield those that may make a lag. One that rises with the rows is a time or an id, by which they may be sorted."""
    columns: dict[int | None, str] = dict(enumerate(column_names(table)))
    if getattr(table, "ndim", 0) == 1:
        columns[None] = ""
    for column, name in columns.items():
        values = read_column(table, column)
        if values.dtype.kind in "biuf" and not (values[1:] >= values[:-1]).all() and not ID_NAME.search(name):
            yield column, values
