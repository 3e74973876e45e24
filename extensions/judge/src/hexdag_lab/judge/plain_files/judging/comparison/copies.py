"""Leaves out the rows that a model may have memorised, because its training rows have a copy of them."""

from __future__ import annotations

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows, ScoredRun
from hexdag_lab.judge.plain_files.rows.labels import Array

MIN_OTHER_ROWS = 20  #: with fewer, the copies are all that there is to compare

RowPair = tuple[PredictedRows, PredictedRows]


def share_copies(old: ScoredRun, new: ScoredRun) -> bool:
    """Return whether the test rows of both have copies among their training rows, and enough other rows."""
    masks = old.test.is_copy, new.test.is_copy
    return all(is_copy.any() and np.count_nonzero(~is_copy) >= MIN_OTHER_ROWS for is_copy in masks)


def find_copies(pair: RowPair) -> Array:
    """Return for each row of a pair whether either side has it as a copy."""
    before, _ = pair
    is_copy = np.zeros(len(before.labels), bool)
    for rows in pair:
        if len(rows.is_copy):
            is_copy |= rows.is_copy
    return is_copy


def without(pair: RowPair, is_copy: Array) -> RowPair:
    """Return a pair without some of its rows."""
    before, after = pair
    others = np.flatnonzero(~is_copy)
    return before.take(others), after.take(others)


def folds_without_copies(folds: RowPair, base: ScoredRun) -> RowPair | None:
    """Return the rows of the folds that the base's training rows have only once; None if that cannot be told."""
    before, _ = folds
    contents = base.split.contents
    if not len(contents):
        return None
    train = base.split.folds()[0].train
    is_repeated = np.zeros(len(contents), bool)
    is_repeated[train] = pd.Index(contents[train]).duplicated(keep=False)
    is_copy = is_repeated[before.numbers]
    return without(folds, is_copy) if np.count_nonzero(~is_copy) >= MIN_OTHER_ROWS else None
