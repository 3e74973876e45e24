"""Finds filters that drop rows of the main score by a condition on their label, whatever else the condition reads.

The values show that rows with a true label are gone, and the code that the label was asked.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, as_array, columns_like, determines, length, take
from hexdag_lab.judge.plain_files.rows.rows import MAX_COLUMNS, are_among, frame_of, hash_rows, numbers_of
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFilter
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.trace import Division

from .checked_run import CheckedRun, SeenEvaluation, leads_to
from .conditions import ConditionReader
from .label_forms import MAX_CLASSES, is_rule_of
from .origins import Origins
from .run_rows import rows_of, split_moment
from .uncertainty import fold_values

MIN_ROWS_PER_CLASS = 10  #: on average. With fewer, many distinct numbers are amounts
MAX_FILTERS = 60
_STANDS_FOR_MISSING = re.compile(r"0|-\d+|9{3,}")


class DropByLabel(NamedTuple):
    """A filter, how many rows with a true label it drops, and the name of the label; "" if that has none."""

    site: CallSite
    rows: int
    label: str


class _Filter(NamedTuple):
    clock: int
    site: CallSite
    before: Any
    is_kept: Array


def find_drops_by_label(checked: CheckedRun) -> Iterator[DropByLabel]:
    """Yield the filters of the whole table or of the test rows that go by the label."""
    main = checked.main
    if main is None or main.labels.ndim > 1:
        return
    origins = None
    for seen in _filters(checked, len(main.labels))[:MAX_FILTERS]:
        if not _has_scored_rows(checked, main, seen):
            continue
        labels = _find_labels(checked, main, seen)
        if labels is None:
            continue
        origins = origins or Origins(checked)
        if count := _count_dropped_by_label(checked, origins, seen, labels):
            yield DropByLabel(seen.site, count, labels.name if isinstance(labels.name, str) else "")


def count_unexplained_drops(checked: CheckedRun) -> int:
    """Return how many test rows of the split are not scored, if no filter was seen to drop them."""
    main = checked.main
    if main is None or main.candidate is not None or main.fit is None:
        return 0
    splits = checked.trace.divisions_before(main.score.moment, "call")
    sizes = [(len(train), len(test)) for split in splits for train, test in split.pairs]
    scored = len(main.labels)
    if not sizes or sizes[0][0] != length(main.fit.features) or any(scored in pair for pair in sizes):
        return 0
    if any(seen.is_kept.sum() == scored for seen in _filters(checked, scored)):
        return 0
    return max(0, sizes[0][1] - scored)


def stand_for_missing(labels: Array) -> bool:
    """Return whether some labels are only codes such as 0, -1 or 999. To drop those is to drop missing labels."""
    values = np.unique(labels)
    return len(values) <= 2 and all(_STANDS_FOR_MISSING.fullmatch(f"{value:.10g}") for value in values)


def _filters(checked: CheckedRun, min_rows: int) -> list[_Filter]:
    """The subscripts and calls that leave at least some rows, in their order."""
    filters = []
    for moment, table, rows, _ in checked.trace.selections:
        if len(rows) >= min_rows and _is_plain(table):
            filters.append(_Filter(moment.clock, moment.site, table, np.isin(np.arange(length(table)), rows)))
    for seen in checked.trace.flow.filters:
        if length(seen.after) >= min_rows and _is_plain(seen.before):
            filters.append(_Filter(seen.clock, seen.site, seen.before, _kept_rows(seen)))
    return sorted(filters, key=lambda seen: seen.clock)


def _is_plain(table: Any) -> bool:
    shape = getattr(table, "shape", (0,))
    return not hasattr(table, "tocsr") and len(shape) <= 2 and max(shape[1:], default=1) <= MAX_COLUMNS


def _kept_rows(seen: SeenFilter) -> Array:
    if hasattr(seen.before, "iloc") and seen.before.index.is_unique:
        return np.asarray(seen.before.index.isin(seen.after.index))
    return are_among(hash_rows(seen.before), hash_rows(seen.after))


def _has_scored_rows(checked: CheckedRun, main: SeenEvaluation, seen: _Filter) -> bool:
    """Whether a filter is of the whole table or of the test rows. The training rows may be filtered at will."""
    if not leads_to(checked, seen.clock, main.score.moment.clock):
        return False
    splits = [split for split in checked.trace.divisions if split.moment.clock < seen.clock and split.pairs]
    if any(_is_training_side(split, seen) for split in splits if split.kind == "call"):
        return False
    if _is_of_test_rows(main, seen):
        return True
    if any(len(split.pairs[0][1]) == length(seen.before) for split in splits if split.kind == "call"):
        return True  # a further filter follows
    sides = next((sides for sides in rows_of(checked).held_out if sides.is_main), None)
    split = None if sides is None else split_moment(checked.trace, sides)
    if sides is None or split is None:
        return False
    return seen.is_kept.sum() >= len(sides.train) + len(sides.test) and leads_to(checked, seen.clock, split.clock)


def _is_training_side(split: Division, seen: _Filter) -> bool:
    """Whether a filter gets the training side of a split. If both sides are as long, their values tell."""
    train, test = split.pairs[0]
    if len(train) != length(seen.before):
        return False
    hashes = hash_rows(seen.before)
    return len(test) != len(train) or not any(np.array_equal(hash_rows(take(t, test)), hashes) for t in split.arrays)


def _is_of_test_rows(main: SeenEvaluation, seen: _Filter) -> bool:
    if fold_values(main) is not None or seen.is_kept.sum() != len(main.labels):
        return False
    if main.candidate is not None and length(seen.before) == len(main.candidate.splitter.labels):
        return False  # this is the split itself, which may be stratified
    return bool(columns_like(take(seen.before, np.flatnonzero(seen.is_kept)), main.labels))


def _find_labels(checked: CheckedRun, main: SeenEvaluation, seen: _Filter) -> pd.Series | None:
    """The labels of a filter's rows, if its table has them."""
    table = frame_of(seen.before)
    kept = table[seen.is_kept]
    sides = next((sides for sides in rows_of(checked).sides if sides.is_main), None)
    names = [] if sides is None else sides.train.label_names
    # Tomorrow's price may be named like today's, by which rows are rightly filtered.
    if sides is not None and len(names) == 1 and names[0] in table and sides.train.has_column_of_labels(names[0]):
        return table[names[0]]
    known = [main.labels] if main.candidate is None else [main.labels, main.candidate.splitter.labels]
    for labels in known:
        for column in columns_like(kept, labels):
            return table.iloc[:, column or 0]
    return None


