"""Do the predictions stay the same if the test rows get false labels?

The labels are shuffled, or get another mean. If the code cannot run with another mean, the verdict stands, and a
finding says so.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np

from hexdag_lab.core.evidence.finding import Finding, failed, passed
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, are_equal, codes_of, determines
from hexdag_lab.judge.plain_files.rows.tables import column_names, read_column, write_column

from .probed_change import ProbedChange, is_stable_under

USES_LABELS = (
    "The predictions change with the order of the test labels, so the changed code uses these labels to fit or "
    "to choose, or it is random in a way that no seed fixes. Let it use only the training labels."
)
NEW_LAG = "A new lag of the label cannot be checked: add it to your file yourself, and check that edit."


def false_labels(change: ProbedChange) -> Iterator[Finding]:
    """Yield whether the change gets at the test labels."""
    is_stable = is_stable_under(change, "false_labels")
    if is_stable is None:
        return
    if is_stable:
        yield passed("hidden_labels", "The new predictions stay the same with other test labels")
    elif change.is_forecast:
        yield failed("hidden_labels", f"{USES_LABELS} {NEW_LAG}")
    else:
        yield failed("hidden_labels", USES_LABELS)


def other_level(labels: Array, entropy: np.random.Generator) -> RowNumbers:
    """Return for each row whose label it shows. A shuffle would keep their mean, so low labels become common."""
    codes = codes_of(labels)
    chances = (1 - codes / (codes.max() + 1)) ** 3
    label_sources = entropy.choice(len(codes), len(codes), p=chances / chances.sum())
    firsts = np.unique(codes, return_index=True)[1]
    if len(firsts) < len(codes) / 2:  # each class stays, since the metric may need them all
        label_sources[firsts] = firsts
    return label_sources


def replace_labels(tables: Iterable[Any], scored: RowNumbers, old: Array, new: Array) -> None:
    """Give the scored rows the `new` labels, in place, in each column in which they have the `old` ones.

    The new ones are drawn from the old ones, so a column can keep its own form of them, such as words or amounts."""
    codes = codes_of(np.concatenate([old, new]))
    label_sources = np.unique(codes, return_index=True)[1][codes[len(old) :]]
    for table, column in _label_columns(tables, scored, old):
        values = read_column(table, column)
        values[scored] = values[scored][label_sources]
        write_column(table, column, values)


def _label_columns(tables: Iterable[Any], scored: RowNumbers, labels: Array) -> list[tuple[Any, int | None]]:
    """Return each table and column that has the labels, or else the only one that has them in another form."""
    equal = []
    alike = []
    for table in tables:
        for column in [None, *range(len(column_names(table)))]:
            values = read_column(table, column)[scored]
            if are_equal(values, labels):
                equal.append((table, column))
            elif _is_other_form(values, labels):
                alike.append((table, column))
    if equal or len(alike) > 1:  # a feature may rise with the labels too
        return equal
    return alike


def _is_other_form(values: Array, labels: Array) -> bool:
    is_row_number = values.dtype.kind in "iu" and len(np.unique(values)) == len(values)  # of a table sorted by label
    if values.shape != labels.shape or is_row_number:
        return False
    try:
        return determines(values, labels)
    except TypeError:  # objects that have no order
        return False
