"""Sorts the columns of the table: the label, those that reach the model, the unused, and those that tell the label."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from itertools import repeat
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.evidence.finding import Finding, Option, remark
from hexdag_lab.core.evidence.text import if_you_know
from hexdag_lab.core.studies.file_plan import ColumnRole, TableColumn
from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.plain_files.rows.explained import (
    MAX_CATEGORIES,
    MAX_EXPLAINED,
    as_targets,
    explained_by_means,
    explained_by_tree,
)
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, codes_of, length
from hexdag_lab.judge.plain_files.rows.tables import as_frame, column_names, hash_values, read_column
from hexdag_lab.judge.plain_files.rows.time_order import InTime, as_times
from hexdag_lab.judge.plain_files.running.replay.partial_runs import ColumnProbe
from hexdag_lab.judge.plain_files.running.tracing.models import describe_input

from .baseline import Baseline
from .point_search import ChosenPoint

MAX_ROWS = 4_000
MIN_RISING_SHARE = 0.8
PROBING_SECONDS = 5.0
CALENDAR_NAME = re.compile(
    r"(?P<prefix>.*[_ .])?(date|time|timestamp|ye?a?r|quarter|season|mo?nth|week|weekday|day|dow|doy|ho?u?r|t)"
    r"(_?name|_?of_?\w+)?",
    re.IGNORECASE,
)


class _SampledColumn(NamedTuple):
    """The values of a column in some training rows, and where these are among the training rows."""

    dtype: str
    values: pd.Series
    positions: RowNumbers


class ColumnRoles:
    """The columns of the tables at a hiding point. Only training rows are looked at.

    Attributes:
        hidden: The unused columns that tell the label, unless the user allows them, and those that the user hides.
        unused: The other columns that do not reach the model.
        telling: The columns that tell the label, and reach the model only in another form, such as a lag.
        model_input: What the last step of the model is fitted on; None if that was not seen.
    """

    def __init__(self, baseline: Baseline, chosen: ChosenPoint) -> None:
        self._baseline = baseline
        self._chosen = chosen
        self._splitter = baseline.splitter
        self._request = baseline.first.request
        self._labels = {hidden.name for hidden in chosen.point.layout.columns}
        self._columns = self._read_columns()
        self._targets = as_targets(self._splitter.labels[self._splitter.holdout.train])
        self.hidden: list[str] = []
        self.unused: list[str] = []
        self.telling: list[str] = []
        self.model_input: ModelInput | None = None
        self._check_allowed()
        self._sort()
        self._check_hidden()

    def _read_columns(self) -> dict[str, _SampledColumn]:
        """Return each column of the tables by name, with its values in a sample of the training rows."""
        point = self._chosen.point
        train = self._splitter.holdout.train
        sample = np.unique(np.linspace(0, len(train) - 1, MAX_ROWS).astype(int))
        columns: dict[str, _SampledColumn] = {}
        own_first = sorted(point.layout.rows, key=lambda path: point.table is None or path[0] != point.table.key)
        for path in own_first:
            table = point.tables[path]
            _, at, positions = np.intersect1d(point.layout.rows[path], train[sample], return_indices=True)
            if len(at) < 2:
                continue
            order = positions.argsort()
            dtypes = table.dtypes if hasattr(table, "columns") else repeat(getattr(table, "dtype", ""))
            for number, (name, dtype) in enumerate(zip(column_names(table), dtypes, strict=False)):
                if name not in columns:
                    values = pd.Series(read_column(table, number)[at[order]], name=name)
                    columns[name] = _SampledColumn(str(dtype), values, sample[positions[order]])
        return columns

    def _check_allowed(self) -> None:
        for name in self._request.allow_columns:
            if name in self._labels:
                text = f"the column {name} has the labels themselves, so it stays hidden"
                raise Refused(text, rule="may-change", fix="leave it out of the allowed columns")
            if name not in self._columns and self._chosen.point.table is not None:
                raise self._no_column(name, "allow")

    def _check_hidden(self) -> None:
        for name in self._request.hide_columns:
            if name in self.hidden or name in self._labels:
                continue
            if name not in self._columns:
                raise self._no_column(name, "hide")
            text = f"your own code uses the column {name}, so it cannot be hidden"
            raise Refused(text, rule="may-change", fix="take it out of your features first")

    def _no_column(self, name: str, action: str) -> Refused:
        fix = f"choose from {', '.join(list(self._columns)[:30])}" if self._columns else "leave it out"
        return Refused(f"the table has no column {name!r} to {action}", rule="may-change", fix=fix)

    def _sort(self) -> None:
        """Find out by trial runs which columns the model does not use, and which of them give the label away."""
        baseline, chosen = self._baseline, self._chosen
        names = [name for name in self._columns if name not in self._labels]
        fit = chosen.run.fit._replace(labels=chosen.predicted.labels)
        number = chosen.predicted.fit_number
        probe = ColumnProbe(baseline.program, chosen.run.code, chosen.run.start, fit, baseline.root, number)
        if probe.unshuffled.features is not None:
            self.model_input = describe_input(probe.unshuffled.features, None, ())
        plainly_used = self._plainly_used(probe.unshuffled.features) if names else set()
        probe.unshuffled.release()
        names = [name for name in names if name not in plainly_used]
        telling = [name for name in names if self._must_hide(name)]
        # These get all the time that they need: one that is missed would be a leak.
        self.hidden = probe.unused_among(telling)
        self.telling = [name for name in telling if name not in self.hidden]
        if chosen.point.table is not None:
            rest = [name for name in names if name not in telling]
            self.unused = probe.unused_among(rest, time.monotonic() + PROBING_SECONDS)

    def _plainly_used(self, features: Any) -> set[str]:
        """The columns that the model gets by name, as dummies, or scaled. This saves a run for each."""
        if as_frame(features) is not None:
            given = set(column_names(features))
            texts = (name for name, column in self._columns.items() if column.values.dtype.kind == "O")
            dummies = {name: {f"{name}_{value}" for value in self._columns[name].values[:200]} for name in texts}
            return given | {name for name, columns in dummies.items() if columns & given}
        if not isinstance(features, np.ndarray) or features.dtype.kind not in "biuf" or features.ndim != 2:
            return set()
        positions = next(iter(self._columns.values())).positions[:200]
        if length(features) != len(self._targets):
            return set()
        ranks = {codes_of(column).tobytes() for column in features[positions].T}
        numeric = {
            name: column.values[:200] for name, column in self._columns.items() if column.values.dtype.kind in "biuf"
        }
        return {name for name, values in numeric.items() if codes_of(values.to_numpy()).tobytes() in ranks}

    def _must_hide(self, name: str) -> bool:
        is_known = self._request.knows(name)
        return self._tells(name) if is_known is None else not is_known

    def _tells(self, name: str) -> bool:
        """Whether this column alone explains so much of the label that it may give it away."""
        column = self._columns[name]
        values = column.values
        order = self._splitter.cv_strategy
        if isinstance(order, InTime):
            blocks = order.groups(self._splitter.holdout.train[column.positions])
            if _is_calendar(values.iloc[blocks.argsort(kind="stable")]):
                values = values.isna()  # a date that only some rows have, as of a cancellation, can still tell
        targets = self._targets[column.positions]
        halves = self._halves(column)
        explained = explained_by_tree(values, targets, halves)
        if len(np.unique(hash_values(values))) <= MAX_CATEGORIES:
            explained = max(explained, explained_by_means(values, targets, halves))
        return explained > MAX_EXPLAINED

    def _halves(self, column: _SampledColumn) -> Array:
        """Return a mask that halves the rows for validation. Groups stay together, or a patient's id would tell."""
        groups = self._splitter.cv_strategy.groups(self._splitter.holdout.train[column.positions])
        units = np.arange(len(column.positions)) if groups is None else codes_of(groups)
        return np.asarray(units % 2, bool)

    def table_columns(self) -> tuple[TableColumn, ...]:
        """Return the columns for the plan; none without a table."""
        if self._chosen.point.table is None:
            return ()
        roles: dict[str, ColumnRole] = dict.fromkeys(self.unused, "unused")
        roles.update(dict.fromkeys(self.hidden, "hidden"))
        roles.update(dict.fromkeys(self._labels, "label"))
        columns = (TableColumn(name, column.dtype, roles.get(name, "used")) for name, column in self._columns.items())
        return tuple(column for column in columns if column.role != "unused" or self._can_be_reached(column.name))

    def _can_be_reached(self, name: str) -> bool:
        """Whether changed code could get a column. One that the table's frozen function drops is out of reach."""
        point = self._chosen.point
        if point.table is None or not point.table.is_own or name in self._chosen.run.column_names:
            return True
        results = self._baseline.first.results
        later = {result.key for result in results if result.moment.clock >= point.table.moment.clock}
        return any(name in column_names(table) for path, table in point.tables.items() if path[0] in later)

    def findings(self) -> Iterator[Finding]:
        """Yield what the user should know of the columns."""
        if asked := self._request.hide_columns:
            text = f"Hidden with the labels, as you asked: {listed(asked, most=20)}"
            yield remark("hidden_columns", text).about(*asked)
        if denied := [name for name in self.hidden if name not in asked and self._request.knows(name) is False]:
            text = f"Hidden with the labels, as you have answered earlier: {listed(denied, most=20)}"
            allow = Option("allow_columns", (denied[0],))
            yield remark("hidden_columns", text, f"{if_you_know(denied[:1])}, allow it", allow).about(*denied)
        if telling := [name for name in self.hidden if self._request.knows(name) is None]:
            text = f"Hidden with the labels, since each alone tells them: {listed(telling[:20])}"
            allow = Option("allow_columns", (telling[0],))
            yield remark("hidden_columns", text, f"{if_you_know(telling[:1])}, allow it", allow).about(*telling)
        if len(copies := sorted(self._labels & self._columns.keys())) > np.size(self._splitter.labels[0]):
            text = f"{listed(copies)} are the label in different forms, and are hidden together"
            yield remark("hidden_columns", text).about(*copies)


def _is_calendar(values: pd.Series) -> bool:
    """Whether a column in the order of time is a date or a part of one. `delivery_time` is only named like that."""
    name = CALENDAR_NAME.fullmatch(str(values.name))
    is_number = values.dtype.kind in "iuf"
    if not is_number:
        return name is not None or as_times(values) is not None
    if name is None or (values.dropna() % 1 != 0).any():
        return False
    is_rising = values.nunique() > 2 and (values.diff() >= 0).mean() >= MIN_RISING_SHARE
    return bool(is_rising or (not name["prefix"] and values.nunique() <= 366))
