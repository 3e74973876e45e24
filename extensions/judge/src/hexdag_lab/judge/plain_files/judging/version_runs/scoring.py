"""`RunScore`: reads the `ScoredRun` of a version from the trace of its run."""

from __future__ import annotations

import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from hashlib import sha256
from math import isfinite
from typing import Any

import numpy as np

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, leading_to
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of, split_moment
from hexdag_lab.judge.plain_files.facts.scoring import class_indicators
from hexdag_lab.judge.plain_files.judging.folds.hiding import LabelLayout, Tables
from hexdag_lab.judge.plain_files.rows.labels import Array, as_array, length, take
from hexdag_lab.judge.plain_files.rows.rows import hash_rows, spread_rows
from hexdag_lab.judge.plain_files.rows.scorers import (
    LibraryScorer,
    MetricFunction,
    OwnScorer,
    Scorer,
    freeze_function,
    with_direction,
)
from hexdag_lab.judge.plain_files.rows.tables import ValuePath, column_names, hash_values, read_column, tables_in
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreCandidate, is_of_same_model
from hexdag_lab.judge.plain_files.running.first_run.statement_facts import StatementFacts
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.tracing.outputs import is_output
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair

from .code_facts import code_facts, is_library_prediction, statement_hash
from .row_finder import ProbedRows, RowFinder
from .scored_run import UNKNOWN, MetricFacts, PredictedRows, ScoredRun
from .splits import describe_rule, record_split

MAX_SAMPLED_LABELS = 2_000
MAX_PROBED_FOLDS = 10
MAX_HASHED_COLUMNS = 500
WEIGHTS = "sample_weight"


