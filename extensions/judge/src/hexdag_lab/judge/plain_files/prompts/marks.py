"""Finds what may be a file's score: a metric, an `hx.score`, or the terms of a mean that it has printed."""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from math import fsum
from statistics import fmean
from typing import Any, Literal, NamedTuple

import numpy as np

from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall, is_metric

from .printed import PrintedNumbers
from .row_map import Order, RowMap, RowTurn
from .tracer import DeclaredScore, Iteration, RunPoint, ValueTracer
from .values import MIN_ROWS, Scalar, as_scalar, is_scalar, read_columns

MAX_RIVALS_IN_TURN = 10  #: prompts or models that one row's turn compares
_AVERAGES = re.compile(r"/|mean|average")
_PASSED = re.compile(r"correct|right|pass(ed)?|yes|true|ok|match|✓|✔|✅", re.IGNORECASE)


class MarkColumn(NamedTuple):
    """A number for each row, or a metric's labels and predictions.

    Attributes:
        kind: A "formula" is inferred from the printed number. Of a "fraction", only the two sides are printed.
        sites: The expressions that compute it.
        point: When its last value was known.
        rows: The input of each value; None if only the `positions` of the values among `length` rows are known.
        scale: 100 if the file reports percent.
        best: The direction that the user has declared.
        since: The clock before which its mean cannot have been computed.
        missing: The number of zeros at its end, for the rows that its values lack.
        points: The most that each row can get, if the file divides by their sum.
    """

    kind: Literal["declared", "metric", "computed", "formula", "fraction"]
    sites: tuple[int, ...]
    point: RunPoint
    marks: Sequence[float]
    rows: Order | None = None
    positions: Sequence[int] = ()
    length: int = 0
    metric: MetricCall | None = None
    scale: int = 1
    best: Direction | None = None
    since: int = 0
    missing: int = 0
    points: Sequence[float] = ()


class _Sweep(NamedTuple):
    """The iterations of one pass over the rows. Their inputs are not known in a loop over two lists."""

    iterations: list[Iteration]
    rows: Order | None


Terms = dict[Iteration, list[float]]


def read_output(rows: RowMap, output: str) -> PrintedNumbers:
    """Return what a run has printed and computed."""
    return PrintedNumbers(output, _computed_values(rows))


def find_marks(rows: RowMap, printed: PrintedNumbers) -> list[MarkColumn]:
    """Return the candidates."""
    tracer = rows.tracer
    found = [*_declared(tracer), *(marks_of_metric(*seen) for seen in tracer.metrics)]
    for column in (*_of_tables(rows), *_TermSearch(rows).columns()):
        if len(column.marks) >= MIN_ROWS:
            shown = _as_printed(column, printed) or _with_missing_rows(column, rows.inputs.total(), printed)
            found += [] if shown is None else [shown]
    return found


def _as_printed(column: MarkColumn, printed: PrintedNumbers) -> MarkColumn | None:
    """Return the marks with their scale if the file has printed their mean; otherwise None."""
    count = fsum(column.points) or len(column.marks)
    shown = printed.find_mean(fsum(column.marks), count, column.since)
    if shown is None:
        return None
    marks = column.marks
    if column.points:  # so that their mean is the share of all points
        marks = [mark / fmean(column.points) for mark in marks]
    return column._replace(kind="computed" if shown.is_computed else "fraction", scale=shown.scale, marks=marks)


def _with_missing_rows(column: MarkColumn, count: int, printed: PrintedNumbers) -> MarkColumn | None:
    """Add a 0 for each row that a list of results lacks, if the file prints its sum divided by all `count` rows.

    The list may lack the rows that have failed.
    """
    missing = count - column.length
    is_most = len(column.marks) == column.length > missing > 0
    if not is_most or column.points or not any(column.marks):
        return None
    shown = _as_printed(column._replace(marks=[*column.marks, *[0.0] * missing], missing=missing), printed)
    return None if shown is None or shown.kind == "fraction" else shown._replace(kind="formula")


