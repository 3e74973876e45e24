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
from .lag_search import LagSearch
from .openings import LabelOpening, Openings
from .own_leaks import FIX_BELOW_SPLIT, LabelDependence, find_leaking_step, is_only_lags, name_leak


class SurveyResult(NamedTuple):
    """The opening of a study, its run on the holdout with hidden labels, the true labels, and notes for the user."""

    opening: LabelOpening
    run: BaselineRun
    predicted: Predicted
    truth: Array
    findings: list[Finding]


class Survey:
    """Tries the openings in turn.

    Attributes:
        donors: For each row, whose label it shows while the holdout's are hidden.
    """

    def __init__(self, baseline: Baseline, openings: Openings) -> None:
        self._baseline = baseline
        self._openings = openings
        self._first = baseline.first
        self._holdout = baseline.splitter.holdout
        self.donors = baseline.hide(self._holdout)
        self._dependence: LabelDependence | None = None
        self._has_lags = False
        self._last: BaselineRun | None = None
        self._skips = True
        self._truth, self._predictions = self._first.scored or self._score_last_fold()

    def choose(self) -> SurveyResult:
        """Return the first opening that works. Raises `Refused` if none does."""
        exposed: tuple[LabelOpening, BaselineRun, list[Finding]] | None = None
        for candidate in self._candidates():
            if candidate.table is not None and (self._dependence or self._first.resampling):
                continue
            verified = self._verify(candidate)
            if verified is None:
                continue
            opening, run = verified
            opening = opening._replace(start=run.start, table=self._table_of(opening, run))
            exposure = self.exposure(opening, run)
            if not exposure:
                return self._result(opening, run, [])
            if exposed is None or exposed[0].table is not None:
                exposed = (opening, run, [exposure])
        if exposed is None:
            raise self._refusal()
        return self._result(*exposed)

    def _table_of(self, opening: LabelOpening, run: BaselineRun) -> SeenResult | None:
        """If the table passes through a shell line or a database, no change above that would reach the model."""
        generated = (result for result in self._first.results[::-1] if result.written_by is not None)
        with_rows = {path[0] for path in opening.layout.rows}
        replayed = (result for result in generated if run.times_read[result.key] and result.key in with_rows)
        if opening.table is None or opening.table.is_own:
            return opening.table
        return next(replayed, opening.table)

    def _candidates(self) -> Iterator[LabelOpening]:
        yield from self._openings.at_readers()
        yield from self._openings.at_functions()
        at_variables = self.at_variables()
        yield from at_variables
        if (self._first.is_nested or not at_variables) and self._first.arguments:
            yield from self._at_split()

    def at_variables(self) -> list[LabelOpening]:
        """Return the openings that start at the split."""
        with suppress(Exception):  # the user's objects, or the modules that they need, do not load here
            return list(self._openings.at_variables())
        return []

    def _at_split(self) -> list[LabelOpening]:
        baseline = self._baseline
        openings: list[LabelOpening] = []
        run = BaselineRun(baseline, self._openings.at_split(), baseline.fit(self._holdout, baseline.true_donors))

        def at_split(variables: Variables) -> None:
            openings.append(self._openings.within(variables))
            run.end()

        run.at_split = at_split
        run.run()
        if not openings:
            self._last = self._last or run
        return openings

    def _score_last_fold(self) -> tuple[Array, Array]:
        """The cross-validation has shown no predictions, so they come from a run on the true labels."""
        starts = [opening.start for opening in self.at_variables()[:1]] + [self._openings.at_top()]
        for start in starts:
            opening = LabelOpening(start._replace(skips=False), {}, LabelLayout({}, []))
            run = self._baseline.run(opening, self._holdout, self._baseline.true_donors)
            if run.predicted is not None:
                return run.predicted.labels, run.predicted.predictions
        raise self._baseline.refusal(run, "only the last of its folds")

    def is_faithful(self, run: BaselineRun) -> bool:
        """Return whether a run has predicted the holdout as the first run did."""
        return run.predicted is not None and are_equal(run.predicted.predictions, self._predictions, THREAD_TOLERANCE)

    def _verify(self, opening: LabelOpening) -> tuple[LabelOpening, BaselineRun] | None:
        """Return the opening with its lags, and a run with hidden labels that predicts as before; else None."""
        baseline = self._baseline
        for skips in dict.fromkeys([self._skips, False]):
            opening = opening._replace(start=opening.start._replace(skips=skips))
            hidden = self._last = baseline.run(opening, self._holdout, self.donors)
            if self.is_faithful(hidden):
                self._skips = skips
                return opening, hidden
            true = baseline.run(opening, self._holdout, baseline.true_donors)
            if self.is_faithful(true):  # so it is the labels
                self._note_dependence(opening, hidden)
                needs_only_lags = self._has_lags and self._dependence is None
                return self.with_lags(opening) if needs_only_lags else None
        return None

    def with_lags(self, opening: LabelOpening) -> tuple[LabelOpening, BaselineRun] | None:
        """Return the opening with the lags below its table, and its run; None unless that predicts as before."""
        order = self._baseline.splitter.arrangement
        if opening.table is None or not isinstance(order, InTime):
            return None
        lags = LagSearch(self._baseline, opening, self._openings.finder, order).find(self.donors)
        if not lags:
            return None
        opening = opening._replace(lags=lags)
        run = self._baseline.run(opening, self._holdout, self.donors)
        return (opening, run) if self.is_faithful(run) else None

    def _note_dependence(self, opening: LabelOpening, hidden: BaselineRun) -> None:
        """A run that fails, or gets other rows, has only filtered by the label, which is no leak."""
        if hidden.predicted is None or self._dependence is not None:
            return
        dependence = LabelDependence(opening, self.donors, hidden.predicted, self._truth, self._predictions)
        if is_only_lags(self._baseline, dependence):
            self._has_lags = True
        else:
            self._dependence = dependence

    def exposure(self, opening: LabelOpening, run: BaselineRun) -> Finding | None:
        """Return a finding if changed code would have the true labels in a variable."""
        variables = run.variables
        tables: dict[ValuePath, Any] = {}
        for (scope, name), value in variables.items():
            for number, table in enumerate(rows_in(value)):
                tables[name, scope, number] = table
        # What the file computes from the hidden labels differs from the true ones, unless the model is perfect.
        is_perfect = run.predicted is not None and are_equal(run.predicted.predictions, self._truth)
        names = set() if is_perfect else {path[0] for path in self._openings.finder.have_true_labels(tables)}
        for path in self._openings.unhidden_in(opening):
            if path[0] == VARIABLES:
                names.add(path[1][1])
            elif path[0] == NAMES and path[1] not in opening.start.dropped and self._is_kept(path[1]):
                names.add(path[1])
        if all(hidden.path[0] == ARGUMENTS for hidden in opening.layout.columns):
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

    def _result(self, opening: LabelOpening, run: BaselineRun, findings: list[Finding]) -> SurveyResult:
        predicted = self._baseline.accept(run)
        if self._first.resampling is None:  # else the first run has named that leak, and no table was tried
            findings = self._with_leak(opening, findings)
        if opening.lags:
            findings.append(remark("changeable_code", "The lags need earlier labels, so they stay as they are"))
        elif self._has_lags:
            text = "The lags need earlier labels, so only the code below them may change"
            findings.append(remark("changeable_code", text))
        return SurveyResult(opening, run, predicted, self._truth, findings)

    def _with_leak(self, opening: LabelOpening, exposures: list[Finding]) -> list[Finding]:
        if self._dependence is not None:
            step = find_leaking_step(self._baseline, self._dependence)
            leak = name_leak(self._baseline, self._dependence, step)
            is_cause_of_exposure = step is not None and step.is_below_split
            return [leak] if is_cause_of_exposure else [leak, *exposures]
        if opening.table is None:
            unseen = "Above the split, leaks other than fitted steps and means by group are not checked"
            if self._has_lags:  # no other form of the user's code would help
                return [*exposures, not_run("label_leak", f"{unseen}, because the lags need earlier test labels")]
            text = f"{unseen}, because the test labels could not be hidden there"
            fix = "load and filter the rows in a function that returns their table, and compute the features after it"
            return [*exposures, not_run("label_leak", text, fix)]
        if opening.lags:
            return [*exposures, passed("label_leak", "Your forecasts use only the labels of earlier rows")]
        return [*exposures, passed("label_leak", "Your predictions do not depend on the test labels")]

    def _refusal(self) -> Refused:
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
        option = "shuffle=False" if self._baseline.splitter.arrangement.is_ordered else "random_state=0"
        return f"X_fit, X_val, y_fit, y_val = train_test_split(X_train, y_train, {option})"
