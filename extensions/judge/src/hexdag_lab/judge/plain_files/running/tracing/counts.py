"""Finds the scores that the user's code counts by hand.

Each comparison or difference that may be counted, such as `pred == yb`, is added to the *tally* of its place. When the
code then divides a number by `n`, and that number is the sum of the tally's last `n` terms, it has computed a metric.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import Counter, deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from math import isclose, prod
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, as_array
from hexdag_lab.judge.plain_files.rows.units import Units

from .hooks import RawSite
from .watching import MetricCall, MetricSource

# An inner loop may compare or divide millions of values that are no score. Beyond these limits, its place is given up.
MAX_PARTS = 100_000
MAX_PARTS_WITHOUT_MODEL = 15_000
MAX_FAILED_DIVISIONS = 1_000  #: in a row
MAX_ROWS = 5_000_000
MAX_RECENT_TALLIES = 8
MAX_RECENT_ENDS = 8
TOLERANCE = 1e-5  #: relative; a sum of errors may be of float32
_SCALARS = (str, int, float, type(None), np.generic)
_OPPOSITES = {"accuracy_score": "zero_one_loss", "zero_one_loss": "accuracy_score"}
_LABEL_NAME = re.compile(r"label|gold|true|truth|target|expected|actual|\by(b|_test|_val)?\b", re.IGNORECASE)
_PREDICTION_NAME = re.compile(r"pred|guess|answer|output|response", re.IGNORECASE)


class CountedPart(NamedTuple):
    """One row or one batch. `terms` is their comparison, difference or loss."""

    left: Any
    right: Any
    terms: Any


class CountedSpan(NamedTuple):
    """Some parts of a tally, by their positions."""

    start: int
    stop: int


class CountTally:
    """What one place in the code has compared.

    Attributes:
        keywords: Those of its metric if it has the losses of a network; else None.
        steps: How many steps of training had been made when it began.
    """

    def __init__(self, site: RawSite, metric: str, keywords: Mapping[str, Any] | None, steps: int) -> None:
        self.site = site
        self.metric = metric
        self.keywords = keywords
        self.steps = steps
        self.parts: list[CountedPart] = []
        self._rows = [0]  # before each part
        self._sums = [0.0]  # likewise, but only as far as a division has asked
        self._ends: deque[int] = deque(maxlen=MAX_RECENT_ENDS)
        self._loop: object = None

    @property
    def rows(self) -> int:
        """The number of rows of all parts."""
        return self._rows[-1]

    def add(self, part: CountedPart, rows: int, loop: object) -> None:
        """Add a part. A function may count the test rows and then the training rows, before either is divided."""
        if loop is None or loop is not self._loop:
            self._ends.appendleft(len(self.parts))
        self._loop = loop
        self.parts.append(part)
        self._rows.append(self._rows[-1] + rows)

    def spans_of(self, rows: float) -> Iterator[CountedSpan]:
        """Yield the parts that make as many rows, and end where a loop has ended, the latest first."""
        for stop in (len(self.parts), *self._ends):
            start = bisect_left(self._rows, self._rows[stop] - rows)
            if start < stop and self._rows[start] == self._rows[stop] - rows:
                yield CountedSpan(start, stop)

    def sum_of(self, span: CountedSpan) -> float:
        """Return the sum of the terms of some parts."""
        for part in self.parts[len(self._sums) - 1 : span.stop]:
            self._sums.append(self._sums[-1] + self._sum(part.terms))
        return self._sums[span.stop] - self._sums[span.start]

    def _sum(self, terms: Any) -> float:
        values = terms if isinstance(terms, int | float) else as_array(terms).astype(float)
        return float(np.sum(values**2 if self.metric == "mean_squared_error" else np.abs(values)))

    def arguments(self, span: CountedSpan) -> tuple[Array, Array]:
        """Return both sides of some parts. Without a split or a model, only their names tell which has the labels."""
        parts = self.parts[span.start : span.stop]
        is_flat = self.metric != "log_loss"
        left = _join([part.left for part in parts], is_flat=is_flat)
        right = _join([part.right for part in parts], is_flat=is_flat)
        if "U" in left.dtype.kind + right.dtype.kind:  # an answer may be None
            left, right = left.astype(str), right.astype(str)
        names = re.split(r" [=!]= | - ", self.site[0])
        if len(names) == 2 and _looks_like_labels(names[1]) > _looks_like_labels(names[0]):
            return right, left
        return left, right


class Count(NamedTuple):
    """A number of the user's code that is the mean of some parts of a tally."""

    tally: CountTally
    span: CountedSpan
    metric: str
    value: float
    is_percent: bool

    def continues(self, other: Count) -> bool:
        """Return whether it has the rows of another count and more, as a running accuracy does."""
        return self.tally is other.tally and self.span.start == other.span.start and self.span.stop > other.span.stop

    def as_call(self) -> MetricCall | None:
        """Return it as a metric; None if that gives another number, as when an array has been overwritten."""
        import sklearn.metrics

        keywords = dict(self.tally.keywords or {})
        source: MetricSource = "formula" if self.tally.keywords is None else "loss"
        with suppress(TypeError, ValueError):  # they are no labels and predictions
            arguments = self.tally.arguments(self.span)
            value = getattr(sklearn.metrics, self.metric).__wrapped__(*arguments, **keywords)
            if self.metric == "log_loss" or isclose(value, self.value, rel_tol=10 * TOLERANCE, abs_tol=1e-12):
                units = Units(is_percent=self.is_percent)
                return MetricCall(self.metric, arguments, keywords, self.value, "", units, source=source)
        return None


