"""`hx.score`: the value of any metric, with what a study needs to compare it with another.

A metric such as AUC is not a mean over rows, so its interval comes from the jackknife: the rows are dealt to parts, and
the metric is computed once without each part. Two scores of the same rows have the same parts, so they can be paired.
"""

from __future__ import annotations

import inspect
import re
import sys
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from importlib import import_module
from math import isfinite
from typing import Any, get_args, overload

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import DirectedNumber, Direction, brief
from hexdag_lab.core.runs.metrics import named_direction
from hexdag_lab.core.runs.result_metrics import as_number

from .limits import ScoreLimits, limits_of_metric, limits_of_values
from .row_hashes import mixed
from .row_marks import RowMarks, is_mean_of
from .score_rows import MARKS_CALL, ScoredRows, as_column, checked_marks, is_column_beside, one_mark

Metric = Callable[..., Any]

MOST_PARTS, FEWEST_PARTS = 200, 20
ROUGH_PARTS = 24  #: enough for the noise of a search's scores, which is then known to about 15 %
BLOCKS = 24  #: into which rows in the order of time are cut
FEWEST_OF_A_CLASS = 6  #: the jackknife cannot tell how much fewer rows of a rare class vary
ROW_BUDGET = 4_000_000  #: the metric reads about this many rows for all parts together, unless they are the fewest
MAX_SINGLE_ROWS = 2_000  #: different ones, on each of which the metric is tried for a mark
MEAN = "mean"  #: the `metric` of a score of marks
_NOT_GIVEN: Any = object()
_SUFFIXES: dict[str, Direction] = {"_score": "max", "_loss": "min", "_error": "min"}
#: the metrics of scikit-learn whose names mislead, or end otherwise
_DIRECTIONS: dict[str, Direction] = {
    "davies_bouldin_score": "min",
    "mean_gamma_deviance": "min",
    "mean_poisson_deviance": "min",
    "mean_tweedie_deviance": "min",
    "matthews_corrcoef": "max",
}
# For these, the jackknife finds a gain in up to 9 % of comparisons without one: tests/benchmarks/scores.py.
_ORDER_STATISTIC = re.compile(r"(^|_)(median|medae|mdape|percentile)(_|$)|(^|_)max_(\w+_)?error$", re.IGNORECASE)
_DIGEST = re.compile(r"[0-9a-f]{64}")
_CALL = "hx.score(roc_auc_score, labels, predictions)"


