"""Are test rows dropped because of their label, as outliers or as hard cases?

Capping and balancing count too. Rows whose label is missing may be dropped, and so may a whole class.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, passed
from hexdag_lab.judge.plain_files.facts.changed_labels import LABEL_UNITS, find_changed_labels
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, leads_to
from hexdag_lab.judge.plain_files.facts.label_conditions import (
    count_unexplained_drops,
    find_drops_by_label,
    stand_for_missing,
)
from hexdag_lab.judge.plain_files.facts.origins import Origins
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.sides import Sides
from hexdag_lab.judge.plain_files.rows.labels import Array, determines, length, take
from hexdag_lab.judge.plain_files.rows.rows import MAX_COLUMNS, are_among, frame_of, hash_rows, numbers_of, spread_rows
from hexdag_lab.judge.plain_files.rows.tables import column_names
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFilter
from hexdag_lab.judge.plain_files.running.tracing.trace import Trace

MIN_VALUES = 20  #: of a label that is an amount. To drop a class is to ask another question
MAX_CLASSES = MIN_VALUES
MAX_OUTLIER_SHARE = 0.25  #: to drop more is to balance the classes, or to choose a part of the table
MAX_CHANCE = 1e-4
MAX_SPLITS = 3
MAX_COMPARED_LABELS = 2_000


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Warn of a filter on the label's value that the test rows have passed too."""
    rows = rows_of(checked)
    by_labels: dict[bytes, Sides] = {}
    for sides in rows.held_out:
        if sides.is_main or not sides.is_search:
            by_labels.setdefault(sides.test.labels.tobytes(), sides)
    findings = (finding for sides in list(by_labels.values())[:MAX_SPLITS] for finding in _find(checked, sides))
    by_conditions = (
        _warning(drop.rows, drop.label, "by a condition on").at(checked.locate(drop.site))
        for drop in find_drops_by_label(checked)
    )
    # A lower and an upper limit, or the columns of a frame and its labels, are one decision.
    if (finding := next(chain(findings, by_conditions), None)) is not None:
        yield finding
    elif not rows.held_out:
        yield rows.missing("filtered_by_label", "for dropped test rows")
    elif count := count_unexplained_drops(checked):
        text = f"Not checked why {count:,} test rows of the split are not scored, because no filter was seen"
        yield not_run("filtered_by_label", text, "score all test rows, or drop rows before the split")
    else:
        yield passed("filtered_by_label", "No filter was found that drops test rows for their label")


def _find(checked: CheckedRun, sides: Sides) -> Iterator[Finding]:
    for seen in _filters(checked.trace, sides):
        if leads_to(checked, seen.clock, _scored_at(sides)):
            yield from (finding.at(checked.locate(seen.site)) for finding in _judge_filter(seen, sides))
    yield from _limits_on_label(checked, sides)
    yield from find_changed_labels(checked, sides, rows_of(checked).sources)


def _limits_on_label(checked: CheckedRun, sides: Sides) -> Iterator[Finding]:
    """Find a limit on the label within groups, together with a feature, or on a ratio such as a price per area."""
    names, division = sides.train.label_names, sides.test.division
    if len(names) != 1 or division is None or len(np.unique(sides.train.labels)) <= MIN_VALUES:
        return
    trace = checked.trace
    filters = [
        SeenFilter(moment.clock, moment.site, table, take(table, rows))
        for moment, table, rows, _ in trace.selections
        if 2 * len(rows) > length(table) and hasattr(table, "iloc")
    ]
    filters = [seen for seen in (*filters, *trace.flow.filters) if seen.clock < division.moment.clock]
    read = [length(table) for table in rows_of(checked).sources if names[0] in column_names(table)]
    if not filters or division.rows >= max(read, default=0) or not sides.train.has_column_of_labels(names[0]):
        return
    origins = Origins(checked)
    for seen in sorted(filters, key=lambda seen: seen.clock):
        if names[0] not in column_names(seen.before) or not leads_to(checked, seen.clock, division.moment.clock):
            continue
        limited = origins.limited_at(seen.site)
        of_label = {name for name in limited if name == names[0] or _is_made_of(origins, name, names[0])}
        if of_label and _has_lost_rows(seen, names[0], limited - of_label):
            count = length(seen.before) - length(seen.after)
            finding = _warning(count if length(seen.after) >= division.rows else None, names[0], "by a limit on")
            yield finding.at(checked.locate(seen.site))