class Tallies:
    """The tallies of a run.

    Args:
        given_up: Gets the places that have passed a limit.

    Attributes:
        recent: The latest ones by their place.
        has_model: Whether a model has predicted yet.
    """

    def __init__(self, given_up: set[RawSite]) -> None:
        self.has_model = False
        self.recent: dict[RawSite, CountTally] = {}
        self._given_up = given_up
        self._failures = Counter[RawSite]()
        self._steps = 0

    def note_step(self) -> None:
        """Note a step of training. Hits that are counted between steps are those of no one model."""
        self._steps += 1

    def add(
        self, site: RawSite, metric: str, part: CountedPart, loop: object, keywords: Mapping[str, Any] | None = None
    ) -> None:
        """Add a part to the tally of its place, if it has one value for each row."""
        if not self.has_model and metric not in _OPPOSITES:  # a distance or a variance
            return
        rows = _count_values(part.terms)
        if not rows or (metric != "log_loss" and not _count_values(part.left) == _count_values(part.right) == rows):
            return
        tally = self.recent.pop(site, None)
        if tally is None or tally.steps != self._steps:
            tally = CountTally(site, metric, keywords, self._steps)
        if getattr(part.terms, "requires_grad", False):  # it would keep the whole graph alive
            part = CountedPart(*(side.detach() if hasattr(side, "detach") else side for side in part))
        tally.add(part, rows, loop)
        if tally.rows > MAX_ROWS or len(tally.parts) > (MAX_PARTS if self.has_model else MAX_PARTS_WITHOUT_MODEL):
            self._given_up.add(site)
            return
        self.recent[site] = tally
        if len(self.recent) > MAX_RECENT_TALLIES:
            del self.recent[next(iter(self.recent))]

    def find(self, site: RawSite, total: Any, rows: Any) -> Count | None:
        """Return the count whose sum is divided by its number of rows; None for any other division."""
        count = self._find(total, rows)
        self._failures[site] = self._failures[site] + 1 if count is None else 0
        if self._failures[site] > MAX_FAILED_DIVISIONS:
            self._given_up.add(site)
        return count

    def _find(self, total: Any, rows: Any) -> Count | None:
        """Return the recent count that explains the quotient `total / rows`, if any."""
        count = as_number(rows)
        if count is None or count < 1 or count % 1:
            return None
        for tally in reversed(self.recent.values()):
            for span in tally.spans_of(count):
                with suppress(TypeError, ValueError):  # its terms are no numbers
                    if (found := _match(tally, span, as_number(total), count)) is not None:
                        return found
        return None

    def has_span_of(self, rows: int) -> bool:
        """Return whether a mean of as many values may be that of a tally."""
        return any(any(tally.spans_of(rows)) for tally in self.recent.values())


def _match(tally: CountTally, span: CountedSpan, total: float | None, rows: float) -> Count | None:
    """Return the count as a score if `total` is its sum or the complement of that, perhaps times 100."""
    if total is None:
        return None
    counted = tally.sum_of(span)
    sums = {tally.metric: counted}
    if tally.metric in _OPPOSITES:  # as after `if guess != label: continue`
        sums[_OPPOSITES[tally.metric]] = rows - counted
    for factor in (1, 100):
        for metric, expected in sums.items():
            if isclose(total, factor * expected, rel_tol=TOLERANCE):
                return Count(tally, span, metric, total / factor / rows, factor == 100)
    return None


def as_number(value: Any) -> float | None:
    """Return a number, also that of a tensor; None for anything else."""
    if isinstance(value, int):
        return float(value) if value.bit_length() < 1000 else None  # a float cannot hold more
    if isinstance(value, float | np.integer | np.floating):
        return float(value)
    is_tensor = hasattr(type(value), "detach") and _count_values(value) == 1
    return float(value.item()) if is_tensor and not value.is_complex() else None


def _count_values(value: Any) -> int:
    """Return the number of values in a scalar, a column or a row, and 0 for anything else."""
    if isinstance(value, _SCALARS):
        return 1
    shape = getattr(value, "shape", None) if hasattr(type(value), "shape") else None
    if not isinstance(shape, tuple) or not all(isinstance(size, int) for size in shape) or hasattr(value, "toarray"):
        return 0
    return prod(shape) if prod(shape) == max(shape, default=1) else 0


def _join(values: list[Any], *, is_flat: bool) -> Array:
    if all(isinstance(value, _SCALARS) for value in values):
        return as_array(np.array(values, object))
    arrays = map(as_array, values)
    return np.concatenate([array.ravel() if is_flat else array for array in arrays])


def _looks_like_labels(code: str) -> int:
    return bool(_LABEL_NAME.search(code)) - 2 * bool(_PREDICTION_NAME.search(code))
