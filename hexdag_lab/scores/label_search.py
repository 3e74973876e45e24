"""Recognises labels by their values: among the inputs of a score, and in what changed code can read.

The training labels are of the same kind as the scored ones, so a match only counts if chance cannot explain it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from math import lgamma, log

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.runs.sandbox import Measure

from .columns import Column, Floats
from .score_rows import rows_digest

MAX_CHANCE = 1e-6  #: that one column matches the labels by accident
FIRST_ROWS = 200  #: are compared first, because nearly all columns differ there
TOLERANCE = 1e-6  #: a float32 keeps a value to this share
#: what people do to a target before they score it
_TRANSFORMS: tuple[Callable[[Floats], Floats], ...] = (np.positive, np.exp, np.expm1, np.log, np.log1p, np.square)

LabelRows = slice | NDArray[np.intp]


def scored_labels(columns: Sequence[Column], score: Measure) -> Column | None:
    """Return the rows of a column that an `hx.score` was given as its labels; None if it was given others."""
    if score.rows is None:
        return None
    for length, rows in _selections(columns, score.rows):
        candidates = [column.select(rows) for column in columns if len(column) == length]
        groupings = _groupings(candidates, score.groups)
        for column in candidates:
            labels = {"labels": column.hashes()}
            if any(rows_digest(labels | groups) == score.index for groups in groupings):
                return column
    return None


def _selections(columns: Sequence[Column], count: int) -> Iterator[tuple[int, LabelRows]]:
    """Yield the usual ways to take `count` rows, each with the length of the columns that it applies to."""
    for length in sorted({len(column) for column in columns if len(column) >= count}):
        yield length, slice(length - count, None)
        if length == count:
            continue
        yield length, slice(count)
        for column in columns:
            if len(column) == count and is_row_numbers(column) and column.numbers.max() < length:
                yield length, column.numbers.astype(np.intp)
            elif len(column) == length:  # such as a mask, or a column with "train" and "test"
                values, counts = np.unique(column.numbers, return_counts=True)
                yield from ((length, np.flatnonzero(column.numbers == value)) for value in values[counts == count])


def _groupings(columns: Sequence[Column], groups: int | None) -> list[dict[str, NDArray[np.uint64]]]:
    if groups is None:
        return [{}]
    return [{"groups": column.hashes()} for column in columns if class_count(column) == groups]


def class_count(column: Column) -> int:
    """Return the number of distinct values."""
    return len(np.unique(column.numbers))


def is_row_numbers(column: Column) -> bool:
    """Return whether a column looks like positions or ids: each a different whole number."""
    numbers = column.numbers
    is_whole = column.values.dtype.kind != "f" and (numbers >= 0).all() and (numbers < 2**31).all()
    return bool(is_whole and not (numbers % 1).any() and class_count(column) == len(column))


def find_labels(labels: Column, columns: Sequence[Column], *, derived: bool) -> Column | None:
    """Return a column that gives away some labels, also retyped, scaled, encoded or in another order.

    Args:
        labels: The labels.
        columns: Those of one result.
        derived: Whether the labels were computed from that result, so that a weaker likeness is enough.
    """
    labels = labels.select(np.flatnonzero(np.isfinite(labels.numbers)))
    if class_count(labels) < 2:
        return None
    indicators = []
    with np.errstate(all="ignore"):
        for column in columns:
            if len(column) < len(labels) or (not derived and _is_pattern(column.numbers)):
                continue
            aligned = list(_alignments(column, labels))
            if any(_determines(values, labels.numbers, derived=derived) for values in aligned):
                return column
            if _holds_all(column.numbers, labels.numbers, derived=derived):
                return column
            indicators += [(column, values) for values in aligned if _marks_a_class(values, labels.numbers)]
    if indicators and _is_recoded(_row_codes([values for _, values in indicators]), labels.numbers):  # one-hot
        return indicators[0][0]
    return None


def _is_pattern(values: Floats) -> bool:
    """Return whether values follow from the row's number, as ids, grids, cycles and blocks do."""
    steps = np.diff(values)
    if np.allclose(steps, steps[0], atol=0):
        return True
    period = len(np.unique(values[:FIRST_ROWS]))
    if 2 * period > min(len(values), FIRST_ROWS):
        return False
    return bool((values[period:] == values[:-period]).all() or (steps >= 0).all())


def _alignments(column: Column, labels: Column) -> Iterator[Floats]:
    """Yield the values of a column in the rows that may be those of the labels."""
    yield column.numbers[: len(labels)]
    if len(column) > len(labels):
        yield column.numbers[-len(labels) :]
    if column.index is not None and labels.index is not None and column.index.is_unique:
        positions = column.index.get_indexer(labels.index.to_flat_index())
        if (positions >= 0).all():
            yield column.numbers[positions]