def _count_dropped_by_label(checked: CheckedRun, origins: Origins, seen: _Filter, labels: pd.Series) -> int:
    """Count the rows that a filter drops because of their label, apart from missing labels and whole classes."""
    are_amounts = labels.dtype.kind in "iuf" and labels.nunique() > max(MAX_CLASSES, len(labels) / MIN_ROWS_PER_CLASS)
    is_true = _are_true_amounts(labels, seen.is_kept) if are_amounts else _are_kept_classes(labels, seen.is_kept)
    count = int((is_true & ~seen.is_kept).sum())
    if not count:
        return 0
    asked = ConditionReader(origins, skips_signs=are_amounts).names_at(seen.site)
    table = frame_of(seen.before)
    of_label = _names_of_labels(checked, seen, labels) | _sources_of_labels(origins, table, labels)
    if asked.isdisjoint(of_label):
        return 0
    features = {name: numbers_of(table[name])[is_true] for name in sorted(asked - of_label) if name in table}
    is_kept = seen.is_kept[is_true]
    if _are_limits(features, is_kept):  # the label was asked, but has not mattered
        return 0
    if is_true.all():
        return count
    # The condition may read the label only to drop a whole class, or missing labels.
    return count if _are_limits(features | {labels.name: numbers_of(labels[is_true])}, is_kept) else 0


def _are_limits(columns: dict[Any, Array], is_kept: Array) -> bool:
    """Whether about two limits on each column tell the kept rows. More could single out any few rows."""
    leaves = 2 * len(columns) + 1
    return is_rule_of(columns, is_kept, min_leaf_rows=max(1, len(is_kept) // leaves))


def _are_kept_classes(labels: pd.Series, is_kept: Array) -> Array:
    """Return a mask of the rows whose class survives the filter. Dropping a whole class is no mistake.

    Without that class, the file just asks another question.
    """
    return np.asarray(labels.isin(labels[is_kept].dropna()))


def _are_true_amounts(labels: pd.Series, is_kept: Array) -> Array:
    amounts = numbers_of(labels)
    values, counts = np.unique(amounts[~is_kept & ~np.isin(amounts, amounts[is_kept])], return_counts=True)
    codes = [value for value in values[np.argsort(-counts)[:2]] if stand_for_missing(value)]
    return np.asarray(np.isfinite(amounts) & ~np.isin(amounts, codes))


def _sources_of_labels(origins: Origins, table: pd.DataFrame, labels: pd.Series) -> set[str]:
    """The columns that the code turns into the labels, as a price into "expensive"."""
    assignments = origins.of_column(str(labels.name))
    behind = {name for assignment in assignments for name in origins.columns_behind(assignment.value)}
    return {name for name in behind if name in table and determines(numbers_of(table[name]), numbers_of(labels))}


def _names_of_labels(checked: CheckedRun, seen: _Filter, labels: pd.Series) -> set[str]:
    """Their column, the vector that is filtered, and the variables that have them before or after the filter."""
    names = {labels.name} if isinstance(labels.name, str) else set()
    if np.ndim(seen.before) == 1:
        names.update(re.findall(r"^\w+(?=\[|\.(?:i?loc|drop)\b)", seen.site.text))
    versions = [as_array(labels), as_array(labels[seen.is_kept])]
    predictions = [as_array(use.output) for use in checked.trace.flow.uses[-1:] if np.ndim(use.output) == 1]
    for name, value in checked.run.tables.items():
        if np.ndim(value) == 1 and length(value) in map(len, versions):
            values = as_array(value)
            is_predicted = any(np.array_equal(values, output) for output in predictions)  # a perfect model
            if not is_predicted and any(are_alike(values, version) for version in versions):
                names.add(name)
    return names
