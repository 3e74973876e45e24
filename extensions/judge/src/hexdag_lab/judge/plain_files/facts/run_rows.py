"""Finds the `Sides` of all scores of a run, from the fits, predictions and splits in its trace."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.evidence.finding import Finding, not_run
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, length, take
from hexdag_lab.judge.plain_files.rows.rows import MAX_COLUMNS, has_rows
from hexdag_lab.judge.plain_files.rows.tables import is_table, tables_in
from hexdag_lab.judge.plain_files.running.first_run.planner import split_tables
from hexdag_lab.judge.plain_files.running.splitters.backtest import BacktestSplitter
from hexdag_lab.judge.plain_files.running.tracing.data_flow import OUT_OF_FOLD, SeenUse
from hexdag_lab.judge.plain_files.running.tracing.outputs import follows_from, is_output
from hexdag_lab.judge.plain_files.running.tracing.trace import Division, RunMoment, Trace

from .checked_run import CheckedRun, SeenEvaluation
from .sides import Side, Sides, has_labels

MAX_SIDES = 40
MAX_COMPARED_ROWS = 300_000  #: of all scores together; the main one is always compared


class RunRows(NamedTuple):
    """The sides of a run's scores, those of the main one first, and the scores whose rows were not seen."""

    sides: list[Sides]
    unknown: list[SeenEvaluation]
    sources: list[Any]

    @property
    def held_out(self) -> list[Sides]:
        """Those whose model was not fitted on the scored rows."""
        return [sides for sides in self.sides if not sides.has_seen_test_rows]

    @property
    def of_models(self) -> RunRows:
        """Return these rows with only the sides that a model was seen to get."""
        return self._replace(sides=[sides for sides in self.sides if sides.estimator is not None])

    def missing(self, check: str, question: str) -> Finding:
        """Return the finding of a check that has no held-out rows to look at."""
        if any(sides.is_main for sides in self.sides) or (self.sides and not self.unknown):
            text = f"Not checked {question}, because the model has seen rows that it is scored on"
            return not_run(check, text, "score only rows that it was not fitted on")
        if self.unknown:
            text = f"Not checked {question}, because the rows that the model got were not seen"
            return not_run(check, text, "pass tables or arrays to the model's `fit` and `predict`")
        text = f"Not checked {question}, because no score was found"
        return not_run(check, text, "score the test rows with a metric of scikit-learn")


_ROWS_OF_RUNS: WeakKeyDictionary[CheckedRun, RunRows] = WeakKeyDictionary()


def rows_of(checked: CheckedRun) -> RunRows:
    """Return the rows of a run's scores. The checks share them."""
    if checked not in _ROWS_OF_RUNS:
        _ROWS_OF_RUNS[checked] = _SideFinder(checked).find()
    return _ROWS_OF_RUNS[checked]