def _determines(values: Floats, labels: Floats, *, derived: bool) -> bool:
    """Return whether labels are some values under other names or on another scale, row by row."""
    for rows in (slice(FIRST_ROWS), slice(None)):
        if not (_is_monotonic(values[rows], labels[rows]) or _same_classes(values[rows], labels[rows])):
            return False
    # A feature can separate two classes honestly, so a threshold only counts where the labels were computed from it.
    is_coarser = len(np.unique(labels)) < 0.99 * len(np.unique(values))
    return (derived or not is_coarser) and _is_telling(labels)


def _is_monotonic(values: Floats, labels: Floats) -> bool:
    if not np.isfinite(values).all():
        return False
    order = np.argsort(values)
    steps = np.diff(labels[order])
    is_tie = np.diff(values[order]) == 0
    steps[is_tie & (np.abs(steps) <= TOLERANCE * np.abs(labels).mean())] = 0
    return bool(not steps[is_tie].any() and ((steps >= 0).all() or (steps <= 0).all()))


def _same_classes(values: Floats, labels: Floats) -> bool:
    classes = len(np.unique(values))
    return 2 * classes <= len(values) and classes == len(np.unique(labels)) == _row_codes([values, labels]).max() + 1


def _is_recoded(values: Floats, labels: Floats) -> bool:
    return _same_classes(values, labels) and _is_telling(labels)


def _row_codes(columns: Sequence[Floats]) -> Floats:
    """Number the distinct rows of some columns."""
    codes = np.zeros(len(columns[0]), np.intp)
    for column in columns:
        codes = np.unique(codes * len(column) + np.unique(column, return_inverse=True)[1], return_inverse=True)[1]
    return codes.astype(np.float64)


def _marks_a_class(values: Floats, labels: Floats) -> bool:
    marked = values == 1
    return bool(marked.any() and (marked == (labels == labels[marked.argmax()])).all())


def _is_telling(labels: Floats) -> bool:
    """Return whether the labels can be arranged in so many ways that a match is no accident."""
    counts = np.unique(labels, return_counts=True)[1]
    arrangements = lgamma(len(labels) + 1) - sum(lgamma(count + 1) for count in counts[counts > 1])
    return arrangements > -log(MAX_CHANCE)


def _holds_all(values: Floats, labels: Floats, *, derived: bool) -> bool:
    """Return whether all labels are among some values, in any order."""
    values = np.sort(values[np.isfinite(values)])
    if len(values) < len(labels):
        return False
    distinct, counts = np.unique(values, return_counts=True)
    if derived and 2 * len(distinct) <= len(values) and _holds_classes(counts, labels):
        return True
    if len(distinct) < 2:
        return False
    if len(values) == len(labels) and len(distinct) > len(values) / 2 and _is_rescaled(values, labels):
        return True
    if _chance_of_a_hit(distinct, counts) ** len(np.unique(labels)) > MAX_CHANCE:
        return False
    return any(_are_among(transform(labels), distinct) for transform in _TRANSFORMS)


def _holds_classes(counts: NDArray[np.intp], labels: Floats) -> bool:
    needed = np.unique(labels, return_counts=True)[1]
    return len(needed) == len(counts) and bool((np.sort(needed) <= np.sort(counts)).all())


def _is_rescaled(ordered: Floats, labels: Floats) -> bool:
    scores = (ordered - ordered.mean()) / ordered.std()
    label_scores = (labels - labels.mean()) / labels.std()
    return any(np.allclose(scores, np.sort(sign * label_scores), rtol=0, atol=10 * TOLERANCE) for sign in (1, -1))


def _chance_of_a_hit(distinct: Floats, counts: NDArray[np.intp]) -> float:
    """Estimate how often a new value of the same kind is among these: Good and Turing's rule, or how dense they lie."""
    repeated = 1 - np.count_nonzero(counts == 1) / counts.sum()
    gaps = np.diff(distinct)
    width = max(gaps.min(), 2 * TOLERANCE * np.abs(distinct).max())
    return float(max(repeated, min(1.0, width / np.median(gaps))))


def _are_among(wanted: Floats, distinct: Floats) -> bool:
    margin = TOLERANCE * np.abs(wanted)
    first = np.searchsorted(distinct, wanted - margin, side="left")
    last = np.searchsorted(distinct, wanted + margin, side="right")
    return bool((first < last).all()) and len(np.unique(first)) >= 0.9 * len(np.unique(wanted))
