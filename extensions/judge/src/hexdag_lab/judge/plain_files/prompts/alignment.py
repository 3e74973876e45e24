"""Tells which rows a column of marks is about, which calls have answered them, and which field has their labels."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from statistics import fmean
from typing import NamedTuple

from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.judge.plain_files.rows.scorers import DIRECTIONS

from .inputs import NEARLY_ALL
from .labels import LabelField
from .marks import MarkColumn
from .row_map import CallSweep, Order, RowMap
from .values import Scalar, as_scalar
from .words import mentions, words_of

MIN_AGREEMENT = 0.8  #: of the marks with "the answer has the label", for that field to be the label
_LOWER_IS_BETTER = re.compile(r"err|wrong|loss|mistake|incorrect|distance|!=", re.IGNORECASE)


class LabelFit(NamedTuple):
    """How well a field and some answers explain the marks.

    Attributes:
        agreement: The share of the rows whose mark is high just if their answer has the label; 0 if none has it.
        purity: The share whose mark is the usual one for their answer and label.
        best: The direction that this shows; None if it shows none.
    """

    agreement: float
    purity: float
    best: Direction | None = None


class AlignedScore(NamedTuple):
    """A column of marks with its rows.

    Attributes:
        fields: Those that may have its labels, the likeliest first, each with whether the marks bear that out.
        sweeps: Those that may have given its answers, the likeliest first.
        position: Which argument of its metric has the labels.
    """

    column: MarkColumn
    rows: Order
    fields: list[tuple[LabelField, bool]]
    sweeps: list[CallSweep]
    best: Direction | None
    position: int = 0

    def marks_by_row(self) -> tuple[tuple[str, float], ...]:
        """Return what two columns with the same marks have in common, whatever their order."""
        return tuple(sorted(zip(self.rows, self.column.marks, strict=True)))

    def arguments(self) -> tuple[list[Scalar], list[Scalar]] | None:
        """Return the labels and the predictions that its metric has got; None if it has none."""
        if self.column.metric is None:
            return None
        first, second = _arguments_of(self.column)
        return (second, first) if self.position else (first, second)


class Aligner:
    """Aligns the columns of one run."""

    def __init__(self, rows: RowMap, fields: Sequence[LabelField]) -> None:
        self._rows = rows
        self._fields = fields
        self._orders = rows.orders()

    def align(self, column: MarkColumn) -> AlignedScore | None:
        """Return None if a column is not about rows that have been asked."""
        fits = []
        for order in self._possible_orders(column):
            if column.missing:
                order += tuple((self._rows.inputs - Counter(order)).elements())
            sweeps = self._sweeps_before(column, order)
            if sweeps and len(order) == len(column.marks) and not self._is_field(column, order):
                fits.append(self._fit(column, order, sweeps))
        return max(fits, key=lambda fit: fit[0])[1] if fits else None

    def _possible_orders(self, column: MarkColumn) -> Iterator[Order]:
        if column.rows is not None:
            yield column.rows
            return
        for order, clock in reversed(self._orders.items()):
            if len(order) == column.length and clock < column.point.clock:
                yield tuple(order[position] for position in column.positions)

    def _sweeps_before(self, column: MarkColumn, order: Order) -> list[CallSweep]:
        earlier = (sweep for sweep in reversed(self._rows.sweeps) if sweep.clock < column.point.clock)
        return [sweep for sweep in earlier if 2 * sum(text in sweep.calls for text in order) > len(order)]

    def _is_field(self, column: MarkColumn, order: Order) -> bool:
        """Whether the marks are just a column of the data, whose mean is no score."""
        if column.metric is not None:
            return False
        return any(list(map(found.values.get, order)) == list(column.marks) for found in self._fields)

    def _fit(self, column: MarkColumn, order: Order, sweeps: list[CallSweep]) -> tuple[float, AlignedScore]:
        """Match a column of marks with the calls and label fields. Return how well they agree, and the match."""
        if column.metric is not None:
            return self._fit_metric(column, order, sweeps)
        fields: list[LabelField | None] = [*self._fields] or [None]
        fits = [[_fit_marks(column.marks, order, sweep, found) for found in fields] for sweep in sweeps]
        ranks = [max(fit.agreement + fit.purity for fit in of_sweep) for of_sweep in fits]
        agreements = [max(of_sweep[number].agreement for of_sweep in fits) for number in range(len(self._fields))]
        proven = [(found, share >= MIN_AGREEMENT) for found, share in zip(self._fields, agreements, strict=True)]
        clearest = max((fit for of_sweep in fits for fit in of_sweep), key=lambda fit: fit.agreement)
        best = column.best or (clearest.best if clearest.agreement >= MIN_AGREEMENT else None)
        labels = _ranked(proven, [share if share >= MIN_AGREEMENT else 0.0 for share in agreements])
        return max(ranks), AlignedScore(column, order, labels, _ranked(sweeps, ranks), best)

    def _fit_metric(self, column: MarkColumn, order: Order, sweeps: list[CallSweep]) -> tuple[float, AlignedScore]:
        """Match a metric's arguments with the calls and label fields. Return how well they agree, and the match."""
        assert column.metric is not None
        arguments = _arguments_of(column)
        shares = [[_explains(found, order, values) for found in self._fields] for values in arguments]
        position = int(max(shares[1], default=0.0) > max(shares[0], default=0.0))
        predictions = arguments[1 - position]
        ranks = []
        for sweep in sweeps:
            answers = [sweep.answers.get(text) for text in order]
            ranks.append(_purity(answers, predictions) + fmean(map(mentions, answers, predictions, strict=False)))
        fields = [(found, share >= 1) for found, share in zip(self._fields, shares[position], strict=True)]
        labels = _ranked(fields, shares[position])
        best = column.best or DIRECTIONS.get(column.metric.metric.rpartition("_")[2])
        aligned = AlignedScore(column, order, labels, _ranked(sweeps, ranks), best, position)
        return max(ranks) + max(shares[position], default=0.0), aligned