class Score(DirectedNumber):
    """The value of a metric, as `score` returns it. It is a float, and arithmetic on it gives a plain float.

    It holds no input, label or prediction, but only hashes of them, and cannot be changed.

    Attributes:
        metric: The name of the metric's function; "mean" for a column of marks.
        best: "max" if higher is better, "min" if lower is.
        rows: The number of rows.
        groups: The number of groups; None without `groups=`, unless inputs in `row=` repeat.
        parts: A jackknife pseudo-value for each part of the rows. Their mean is the score, and a paired t interval
            over the parts of two scores is the interval of their difference. Empty if the score has no interval.
        why: Why `parts` is empty, and the fix; else "".
        fingerprints: A hash of the predictions of each row, or of each group.
        digest: The SHA-256 of the inputs, labels, groups and weights. Scores of the same rows have the same.
        limits: The lowest and the highest value that the metric can have; infinite where none is known.
        by_row: The `marks` of its rows; None for probabilities and other fractions, unless it was given `row=`.
    """

    __slots__ = ("best", "by_row", "digest", "fingerprints", "groups", "limits", "metric", "parts", "rows", "why")
    metric: str
    best: Direction
    rows: int
    groups: int | None
    parts: NDArray[np.float64]
    why: str
    fingerprints: NDArray[np.uint32]
    digest: str
    limits: ScoreLimits
    by_row: RowMarks | None

    def __new__(cls, value: Any, *details: Any) -> Any:
        if not details:  # `statistics.mean` converts its result to the class of the values
            return float(value)
        metric, best, rows, groups, parts, why, fingerprints, digest, *limits = details  # 0.4 stored no limits
        marks = limits.pop() if limits and type(limits[-1]) is tuple else None
        # Stored results hold these arguments, and those from a sandbox may be anything.
        arguments = (value, metric, best, rows, 0 if groups is None else groups, parts, why, fingerprints, digest)
        if tuple(map(type, arguments)) != (float, str, str, int, int, bytes, str, bytes, str):
            raise SchemaError(f"this score is malformed; make it with {_CALL}")
        if [*map(type, limits)] not in ([], [float, float]):
            raise SchemaError(f"this score is malformed; make it with {_CALL}")
        try:
            by_row = None if marks is None else RowMarks.from_bytes(marks, rows)
        except ValueError as error:
            raise SchemaError(f"this score is malformed; make it with {_CALL}") from error
        self = super().__new__(cls, value)
        attributes = {
            "metric": sys.intern(metric),  # a pickle's bytes depend on which strings are the same object
            "best": sys.intern(best),
            "rows": rows,
            "groups": groups,
            "parts": np.frombuffer(parts, "<f8"),
            "why": sys.intern(why),
            "fingerprints": np.frombuffer(fingerprints, "<u4"),
            "digest": sys.intern(digest),
            "limits": ScoreLimits(*limits),
            "by_row": by_row,
        }
        for name, attribute in attributes.items():
            object.__setattr__(self, name, attribute)
        if not self._is_consistent():
            raise SchemaError(f"this score is malformed; make it with {_CALL}")
        return self

    def _is_consistent(self) -> bool:
        units = self.rows if self.groups is None else self.groups
        count = _part_count(max(1, self.rows), units)
        return (
            isfinite(self)
            and self.limits.low <= self <= self.limits.high
            and self.best in get_args(Direction)
            and 0 < units == len(self.fingerprints) <= self.rows
            and len(self.parts) in ([0] if self.why else [count, min(count, ROUGH_PARTS)])
            and bool(np.isfinite(self.parts).all())
            and _DIGEST.fullmatch(self.digest) is not None
        )

    def __getnewargs__(self) -> tuple[Any, ...]:
        parts, fingerprints = self.parts.tobytes(), self.fingerprints.tobytes()
        details = self.metric, self.best, self.rows, self.groups, parts, self.why, fingerprints, self.digest
        marks = () if self.by_row is None else (self.by_row.to_bytes(),)
        return float(self), *details, *self.limits, *marks

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self.__getnewargs__()

    def __setattr__(self, name: str, value: Any) -> None:
        raise AttributeError("a Score cannot be changed; call hx.score again")

    def __delattr__(self, name: str) -> None:
        raise AttributeError("a Score cannot be changed; call hx.score again")


class OrderedScore(Score):
    """A score whose parts are blocks of rows that follow each other in time.

    Attributes:
        blocks: The metric's value on each block alone. Empty if it has none on some block.
    """

    __slots__ = ("blocks",)
    blocks: NDArray[np.float64]

    def __new__(cls, value: Any, *details: Any) -> Any:
        if not details:
            return float(value)
        blocks = b""  # 0.4 stored none
        if type(details[-1]) is bytes:
            blocks = details[-1]
            details = details[:-1]
        self = super().__new__(cls, value, *details)
        object.__setattr__(self, "blocks", np.frombuffer(blocks, "<f8"))
        if len(self.blocks) not in (0, len(self.parts)) or not np.isfinite(self.blocks).all():
            raise SchemaError(f"this score is malformed; make it with {_CALL}")
        return self

    def __getnewargs__(self) -> tuple[Any, ...]:
        return *super().__getnewargs__(), self.blocks.tobytes()


def ordered_score(metric: Metric, labels: Any, predictions: Any, blocks: NDArray[Any], best: Direction) -> Score:
    """Compute a metric on rows in the order of time. `blocks` numbers up to `BLOCKS` consecutive blocks."""
    order = blocks.argsort(kind="stable")
    blocks = blocks * _part_count(len(blocks), int(blocks.max()) + 1) // (blocks.max() + 1)  # one for each part
    plain = _score(metric, labels[order], predictions[order], blocks[order], best, {}, keeps_marks=False)
    value, name, best, rows, groups, _, *rest = plain.__getnewargs__()
    parts = plain.parts[_part_of_units(groups)] if len(plain.parts) else plain.parts
    with _quiet(), _without_validation():
        of_blocks = [_try(metric, labels[blocks == block], predictions[blocks == block]) for block in range(len(parts))]
    block_bytes = b"" if None in of_blocks else np.array(of_blocks, "<f8").tobytes()
    result: Score = OrderedScore(value, name, best, rows, groups, parts.tobytes(), *rest, block_bytes)
    return result