def _computed_values(rows: RowMap) -> Iterator[tuple[Scalar, int]]:
    """Yield the computed numbers that may be a mean, with their clocks. What is only read may be a row's own mark.

    With few rows, a mean is often a round number, as a row's own mark is.
    """
    tracer = rows.tracer
    for site, scalars in tracer.scalars.items():
        node = tracer.code.sites[site].node
        floats = [(value, point) for value, point in scalars if isinstance(value, float)]
        if not floats or isinstance(node, ast.Name | ast.Attribute):
            continue
        may_be_running_mean = _AVERAGES.search(ast.unparse(node)) is not None
        yield from ((value, point.clock) for value, point in floats if may_be_running_mean or not rows.turn_at(point))
    row_counts = set(map(len, rows.orders()))
    for _, point, columns in tracer.tables:  # such as the means of `groupby`
        for values in columns.values():
            if len(values) not in row_counts and not rows.turn_at(point):
                yield from ((value, point.clock) for value in values)


def _as_mark(value: Scalar) -> float | None:
    """Return None for what is no number."""
    if isinstance(value, bool | int | float):
        return float(value)
    return None


def _marks_of(values: Sequence[Scalar]) -> list[float | None]:
    """Convert values to marks. Words such as "correct" and "wrong" become 1 and 0."""
    texts = {value for value in values if isinstance(value, str)}
    passed = {text for text in texts if _PASSED.fullmatch(text.strip())}
    if passed and len(texts) <= MAX_RIVALS_IN_TURN:
        return [float(value in passed) for value in values]
    return list(map(_as_mark, values))


def marks_of_metric(site: int, point: RunPoint, call: MetricCall) -> MarkColumn:
    """Return whether each row is right, or else its error."""
    labels, predictions = (np.asarray(array).reshape(len(array), -1) for array in call.arguments)
    marks = [0.0] * len(labels)
    if call.metric.endswith("_error") and labels.shape == predictions.shape:
        marks = np.abs(labels.astype(float) - predictions.astype(float)).mean(axis=1).tolist()
    elif labels.shape == predictions.shape:
        is_right = (labels == predictions).all(axis=1)
        marks = (~is_right if call.metric.endswith("_loss") else is_right).astype(float).tolist()
    return MarkColumn("metric", (site,), point, marks, None, range(len(marks)), len(marks), call)


def _declared(tracer: ValueTracer) -> Iterator[MarkColumn]:
    """Yield the marks of each `hx.score`. Calls for single rows in one loop make one column."""
    singles: dict[Hashable, list[DeclaredScore]] = defaultdict(list)
    for score in tracer.declared:
        if len(score.args) == 1 and is_scalar(score.args[0]):
            loop = next((outer.loop for outer in _around(score.point) if outer.loop is not None), None)
            singles[score.site, score.point.statement, id(loop)].append(score)
        elif (column := _of_declared(score)) is not None:
            yield column
    for scores in singles.values():
        marks = [score.args[0] for score in scores]
        keywords = scores[-1].keywords | {"row": [score.keywords.get("row") for score in scores]}
        if (column := _of_declared(scores[-1]._replace(args=(marks,), keywords=keywords))) is not None:
            yield column


def _of_declared(score: DeclaredScore) -> MarkColumn | None:
    """Return the marks that one `hx.score` gives the rows, or None if they are too few or its metric is unknown."""
    site, point, args, keywords = score
    if len(args) == 1:
        marks = [_as_mark(value) or 0.0 for value in _column_of(args[0])]
        column = MarkColumn("declared", (site,), point, marks, None, range(len(marks)), len(marks))
    elif is_metric(name := getattr(args[0], "__name__", "")):
        options = {key: value for key, value in keywords.items() if key not in ("row", "best", "groups")}
        arrays = np.array(_column_of(args[1])), np.array(_column_of(args[2]))
        value = float(args[0](*arrays, **options)) if arrays[1].dtype.kind != "O" else fmean(arrays[0] == arrays[1])
        call = MetricCall(name, arrays, options, value, "")
        column = marks_of_metric(site, point, call)._replace(kind="declared")
    else:
        return None
    inputs = _column_of(keywords.get("row", ()))
    if len(inputs) == len(column.marks) and all(isinstance(text, str) for text in inputs):
        column = column._replace(rows=tuple(map(str, inputs)))
    return column._replace(best=keywords.get("best")) if len(column.marks) >= MIN_ROWS else None


