"""Names the statement above the split that needs the scored labels, such as a target encoding."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from types import FrameType
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.evidence.finding import Finding, failed
from hexdag_lab.judge.plain_files.checks.label_leak import FIX_ABOVE_SPLIT
from hexdag_lab.judge.plain_files.probes.false_labels import other_level, replace_labels
from hexdag_lab.judge.plain_files.rows.labels import THREAD_TOLERANCE, Array, RowNumbers, are_equal, codes_of, length
from hexdag_lab.judge.plain_files.rows.tables import as_frame, hash_values, tables_in
from hexdag_lab.judge.plain_files.rows.time_order import InTime
from hexdag_lab.judge.plain_files.running.first_run.first_record import FirstRun
from hexdag_lab.judge.plain_files.running.replay.partial_runs import ColumnProbe
from hexdag_lab.judge.plain_files.running.replay.program import DealtFit, SideStatement, Start
from hexdag_lab.judge.plain_files.running.replay.replay import Predicted
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite, RawSite
from hexdag_lab.judge.plain_files.source.cells import CellStatement

from .baseline import Baseline, BaselineRun
from .hiding_points import HidingPoint

MAX_VISITS = 3  #: of a statement in a loop
MAX_COLUMNS = 300
FIX_BELOW_SPLIT = "let that step use only the labels of the training rows"
USES_TEST_MEAN = "Your predictions change when the test labels get another mean"


class LeakingStep(NamedTuple):
    """The first assignment whose result depends on the scored labels."""

    site: CallSite
    is_below_split: bool

    def describe(self, first: FirstRun) -> str:
        """Say where it is, and what it does."""
        return f"{first.place_of(self.site)} (`{masked_code(self.site.text)}`) uses the test labels"


class LabelDependence(NamedTuple):
    """A hiding point from which the code predicts as before with the true labels, but not with hidden ones."""

    point: HidingPoint
    label_sources: RowNumbers
    hidden: Predicted
    truth: Array
    predictions: Array


def is_only_lags(baseline: Baseline, dependence: LabelDependence) -> bool:
    """Return whether only earlier labels matter: then the training rows and the first forecast stay as they are."""
    order = baseline.splitter.cv_strategy
    holdout = baseline.splitter.holdout
    point = dependence.point
    if not isinstance(order, InTime):
        return False
    is_first = order.first_period(holdout.scored)
    # One draw may happen to give the first row its own label.
    again = baseline.run(point, holdout, _with_extremes(baseline, order, dependence.label_sources)).predicted
    for predicted in filter(None, [dependence.hidden, again]):
        if not are_equal(predicted.predictions[is_first], dependence.predictions[is_first], THREAD_TOLERANCE):
            return False
    if dependence.hidden.fit_number is None:
        return True
    start = point.start._replace(rows=point.layout.rows)
    code = baseline.program.edit({}, {})
    fits = (
        baseline.fit(holdout, label_sources, point)
        for label_sources in (baseline.true_label_sources, dependence.label_sources)
    )
    number = dependence.hidden.fit_number
    return len({ColumnProbe(baseline.program, code, start, fit, baseline.root, number).digest for fit in fits}) == 1


def _with_extremes(baseline: Baseline, order: InTime, label_sources: RowNumbers) -> RowNumbers:
    """Return label sources by which the first scored rows show the training label that is farthest from their own."""
    splitter = baseline.splitter
    train, scored = splitter.holdout[:2]
    codes = codes_of(splitter.labels)
    first = scored[order.first_period(scored)]
    label_sources = label_sources.copy()
    is_high = codes[first] > codes.max() / 2
    label_sources[first] = np.where(is_high, train[codes[train].argmin()], train[codes[train].argmax()])
    return label_sources


def name_leak(baseline: Baseline, dependence: LabelDependence, step: LeakingStep | None) -> Finding:
    """Return the finding for code that needs the scored labels, with a rough idea of the score without them."""
    first = baseline.first
    if step is None:
        text = "A feature that reaches the split is the label in another form"
        fix = "drop it from the features, or move the step that makes it below the split"
        finding = failed("label_in_features", text, fix).at(first.place_of(first.splitter.moment.site))
    else:
        text = f"`{masked_code(step.site.text)}` uses the test labels"
        fix = FIX_BELOW_SPLIT if step.is_below_split else FIX_ABOVE_SPLIT
        finding = failed("label_leak", text, fix).at(first.place_of(step.site))
    with suppress(Exception):  # the user's metric
        value = first.scorers[0].load()(dependence.truth, dependence.hidden.predictions)
        return replace(finding, honest_value=float(value))
    return finding


class OtherLevelRun(BaselineRun):
    """Gives the hidden labels of a fit another mean, but only in the variables that have just the test rows."""

    def __init__(self, baseline: Baseline, start: Start, fit: DealtFit) -> None:
        label_sources = other_level(fit.labels, np.random.Generator(np.random.PCG64()))
        super().__init__(baseline, start, fit._replace(labels=fit.labels[label_sources]))
        self._hidden_labels = fit.labels

    def execute(self, statement: CellStatement, side: SideStatement | None) -> None:
        """Run a statement. A split may take several, so each one may have made a table of the test rows."""
        super().execute(statement, side)
        if self.dealt_at is None:
            return
        count = len(self._hidden_labels)
        tables = [table for value in self.names.values() for _, table in tables_in(value) if length(table) == count]
        replace_labels(tables, np.arange(count), self._hidden_labels, self.fit.labels)


class _AssignmentTrace(BaselineRun):
    """Notes what each assignment before the model's fit has left in its variables."""

    traces_assignments = True

    def trace(self) -> dict[tuple[RawSite, int], list[Any]]:
        self._visits = Counter[RawSite]()
        self._values: dict[tuple[RawSite, int], list[Any]] = {}
        self.below_split: set[RawSite] = set()
        self.run()
        return self._values

    def fit_model(self, call: OwnerCall) -> Any:
        return super().fit_model(call) if self.dealt_at is None else self.end()

    def on_assignment(self, site: RawSite, names: tuple[str, ...], frame: FrameType) -> None:
        """Record the columns of the variables that a statement has just assigned."""
        rows = self.fit.deal.rows
        if self.dealt_at is not None:
            # A later period shows labels of the training rows, so each table of its rows would differ.
            if self._first.splitter.cv_strategy.is_ordered or self.predicted is not None:
                self.end()
            self.below_split.add(site)
            rows = len(self.fit.deal.scored)
        self._visits[site] += 1
        if self._visits[site] <= MAX_VISITS:
            variables = {**frame.f_globals, **frame.f_locals}
            columns = self._values[site, self._visits[site]] = []
            for name in names:
                with suppress(Exception):  # the user's objects
                    columns += _columns_of(variables.get(name), rows)