@overload
def score(
    metric: Metric,
    labels: Any,
    predictions: Any,
    /,
    *,
    row: Any = None,
    groups: Any = None,
    best: Direction | None = None,
    **keywords: Any,
) -> Score: ...


@overload
def score(mark: float, /, *, row: Any, groups: Any = None, best: Direction | None = None) -> float: ...


@overload
def score(marks: Iterable[Any], /, *, row: Any = None, groups: Any = None, best: Direction | None = None) -> Score: ...


def score(
    metric: Any,
    labels: Any = _NOT_GIVEN,
    predictions: Any = _NOT_GIVEN,
    /,
    *,
    row: Any = None,
    groups: Any = None,
    best: Direction | None = None,
    **keywords: Any,
) -> Score | float:
    """Compute a metric, or the mean of some marks, so that the lab can tell whether a change is more than chance.

    In simulations of two equally good models, one is wrongly called better in up to 3.2 % of the comparisons, or 4.6 %
    if the groups are very unequal (`python -m tests.benchmarks.scores`). That covers AUC, average precision, F1, log
    loss, R², RMSE and MAPE. Medians and maxima get no interval, but are recognised only by the metric's name. If yours
    has another name, its interval is too narrow, and the rate rises to as much as 9 %.

    Args:
        metric: Any function `metric(labels, predictions)` that returns one number, such as `roc_auc_score`. Or, alone,
            a column with a mark for each row: a number or a truth value. In the loop of a checked file, it may be the
            mark of one `row`, which is returned as a float.
        labels: The true values: a list, array, Series, frame or tensor with one entry for each row.
        predictions: The classes, probabilities or values that were predicted for the same rows, in the same order.
            If the labels are texts, None stands for an answer that could not be parsed, and is wrong.
        row: The input of each row, such as its text. Two scores are then paired whatever the order of their rows.
            Rows with the same input count as one. A metric that has a keyword `row` gets it, whatever it is.
        groups: The group of each row, if rows are not independent: its patient, or its week in a time series.
        best: "max" or "min". By default "max" for a metric named `…_score`, and "min" for `…_loss` and `…_error`.
            For marks it is "max".
        **keywords: Passed to the metric. One with a value for each row (`sample_weight`) is cut with the rows.

    Returns:
        The metric's value on all rows. If it has no interval, its `why` says why.

    Raises:
        SchemaError: If the rows do not match or have missing values, the metric fails on them, or its direction is
            unknown.

    Example:
        >>> hx.score(f1_score, labels, predictions, groups=patient, average="macro")
        0.8125
        >>> hx.score([answer == label for answer, label in zip(answers, labels)], row=texts)
        0.875
    """
    if labels is _NOT_GIVEN and not callable(metric):
        return _score_of_marks(metric, row, groups, _direction(MEAN, "max" if best is None else best), keywords)
    if predictions is _NOT_GIVEN:
        raise SchemaError(f"hx.score takes a metric with labels and predictions, as in {_CALL}, or one column of marks")
    inputs = as_column(row)
    if row is not None:  # up to release 0.5, it was a keyword of the metric like any other
        parameters = _parameters_of(metric)
        is_named = any(parameter.name == "row" for parameter in parameters)
        takes_any = any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters)
        if (is_named or takes_any) and not is_column_beside(inputs, labels):
            inputs = None
        if is_named or inputs is None:
            keywords["row"] = row
    return _score(metric, labels, predictions, groups, best, keywords, inputs=inputs)


def _parameters_of(metric: Any) -> list[inspect.Parameter]:
    try:
        return list(inspect.signature(metric).parameters.values())
    except TypeError, ValueError:
        return []