class RunScore:
    """The main score of a run that has one."""

    def __init__(self, checked: CheckedRun, main: SeenEvaluation, modules: list[str]) -> None:
        self.checked = checked
        self.main = main
        self.rows = RowFinder(checked, main)
        self._modules = modules

    @cached_property
    def read_tables(self) -> Tables:
        """The tables that the file's readers have returned, by the key of the call."""
        tables: dict[ValuePath, Any] = {}
        for result in self.checked.trace.results:
            if not result.is_own and result.moment.clock < self.main.score.moment.clock:
                with suppress(Exception):  # the user's objects
                    tables.update(tables_in(result.value.view(), (result.key,)))
        return tables

    @cached_property
    def layout(self) -> LabelLayout:
        """Where the divided rows and their labels are in those tables."""
        return self.rows.locate(self.read_tables)

    @cached_property
    def split_statement(self) -> int:
        """The last statement that decides on the test rows. If that was not seen, the one before the fit."""
        checked, main = self.checked, self.main
        if main.score.validation is not None:
            return main.score.moment.statement
        if main.candidate is not None:
            return main.candidate.splitter.last_statement
        sides = next((sides for sides in rows_of(checked).sides if sides.is_main), None)
        moment = None if sides is None else split_moment(checked.trace, sides)
        if moment is not None:
            return moment.statement
        fitting = main.score.moment.statement if main.fit is None else checked.statement_at(main.fit.clock)
        return fitting - 1

    @cached_property
    def model_facts(self) -> list[StatementFacts]:
        """Those of the statements that run once the test rows are settled."""
        fit = self.main.fit
        is_nested = fit is None or self.checked.statement_at(fit.clock) <= self.split_statement
        first = self.split_statement if is_nested else self.split_statement + 1
        return self.checked.run.facts[max(0, first) : self.main.score.moment.statement + 1]

    @property
    def has_unseeded_model(self) -> bool:
        """Whether the code draws random numbers without a seed once the test rows are settled."""
        return any(facts.draws_unseeded for facts in self.model_facts)

    def may_read_test_labels(self) -> bool:
        """Return False only if the metric gets a model's output, and no line on its way reads the test labels."""
        main, run = self.main, self.checked.run
        if main.use is None or main.fit is None or len(self.rows.folds):
            return True
        split = self.split_statement
        predicting = self.checked.statement_at(main.use.clock)
        if not is_output(main.predictions, main.use.output) or self.checked.statement_at(main.fit.clock) <= split:
            return True
        nodes = [statement.node for statement in run.statements]
        tables = {path: table for name, value in run.variables.items() for path, table in tables_in(value, (name,))}
        holders = {column.path[0] for column in ProbedRows(self.rows, 0).locate(tables, only_test_tables=True).columns}
        # A variable that the file has changed or deleted since the split may have had them.
        of_split = {name for node in nodes[: split + 1] for name in bound_by(node)}
        changed = {name for node in nodes[split + 1 :] for name in bound_by(node) | changed_by(node)}
        holders |= of_split & (changed | (of_split - run.variables.keys()))
        leading = (index for index in leading_to(nodes, predicting) if index > split)
        return any(not holders.isdisjoint(run.facts[index].variables) for index in leading)

    @cached_property
    def scorer(self) -> Scorer | None:
        """The metric without its weights; None if it cannot be called again."""
        main = self.main
        call = main.score.call
        if main.candidate is not None:
            return main.candidate.scorer
        if call.own is None:
            keywords = {name: value for name, value in call.keywords.items() if name != WEIGHTS}
            return LibraryScorer(call.metric, keywords, main.position, call.units)
        with suppress(Exception):  # the user's function
            scorer = OwnScorer(call.metric, "min", freeze_function(call.own, self._modules), main.position)
            if main.score.validation is not None:  # the user's scorer says the direction
                return scorer._replace(best="min" if call.is_negated else "max")
            return with_direction(scorer, main.labels, main.predictions, call.value)
        return None

    @cached_property
    def calls(self) -> list[SeenScore]:
        """The calls of the metric that make the score."""
        return [self.main.score] if self.main.candidate is None else self.main.candidate.calls

    def probed_rows(self) -> list[ProbedRows]:
        """Return the rows that get false labels, one run after the other.

        The last fold stands for all, unless the user's own code has a hand in what each predicts."""
        folds = list(range(len(self.rows.split.tests)))[::-1]
        is_direct = all(call.model is not None and call.model.is_direct for call in self.calls)
        return [ProbedRows(self.rows, fold) for fold in folds[: 1 if is_direct else MAX_PROBED_FOLDS]]

    @property
    def splitter(self) -> Splitter | None:
        """The splitter of the main score; None if no study could follow its split."""
        return None if self.main.candidate is None else self.main.candidate.splitter

    @cached_property
    def identities(self) -> tuple[PredictedRows, str]:
        """The hash and the position of each divided row, and a hash of the tables in which they were found."""
        located, table = self._located
        if (located.positions[self.rows.scored] >= 0).all():
            return located, table
        return PredictedRows(positions=located.numbers if self.rows.is_split else UNKNOWN, numbers=located.numbers), ""

    @cached_property
    def _located(self) -> tuple[PredictedRows, str]:
        """Return each row's hash and position in the read tables, or -1 if in none, and a hash of those tables."""
        count = len(self.rows.split.labels)
        hashes = np.zeros(count, np.uint64)
        positions = np.full(count, -1)
        total = np.zeros(1, np.uint64)
        layout = self.layout
        for path in dict.fromkeys(column.path for column in layout.columns):
            rows = layout.rows[path]
            places = np.flatnonzero(rows >= 0)
            of_table = hash_rows(self.read_tables[path])
            hashes[rows[places]] += of_table[places]
            positions[rows[places]] = places
            total += of_table.sum()
        return PredictedRows(hashes=hashes, positions=positions, numbers=np.arange(count)), str(total[0])

    def describe(self, *, fits_folds: bool, sampled_labels: Array | None = None) -> ScoredRun:
        """Return what the run shows. A cross-validation keeps no predictions, unless it `fits_folds` again.

        Its metric is sampled on its test labels, unless others are given."""
        checked, main = self.checked, self.main
        identities, table = self.identities
        scored = self.rows.scored
        cv_strategy = self.rows.cv_strategy
        groups = None if cv_strategy is None else cv_strategy.groups(scored)
        if groups is None and len(np.unique(scored)) < len(scored):  # the file's folds score a row several times
            groups = scored
        test = identities.take(scored)._replace(folds=self.rows.folds, groups=UNKNOWN if groups is None else groups)
        if main.score.validation is not None and not fits_folds:
            test = test._replace(labels=main.labels[scored])
        else:
            labels, predictions = scored_arrays(self.calls, main.position)
            test = test._replace(labels=labels, fits=predictions[None], weights=self._weights())
        code = code_facts(checked, main, self.rows.split.labels)
        split, is_copy = record_split(checked, self.rows, self.splitter, self._located[0])
        down_to_split = checked.run.facts[: self.split_statement + 1]
        return ScoredRun(
            test=test._replace(is_copy=is_copy),
            split=split,
            split_rule=describe_rule(checked.trace, self.splitter),
            metric=self._metric_facts(test.labels if sampled_labels is None else sampled_labels),
            code=code._replace(computed_inputs=self._computed_inputs()),
            table=table,
            is_ordered=cv_strategy is not None and cv_strategy.is_ordered,
            has_unseeded_rows=any(facts.draws_unseeded for facts in down_to_split),
            modules=tuple(checked.modules),
            failing=tuple(statement_hash(checked.run.statements[index].node) for index in checked.run.failed),
        )

    def _computed_inputs(self) -> tuple[str, ...] | None:
        """Return hashes of the model's input columns that are in no table as read, or None if that is unknown."""
        use = self.main.use
        if use is None or not is_library_prediction(self.main):
            return None
        with suppress(Exception):  # the user's tables
            if not 0 < len(column_names(use.features)) <= MAX_HASHED_COLUMNS:
                return None
            inputs = set(_hash_columns(use.features))
            for path, rows in self.layout.rows.items():
                matched = np.flatnonzero(np.isin(rows, self.rows.scored))
                if len(matched) == len(self.rows.scored):
                    places = matched[rows[matched].argsort()][self.rows.scored.argsort().argsort()]
                    inputs.difference_update(_hash_columns(take(self.read_tables[path], places)))
            return tuple(sorted(inputs))
        return None

    def _weights(self) -> Array:
        weights = self.main.score.call.keywords.get(WEIGHTS)
        return as_array(weights) if length(weights) == len(self.rows.scored) else UNKNOWN

    def _metric_facts(self, labels: Array) -> MetricFacts:
        """Describe the metric: its name, value and direction, and its results for made-up predictions."""
        main = self.main
        call = main.score.call
        facts = MetricFacts(
            name=call.label,
            value=call.score if main.candidate is None else main.candidate.value,
            others=tuple(dict.fromkeys(other.scorer.name for other in other_metrics(self.checked, main.candidate))),
            is_mean_of_folds=len(self.rows.folds) > 0 and not self.rows.is_out_of_fold,
        )
        if self.scorer is None:
            return facts
        scale = 100 if call.own is None and call.units.is_percent else 1
        samples = (None if value is None else value / scale for value in sample_metric(self.scorer.load(), labels))
        return facts._replace(best=self.scorer.best, samples=tuple(samples))