def _is_made_of(origins: Origins, column: str, label: str) -> bool:
    """Whether the last assignment to a column reads the label of the same row."""
    assignments = origins.of_column(column)
    return bool(assignments) and origins.reads_own_row(assignments[-1].value, label)


def _has_lost_rows(seen: SeenFilter, label: str, limited: set[str]) -> bool:
    """Whether a filter has dropped rows with true labels, and no limit on a feature explains them all."""
    before = frame_of(seen.before)
    after = frame_of(seen.after)
    dropped = _dropped_rows(before, after)
    labels = numbers_of(dropped[label])
    if list(before) != list(after) or stand_for_missing(labels[np.isfinite(labels)]):
        return False
    features = [name for name in limited if name in before]
    return not features or not _has_extreme_value(dropped, after, features).all()


def _scored_at(sides: Sides) -> int:
    return sides.clock if sides.evaluation is None else sides.evaluation.score.moment.clock


def _filters(trace: Trace, sides: Sides) -> list[SeenFilter]:
    """The filters that leave enough rows to be of the whole table, or exactly the test rows."""
    total = len(sides.train) + len(sides.test)
    filters = [
        seen for seen in trace.flow.filters if length(seen.after) >= total or length(seen.after) == len(sides.test)
    ]
    for moment, table, rows, _ in trace.selections:
        is_mask = (np.diff(rows) > 0).all() and 2 * len(rows) > length(table)
        is_of_test = len(rows) == len(sides.test) and length(table) != total
        if is_mask and (len(rows) >= total or is_of_test) and not hasattr(table, "tocsr"):
            filters.append(SeenFilter(moment.clock, moment.site, table, take(table, rows)))
    return sorted(filters, key=lambda seen: seen.clock)


def _judge_filter(seen: SeenFilter, sides: Sides) -> Iterator[Finding]:
    if np.ndim(seen.before) > 2 or np.size(seen.before) > MAX_COLUMNS * length(seen.before):
        return
    before = frame_of(seen.before)
    after = frame_of(seen.after)
    yield from _outliers_of_classes(before, after, sides)
    if sides.test.labels.dtype.kind in "iuf":
        yield from _outliers(before, after, sides)


def _dropped_rows(before: pd.DataFrame, after: pd.DataFrame) -> pd.DataFrame:
    return before[~are_among(hash_rows(before), hash_rows(after))]


def _warning(count: int | None, name: str, cause: str) -> Finding:
    label = f"their label `{safe_line(name)}`" if name else "their label"
    rows = "Rows" if count is None else f"{count:,} rows"
    text = (
        f"{rows} are dropped {cause} {label}, also from the test rows. "
        "New rows cannot be filtered so, and may score worse"
    )
    finding = caution("filtered_by_label", text, "split first, and drop such rows from the training rows only")
    return finding.about(*filter(None, [name])).changing_evaluation()


def _outliers_of_classes(before: pd.DataFrame, after: pd.DataFrame, sides: Sides) -> Iterator[Finding]:
    """Find rows that are extreme only within their own class, which no filter can tell without the label."""
    key = next((key for key in after if key in sides.train.label_names), None)
    if key is None or key not in before or not 1 < after[key].nunique() <= MAX_CLASSES:
        return
    dropped = _dropped_rows(before, after)
    dropped = dropped[dropped[key].isin(after[key].dropna())]
    measures = [other for other, column in after.items() if other != key and column.dtype.kind in "iuf"]
    if not 0 < len(dropped) <= MAX_OUTLIER_SHARE * len(before) or not measures:
        return
    chance = 1.0
    for label, rows in dropped.groupby(key, observed=True):
        kept = after[after[key] == label]
        if not _has_extreme_value(rows, kept, measures).all():
            return
        ordinary_rows = np.count_nonzero(~_has_extreme_value(rows, after, measures))
        # Any row is the highest or lowest of its class in some column with about this probability.
        chance *= min(1.0, 2 * len(measures) / len(kept)) ** ordinary_rows
    if chance < MAX_CHANCE:
        yield _warning(len(dropped), key, "as unusual for")