def _score_of_marks(given: Any, row: Any, groups: Any, best: Direction, keywords: dict[str, Any]) -> Score | float:
    if keywords:
        raise SchemaError(f"a score of marks takes row=, groups= and best=, but not {min(keywords)}=; leave it out")
    if (mark := one_mark(given)) is not None:
        if row is None:
            raise SchemaError(f"{brief(given)} is one mark; pass its input as row=, or all marks, as in {MARKS_CALL}")
        return mark
    if given is None or isinstance(given, str):
        raise SchemaError(f"the mark is {brief(given)}; pass a number or a truth value, such as answer == label")
    row, groups = as_column(row), as_column(groups)
    marks = checked_marks(as_column(given), groups, row)
    rows = ScoredRows(np.zeros(len(marks)), marks, groups, {}, row)  # the marks have used up the labels
    value = _value_of_all(_mean, MEAN, rows)
    details = _details(_mean, MEAN, best, rows, value, MOST_PARTS)
    by_row = rows.with_marks(marks, has_labels=False)
    result: Score = Score(value, *details, *limits_of_values(best, marks), by_row.to_bytes())
    return result


def _mean(labels: Any, marks: NDArray[np.float64]) -> float:
    return float(np.sort(marks).mean())  # sorted, so that not even its last digit depends on the order


def rough_score(metric: Metric, labels: Any, predictions: Any, groups: Any, best: Direction) -> Score:
    """Compute a metric with few parts, for a search. No verdict may rest on it."""
    return _score(metric, labels, predictions, groups, best, {}, max_parts=ROUGH_PARTS, keeps_marks=False)


def _score(
    metric: Metric,
    labels: Any,
    predictions: Any,
    groups: Any,
    best: Direction | None,
    keywords: dict[str, Any],
    *,
    inputs: Any = None,
    max_parts: int = MOST_PARTS,
    keeps_marks: bool = True,
) -> Score:
    _check_metric(metric, (labels, predictions))
    name = _name(metric)
    direction = _direction(name, best)
    if isinstance(metric, partial):  # its keywords may have a value for each row, too
        keywords = metric.keywords | keywords
    rows = ScoredRows(labels, predictions, groups, keywords, inputs)
    value = _value_of_all(metric, name, rows)
    details = _details(metric, name, direction, rows, value, max_parts)
    with _quiet(), _without_validation():
        perfect = _value_of_perfect(metric, rows, shift=0)
        wrong = _value_of_perfect(metric, rows, shift=1)
        marks = _marks_of(metric, direction, rows, value) if keeps_marks else None
    by_row = () if marks is None else (rows.with_marks(marks).to_bytes(),)
    result: Score = Score(value, *details, *limits_of_metric(direction, value, perfect, wrong), *by_row)
    return result


def _details(
    metric: Metric, name: str, direction: Direction, rows: ScoredRows, value: float, max_parts: int
) -> tuple[Any, ...]:
    """Return the arguments of `Score` from its metric to its digest."""
    try:
        parts, why = _pseudo_values(metric, name, rows, value, max_parts), ""
    except _NoInterval as reason:
        parts, why = np.empty(0), str(reason)
    group_count = rows.unit_count if rows.grouped else None
    part_bytes = parts.astype("<f8").tobytes()
    fingerprints = rows.fingerprints().astype("<u4").tobytes()
    return name, direction, rows.count, group_count, part_bytes, why, fingerprints, rows.digest()


def _marks_of(metric: Metric, direction: Direction, rows: ScoredRows, value: float) -> NDArray[np.float64] | None:
    """Return the terms of a metric that is a mean. For any other, such as F1, a row is right or wrong."""
    if not (rows.has_classes or rows.has_inputs):
        return None
    hits = np.asarray(rows.hits() == (direction == "max"), np.float64)
    if is_mean_of(hits, value) or not (rows.has_texts or rows.has_inputs):
        return hits
    terms = _values_of_single_rows(metric, rows)
    if terms is not None and is_mean_of(terms, value):
        return terms
    distances = None if rows.has_classes else rows.distances()
    if distances is None:
        return hits
    return distances if direction == "min" else -distances


def _values_of_single_rows(metric: Metric, rows: ScoredRows) -> NDArray[np.float64] | None:
    """The metric of each row alone, or None if it is undefined there or too many rows differ."""
    kinds = rows.equal_rows()
    first_rows = np.unique(kinds, return_index=True)[1]
    if len(first_rows) > MAX_SINGLE_ROWS:
        return None
    values = []
    for position in first_rows:
        value = _try(metric, *rows.select(np.arange(rows.count) == position))
        if value is None:
            return None
        values.append(value)
    return np.array(values)[kinds]


