"""Tells from the values alone which features are the label in another form. A strong predictor is none."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations, product
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, codes_of
from hexdag_lab.judge.plain_files.rows.rows import is_linear

MIN_ROWS = 20
MIN_CLASS_ROWS = 5  #: outside the commonest class. With fewer, some flag of a wide table matches by chance
MAX_CLASSES = 20
MAX_PAIRED_COLUMNS = 60
MAX_STEPS_PER_VALUE = 5
MAX_RESIDUAL = 1e-3  #: in standard deviations of the label; a mean may be rounded
MAX_BORDER_STEPS = 5  #: the gap between two classes, in mean gaps between values
FIRST_ROWS = 100
MAX_BEND = 1e-7  #: by which rounding lowers a correlation
ROUNDING = 2e-3  #: relative; of a ratio that a file has with few digits

Columns = dict[Any, Array]


def can_tell(labels: Array) -> bool:
    """Return whether there are enough labels to rule out chance."""
    return len(labels) >= MIN_ROWS and len(labels) - int(np.bincount(codes_of(labels)).max()) >= MIN_CLASS_ROWS


def is_one_to_one(values: Array, labels: Array) -> bool:
    """Return whether a column of numbers is the label, perhaps in other units or with other names."""
    if not are_alike(values[:FIRST_ROWS], labels[:FIRST_ROWS]) or not are_alike(values, labels):
        return False
    distinct = np.unique(values)
    if len(distinct) <= MAX_CLASSES or is_linear(values, labels):
        return True
    # A series that only grows is in the same order as its dates, and as its own past.
    is_counter = np.ptp(distinct) / np.diff(distinct).min() < MAX_STEPS_PER_VALUE * len(distinct)
    is_lag = np.isin(values, labels).mean() > 0.25
    return not (is_counter or is_lag or (np.diff(labels) >= 0).all())


def is_same_measure(values: Array, labels: Array) -> bool:
    """Return whether a column that is one-to-one with the label is so by a code, a unit, a power or a logarithm."""
    if len(np.unique(values)) <= min(MAX_CLASSES, len(values) / 2):
        return True
    with np.errstate(all="ignore"):
        pairs = list(product(_forms_of(values), _forms_of(labels)))
        pairs.pop()  # the ranks are equal in any case
        return any(abs(np.corrcoef(first, second)[0, 1]) > 1 - MAX_BEND for first, second in pairs)


def _forms_of(values: Array) -> list[Array]:
    """A measure in its usual units, and last its ranks."""
    return [values, np.log(values), np.log1p(values), np.sqrt(values), codes_of(values)]


def dummies_of(columns: Columns, labels: Array) -> list[Any]:
    """Return the adjacent flags that were made of the label's column, as by `get_dummies`."""
    classes = codes_of(labels)
    if classes.max() >= MAX_CLASSES:
        return []
    flags = {name: _as_flag(values) for name, values in columns.items()}
    for run in _disjoint_runs(flags):
        is_set = np.array([flags[name] for name in run])
        chosen = np.where(is_set.any(axis=0), is_set.argmax(axis=0), -1)
        # Either the flags are the classes, or the label is the one flag that they lack.
        if are_alike(chosen, classes) or (classes.max() == 1 and np.array_equal(chosen < 0, classes == 1)):
            return run
    return []


def _as_flag(values: Array) -> Array | None:
    return values == values.max() if len(pd.unique(values)) == 2 else None


def _disjoint_runs(flags: dict[Any, Array | None]) -> Iterator[list[Any]]:
    """Yield each run of adjacent flag columns in which no row has two flags, as in a one-hot encoding."""
    names = list(flags)
    for start in range(len(names)):
        taken: Any = False
        for end in range(start, min(start + MAX_CLASSES, len(names))):
            flag = flags[names[end]]
            if flag is None or (flag & taken).any():
                break
            taken = flag | taken
            if end > start:
                yield names[start : end + 1]


def formula_of(columns: Columns, labels: Array) -> list[Any]:
    """Return two columns whose sum, difference, product or ratio is the label."""
    if len(np.unique(labels)) <= MAX_CLASSES:
        return []
    for pair in combinations(list(columns)[:MAX_PAIRED_COLUMNS], 2):
        first, second = (columns[name] for name in pair)
        # A few rows rule most pairs out quickly.
        if all(_gives(first[:rows], second[:rows], labels[:rows]) for rows in (MIN_ROWS, None)):
            return list(pair)
    return []


def _gives(one: Array, other: Array, labels: Array) -> bool:
    """Whether the labels are the sum, difference, product or ratio of two columns."""
    # A small term beside a strong predictor would be lost in a tolerance that is relative to the label alone.
    with np.errstate(all="ignore"):
        sums = np.array([one + other, one - other, other - one])
        products = np.array([one * other, one / other, other / one])
        errors = np.abs(products - labels)
        rest = min(np.abs(one - labels).mean(), np.abs(other - labels).mean())
        is_product = (errors <= ROUNDING * np.abs(labels)).all(axis=1) & (errors.mean(axis=1) < ROUNDING * rest)
        return bool(np.isclose(sums, labels, rtol=1e-9).all(axis=1).any() or is_product.any())


def terms_of(columns: Columns, labels: Array) -> list[Any]:
    """Return the columns whose weighted sum is the label, such as three marks and their mean."""
    known = {name: values for name, values in columns.items() if np.isfinite(values).all() and values.std()}
    if not 1 < len(known) <= min(MAX_PAIRED_COLUMNS, len(labels) // 3) or not np.isfinite(labels).all():
        return []
    if len(np.unique(labels)) <= MAX_CLASSES:
        return []
    table = np.column_stack([(values - values.mean()) / values.std() for values in known.values()])
    target = (labels - labels.mean()) / labels.std()
    weights = np.linalg.lstsq(table, target, rcond=None)[0]
    if np.abs(table @ weights - target).max() > MAX_RESIDUAL:
        return []
    terms = [name for name, weight in zip(known, weights, strict=True) if abs(weight) > 10 * MAX_RESIDUAL]
    return terms if len(terms) > 1 else []


def is_cut_from(values: Array, labels: Array) -> bool:
    """Return whether the classes are ranges of a measure. Kinds that only differ much leave gaps between them."""
    classes = codes_of(labels)
    if classes.max() >= MAX_CLASSES or not np.isfinite(values).all() or np.bincount(classes).max() < MIN_ROWS:
        return False
    order = np.lexsort((classes, values))
    borders = np.flatnonzero(np.diff(classes[order]))
    steps = np.diff(values[order])
    if len(borders) != classes.max() or not steps[borders].all() or np.count_nonzero(steps) < MAX_CLASSES:
        return False
    return bool(np.median(steps[borders]) <= MAX_BORDER_STEPS * steps[steps > 0].mean())


def is_rule_of(columns: Columns, labels: Array, *, min_leaf_rows: int = MIN_ROWS) -> bool:
    """Return whether thresholds on some columns give each row its class."""
    from sklearn.tree import DecisionTreeClassifier

    classes = codes_of(labels)
    if not columns or classes.max() >= MAX_CLASSES:
        return False
    table = np.nan_to_num(np.column_stack(list(columns.values())).astype(np.float32))
    leaves = min(4 * (classes.max() + 1), max(2, len(labels) // min_leaf_rows))
    tree = DecisionTreeClassifier(max_leaf_nodes=leaves, random_state=0).fit(table, classes)
    return bool((tree.predict(table) == classes).all())