def direction_by_name(code: str) -> Direction:
    """Return the direction of a score whose marks show none."""
    return "min" if _LOWER_IS_BETTER.search(code) else "max"


def _ranked[T](items: Sequence[T], ranks: Sequence[float]) -> list[T]:
    """Sort the items with the highest rank first. Equal ones keep their order."""
    return [items[number] for number in sorted(range(len(items)), key=lambda number: -ranks[number])]


def _arguments_of(column: MarkColumn) -> tuple[list[Scalar], list[Scalar]]:
    assert column.metric is not None
    first, second = ([_one_value(value) for value in array.tolist()] for array in column.metric.arguments)
    return first, second


def _one_value(value: object) -> Scalar:
    return str(value) if isinstance(value, list) else as_scalar(value)


def _explains(found: LabelField, order: Order, labels: Sequence[Scalar]) -> float:
    """Return 2 if a field has these labels, 1 if it has their classes under other names, and else less."""
    values = [found.values.get(text) for text in order]
    same = fmean(words_of(value) == words_of(label) for value, label in zip(values, labels, strict=True))
    if same >= NEARLY_ALL:
        return 1 + same
    are_classes = len(set(values)) <= len(values) / 2
    return _purity(values, labels) if are_classes else 0.0


def _fit_marks(marks: Sequence[float], order: Order, sweep: CallSweep, found: LabelField | None) -> LabelFit:
    """Measure how well the marks are explained by whether each answer mentions its row's label."""
    answers = [sweep.answers.get(text) for text in order]
    labels = [None if found is None else found.values.get(text) for text in order]
    purity = _purity(list(zip(answers, labels, strict=True)), marks)
    hits = list(map(mentions, answers, labels, strict=False))
    middle = (min(marks) + max(marks)) / 2 if min(marks) < max(marks) else 0.5
    agreement = fmean(hit == (mark > middle) for hit, mark in zip(hits, marks, strict=True))
    high_share = fmean(mark > middle for mark in marks)
    low_share = fmean(mark <= middle for mark in marks)
    if not any(hits):
        return LabelFit(0.0, purity)
    if agreement < 0.5 and min(marks) < max(marks):
        beats_guessing = agreement < min(high_share, low_share)
        return LabelFit(1 - agreement, purity, "min") if beats_guessing else LabelFit(0.0, purity)
    # What the answers merely repeat, such as a customer's name, agrees with the marks as often as those are high.
    is_repeated = agreement <= high_share < 1
    if is_repeated and found is not None and found.name and not found.is_named_like_label:
        return LabelFit(0.0, purity)
    return LabelFit(agreement, purity, "max")


def _purity(keys: Sequence[Hashable], values: Sequence[Hashable]) -> float:
    groups: dict[Hashable, Counter[Hashable]] = defaultdict(Counter)
    for key, value in zip(keys, values, strict=True):
        groups[key][value] += 1
    return sum(max(counts.values()) for counts in groups.values()) / len(values)


def find_predictions(
    rows: RowMap, score: AlignedScore, sweep: CallSweep, labels: Sequence[Scalar]
) -> list[Scalar] | None:
    """Return what the code has made of each answer; None if no values were compared with the labels for equality."""
    marks = score.column.marks
    if not set(marks) <= {0.0, 1.0}:
        return None
    is_right = [bool(mark) == (score.best != "min") for mark in marks]
    answers = [sweep.answers.get(text) for text in score.rows]
    are_texts = any(isinstance(label, str) for label in labels)
    fitting = []
    for clock, values in _columns_beside(rows, score, sweep):
        # A number may be parsed as a text, but no number stands for a label that is a text.
        is_typed = not are_texts or any(isinstance(value, str) for value in values)
        if is_typed and [is_same_label(value, label) for value, label in zip(values, labels, strict=True)] == is_right:
            fitting.append(
                (_purity(answers, values), fmean(map(mentions, answers, values, strict=False)), clock, values)
            )
    best = max(fitting, key=lambda fit: fit[:3], default=None)
    # With no right row, any column differs from the labels.
    return None if best is None or (not any(is_right) and best[1] < NEARLY_ALL) else best[3]


def is_same_label(value: Scalar, label: Scalar) -> bool:
    """Return whether a value is a label, apart from capitals and blanks."""
    return str(value).strip().casefold() == str(label).strip().casefold() or value == label


def _columns_beside(rows: RowMap, score: AlignedScore, sweep: CallSweep) -> Iterator[tuple[int, list[Scalar]]]:
    """Yield the values that expressions and tables have had for the rows of a score, once those were answered."""
    column = score.column
    for _, point, columns in rows.tracer.tables:
        for values in columns.values():
            if len(values) == column.length and sweep.clock < point.clock <= column.point.clock:
                yield point.clock, [*(values[position] for position in column.positions), *[None] * column.missing]
    for scalars in rows.tracer.scalars.values():
        by_input: dict[str, Scalar] = {}
        clock = 0
        for value, point in scalars:
            if sweep.clock < point.clock <= column.point.clock and (turn := rows.turn_at(point)) is not None:
                by_input[turn.input] = value
                clock = point.clock
        if 2 * len(by_input) > len(score.rows):
            yield clock, [by_input.get(text) for text in score.rows]