def _check_metric(metric: Any, others: tuple[Any, ...]) -> None:
    if isinstance(metric, str):
        raise SchemaError(f"the metric is the text {brief(metric)}; pass the function itself, as in {_CALL}")
    if not callable(metric) and any(map(callable, others)):
        raise SchemaError(f"the arguments are in the wrong order; put the metric first, as in {_CALL}")
    if not callable(metric):
        raise SchemaError(f"the metric is {brief(metric)}; pass the function without calling it, as in {_CALL}")
    if hasattr(metric, "_score_func"):
        raise SchemaError(f"the metric is a scorer, which takes a model; pass the metric's function, as in {_CALL}")


def _name(metric: Metric) -> str:
    while isinstance(metric, partial):
        metric = metric.func
    return str(getattr(metric, "__name__", type(metric).__name__))


def _direction(name: str, best: Any) -> Direction:
    if best is None:
        if name in _DIRECTIONS:
            return _DIRECTIONS[name]
        for suffix, direction in _SUFFIXES.items():
            if name.endswith(suffix) and named_direction(name) in (None, direction):  # not rmse_score
                return direction
        raise SchemaError(f'the name {name} does not say whether higher is better; pass best="max" or best="min"')
    if not isinstance(best, str) or best not in ("min", "max"):
        raise SchemaError(f'best is {brief(best)}; pass best="max" if higher is better, or best="min" if lower is')
    return "max" if best == "max" else "min"


def _value_of_all(metric: Metric, name: str, rows: ScoredRows) -> float:
    try:
        result = metric(rows.labels, rows.predictions, **rows.keywords)
    except Exception as error:  # a user's function
        if _works_swapped(metric, rows):
            fix = f"the labels and predictions seem swapped, so put the labels first, as in {_CALL}"
        else:
            fix = "give it the kind of predictions (classes or probabilities) and the keywords that it needs"
        raise SchemaError(f"{name} raised {_described(error)}; {fix}") from error
    value = as_number(result)
    if value is None:
        raise SchemaError(
            f"{name} returned {brief(result)}, not one number; "
            'pass a keyword such as average="macro", or wrap it in a function that returns one'
        )
    if not isfinite(value):
        raise SchemaError(
            f"{name} is {value} on these {rows.count:,} rows; "
            "look for infinite predictions, or use rows on which it is defined, such as a stratified split"
        )
    return value


def _works_swapped(metric: Metric, rows: ScoredRows) -> bool:
    with _quiet():
        return _try(metric, rows.predictions, rows.labels, rows.keywords) is not None


def _try(metric: Metric, labels: Any, predictions: Any, keywords: dict[str, Any] | None = None) -> float | None:
    """Return the metric's value; None if it fails, or is undefined."""
    try:
        value = as_number(metric(labels, predictions, **keywords or {}))
    except Exception:  # a user's function
        return None
    return value if value is not None and isfinite(value) else None


def _value_of_perfect(metric: Metric, rows: ScoredRows, shift: int) -> float | None:
    try:
        predictions = rows.perfect_predictions(shift=shift)
    except TypeError, ValueError, IndexError:  # such as lists of several lengths
        return None
    return _try(metric, rows.labels, predictions, rows.keywords)


def _described(error: Exception) -> str:
    text = " ".join(str(error).split())[:200].rstrip(".")
    return f"{type(error).__name__} ({text})" if text else type(error).__name__


class _NoInterval(Exception):
    """The jackknife does not work for this metric on these rows."""


