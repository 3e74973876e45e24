"""Finds test labels that the code has capped, filled in or balanced, by comparing them with those of the data files."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding, caution
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.rows.rows import frame_of, numbers_of
from hexdag_lab.judge.plain_files.rows.tables import column_names

from .checked_run import CheckedRun, leads_to
from .origins import Origins
from .run_rows import split_moment
from .sides import Sides

CHECK = "filtered_by_label"
MIN_VALUES = 20  #: of a label that is an amount
MAX_NEW_VALUES = 3  #: a lower limit, an upper limit and a mean
MIN_CHANGED_ROWS = 3
MIN_SHIFT = 0.1  #: of the share of a class
LABEL_UNITS = (np.positive, np.log, np.log1p, np.log10, np.sqrt)


def find_changed_labels(checked: CheckedRun, sides: Sides, sources: list[Any]) -> Iterator[Finding]:
    """Yield a warning if the scored labels are not as the data files have them."""
    names = sides.train.label_names
    if len(names) != 1 or sides.test.labels.ndim > 1:
        return
    columns = [frame_of(table[names[0]]).iloc[:, 0] for table in sources if names[0] in column_names(table)]
    if not columns or sum(map(len, columns)) < len(sides.train) + len(sides.test):
        return
    read = pd.concat(columns, ignore_index=True)
    if read.nunique() <= MIN_VALUES:
        yield from _find_balanced_classes(checked, sides, read, names[0])
    elif read.dtype.kind in "iuf" and sides.test.labels.dtype.kind in "iuf":
        yield from _find_replaced_labels(checked, sides, numbers_of(read), names[0])


def _find_replaced_labels(checked: CheckedRun, sides: Sides, read: Array, name: str) -> Iterator[Finding]:
    """Yield a warning if labels were capped or filled in: a few values are more frequent than in the data files."""
    labels = sides.test.labels
    if sides.is_split and sides.train.labels.dtype.kind in "iuf":
        labels = np.concatenate([sides.train.labels, labels])
    counts = pd.Series(labels.astype(np.float32)).value_counts()
    for unit in LABEL_UNITS:
        with np.errstate(all="ignore"):
            known = pd.Series(unit(read).astype(np.float32)).value_counts()
        excess = counts - known.reindex(counts.index, fill_value=0)
        excess = excess[excess > 0]
        if len(counts) <= MIN_VALUES or not 0 < len(excess) <= MAX_NEW_VALUES or excess.max() < MIN_CHANGED_ROWS:
            continue
        # No sales are 0 sales, and a negative amount is an error of the data.
        if (excess.index == 0).all() or not np.isin(sides.test.labels.astype(np.float32), excess.index).any():
            return
        origins = Origins(checked)
        assignments = origins.of_column(name)
        split = split_moment(checked.trace, sides)
        if assignments:
            place = origins.locate(assignments[0])
        else:
            place = checked.locate(sides.fit_site if split is None else split.site)
        text = (
            f"{int(excess.sum()):,} values of the label `{safe_line(name)}` are replaced by a limit or a typical "
            "value, also in the test rows. The score is not that of the true labels"
        )
        advice = "drop the rows without a label, split, and cap the training labels only"
        yield caution(CHECK, text, advice).at(place).about(name)
        return


def _find_balanced_classes(checked: CheckedRun, sides: Sides, read: pd.Series, name: str) -> Iterator[Finding]:
    """Yield a warning if the code balances the classes above the split, by drawing fewer of the common one."""
    division = sides.test.division
    if division is None or not sides.is_split or read.nunique() < 2:
        return
    before = read.value_counts(normalize=True)
    after = pd.Series(np.concatenate([sides.train.labels, sides.test.labels])).value_counts()
    share = after.max() / after.sum()
    if len(after) != len(before) or before.max() - share < MIN_SHIFT:
        return
    draws = [*checked.trace.samples, *checked.trace.resamplings]
    draws = [drawn for drawn in draws if leads_to(checked, drawn.moment.clock, division.moment.clock)]
    if any(drawn.method == "fit_resample" for drawn in draws) or after.min() > read.value_counts().min():
        return  # `overlap` names a sampler, and copies
    balancing = next((drawn for drawn in draws if drawn.rows in (after.max(), after.sum())), None)
    if balancing is not None:
        text = (
            f"The classes of `{safe_line(name)}` are balanced above the split: the commonest has {share:.0%} of the "
            f"rows, but {before.max():.0%} in your data. Accuracy and precision may differ on new rows"
        )
        advice = "split first, and balance the training rows only"
        yield caution(CHECK, text, advice).at(checked.locate(balancing.moment.site)).about(name)