def _columns_of(value: Any, rows: int) -> list[tuple[Array, bool]]:
    """Return the hashes of each column, and whether it has a value for each row."""
    if hasattr(value, "get_params"):
        value = {
            name: item for name, item in vars(value).items() if name.endswith("_") and isinstance(item, np.ndarray)
        }
    if isinstance(value, dict):
        return [column for item in list(value.values())[:MAX_COLUMNS] for column in _columns_of(item, rows)]
    if isinstance(value, float | np.floating):
        value = [value]
    if not length(value) or hasattr(value, "toarray"):
        return []
    frame = as_frame(value)
    columns = np.reshape(value, (length(value), -1)).T if frame is None else [column for _, column in frame.items()]
    # A sum in another order differs in its last digits.
    rounded = (column.astype(np.float32) if column.dtype.kind == "f" else column for column in columns[-MAX_COLUMNS:])
    return [(hash_values(column), length(value) >= rows) for column in rounded]


def find_leaking_step(baseline: Baseline, dependence: LabelDependence) -> LeakingStep | None:
    """Compare a run on the true labels with one on hidden ones; None if they agree until the model is fitted."""
    point = dependence.point
    holdout = baseline.splitter.holdout
    start = point.start._replace(rows=point.layout.rows)
    fits = (
        baseline.fit(holdout, label_sources, point)
        for label_sources in (baseline.true_label_sources, dependence.label_sources)
    )
    runs = [_AssignmentTrace(baseline, start, fit) for fit in fits]
    true, hidden = (run.trace() for run in runs)
    later_rows = len(holdout.scored) if baseline.splitter.cv_strategy.is_ordered else 0
    for key, columns in true.items():
        pairs = zip(columns, hidden.get(key, ()), strict=False)
        if any(_differs(ours, theirs, is_long, later_rows) for (ours, is_long), (theirs, _) in pairs):
            return LeakingStep(CallSite(*key[0]), key[0] in runs[0].below_split)
    return None


def _differs(true: Array, hidden: Array, is_long: bool, later_rows: int) -> bool:
    """Whether a column differs between the two runs by more than the false labels themselves do.

    The labels differ in their order, or in the later rows.
    """
    if not is_long:
        return not np.array_equal(true, hidden)
    if not later_rows:
        return not np.array_equal(np.sort(true), np.sort(hidden))
    is_drawn = np.isin(hidden[-later_rows:], true[:-later_rows]).all()
    end = len(true) - later_rows + (not is_drawn)
    return not np.array_equal(true[:end], hidden[:end])
