"""Finds the earliest place at which the labels can be hidden while the unchanged code predicts as before."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.slicing import bound_by
from hexdag_lab.core.evidence.finding import Finding, failed, not_run, passed, remark
from hexdag_lab.judge.plain_files.rows.labels import THREAD_TOLERANCE, Array, TrueLabels, are_equal
from hexdag_lab.judge.plain_files.rows.tables import ValuePath, rows_in
from hexdag_lab.judge.plain_files.rows.time_order import InTime
from hexdag_lab.judge.plain_files.running.replay.program import ARGUMENTS, NAMES, VARIABLES
from hexdag_lab.judge.plain_files.running.replay.replay import Predicted
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenResult

from .baseline import Baseline, BaselineRun, Variables
from .hiding import LabelLayout
from .hiding_points import HidingPoint, HidingPoints
from .lag_search import LagSearch
from .own_leaks import FIX_BELOW_SPLIT, LabelDependence, find_leaking_step, is_only_lags, name_leak


class ChosenPoint(NamedTuple):
    """The hiding point, its run on the holdout with hidden labels, the true labels, and notes for the user."""

    point: HidingPoint
    run: BaselineRun
    predicted: Predicted
    truth: Array
    findings: list[Finding]


class PointSearch:
    """Tries the hiding points in turn.

    Attributes:
        label_sources: For each row, whose label it shows while the holdout's are hidden.
    """

    def __init__(self, baseline: Baseline, points: HidingPoints) -> None:
        self._baseline = baseline
        self._points = points
        self._first = baseline.first
        self._holdout = baseline.splitter.holdout
        self.label_sources = baseline.hide(self._holdout)
        self._dependence: LabelDependence | None = None
        self._has_lags = False
        self._last: BaselineRun | None = None
        self._skips = True
        self._truth, self._predictions = self._first.scored or self._score_last_fold()

    def choose(self) -> ChosenPoint:
        """Return the first point that works. Raises `Refused` if none does."""
        exposed: tuple[HidingPoint, BaselineRun, list[Finding]] | None = None
        for candidate in self._candidates():
            if candidate.table is not None and (self._dependence or self._first.resampling):
                continue
            verified = self._verify(candidate)
            if verified is None:
                continue
            point, run = verified
            point = point._replace(start=run.start, table=self._table_of(point, run))
            exposure = self.exposure(point, run)
            if not exposure:
                return self._result(point, run, [])
            if exposed is None or exposed[0].table is not None:
                exposed = (point, run, [exposure])
        if exposed is None:
            raise self._refusal()
        return self._result(*exposed)

    def _table_of(self, point: HidingPoint, run: BaselineRun) -> SeenResult | None:
        """Return the read from which changes reach the model: a later one if the table passes a shell or database."""
        generated = (result for result in self._first.results[::-1] if result.written_by is not None)
        with_rows = {path[0] for path in point.layout.rows}
        replayed = (result for result in generated if run.times_read[result.key] and result.key in with_rows)
        if point.table is None or point.table.is_own:
            return point.table
        return next(replayed, point.table)

    def _candidates(self) -> Iterator[HidingPoint]:
        yield from self._points.at_readers()
        yield from self._points.at_functions()
        at_variables = self.at_variables()
        yield from at_variables
        if (self._first.is_nested or not at_variables) and self._first.arguments:
            yield from self._at_split()

    def at_variables(self) -> list[HidingPoint]:
        """Return the points that start at the split."""
        with suppress(Exception):  # the user's objects, or the modules that they need, do not load here
            return list(self._points.at_variables())
        return []

    def _at_split(self) -> list[HidingPoint]:
        """Run the unchanged code up to its split, and return the hiding point in its variables, if it gets there."""
        baseline = self._baseline
        points: list[HidingPoint] = []
        run = BaselineRun(baseline, self._points.at_split(), baseline.fit(self._holdout, baseline.true_label_sources))

        def at_split(variables: Variables) -> None:
            points.append(self._points.within(variables))
            run.end()

        run.at_split = at_split
        run.run()
        if not points:
            self._last = self._last or run
        return points

    def _score_last_fold(self) -> tuple[Array, Array]:
        """Return the last fold's labels and predictions from a new run, since the cross-validation has shown none."""
        starts = [point.start for point in self.at_variables()[:1]] + [self._points.at_top()]
        for start in starts:
            point = HidingPoint(start._replace(skips=False), {}, LabelLayout({}, []))
            run = self._baseline.run(point, self._holdout, self._baseline.true_label_sources)
            if run.predicted is not None:
                return run.predicted.labels, run.predicted.predictions
        raise self._baseline.refusal(run, "only the last of its folds")

    def is_faithful(self, run: BaselineRun) -> bool:
        """Return whether a run has predicted the holdout as the first run did."""
        return run.predicted is not None and are_equal(run.predicted.predictions, self._predictions, THREAD_TOLERANCE)

    def _verify(self, point: HidingPoint) -> tuple[HidingPoint, BaselineRun] | None:
        """Return the point with its lags, and a run with hidden labels that predicts as before; else None."""
        baseline = self._baseline
        for skips in dict.fromkeys([self._skips, False]):
            point = point._replace(start=point.start._replace(skips=skips))
            hidden = self._last = baseline.run(point, self._holdout, self.label_sources)
            if self.is_faithful(hidden):
                self._skips = skips
                return point, hidden
            true = baseline.run(point, self._holdout, baseline.true_label_sources)
            if self.is_faithful(true):  # so it is the labels
                self._note_dependence(point, hidden)
                needs_only_lags = self._has_lags and self._dependence is None
                return self.with_lags(point) if needs_only_lags else None
        return None

    def with_lags(self, point: HidingPoint) -> tuple[HidingPoint, BaselineRun] | None:
        """Return the point with the lags below its table, and its run; None unless that predicts as before."""
        order = self._baseline.splitter.cv_strategy
        if point.table is None or not isinstance(order, InTime):
            return None
        lags = LagSearch(self._baseline, point, self._points.finder, order).find(self.label_sources)
        if not lags:
            return None
        point = point._replace(lags=lags)
        run = self._baseline.run(point, self._holdout, self.label_sources)
        return (point, run) if self.is_faithful(run) else None

    def _note_dependence(self, point: HidingPoint, hidden: BaselineRun) -> None:
        """Record that a run with hidden labels predicts otherwise: by lags or a leak. A failed run shows neither.

        A run that fails, or gets other rows, has only filtered by the label, which is no leak.
        """
        if hidden.predicted is None or self._dependence is not None:
            return
        dependence = LabelDependence(point, self.label_sources, hidden.predicted, self._truth, self._predictions)
        if is_only_lags(self._baseline, dependence):
            self._has_lags = True
        else:
            self._dependence = dependence

    def exposure(self, point: HidingPoint, run: BaselineRun) -> Finding | None:
        """Return a finding if changed code would have the true labels in a variable."""
        variables = run.variables
        tables: dict[ValuePath, Any] = {}
        for (scope, name), value in variables.items():
            for number, table in enumerate(rows_in(value)):
                tables[name, scope, number] = table
        # What the file computes from the hidden labels differs from the true ones, unless the model is perfect.
        is_perfect = run.predicted is not None and are_equal(run.predicted.predictions, self._truth)
        names = set() if is_perfect else {path[0] for path in self._points.finder.have_true_labels(tables)}
        for path in self._points.unhidden_in(point):
            if path[0] == VARIABLES:
                names.add(path[1][1])
            elif path[0] == NAMES and path[1] not in point.start.dropped and self._is_kept(path[1]):
                names.add(path[1])
        if all(hidden.path[0] == ARGUMENTS for hidden in point.layout.columns):
            labels = TrueLabels([self._baseline.splitter.labels], None)
            names |= {name for (_, name), value in variables.items() if labels.are_in(value)}
        if not names:
            return None
        text = f"Changed code can read the true test labels in {listed(sorted(names))}, so the verdict is unchecked"
        fix = "below the split, use only its results, and take the rest from the table above it"
        return failed("exposed_labels", text, fix)

    def _is_kept(self, name: str) -> bool:
        """Whether a variable outlives the split, which `train, test = train_test_split(train)` prevents."""
        return self._first.is_nested or name not in bound_by(self._first.statements[self._first.split].node)

    def _result(self, point: HidingPoint, run: BaselineRun, findings: list[Finding]) -> ChosenPoint:
        """Accept a hiding point, and add the findings about leaks and lags that the search has shown."""
        predicted = self._baseline.accept(run)
        if self._first.resampling is None:  # else the first run has named that leak, and no table was tried
            findings = self._with_leak(point, findings)
        if point.lags:
            findings.append(remark("changeable_code", "The lags need earlier labels, so they stay as they are"))
        elif self._has_lags:
            text = "The lags need earlier labels, so only the code below them may change"
            findings.append(remark("changeable_code", text))
        return ChosenPoint(point, run, predicted, self._truth, findings)

    def _with_leak(self, point: HidingPoint, exposures: list[Finding]) -> list[Finding]:
        """Add the finding that says whether the predictions depend on the test labels, or that this is unknown."""
        if self._dependence is not None:
            step = find_leaking_step(self._baseline, self._dependence)
            leak = name_leak(self._baseline, self._dependence, step)
            is_cause_of_exposure = step is not None and step.is_below_split
            return [leak] if is_cause_of_exposure else [leak, *exposures]
        if point.table is None:
            unseen = "Above the split, leaks other than fitted steps and means by group are not checked"
            if self._has_lags:  # no other form of the user's code would help
                return [*exposures, not_run("label_leak", f"{unseen}, because the lags need earlier test labels")]
            text = f"{unseen}, because the test labels could not be hidden there"
            fix = "load and filter the rows in a function that returns their table, and compute the features after it"
            return [*exposures, not_run("label_leak", text, fix)]
        if point.lags:
            return [*exposures, passed("label_leak", "Your forecasts use only the labels of earlier rows")]
        return [*exposures, passed("label_leak", "Your predictions do not depend on the test labels")]

    def _refusal(self) -> Refused:
        """Return the error that explains why the labels could not be hidden anywhere."""
        first = self._first
        file = first.request.file
        if self._last is None:
            text = f"the labels of {file.name} were not found in what it reads, so they cannot be hidden"
            return Refused(text, rule="baseline", fix="read each side of the split once, with pandas or NumPy")
        if self._last.predicted is None:
            return self._baseline.refusal(self._last, "the test labels shuffled")
        where = f"{file.place(first.statements[first.model])} of {file.name}"
        if self._dependence is None and not self._has_lags:
            text = f"{where} predicts otherwise when it runs again, although its random generators are pinned"
            fix = "seed it, and let it depend on neither the clock, the order of a set nor an earlier run"
            return Refused(text, rule="baseline", fix=fix)
        if self._dependence is None:
            text = f"the forecasts of {file.name} use earlier test labels below the split, as lags or to fit again"
            return Refused(text, rule="baseline", fix="make the lags in the whole table, above the split")
        step = find_leaking_step(self._baseline, self._dependence)
        if step is not None and step.is_below_split:
            text = f"in {file.name}, {step.describe(first)}, so its score is not that of unseen rows"
            return Refused(text, rule="baseline", fix=FIX_BELOW_SPLIT)
        text = f"{where} predicts otherwise when the test labels are shuffled, so its score is not that of unseen rows"
        fix = (
            "do not use the test labels to fit, stop early or choose a model, as with eval_set=[(X_test, y_test)]. "
            f"Split validation rows off the training rows for that: `{self._validation_split()}`"
        )
        return Refused(text, rule="baseline", fix=fix)

    def _validation_split(self) -> str:
        option = "shuffle=False" if self._baseline.splitter.cv_strategy.is_ordered else "random_state=0"
        return f"X_fit, X_val, y_fit, y_val = train_test_split(X_train, y_train, {option})"