def _column_of(values: Any) -> list[Scalar]:
    return [] if values is None else [as_scalar(value) for value in read_columns(values).get((), ())]


def _of_tables(rows: RowMap) -> Iterator[MarkColumn]:
    """Yield each column of each table that the run has seen as possible marks."""
    for site, point, columns in rows.tracer.tables:
        inputs = max(columns.values(), key=lambda values: len(rows.inputs_in(values)))
        has_inputs = len(rows.inputs_in(inputs)) == len(set(inputs))
        for values in columns.values():
            marks = {position: mark for position, mark in enumerate(_marks_of(values)) if mark is not None}
            order = tuple(str(inputs[position]) for position in marks) if has_inputs else None
            column = MarkColumn("computed", (site,), point, list(marks.values()), order, list(marks), len(values))
            yield column._replace(since=point.clock)


def _around(point: RunPoint) -> Iterator[Iteration]:
    return iter(()) if point.iteration is None else point.iteration.chain()


class _TermSearch:
    """Makes a column of the values that an expression has had in each row's turn."""

    def __init__(self, rows: RowMap) -> None:
        self._rows = rows
        self._tracer = rows.tracer
        self._lengths = set(map(len, rows.orders()))
        self._sweeps: dict[Hashable, _Sweep] = {}
        self._last: dict[Hashable, RunPoint] = {}

    def columns(self) -> Iterator[MarkColumn]:
        """Yield each series of values by row whose mean may be a score, from expressions and from counters."""
        tracer = self._tracer
        counters: dict[str, list[int]] = defaultdict(list)
        for site, scalars in tracer.scalars.items():
            if counter := tracer.code.sites[site].counter:
                counters[counter].append(site)
            yield from self._of_expression(site, scalars)
        for site, records in tracer.records.items():
            if tracer.code.sites[site].is_item:
                yield from self._of_expression(site, [(True, point) for _, point in records])
        counts = {
            tuple(sites): self._terms([entry for site in sites for entry in tracer.scalars[site]])
            for sites in counters.values()
        }
        for sites, sweeps in counts.items():
            for key, terms in sweeps.items():
                others = [other[key] for other in counts.values() if key in other]
                yield from self._of_counter(sites, key, terms, others)
            yield from self._of_idle_counter(sites, sweeps)

    def _of_idle_counter(self, sites: tuple[int, ...], counted: dict[Hashable, Terms]) -> Iterator[MarkColumn]:
        """Yield marks of 0 for each sweep of the same loop that never reaches the counter, as if no row is right."""
        loops = {self._sweeps[key].iterations[0].site for key in counted}
        for key, sweep in self._sweeps.items():
            if key not in counted and sweep.iterations[0].site in loops:
                yield self._column(sites, key, dict.fromkeys(sweep.iterations, 0.0), sweep.iterations)

    def _of_expression(self, site: int, values: Sequence[tuple[Scalar, RunPoint]]) -> Iterator[MarkColumn]:
        """Yield the columns of marks that the values of one expression could form."""
        details = self._tracer.code.sites[site]
        if details.is_item and all(isinstance(value, str) for value, _ in values):
            yield from self._of_expression(site, [(True, point) for _, point in values])  # as in `len(right_ones)`
        if not (details.is_item or details.counter) and _is_constant(details.node, values):
            return
        for key, terms in self._terms(values).items():
            means = {iteration: fmean(marks) for iteration, marks in terms.items()}
            yield self._column((site,), key, means, list(means))
            if len(means) < len(self._sweeps[key].iterations):
                yield self._column((site,), key, means, self._sweeps[key].iterations)
            most = max(map(len, terms.values()))
            for rival in range(most if 1 < most <= MAX_RIVALS_IN_TURN else 0):
                of_rival = {iteration: marks[rival] for iteration, marks in terms.items() if len(marks) == most}
                yield self._column((site,), key, of_rival, list(of_rival))

    def _of_counter(
        self, sites: tuple[int, ...], key: Hashable, terms: Terms, counters: list[Terms]
    ) -> Iterator[MarkColumn]:
        """Yield the marks that a counter could stand for, with all rows or another counter as its denominator."""
        sums = {iteration: sum(marks) for iteration, marks in terms.items()}
        iterations = self._sweeps[key].iterations
        yield self._column(sites, key, sums, iterations)
        for other in counters:
            yield from self._of_points(sites, key, sums, other)
            counted = [iteration for iteration in iterations if iteration in other or iteration in terms]
            if other is not terms and len(counted) < len(iterations):
                yield self._column(sites, key, sums, counted)
            if other.keys().isdisjoint(terms):
                yield self._column(sites, key, sums, [iteration for iteration in iterations if iteration not in other])

    def _of_points(
        self, sites: tuple[int, ...], key: Hashable, sums: dict[Iteration, float], other: Terms
    ) -> Iterator[MarkColumn]:
        """Yield marks out of several points a row, as in `found += hits` and `possible += len(expected)`."""
        iterations = self._sweeps[key].iterations
        points = [sum(other.get(iteration, ())) for iteration in iterations]
        earned = [sums.get(iteration, 0.0) for iteration in iterations]
        is_within = all(0 <= mark <= most for mark, most in zip(earned, points, strict=True))
        if is_within and earned != points and min(points) > 0 and max(points) > 1:
            yield self._column(sites, key, sums, iterations)._replace(points=points)

    def _terms(self, values: Sequence[tuple[Scalar, RunPoint]]) -> dict[Hashable, Terms]:
        """Group an expression's values, as marks, by their sweep and their iteration."""
        sweeps: dict[Hashable, Terms] = defaultdict(dict)
        for mark, (_, point) in zip(_marks_of([value for value, _ in values]), values, strict=True):
            if mark is not None and (place := self._place_of(point)) is not None:
                key, iteration = place
                sweeps[key].setdefault(iteration, []).append(mark)
                self._last[key] = max(point, self._last.get(key, point), key=lambda one: one.clock)
        return sweeps

    def _place_of(self, point: RunPoint) -> tuple[Hashable, Iteration] | None:
        """Return the key of the sweep over the rows and the iteration that a point lies in, if any."""
        turn = self._rows.turn_at(point)
        if turn is not None:
            if turn.sweep not in self._sweeps:
                self._sweeps[turn.sweep] = _sweep_of(self._rows.turns[turn.sweep])
            return turn.sweep, turn.iteration
        for outer in _around(point):
            if outer.loop is not None and len(outer.loop) in self._lengths:
                self._sweeps.setdefault(id(outer.loop), _Sweep(outer.loop, None))
                return id(outer.loop), outer
        return None

    def _column(
        self, sites: tuple[int, ...], key: Hashable, terms: dict[Iteration, float], counted: list[Iteration]
    ) -> MarkColumn:
        """Return the marks of the `counted` iterations of a sweep. One without a term gets 0."""
        sweep = self._sweeps[key]
        is_counted = set(counted)
        positions = [position for position, iteration in enumerate(sweep.iterations) if iteration in is_counted]
        marks = [terms.get(sweep.iterations[position], 0.0) for position in positions]
        order = None if sweep.rows is None else tuple(sweep.rows[position] for position in positions)
        column = MarkColumn("computed", sites, self._last[key], marks, order, positions, len(sweep.iterations))
        return column._replace(since=max((iteration.clock for iteration in terms), default=0))


def _is_constant(node: ast.AST, values: Sequence[tuple[Scalar, RunPoint]]) -> bool:
    """Whether a variable always has one value, as a flag does. Truth values do not count: all rows may be right."""
    distinct = {value for value, _ in values}
    is_number = len(distinct) == 1 and distinct.isdisjoint({True, False})
    return is_number and isinstance(node, ast.Name | ast.Attribute)


def _sweep_of(turns: list[RowTurn]) -> _Sweep:
    return _Sweep([turn.iteration for turn in turns], tuple(turn.input for turn in turns))