def _has_extreme_value(dropped: pd.DataFrame, kept: pd.DataFrame, keys: list[Any]) -> Array:
    return np.asarray(np.any([_is_outside(dropped[key], kept[key]) for key in keys], axis=0))


def _outliers(before: pd.DataFrame, after: pd.DataFrame, sides: Sides) -> Iterator[Finding]:
    """Find rows that have left for an extreme value of a label that is an amount."""
    label_keys = [key for key, column in after.items() if _is_label(key, column, sides)]
    if not label_keys:
        return
    key = min(label_keys, key=lambda key: key not in sides.train.label_names)
    dropped = _dropped_rows(before, after)
    labels = numbers_of(dropped[key])
    is_known = np.isfinite(labels)
    if stand_for_missing(labels[is_known]):
        return
    is_outlier = _is_outside(dropped[key], after[key]) & is_known
    has_other_cause = ~is_known
    for other in _other_measures(before, key):
        has_other_cause |= _is_outside(dropped[other], after[other])
    # Each row must have left for some extreme value, and some for nothing but their label.
    if (is_outlier | has_other_cause).all() and (is_outlier & ~has_other_cause).any():
        name = key if isinstance(key, str) else ", ".join(sides.train.label_names)
        yield _warning(int(is_outlier.sum()), name, "for the value of")


def _is_label(key: Any, column: pd.Series, sides: Sides) -> bool:
    """Whether the scored labels are values of a column, perhaps after a logarithm or a scaler."""
    if column.dtype.kind not in "iuf" or column.nunique() <= MIN_VALUES:
        return False
    if key in sides.train.label_names:
        return len(column) != len(sides.test) or determines(numbers_of(column), sides.test.labels)
    labels = sides.test.labels[spread_rows(len(sides.test), MAX_COMPARED_LABELS)].astype(np.float32)
    # A column of ids has any whole number.
    may_be_id = isinstance(key, str) and bool(sides.train.label_names) and (labels % 1 == 0).all()
    if labels.ndim > 1 or len(np.unique(labels)) <= MIN_VALUES / 2 or may_be_id:
        return False
    with np.errstate(all="ignore"):
        return any(np.isin(labels, unit(numbers_of(column)).astype(np.float32)).all() for unit in LABEL_UNITS)


def _is_outside(dropped: pd.Series, kept: pd.Series) -> Array:
    values = numbers_of(dropped)
    others = numbers_of(kept)
    if np.isnan(others).all():
        return np.zeros(len(values), bool)
    is_new_gap = np.isnan(values) & ~np.isnan(others).any()
    return np.asarray((values < np.nanmin(others)) | (values > np.nanmax(others)) | is_new_gap)


def _other_measures(table: pd.DataFrame, label: Any) -> Iterator[Any]:
    """The numeric columns, without the label's other forms, such as its z-score."""
    sample = table.take(spread_rows(len(table), MAX_COMPARED_LABELS))
    sample = sample[sample[label].notna()]
    labels = numbers_of(sample[label])
    for key, column in sample.items():
        if key != label and column.dtype.kind in "biuf":
            values = numbers_of(column)
            is_form = determines(labels, values) and len(np.unique(values)) > 1
            if not is_form and not _is_distance(labels, values):
                yield key


def _is_distance(labels: Array, values: Array) -> bool:
    return bool(determines(np.abs(labels - labels.mean()), values) and len(np.unique(values)) > 1)