def _part_count(rows: int, units: int) -> int:
    return min(units, MOST_PARTS, max(FEWEST_PARTS, ROW_BUDGET // rows))


def _part_of_units(units: int) -> NDArray[np.intp]:
    return mixed(np.arange(units)).argsort()


def _pseudo_values(metric: Metric, name: str, rows: ScoredRows, value: float, max_parts: int) -> NDArray[np.float64]:
    """The jackknife's pseudo-values, from leaving out one part of the rows at a time; they give the interval."""
    if rows.count == 1:
        raise _NoInterval("one row gives no interval; score more rows")
    if rows.unit_count == 1:
        raise _NoInterval("all rows are in one group, which gives no interval; score rows of several groups")
    if rows.unit_count > 2 and (largest := np.bincount(rows.units).max()) > rows.count / 2:  # with two, t allows for it
        raise _NoInterval(
            f"one group has {largest:,} of the {rows.count:,} rows, which gives no reliable interval; "
            "score more groups, or fewer rows of that one"
        )
    if (rare := rows.rarer_label()) is not None and rare < min(FEWEST_OF_A_CLASS, rows.count / 10):
        raise _NoInterval(
            f"only {rare} of the {rows.count:,} rows have the rarer label, which gives no reliable interval; "
            f"score more rows, so that at least {FEWEST_OF_A_CLASS} have it"
        )
    if _ORDER_STATISTIC.search(name):
        raise _NoInterval(
            f"{name} rests on one or two rows, which gives no reliable interval; "
            "use a metric that averages over rows, such as mean_absolute_error or mean_pinball_loss"
        )
    count = min(max_parts, _part_count(rows.count, rows.unit_count))
    part_of_row = (_part_of_units(rows.unit_count) % count)[rows.units]
    with _quiet(), _without_validation():
        without = np.array([_value_of_some(metric, name, rows, part_of_row != part) for part in range(count)])
        changes = without - value  # exactly 0 where a part does not matter
        parts: NDArray[np.float64] = value + (count - 1) * (changes.mean() - changes)
    if not np.isfinite(parts).all():
        raise _NoInterval(f"the values of {name} are too large for an interval; scale them down")
    return parts


def _value_of_some(metric: Metric, name: str, rows: ScoredRows, keep: NDArray[np.bool_]) -> float:
    """The metric on the rows in `keep`."""
    labels, predictions, keywords = rows.select(keep)
    try:
        value = as_number(metric(labels, predictions, **keywords))
    except Exception as error:  # a user's function
        # Not the error's text: it may quote labels, which a Score must not hold.
        fault = f"raises {type(error).__name__}"
    else:
        if value is not None and isfinite(value):
            return value
        fault = "is undefined"
    if (value := _value_with_each_class(metric, rows, keep)) is not None:
        return value
    units = "groups" if rows.grouped else "rows"
    raise _NoInterval(
        f"{name} {fault} when some {units} are left out, so it has no interval; score more {units}, "
        "so that each class is in several, and pass weights and other values of rows as keywords"
    )


def _value_with_each_class(metric: Metric, rows: ScoredRows, keep: NDArray[np.bool_]) -> float | None:
    """Return the value of some rows for a metric that needs each class, as `log_loss` and `roc_auc_score` do.

    The only rows of a class stay, and get perfect predictions. So they still drop out of the difference of two scores,
    and a gain that rests on them has a wide interval.
    """
    sole = rows.sole_rows(keep)
    if not sole.any():
        return None
    try:
        predictions = np.array(rows.predictions)
        predictions[sole] = rows.perfect_predictions()[sole]
    except TypeError, ValueError, IndexError:  # such as lists of several lengths
        return None
    return _try(metric, *rows.select(keep | sole, predictions))


@contextmanager
def _without_validation() -> Iterator[None]:
    """Skip scikit-learn's checks of arguments, which the call on all rows has passed."""
    with ExitStack() as stack:
        if "sklearn" in sys.modules:
            sklearn = import_module("sklearn")  # waits if another thread is importing it
            stack.enter_context(sklearn.config_context(assume_finite=True, skip_parameter_validation=True))
        yield


_is_quiet = ContextVar("hexdag_lab_quiet", default=False)


class _WhileQuiet(type):
    def __subclasscheck__(cls, category: type) -> bool:
        return _is_quiet.get()


class _QuietWarning(Warning, metaclass=_WhileQuiet):
    """As the category of a filter, it matches every warning inside `_quiet`, and no other."""


@contextmanager
def _quiet() -> Iterator[None]:
    """Ignore the warnings of this thread. `catch_warnings` would also silence other nodes, and may never undo that."""
    ignore = ("ignore", None, _QuietWarning, None, 0)
    filters: Any = warnings.filters
    filters.insert(0, ignore)
    token = _is_quiet.set(True)
    try:
        yield
    finally:
        _is_quiet.reset(token)
        with suppress(ValueError):  # the metric has reset the filters
            filters.remove(ignore)
