"""Do rows that belong together stand on both sides of the split?

Values cannot tell a job title from a patient, so each finding is a question, and weakens no verdict.
"""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np
import pandas as pd

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding, caution, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of, split_moment
from hexdag_lab.judge.plain_files.facts.sides import Sides
from hexdag_lab.judge.plain_files.rows.cv_strategy import ID_NAME
from hexdag_lab.judge.plain_files.rows.explained import (
    MAX_CATEGORIES,
    MAX_EXPLAINED,
    as_targets,
    explained_by_means,
    explained_by_tree,
)
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, codes_of
from hexdag_lab.judge.plain_files.rows.rows import are_among, combined, hash_rows, numbers_of, spread_rows
from hexdag_lab.judge.plain_files.rows.tables import hash_values
from hexdag_lab.judge.plain_files.rows.time_order import as_times

MAX_ROWS = 20_000
MIN_IDS = 20
MIN_CLASS_ROWS = 10
MIN_SERIES_ROWS = 50
MIN_AUTOCORRELATION = 0.7
_IN_ORDER = "if you forecast, sort by time and test on the latest rows, with shuffle=False or TimeSeriesSplit"


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Ask about an id on both sides that tells the label, a shuffled series, and groups that keep nothing together."""
    rows = rows_of(checked)
    findings = list(_of_splitter(checked))
    if rows.held_out and not findings:
        sides = rows.held_out[0]
        split = split_moment(checked.trace, sides)
        place = checked.locate(sides.fit_site if split is None else split.site)
        findings += (finding.at(place) for finding in (*_shuffled_series(sides), *_telling_ids(checked, sides)))
    findings += (_sorted_rows(checked, sides) for sides in rows.held_out if _is_sorted_by_class(sides))
    if findings:
        yield findings[0]
    elif not rows.held_out:
        yield rows.missing("related_rows", "for related rows on both sides")
    else:
        sample = f", in a sample of {MAX_ROWS:,} rows" if len(rows.held_out[0].train) > MAX_ROWS else ""
        yield passed("related_rows", f"No id or date was found that ties the test rows to the training rows{sample}")


def _of_splitter(checked: CheckedRun) -> Iterator[Finding]:
    """Yield a warning if each group has one row, or if the file has a stricter splitter than this score uses."""
    if checked.chosen is None:
        return
    splitter = checked.chosen.splitter
    place = checked.locate(splitter.moment.site)
    groups = splitter.cv_strategy.groups(splitter.holdout.scored)
    if groups is not None and not splitter.cv_strategy.is_ordered and len(set(groups)) == len(groups):
        text = "Each group has only one row, so the split keeps nothing together. Do some rows belong together?"
        yield (
            caution("related_rows", text, "if so, group them by the column that says it")
            .at(place)
            .changing_evaluation()
        )
    names = [division.name for division in checked.trace.divisions]
    stricter = [name for name in names if "Group" in name or "Time" in name]
    if stricter and not splitter.cv_strategy.qualifier:
        new = "new groups" if "Group" in stricter[0] else "a later period"
        text = f"The file also uses {stricter[0]}, but not for this score. Do you predict for {new}?"
        advice = f"if so, take the test rows with {stricter[0]} too"
        yield caution("related_rows", text, advice).at(place).changing_evaluation()


# -- sorted tables


def _is_sorted_by_class(sides: Sides) -> bool:
    """Whether each class is one block of the table, and the test rows are a block too."""
    train, test = sides.train, sides.test
    if train.labels.ndim > 1 or test.labels.ndim > 1 or "Time" in getattr(test.division, "name", "") or len(test) < 2:
        return False
    classes = codes_of(np.concatenate([train.labels, test.labels]))
    if train.rows is not None and test.rows is not None and sides.is_split:
        if np.ptp(test.rows) >= len(test):
            return False
        classes = classes[np.argsort(np.concatenate([train.rows, test.rows]))]
    are_classes = 0 < classes.max() < len(classes) / MIN_CLASS_ROWS
    return bool(are_classes and np.count_nonzero(np.diff(classes)) == classes.max())


def _sorted_rows(checked: CheckedRun, sides: Sides) -> Finding:
    """Return the warning for a split that does not shuffle rows which are sorted by class."""
    text = (
        "The rows are sorted by class and are not shuffled, so the test rows have another mix of classes than the "
        "training rows. Does their order mean anything?"
    )
    split = split_moment(checked.trace, sides)
    finding = caution(
        "related_rows", text, "if not, split with shuffle=True, and stratify by the label"
    ).changing_evaluation()
    return finding.at(checked.locate(sides.fit_site if split is None else split.site))


# -- ids


def _telling_ids(checked: CheckedRun, sides: Sides) -> Iterator[Finding]:
    """Yield a warning if a column of ids predicts the label and has the same values on both sides of the split."""
    train, test = sides.train, sides.test
    if checked.chosen is not None and checked.chosen.splitter.cv_strategy.qualifier:
        return
    for name, column in train.columns.items():
        if name in train.label_names or name not in test.columns or column.dtype.kind not in "iuO":
            continue
        ids = hash_values(column)
        if are_among(hash_values(test.columns[name]), ids).mean() < 0.5:
            continue
        rows = _whole_groups(ids, combined([train.hashes, hash_rows(train.labels), ids]))
        if _tells(column.take(rows), as_targets(train.labels[rows])):
            shown = safe_line(name)
            text = (
                f"The column `{shown}` tells the label, and has the same values on both sides of the split, so the "
                "score may hold only for known ones. Do you predict for new ones?"
            )
            advice = f"if so, split by {shown} with GroupShuffleSplit"
            yield caution("related_rows", text, advice).about(name).changing_evaluation()
            return


def _whole_groups(ids: Array, hashes: Array) -> RowNumbers:
    """Return a sample of rows in which ids still repeat, without copies, which make any column look like an id."""
    rows = np.flatnonzero(~pd.Series(hashes).duplicated())
    if len(rows) <= MAX_ROWS:
        return rows
    return np.sort(rows[np.argsort(ids[rows], kind="stable")[:MAX_ROWS]])


def _tells(values: pd.Series, targets: Array) -> bool:
    """Whether a column looks like ids, and the mean label of each id explains the labels."""
    is_named = bool(ID_NAME.search(str(values.name)))
    count = len(pd.unique(hash_values(values)))
    if count < (MIN_IDS if is_named else MAX_CATEGORIES) or count > 0.75 * len(values):
        return False
    halves = np.asarray(np.arange(len(values)) % 2, bool)
    by_means = explained_by_means(values, targets, halves)
    if by_means <= MAX_EXPLAINED or as_times(values) is not None:
        return False
    is_measure = values.dtype.kind != "O" and not is_named
    smooth = explained_by_tree(values, targets, halves) if is_measure else 0
    return by_means - max(smooth, 0) > MAX_EXPLAINED


# -- time


def _shuffled_series(sides: Sides) -> Iterator[Finding]:
    """Yield a warning if the rows are a time series, and the test rows lie between training rows."""
    train = sides.train
    if train.labels.ndim > 1 or train.labels.dtype.kind not in "iuf" or len(train) < MIN_SERIES_ROWS:
        return
    if codes_of(train.labels[:MAX_ROWS]).max() < MIN_IDS:
        return
    for name, times in _orders(sides):
        train_times = times[: len(train)]
        test_times = times[len(train) :]
        is_between = (np.nanquantile(train_times, 0.1) < test_times) & (test_times < np.nanquantile(train_times, 0.9))
        if is_between.mean() < 0.5 or _is_one_block(train_times, test_times):
            continue
        is_series = _is_smooth(train_times, train.labels) if name else _has_lag(sides, train_times)
        if is_series:
            series = f"a series by `{safe_line(name)}`" if name else "a series with lags"
            text = f"The rows are {series}, and the test rows lie between training rows. Do you predict the future?"
            yield caution("related_rows", text, _IN_ORDER).about(*filter(None, [name])).changing_evaluation()
            return


def _orders(sides: Sides) -> Iterator[tuple[str, Array]]:
    """Yield each column of dates for both sides, and then the order of the table, which has no name."""
    train, test = sides.train, sides.test
    columns = [(name, train.columns[name], test.columns[name]) for name in train.columns if name in test.columns]
    if isinstance(train.index, pd.DatetimeIndex) and test.index is not None:
        columns.append((str(train.index.name or "the index"), train.index.to_series(), test.index.to_series()))
    for name, first, second in columns:
        if first.dtype.kind in "MO" and as_times(first.head(MIN_SERIES_ROWS)) is not None:
            times = as_times(pd.concat([first, second], ignore_index=True))
            if times is not None and len(pd.unique(times)) > len(times) / 2:  # one series, and no events of many
                yield name, times
    if train.rows is not None and test.rows is not None and sides.is_split:
        yield "", np.concatenate([train.rows, test.rows]).astype(float)


def _is_one_block(train_times: Array, test_times: Array) -> bool:
    return not ((np.nanmin(test_times) < train_times) & (train_times < np.nanmax(test_times))).any()


def _is_smooth(times: Array, labels: Array) -> bool:
    series = labels[np.argsort(times, kind="stable")].astype(float)
    return bool(np.corrcoef(series[1:], series[:-1])[0, 1] > MIN_AUTOCORRELATION)


def _has_lag(sides: Sides, positions: Array) -> bool:
    """Whether a column has the label of the row above."""
    order = np.argsort(positions)
    pairs = np.flatnonzero(np.diff(positions[order]) == 1)
    pairs = pairs[spread_rows(len(pairs), MAX_ROWS)]
    earlier = sides.train.labels[order[pairs]]
    later = sides.train.labels[order[pairs + 1]]
    if len(pairs) < MIN_IDS or (earlier == later).mean() > 0.5:
        return False
    columns = (column.take(order[pairs + 1]) for _, column in sides.train.columns.items() if column.dtype.kind in "iuf")
    return any((numbers_of(column) == earlier).mean() > 0.9 for column in columns)
