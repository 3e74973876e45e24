"""Finds the calls above the split that give each row the labels of earlier rows, and records their true results."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, codes_of, length
from hexdag_lab.judge.plain_files.rows.tables import hash_values, is_table, read_column
from hexdag_lab.judge.plain_files.rows.time_order import InTime
from hexdag_lab.judge.plain_files.running.replay.lags import LagKey, columns_of, restore_lags
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall, user_variables

from .baseline import Baseline, BaselineRun
from .hiding import LabelFinder
from .hiding_points import HidingPoint, RecordedLag

ColumnKey = tuple[LagKey, str | None]
OnTable = Callable[[LagKey, OwnerCall, Any], None]


class _RunToSplit(BaselineRun):
    """Passes the result of each call that may make a lag to `on_table`, and ends at the split."""

    on_table: OnTable

    def follows_lags(self) -> bool:
        return True

    def on_lag(self, key: LagKey, call: OwnerCall, table: Any) -> None:
        with suppress(Exception):  # the user's tables; such a column is not taken for a lag
            self.on_table(key, call, table)

    def hide_at_split(self, arrays: list[Any]) -> None:
        self.end()

    def fit_model(self, call: OwnerCall) -> Any:
        return super().fit_model(call) if self.dealt_at is None else self.end()


class LagSearch:
    """Compares runs down to the split. A lag changes with the test labels, but never with those of its own period."""

    def __init__(self, baseline: Baseline, point: HidingPoint, finder: LabelFinder, order: InTime) -> None:
        self._baseline = baseline
        self._point = point._replace(lags=())
        self._finder = finder
        self._holdout = baseline.splitter.holdout
        self._periods = order.periods_of(baseline.true_label_sources)
        self._candidates: dict[ColumnKey, RecordedLag] = {}
        self._is_matched: dict[ColumnKey, Array] = {}
        self._last_rows: tuple[pd.Index, RowNumbers] | None = None

    def find(self, label_sources: RowNumbers) -> list[RecordedLag]:
        """Return the lags, given the label sources that hide the holdout's labels."""
        self._record_changing_columns(label_sources)
        periods = np.unique(self._periods[self._holdout.scored])
        first_middle_last = periods[[0, len(periods) // 2, -1]]  # each period that is tried costs a run
        for period in dict.fromkeys(first_middle_last):
            if self._candidates:
                self._keep_unaffected_by(period)
        return self._find_sources(label_sources) if self._candidates else []

    def _run(self, label_sources: RowNumbers, on_table: OnTable) -> None:
        start = self._point.start._replace(rows=self._point.layout.rows)
        run = _RunToSplit(self._baseline, start, self._baseline.fit(self._holdout, label_sources, self._point))
        run.on_table = on_table
        run.run()

    def _record_changing_columns(self, label_sources: RowNumbers) -> None:
        """Make a candidate of each column that differs between a run with hidden labels and one with the true ones."""
        digests: dict[ColumnKey, int] = {}

        def note(key: LagKey, call: OwnerCall, table: Any) -> None:
            for name, values in _read_columns(table):
                digests[key, name] = _digest(values)

        def record(key: LagKey, call: OwnerCall, table: Any) -> None:
            changing = [
                (name, values) for name, values in _read_columns(table) if digests[key, name] != _digest(values)
            ]
            rows = self._rows_of(call, table) if changing else None
            if rows is None:
                return
            # A row that the file drops later may still be in the window of a rolling mean.
            periods = pd.Series(self._periods[rows]).where(rows >= 0).ffill().fillna(-1).to_numpy(int)
            index = table.index if hasattr(table, "iloc") else None
            for name, values in changing:
                self._candidates[key, name] = RecordedLag(key, name, periods, index, values)
                self._is_matched[key, name] = rows >= 0

        self._run(label_sources, note)
        self._run(self._baseline.true_label_sources, record)

    def _keep_unaffected_by(self, period: int) -> None:
        """Drop the columns that, up to a period, change with the labels from that period on."""
        unaffected = {}

        def compare(key: LagKey, call: OwnerCall, table: Any) -> None:
            for lag, values in self._candidates_in(key, table):
                so_far = self._is_matched[key, lag.column] & (lag.periods <= period)
                if _digest(values[so_far]) == _digest(lag.values[so_far]):
                    unaffected[key, lag.column] = lag

        self._run(self._farthest_label_sources(period), compare)
        self._candidates = unaffected

    def _farthest_label_sources(self, period: int) -> RowNumbers:
        """Return label sources with which each row from `period` on shows the training label farthest from its own."""
        codes = codes_of(self._baseline.splitter.labels)
        train = self._holdout.train
        lowest = train[codes[train].argmin()]
        highest = train[codes[train].argmax()]
        farthest = np.where(codes > codes.max() / 2, lowest, highest)
        return np.where(self._periods >= period, farthest, self._baseline.true_label_sources)

    def _find_sources(self, label_sources: RowNumbers) -> list[RecordedLag]:
        """Return the candidates that are still wrong after all earlier ones have got their true values back.

        The others only pass a lag on, as a later `merge` does, so agents may change them."""
        lags = []
        periods = self._periods[self._holdout.scored]

        def restore(key: LagKey, call: OwnerCall, table: Any) -> None:
            for lag, values in self._candidates_in(key, table):
                patch = lag.patch(periods)
                if _digest(values[patch.places]) != _digest(patch.values):
                    restore_lags([patch], key, table)
                    lags.append(lag)

        self._run(label_sources, restore)
        return lags

    def _candidates_in(self, key: LagKey, table: Any) -> Iterator[tuple[RecordedLag, Array]]:
        for name, column in columns_of(table).items():
            if (key, name) in self._candidates:
                yield self._candidates[key, name], read_column(table, column)

    def _rows_of(self, call: OwnerCall, table: Any) -> RowNumbers | None:
        """Return the number of each row among those that are split. A lag shares its rows with a table of labels."""
        has_index = hasattr(table, "iloc")
        if has_index and self._last_rows is not None and table.index.is_(self._last_rows[0]):
            return self._last_rows[1]
        source = getattr(call.receiver, "__dict__", {}).get("obj", call.receiver)  # of a grouping or a window
        for other in filter(is_table, [table, source, *call.args, *reversed(user_variables().values())]):
            places = _places_in(other, table)
            if places is None:
                continue
            layout = self._finder.locate({("",): other})
            if not any(column.rows is not None for column in layout.columns):
                continue
            rows = np.where(places >= 0, layout.rows[("",)][places], -1)
            if has_index:
                self._last_rows = table.index, rows
            return rows
        return None


def _read_columns(table: Any) -> Iterator[tuple[str | None, Array]]:
    return ((name, read_column(table, column)) for name, column in columns_of(table).items())


def _digest(values: Array) -> int:
    return hash(hash_values(values).tobytes())


def _places_in(other: Any, table: Any) -> RowNumbers | None:
    """Return where the rows of a table are in another, with -1 for those that it lacks; None if it lacks most."""
    are_indexed = hasattr(table, "iloc") and hasattr(other, "iloc")
    if not are_indexed or table.index.equals(other.index):
        return np.arange(length(table)) if length(table) == length(other) else None
    index = table.index
    if index.nlevels > other.index.nlevels:  # a window within groups puts their keys first
        index = index.droplevel(list(range(index.nlevels - other.index.nlevels)))
    if not other.index.is_unique or index.dtype != other.index.dtype:
        return None
    places: RowNumbers = other.index.get_indexer(index)
    return places if (places >= 0).mean() > 0.5 else None