class _SideFinder:
    def __init__(self, checked: CheckedRun) -> None:
        self._checked = checked
        self._trace = checked.trace
        self._sources = [table for table in _read_tables(self._trace) if hasattr(table, "columns")]
        nearby = (table for division in self._trace.divisions[-3:] for table in division.nearby)
        tables = [*self._sources, *nearby, *checked.run.tables.values()]
        self._frames = [table for table in tables if hasattr(table, "columns") and table.shape[1] <= MAX_COLUMNS]

    def find(self) -> RunRows:
        """Find the training and test rows of the scores, the main one first, and list those that stay unknown."""
        checked = self._checked
        by_use: dict[object, Sides] = {}
        unknown = []
        rows = 0
        main = [] if checked.main is None else [checked.main]
        # Of the turns of a loop, the last stands for all that have the same name.
        latest = {(turn.score.sites, turn.score.route.names, len(turn.labels)): turn for turn in checked.evaluations}
        for evaluation in [*main, *reversed(latest.values())]:
            key = evaluation.use.clock if evaluation.use else id(evaluation.score.validation)
            if key in by_use or len(by_use) >= MAX_SIDES or rows > MAX_COMPARED_ROWS:
                continue
            sides = self._of_evaluation(evaluation)
            if sides is None:
                unknown.append(evaluation)
                sides = self._of_split(evaluation) if evaluation is checked.main else None
            if sides is None:
                continue
            sides.is_main = evaluation is checked.main
            by_use[key] = sides
            rows += len(sides.test)
        for use in reversed(self._trace.flow.uses[-MAX_SIDES:]):
            if use.labels is not None and use.clock not in by_use and (own := self._of_use(use, use.labels, None)):
                own.is_main = not main and not by_use
                by_use[use.clock] = own
        return RunRows(list(by_use.values()), unknown, self._sources)

    def _of_evaluation(self, evaluation: SeenEvaluation) -> Sides | None:
        """Return the training and test rows behind one score, or None if they cannot be found."""
        score, use = evaluation.score, evaluation.use
        if score.validation is not None:
            estimator = score.repeat.validation.estimator if score.repeat else None
            return self._of_folds(score.validation, estimator, evaluation)
        if use is None:
            return self._of_last_window(evaluation)
        if use.labels is not None:
            return self._of_use(use, use.labels, evaluation)
        if not (is_output(evaluation.predictions, use.output) or follows_from(evaluation.predictions, use.output)):
            # The last model stands for a blend, but proves nothing against the file.
            last = self._of_use(use, evaluation.labels, evaluation)
            return None if last is None or last.has_seen_test_rows else last
        if use.method != OUT_OF_FOLD:
            return self._of_use(use, evaluation.labels, evaluation)
        division = next(split for split in reversed(self._trace.divisions) if split.moment.clock < use.clock)
        return self._of_folds(division, use.estimator, evaluation)

    def _of_last_window(self, evaluation: SeenEvaluation) -> Sides | None:
        """Return the rows of a backtest's last window, which stands for a score of all windows."""
        splitter = None if evaluation.candidate is None else evaluation.candidate.splitter
        if not isinstance(splitter, BacktestSplitter):
            return None
        turn = splitter.turns[-1]
        later = (use for use in self._trace.flow.uses if use.clock > turn.clock and use.method != "transform")
        use = next(later, None)
        return None if use is None else self._of_use(use, splitter.labels[turn.test], None)

    def _of_split(self, evaluation: SeenEvaluation) -> Sides | None:
        """Take the rows from the split alone, for a blend or a formula, whose features are not known."""
        if evaluation.candidate is None:
            return None
        splitter = evaluation.candidate.splitter
        tables = split_tables(self._trace, splitter) or splitter.tables
        if not tables or not has_rows(tables[0]) or length(tables[0]) != len(splitter.labels):
            return None
        train, test = (
            Side(take(tables[0], rows), splitter.labels[rows], self._frames) for rows in splitter.holdout[:2]
        )
        moment = evaluation.score.moment
        self._place(train, 0, moment.clock)
        self._place(test, 1, moment.clock)
        return Sides(train, test, moment.site, moment.clock, None, None, evaluation)

    def _of_folds(self, division: Division, estimator: Any, evaluation: SeenEvaluation) -> Sides | None:
        features, labels = division.arrays[:2]
        if not division.pairs or not has_rows(features):
            return None
        features = features.tocsr() if hasattr(features, "tocsr") else features
        train, test = (
            Side(take(features, rows), take(labels, rows), self._frames, division, rows) for rows in division.pairs[-1]
        )
        return Sides(train, test, division.moment.site, division.moment.clock, estimator, None, evaluation)

    def _of_use(self, use: SeenUse, labels: Any, evaluation: SeenEvaluation | None) -> Sides | None:
        """Pair the rows of a prediction with those of the model's fit, or return None if either are unknown."""
        fit = self._trace.flow.fit_before(use.estimator, use.clock) if evaluation is None else evaluation.fit
        if fit is None or not (has_rows(fit.features) and has_rows(use.features)):
            return None
        if length(fit.labels) != length(fit.features) or length(labels) != length(use.features):
            return None
        train = Side(fit.features, fit.labels, self._frames)
        test = Side(use.features, labels, self._frames)
        self._place(train, 0, fit.clock)
        self._place(test, 1, use.clock)
        return Sides(train, test, use.site, use.clock, use.estimator, fit, evaluation)

    def _place(self, side: Side, position: int, clock: int) -> None:
        """Find the split of which some rows are the first or the second side."""
        for division in reversed(self._trace.divisions):
            if division.moment.clock >= clock or division.kind == "validation":
                continue
            pairs = division.pairs[-MAX_SIDES:]
            for rows in (pair[position] for pair in reversed(pairs) if len(pair[position]) == len(side)):
                tables = (*reversed(division.arrays), *division.nearby)
                if any(_are_labels(table, rows, side.labels) for table in tables if length(table) == division.rows):
                    side.division = division
                    side.rows = rows
                    return


def _are_labels(table: Any, rows: RowNumbers, labels: Array) -> bool:
    if hasattr(table, "tocsr") or not is_table(table):
        return False
    part = take(table, rows)
    return has_labels(part, labels)


def _read_tables(trace: Trace) -> Iterator[Any]:
    for result in trace.results:
        if not result.is_own:
            with suppress(Exception):  # the user's objects
                yield from (table for _, table in tables_in(result.value.view()))


def split_moment(trace: Trace, sides: Sides) -> RunMoment | None:
    """Return where the test rows were taken; None if that was not seen."""
    if sides.test.division is not None:
        return sides.test.division.moment
    count = len(sides.test)
    moments = [selection.moment for selection in trace.selections if len(selection.rows) == count]
    moments += [sample.moment for sample in trace.samples if sample.rows == count]
    moments += [sides.candidate.splitter.moment] if sides.candidate else []
    earlier = (moment for moment in moments if moment.clock < sides.clock)
    return max(earlier, key=lambda moment: moment.clock, default=None)
