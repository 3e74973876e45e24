"""A split that was made elsewhere: the code reads its sides from files, or from one pickle."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple, Self

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold, find_groups
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, column_of, length, places_of
from hexdag_lab.judge.plain_files.rows.tables import ValuePath, as_frame, column_names, tables_in
from hexdag_lab.judge.plain_files.rows.time_order import find_time
from hexdag_lab.judge.plain_files.running.tracing.trace import RunMoment, Trace

from .deal import Deal
from .splitter import ScoredLabels, Splitter


class _ReadTable(NamedTuple):
    path: ValuePath
    table: Any
    moment: RunMoment


@dataclass(kw_only=True)
class GivenSplitter(Splitter):
    """The file's readers give the rows of a fold. The training rows are numbered first, and then the test rows.

    Attributes:
        twins: Where each training table and its test table are among what the file reads, as `X_train` and `X_test`.
    """

    twins: list[tuple[ValuePath, ValuePath]]

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Find the table that the file has read the labels from, and for each of its length the training table."""
        reads = {result.key: result for result in trace.results if result.moment.clock < scored.moment.clock}
        tables = [
            _ReadTable(path, table, result.moment)
            for key, result in reads.items()
            if not result.is_own and result.written_by is None
            for path, table in tables_in(result.value.view(), (key,))
        ]
        tests = [read for read in tables if length(read.table) == len(scored.labels)]
        places = places_of([read.table for read in tests], scored.labels)
        if not places:
            return None
        with_labels = tests[places[0].array]
        twins = _pair_tables(tables, with_labels, trace.models.fitted_rows)
        if not twins:
            return None
        n_train = length(twins[0][0].table)
        if _is_training_score(trace, n_train, len(scored.labels)):
            return None
        train = next(train for train, test in twins if test is with_labels)
        labels = np.concatenate([column_of(read.table, places[0].column) for read in (train, with_labels)])
        holdout = Fold(*np.split(np.arange(len(labels)), [n_train]))
        frames = [[as_frame(read.table) for read in pair] for pair in twins]
        joined = [pd.concat(pair) for pair in frames if pair[0] is not None]
        moment = max((read.moment for pair in twins for read in pair), key=lambda moment: moment.clock)
        # Only the columns show how the split was made. Time comes first, because later months are apart like groups.
        cv_strategy = find_time(joined, holdout) or find_groups(joined, holdout) or CVStrategy()
        return cls(
            moment=moment,
            labels=labels,
            tables=joined,
            holdout=holdout,
            cv_strategy=cv_strategy,
            twins=[(train.path, test.path) for train, test in twins],
        )

    def given_rows(self) -> dict[ValuePath, RowNumbers]:
        """Return the rows of the tables that the file reads."""
        return {path: rows for pair in self.twins for path, rows in zip(pair, self.holdout[:2], strict=True)}

    def deal(self, fold: Fold) -> Deal:
        """Let the file's readers give the fold's rows."""
        return Deal(len(self.labels), fold.train, fold.scored, twins=self.twins)

    def describe(self, folds: int) -> str:
        """Say in one line how the file validates, and what a study makes of it."""
        train = len(self.holdout.train)
        test = len(self.holdout.scored)
        plain = f"split; experiments use the {train:,} training rows; the {test:,} test rows decide, once"
        return f"a given {super().describe(folds) or plain}"


def _is_training_score(trace: Trace, n_train: int, n_scored: int) -> bool:
    """Whether the file scores the table that it trains on. That is the longer one, unless its fits show otherwise."""
    if n_train >= n_scored:
        return False
    fitted = trace.models.fitted_rows
    return n_train not in fitted or n_scored in fitted


def _pair_tables(
    tables: list[_ReadTable], with_labels: _ReadTable, fitted_rows: set[int]
) -> list[tuple[_ReadTable, _ReadTable]]:
    """Pair tables with the same columns. Among those of one length, as for validation and test, the order decides."""
    like_labels = _with_same_columns(tables, with_labels)
    # The file may also read the whole table, which is longer than the one that it trains on.
    n_test = length(with_labels.table)
    fitted = [read for read in like_labels if length(read.table) in fitted_rows and length(read.table) > n_test]
    train = max(fitted or like_labels, key=lambda read: length(read.table))
    if train is with_labels:  # the file may test on more rows than it trains on
        others = [read for read in like_labels if length(read.table) != length(train.table)]
        if not others:
            return []
        train = others[0]
    train_side = _side_of(tables, train)
    test_side = _side_of(tables, with_labels)
    twins = []
    for test in tables:
        if _side_of(tables, test) == test_side:
            alike = _with_same_columns(tables, test)
            twins += [(other, test) for other in alike if _side_of(tables, other) == train_side]
    return twins


def _with_same_columns(tables: list[_ReadTable], read: _ReadTable) -> list[_ReadTable]:
    def layout(table: Any) -> object:
        name = table.name if isinstance(table, pd.Series) else None
        return type(table), column_names(table), getattr(table, "shape", ())[1:], name

    return [other for other in tables if layout(other.table) == layout(read.table)]


def _side_of(tables: list[_ReadTable], read: _ReadTable) -> tuple[int, int]:
    """Return what `X_test` shares with `y_test`: its length, and its turn among the like tables of that length."""
    n_rows = length(read.table)
    paths = [other.path for other in _with_same_columns(tables, read) if length(other.table) == n_rows]
    return n_rows, paths.index(read.path)
