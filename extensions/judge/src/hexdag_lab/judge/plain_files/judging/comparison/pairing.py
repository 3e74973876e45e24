"""Pairs the rows that two versions have scored, in whatever order each has them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows, ScoredRun
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, are_alike, are_equal, codes_of
from hexdag_lab.scores.row_hashes import mixed

#: Labels that change this often from row to row are not the same on other rows, as sorted classes may be.
MIN_LABEL_CHANGES = 20
MIN_DISTINCT_SHARE = 0.9  #: of labels that identify their rows by themselves
MIN_SHARED_ROWS = 0.8  #: of folds. A rare category of one version moves a few rows to the training side

Mismatch = Literal["rows", "labels"]


def pair_test_rows(old: ScoredRun, new: ScoredRun) -> PredictedRows | Mismatch:
    """Return the test rows of a base in the order of the file's, or what keeps them from being the same."""
    before, after = old.test, new.test
    if len(before.labels) != len(after.labels) or len(before.folds) != len(after.folds):
        return "rows"
    orders = [_order_of(*keys) for keys in _keys(before, after, has_same_table=_have_same_table(old, new))]
    has_same_rows = any(order is not None for order in orders)
    has_same_folds = np.array_equal(before.folds, after.folds)
    if has_same_folds and (not orders or np.count_nonzero(np.diff(codes_of(after.labels))) >= MIN_LABEL_CHANGES):
        orders.append(np.arange(len(after.labels)))
    if not len(after.folds) and codes_of(after.labels).max() >= MIN_DISTINCT_SHARE * len(after.labels):
        orders.append(_order_of(codes_of(before.labels), codes_of(after.labels)))
    for order in orders:
        if order is not None and are_equal(before.labels[order], after.labels):
            return before.take(order)
    for order in orders:
        if order is not None and (recoded := _recode(before.take(order), after)) is not None:
            return recoded
    # They do not pair. The rest only tells the user whether the rows or their labels have changed.
    if _have_same_table(old, new):
        return "labels" if orders[0] is not None else "rows"
    cuts = [[rows for _, rows in scored.code.cuts] for scored in (old, new)]
    has_same_cuts = bool(cuts[0]) and cuts[0] == cuts[1] and not (old.table and new.table)
    return "labels" if has_same_rows or has_same_cuts or are_alike(before.labels, after.labels) else "rows"


def pair_folds(old: ScoredRun, new: ScoredRun) -> tuple[PredictedRows, PredictedRows] | None:
    """Return the rows that both have predicted in the same fold; None unless these are most of them."""
    before, after = old.folds, new.folds
    if not len(before.labels) or not len(after.labels):
        return None
    for ours, theirs in _keys(before, after, has_same_table=_have_same_table(old, new)):
        places = pd.Index(number_repeats(ours)).get_indexer(number_repeats(theirs))
        shared = np.flatnonzero(places >= 0)
        if len(shared) < MIN_SHARED_ROWS * len(theirs):
            continue
        of_base = before.take(places[shared])
        of_file = after.take(shared)
        if are_equal(of_base.labels, of_file.labels):
            return of_base, of_file
        if (recoded := _recode(of_base, of_file)) is not None:
            return recoded, of_file
    return None


def _recode(before: PredictedRows, after: PredictedRows) -> PredictedRows | None:
    """Return a base's rows with the file's names for the classes; None unless only these differ, as with LabelEncoder.

    The classes must keep their order, which says which is the positive one, and which has which probability."""
    has_text = "U" in before.labels.dtype.kind + after.labels.dtype.kind
    if not has_text or before.labels.ndim > 1 or not np.array_equal(codes_of(before.labels), codes_of(after.labels)):
        return None
    if _has_probabilities(before):
        return before._replace(labels=after.labels)
    codes = pd.Index(np.unique(before.labels)).get_indexer(before.fits.ravel()).reshape(before.fits.shape)
    if (codes < 0).any():  # a class that no test row has
        return None
    return before._replace(labels=after.labels, fits=np.unique(after.labels)[codes])


def _has_probabilities(rows: PredictedRows) -> bool:
    """Whether the predictions are floats other than classes. A predicted class would be one of the labels."""
    if rows.fits.dtype.kind != "f":
        return False
    return not (rows.fits.size and np.isin(rows.fits, rows.labels).all())


def _have_same_table(old: ScoredRun, new: ScoredRun) -> bool:
    return bool(old.table) and old.table == new.table


def _keys(before: PredictedRows, after: PredictedRows, *, has_same_table: bool) -> Iterator[tuple[Array, Array]]:
    """Yield what may identify the rows of both sides, the surest first."""
    columns = [(before.hashes, after.hashes)] if has_same_table else []
    for ours, theirs in [*columns, (before.positions, after.positions)]:
        if len(ours) and len(theirs):
            yield _within_folds(ours, before.folds), _within_folds(theirs, after.folds)


def _within_folds(keys: Array, folds: Array) -> Array:
    return mixed(keys) + mixed(mixed(folds)) if len(folds) else mixed(keys)


def number_repeats(keys: Array) -> Array:
    """Make equal keys distinct, so that the second copy of a row pairs with the second one on the other side."""
    repeats = pd.Series(keys).groupby(keys).cumcount().to_numpy()
    return np.asarray(keys ^ mixed(repeats))


def _order_of(ours: Array, theirs: Array) -> RowNumbers | None:
    """Return the order in which some keys equal others; None if there is none."""
    order: RowNumbers = ours.argsort(kind="stable")[theirs.argsort(kind="stable").argsort()]
    return order if np.array_equal(ours[order], theirs) else None