def _hash_columns(table: Any) -> Iterator[str]:
    for column in range(len(column_names(table)))[:MAX_HASHED_COLUMNS]:
        yield sha256(hash_values(read_column(table, column)).tobytes()).hexdigest()[:16]


def other_metrics(checked: CheckedRun, chosen: ScoreCandidate | None) -> list[ScoreCandidate]:
    """Return the other metrics that the code calls for the same model."""
    if chosen is None:
        return []
    called = (candidate for candidate in checked.choice.candidates if not candidate.seen.call.is_implied)
    return [candidate for candidate in called if is_of_same_model(candidate, chosen)]


def scored_arrays(calls: list[SeenScore], position: int, pairs: Sequence[Pair] = ()) -> tuple[Array, Array]:
    """Return the labels and the predictions of a score. A cross-validation is fitted again, on any given `pairs`."""
    last = calls[-1]
    if last.validation is None:
        arguments = [seen.call.arguments for seen in calls]
    else:
        arguments = [_fit_fold(last, pair) for pair in pairs or last.validation.pairs]
    labels = np.concatenate([pair[position] for pair in arguments])
    return labels, np.concatenate([pair[1 - position] for pair in arguments])


def _fit_fold(score: SeenScore, pair: Pair) -> tuple[Array, Array]:
    assert score.repeat is not None
    # A search has chosen its settings on these very rows, so it runs whole within the fold.
    repeat = score.repeat._replace(best_params=None)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        calls = repeat.validation.score_calls(repeat.fit(pair), pair)
    return next(call for call in calls if call.identity == score.call.identity).arguments


def sample_metric(metric: MetricFunction, labels: Array) -> Iterator[float | None]:
    """Yield a metric's values for made-up predictions. They tell two metrics apart, however these are written."""
    order = labels.argsort() if labels.ndim == 1 else np.lexsort(labels.reshape(len(labels), -1).T)
    labels = labels[order[spread_rows(len(labels), MAX_SAMPLED_LABELS)]]
    for predictions in _made_up_predictions(labels):
        value = None
        with suppress(Exception), warnings.catch_warnings():  # it takes no predictions of this kind
            warnings.simplefilter("ignore")
            value = float(metric(labels.copy(), predictions))
        yield value if value is not None and isfinite(value) else None


def _made_up_predictions(labels: Array) -> Iterator[Any]:
    """Yield fixed predictions of several kinds, on which two metrics can be compared."""
    generator = np.random.Generator(np.random.PCG64(0))
    count = len(labels)
    others = generator.permutation(count)
    # Labels: shuffled ones, mostly right ones, and always the same. Then one probability for each row.
    yield labels[others]
    yield labels[np.where(generator.random(count) < 0.7, np.arange(count), others)]
    yield labels[np.zeros(count, int)]
    yield generator.random(labels.shape)
    # Probabilities, of which some are far off.
    classes = len(np.unique(labels))
    chances = generator.random((count, classes if classes < count / 2 else 1)) ** 8
    if labels.ndim == 1 and chances.shape[1] > 1:
        chances = chances + class_indicators(labels) / 10
    yield chances / chances.sum(axis=1, keepdims=True)
    # Small errors and huge ones, for a metric that forgives either.
    is_amount = labels.dtype.kind in "iuf"
    for size in (0.01, 1, 100):
        yield labels + size * labels.std() * generator.normal(size=labels.shape) if is_amount else None
