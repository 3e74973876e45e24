"""Finds the metrics that a file computes by hand, as F1 from `tp`, `fp` and `fn`, or in a function of its own.

A number counts as a metric if the code names it so, and if that metric of the labels and of some column gives it.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from itertools import pairwise
from math import isclose
from statistics import fmean
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.dag.code.syntax import Function
from hexdag_lab.judge.plain_files.rows.units import Units
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall

from .labels import LabelField
from .marks import MarkColumn, marks_of_metric
from .printed import TOLERANCE, PrintedNumbers
from .row_map import Order, RowMap
from .sites import ValueSite
from .tracer import RunPoint
from .values import MIN_ROWS, Scalar
from .words import mentions

MAX_TRIED_FIELDS = 3
_METRIC_NAMES = {
    "f1_score": re.compile(r"f_?1|f_?score|f_?measure", re.IGNORECASE),
    "precision_score": re.compile(r"prec", re.IGNORECASE),
    "recall_score": re.compile(r"recall|\brec\b|sensitiv", re.IGNORECASE),
    "accuracy_score": re.compile(r"acc", re.IGNORECASE),
}


class _NamedNumber(NamedTuple):
    site: int
    point: RunPoint
    value: float
    metric: str


class _Predictions(NamedTuple):
    """A column that may be the predictions, with the labels of its rows."""

    rows: Order
    labels: list[Scalar]
    values: list[Scalar]
    clock: int


def find_formulas(
    rows: RowMap, fields: Sequence[LabelField], printed: PrintedNumbers, known: Sequence[MarkColumn]
) -> list[MarkColumn]:
    """Return the printed metrics that none of the `known` columns explains."""
    numbers = [number for number in _named_numbers(rows) if printed.shows(number.value)]
    numbers = [number for number in numbers if not any(_explains(column, number) for column in known)]
    if not numbers:
        return []
    matches = [
        (list(_match(predictions, numbers)), _share_in_answers(rows, predictions))
        for field in fields[:MAX_TRIED_FIELDS]
        for predictions in _possible_predictions(rows, field)
    ]
    # A wrong column may give one number by chance. The right one gives them all, and resembles the answers.
    matches.sort(key=lambda match: (len(match[0]), match[1]), reverse=True)
    found: dict[int, MarkColumn] = {}
    for columns, _ in matches:
        for column in columns:
            found.setdefault(column.point.clock, column)
    return list(found.values())


def _explains(column: MarkColumn, number: _NamedNumber) -> bool:
    if column.metric is None:
        return number.metric == "accuracy_score" and _scale_between(fmean(column.marks), number.value) is not None
    return column.metric.metric == number.metric and _scale_between(column.metric.value, number.value) is not None


def _scale_between(share: float, value: float) -> int | None:
    return next((scale for scale in (1, 100) if isclose(scale * share, value, rel_tol=TOLERANCE)), None)


# -- the numbers


def _named_numbers(rows: RowMap) -> Iterator[_NamedNumber]:
    """Yield the computed numbers whose name suggests a metric, such as `f1` or `precision`."""
    for site, scalars in rows.tracer.scalars.items():
        details = rows.tracer.code.sites[site]
        if not isinstance(details.node, ast.BinOp | ast.Call | ast.IfExp):
            continue
        # What is computed in each row's turn is a running score.
        floats = [(value, point) for value, point in scalars if isinstance(value, float) and not rows.turn_at(point)]
        name = _name_of(details) if floats else ""
        metric = next((metric for metric, pattern in _METRIC_NAMES.items() if pattern.search(name)), None)
        if metric is not None:
            yield from (_NamedNumber(site, point, value, metric) for value, point in floats)


def _name_of(site: ValueSite) -> str:
    """Return the key, the variable or the function that gets the value of an expression; "" if none gets just that."""
    statement = site.statement.node
    if isinstance(statement, ast.Assign) and statement.value is site.node:
        return ast.unparse(statement.targets[0])
    if isinstance(statement, ast.Return) and statement.value is site.node:
        function = site.statement.function()
        return function.node.name if function is not None and isinstance(function.node, Function) else ""
    for part in ast.walk(statement):
        if isinstance(part, ast.Dict) and site.node in part.values:
            return str(getattr(part.keys[part.values.index(site.node)], "value", ""))
        if isinstance(part, ast.keyword) and part.value is site.node:
            return part.arg or ""
        if isinstance(part, ast.JoinedStr) and (name := _text_before(site.node, part.values)):
            return name
        if isinstance(part, ast.Call) and (name := _text_before(site.node, part.args)):
            return name
    return ""


def _text_before(node: ast.AST, parts: list[ast.expr]) -> str:
    """Return "F1: " for the number in `print("F1: ", number)` or in `f"F1: {number}"`."""
    for before, part in pairwise(parts):
        shown = part.value if isinstance(part, ast.FormattedValue) else part
        if shown is node and isinstance(before, ast.Constant):
            return str(before.value)
    return ""


# -- the predictions


def _possible_predictions(rows: RowMap, field: LabelField) -> Iterator[_Predictions]:
    """Yield the series of values that may be the predictions of a label field."""
    seen = set()
    for order, values, clock in (*_table_columns(rows), *_values_in_turns(rows)):
        labels = [field.values.get(text) for text in order]
        classes = set(labels)
        if None in classes or (order, tuple(values)) in seen:
            continue
        seen.add((order, tuple(values)))
        if 2 * sum(value in classes for value in values) > len(values):
            yield _Predictions(order, labels, values, clock)
        elif len(classes) == 2 and set(values) <= {True, False}:  # as in `is_spam = "yes" in answer`
            first, second = sorted(classes, key=str)
            yield _Predictions(order, labels, [first if value else second for value in values], clock)
            yield _Predictions(order, labels, [second if value else first for value in values], clock)


def _table_columns(rows: RowMap) -> Iterator[tuple[Order, list[Scalar], int]]:
    first_call = min(seen.point.clock for seen in rows.tracer.calls)
    orders = rows.orders()
    for _, point, columns in rows.tracer.tables:
        for values in columns.values() if point.clock > first_call else ():
            yield from ((order, values, point.clock) for order in orders if len(order) == len(values))


def _values_in_turns(rows: RowMap) -> Iterator[tuple[Order, list[Scalar], int]]:
    """Yield, for each expression with a value in most rows' turns, the rows, the values and the last clock."""
    for scalars in rows.tracer.scalars.values():
        sweeps: dict[Hashable, dict[str, Scalar]] = defaultdict(dict)
        clocks: dict[Hashable, int] = {}
        for value, point in scalars:
            if (turn := rows.turn_at(point)) is not None:
                sweeps[turn.sweep][turn.input] = value
                clocks[turn.sweep] = point.clock
        for sweep, by_input in sweeps.items():
            if len(by_input) >= MIN_ROWS and 2 * len(by_input) > len(rows.turns[sweep]):
                yield tuple(by_input), list(by_input.values()), clocks[sweep]


