"""`RowFinder`: finds the scored rows and their labels in other tables, whether or not a study fits the file."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.sides import Side
from hexdag_lab.judge.plain_files.judging.folds.hiding import (
    MIN_MATCHED_ROWS,
    HiddenColumn,
    LabelFinder,
    LabelLayout,
    Tables,
)
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, are_alike, as_array, codes_of, length
from hexdag_lab.judge.plain_files.rows.rows import MAX_COLUMNS
from hexdag_lab.judge.plain_files.rows.tables import ValuePath, column_names, read_column
from hexdag_lab.judge.plain_files.rows.time_order import InTime
from hexdag_lab.judge.plain_files.running.splitters.splitter import all_labels
from hexdag_lab.judge.plain_files.running.tracing.trace import Division, Trace

from .scored_run import UNKNOWN

MIN_RISING_SHARE = 0.9  #: of the steps between rows in the order of time, which may be those of several series
MIN_DISTINCT_SHARE = 0.9  #: of labels that identify their rows by themselves


class SplitRows(NamedTuple):
    """The rows that the file divides.

    Attributes:
        tables: The tables of these rows.
        tests: The scored rows, in the order in which the metric gets them: one array, or one for each fold.
        given: The rows of the tables that the file reads as the sides of the split.
    """

    labels: Array
    tables: Sequence[Any]
    tests: Sequence[RowNumbers]
    given: Mapping[ValuePath, RowNumbers] = {}


class RowFinder:
    """Knows the rows of one score.

    Attributes:
        split: The divided rows; only the scored ones if their split was not seen.
        scored: The number of each scored row among those. A cross-validation may have a row several times.
        folds: The fold of each scored row; empty without a cross-validation.
        is_split: Whether their split was seen.
        test_side: The test rows as the model got them; None if that was not seen.
        cv_strategy: Whether the rows are independent, in groups or in the order of time; None if that is not known.
    """

    def __init__(self, checked: CheckedRun, main: SeenEvaluation) -> None:
        test = next((sides.test for sides in rows_of(checked).sides if sides.is_main), None)
        self._main = main
        self.test_side = test
        self.cv_strategy = None if main.candidate is None else main.candidate.splitter.cv_strategy
        self.is_split = True
        split = _of_folds(checked.trace, main) or _of_study(main) or _of_subscripts(checked.trace, main, test)
        if split is None:
            self.is_split = False
            split = _alone(main.labels, test)
        self.split = split
        self.scored: RowNumbers = np.concatenate(split.tests)
        self.folds = UNKNOWN
        if len(split.tests) > 1:
            self.folds = np.repeat(np.arange(len(split.tests)), list(map(len, split.tests)))
        if self.is_out_of_fold:  # the metric gets the rows in their own order
            order = self.scored.argsort()
            self.scored = self.scored[order]
            self.folds = self.folds[order]
        self._finder = LabelFinder(split.labels, split.tests[-1], split.tables, split.given)

    @property
    def is_out_of_fold(self) -> bool:
        """Whether one call of the metric gets the predictions of all the folds."""
        main = self._main
        is_one_call = main.score.validation is None and main.candidate is not None and len(main.candidate.calls) == 1
        return is_one_call and len(self.split.tests) > 1

    def locate(self, tables: Tables, *, are_read: bool = False) -> LabelLayout:
        """Return where the divided rows and their labels are in some tables. Read ones are searched more closely."""
        layout = LabelLayout({}, [])
        with suppress(Exception):  # the user's tables
            layout = self._finder.locate(tables, may_be_computed=True)
        columns = [column for column in layout.columns if column.rows is not None]
        if are_read or not self.is_split:
            located = {column.path for column in columns}
            others = {path: table for path, table in tables.items() if path not in located}
            columns += _find_by_labels(others, self.split.labels)
        rows = {column.path: column.rows for column in columns if column.rows is not None}
        return LabelLayout({**layout.rows, **rows}, columns)


class ProbedRows:
    """The scored rows that get false labels together: all, or those of one of the file's folds.

    Attributes:
        places: Where they are among the scored rows.
    """

    def __init__(self, finder: RowFinder, fold: int) -> None:
        self.fold = fold
        self.places = np.flatnonzero(finder.folds == fold) if len(finder.folds) else np.arange(len(finder.scored))
        self._finder = finder
        self._rows = finder.scored[self.places]
        self._alone = _alone(finder.split.labels[self._rows], None if len(finder.folds) else finder.test_side)

    def times(self, positions: Array) -> Array | None:
        """Return their order in time; None if they are shuffled, so that no label can be a lag."""
        if isinstance(cv_strategy := self._finder.cv_strategy, InTime):
            return cv_strategy.positions_of(self._rows)
        if len(self._rows) < 2:  # as in a fold of LeaveOneOut
            return None
        steps = np.diff(positions[self.places] if len(positions) else self._rows)
        is_in_order = (steps > 0).mean() > MIN_RISING_SHARE or (steps < 0).all()
        # The test rows of most splitters are sorted too, but they have gaps.
        is_window = (np.abs(steps) == np.abs(steps).min()).mean() > MIN_RISING_SHARE
        return np.arange(len(self._rows)) if is_in_order and is_window else None

    def locate(self, tables: Tables, *, are_read: bool = False, only_test_tables: bool = False) -> LabelLayout:
        """Return the columns that have their labels. Rows are numbered among them, and all others have -1."""
        count = len(self._rows)
        number = np.full(len(self._finder.split.labels) + 1, -1)  # the last entry answers for the row -1
        number[self._rows] = np.arange(count)
        short = {path: table for path, table in tables.items() if length(table) == count}
        columns: list[HiddenColumn] = []
        with suppress(Exception):  # the user's tables
            finder = LabelFinder(self._alone.labels, np.arange(count), self._alone.tables, {})
            columns += finder.locate(short, may_be_computed=True).columns
        located = {column.path for column in columns}
        searched = short if only_test_tables else tables
        others = {path: table for path, table in searched.items() if path not in located}
        for column in self._finder.locate(others, are_read=are_read).columns:
            columns.append(column._replace(rows=number[column.rows]))
        return LabelLayout({}, [column for column in columns if column.rows is not None and (column.rows >= 0).any()])


def _of_folds(trace: Trace, main: SeenEvaluation) -> SplitRows | None:
    """Return the labels, tables and test folds of a cross-validated score, or None if it is not one."""
    candidate = main.candidate
    division: Division | None = main.score.validation
    labels = main.labels
    if candidate is not None and candidate.splitter.is_cross_validation:
        division = next((seen for seen in trace.divisions if seen.moment is candidate.splitter.moment), None)
        labels = candidate.splitter.labels
    if division is None:
        return None
    return SplitRows(labels, [*division.arrays, *division.nearby], [test for _, test in division.pairs])


def _of_study(main: SeenEvaluation) -> SplitRows | None:
    if main.candidate is None:
        return None
    splitter = main.candidate.splitter
    return SplitRows(splitter.labels, splitter.tables, splitter.scored_rows(), splitter.given_rows())


def _of_subscripts(trace: Trace, main: SeenEvaluation, test: Side | None) -> SplitRows | None:
    """Find the test rows among the splits and subscripts above the score. Unlike a study, this needs no more."""
    clock = main.score.moment.clock
    options = [
        ([*division.arrays, *division.nearby], rows)
        for division in trace.divisions_before(main.score.moment, "call")
        for pair in division.pairs
        for rows in pair[::-1]
    ]
    if test is not None and test.division is not None and test.rows is not None:
        options.insert(0, ([*test.division.arrays, *test.division.nearby], test.rows))
    selections = (selection for selection in trace.selections[::-1] if selection.moment.clock < clock)
    options += [([selection.table, *selection.nearby], selection.rows) for selection in selections]
    for tables, rows in options:
        if (labels := all_labels(tables, rows, main.labels)) is not None:
            return SplitRows(labels, [table for table in tables if length(table) == len(labels)], [rows])
    return None


def _alone(labels: Array, test: Side | None) -> SplitRows:
    tables = []
    if test is not None and len(test) == len(labels):
        tables = [test.features, test.given_labels]
        with suppress(Exception):  # the user's frames
            tables.append(test.columns if test.index is None else test.columns.set_axis(test.index))
    return SplitRows(labels, tables, [np.arange(len(labels))])


def _find_by_labels(tables: Tables, labels: Array) -> Iterator[HiddenColumn]:
    """Find labels by their values alone: a backtest collects them in a list, and a second read may lack all names."""
    if labels.ndim > 1 or len(labels) < MIN_MATCHED_ROWS or not codes_of(labels).any():
        return
    for path, table in tables.items():
        names = column_names(table)[:MAX_COLUMNS]
        for column in range(len(names)) or [None]:
            with suppress(Exception):  # the user's values
                values = read_column(table, column)
                places = _places_of(_read_like(values, labels), labels)
                if places is not None:
                    rows = np.full(len(values), -1)
                    rows[places] = np.arange(len(labels))
                    yield HiddenColumn(path, column, "" if column is None else names[column], rows, values)


def _read_like(values: Array, labels: Array) -> Array:
    """Return a column as an array, parsed as numbers if the labels are numbers and the file has read it as text."""
    if values.dtype.kind in "OTU" and labels.dtype.kind in "iuf" and values.ndim == 1:
        return np.asarray(pd.to_numeric(values.astype(object), errors="coerce"), float)
    return as_array(values)


def _places_of(values: Array, labels: Array) -> RowNumbers | None:
    """Return the positions of the labels in a column, if they are consecutive there or its values are distinct."""
    count = len(labels)
    if values.ndim > 1 or len(values) < count or values.dtype.kind == "M":
        return None
    codes = pd.factorize(np.concatenate([values, labels]))[0].astype(np.int64)
    # The labels as consecutive rows. A search in bytes is fast, and `rest` rules out a match inside a number.
    start, rest = divmod(codes[:-count].tobytes().rfind(codes[-count:].tobytes()), codes.itemsize)
    if start >= 0 and not rest:
        return np.arange(start, start + count)
    if are_alike(values[-count:], labels) and (np.diff(codes_of(labels)) < 0).any():  # in other units
        return np.arange(len(values) - count, len(values))
    known, first = np.unique(codes[:-count], return_index=True)
    if len(known) >= MIN_DISTINCT_SHARE * len(values) and np.isin(codes[-count:], known).all():
        return np.asarray(first[np.searchsorted(known, codes[-count:])])
    return None