def _share_in_answers(rows: RowMap, predictions: _Predictions) -> float:
    answers = (map(sweep.answers.get, predictions.rows) for sweep in rows.sweeps)
    shares = (fmean(map(mentions, of_sweep, predictions.values, strict=False)) for of_sweep in answers)
    return max(shares, default=0.0)


# -- the metrics


def _match(predictions: _Predictions, numbers: list[_NamedNumber]) -> Iterator[MarkColumn]:
    """Yield a score for each named number that equals its metric, computed from these predictions."""
    arguments = np.array(predictions.labels, object), np.array(predictions.values, object)
    metrics = list(_metrics_of(*arguments))
    for number in numbers:
        for metric, keywords, value in metrics:
            scale = _scale_between(value, number.value)
            if metric == number.metric and scale is not None and predictions.clock < number.point.clock:
                call = MetricCall(metric, arguments, keywords, value, "", Units(is_percent=scale == 100))
                column = marks_of_metric(number.site, number.point, call)
                yield column._replace(kind="formula", rows=predictions.rows)
                break


def _metrics_of(labels: Any, predictions: Any) -> Iterator[tuple[str, dict[str, Any], float]]:
    """Yield metrics of scikit-learn with their keywords and values: of each of two classes, and the mean over all."""
    yield "accuracy_score", {}, float(np.mean(labels == predictions))
    classes = sorted(set(labels), key=str, reverse=True)  # "yes", "spam", 1 and True are the usual positive ones
    subsets = [[label] for label in classes] if len(classes) == 2 else []
    for subset in (*subsets, classes):
        hits = np.array([np.sum((labels == label) & (predictions == label)) for label in subset])
        true = np.array([np.sum(labels == label) for label in subset])
        predicted = np.array([np.sum(predictions == label) for label in subset])
        keywords = {"labels": subset, "average": "macro", "zero_division": 0}
        yield "f1_score", keywords, float(np.mean(2 * hits / (true + predicted)))
        yield "precision_score", keywords, float(np.mean(hits / np.maximum(predicted, 1)))
        yield "recall_score", keywords, float(np.mean(hits / true))
