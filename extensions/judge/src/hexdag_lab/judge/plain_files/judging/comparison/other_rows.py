"""Lines up the rows of an edit that drops or adds rows above the split with those of its base.

Such an edit runs on the base's split. Its new rows only train, and a row that it has lost counts with the base's
prediction on both sides.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.judging.version_runs.lost_rows import BaseRows
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import (
    GIVEN,
    SUBSCRIPTS,
    UNKNOWN,
    PredictedRows,
    ScoredRun,
    SplitRecord,
)
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, are_equal
from hexdag_lab.judge.plain_files.rows.rows import are_among, combined

from .pairing import MIN_SHARED_ROWS, number_repeats

MAX_LOST_SHARE = 0.02
MIN_MATCHED_SHARE = 0.5  #: of the shorter table. With fewer, the two versions read other data
MIN_DISTINCT_SHARE = 0.9  #: of hashes that identify their rows by themselves
MAX_SIZE_RATIO = 1.25  #: of the test rows that subscripts take. Beyond that, the cut has moved


class RowMatch(NamedTuple):
    """The rows that a base divides, among those of the file.

    Attributes:
        old: The split of the base.
        new: The file's own split.
        places: For each row of the base, its number in the file; -1 if it is lost.
        rule: How the base splits.
    """

    old: SplitRecord
    new: SplitRecord
    places: RowNumbers
    rule: str

    @property
    def is_new(self) -> Array:
        """For each row of the file, whether the base lacks it."""
        return ~np.isin(np.arange(len(self.new.labels)), self.places)

    @property
    def has_same_positions(self) -> bool:
        """Whether the file reads the rows that it loses, so that they can get false labels."""
        is_kept = self.places >= 0
        return np.array_equal(self.old.positions[is_kept], self.new.positions[self.places[is_kept]])

    @property
    def is_dropped_copy(self) -> Array:
        """For each row of the base, whether the file has lost it, but has kept an equal one."""
        is_lost = self.places < 0
        if not len(self.old.contents):
            return np.zeros_like(is_lost)
        return np.asarray(is_lost & are_among(self.old.contents, self.old.contents[~is_lost]))

    # -- what the file runs on

    def deal(self) -> list[Fold] | None:
        """Return the folds of the base's split in the file's rows; None if the file cannot run on them."""
        folds = [self._translate(fold) for fold in self.old.folds()]
        if not all(len(fold.train) and len(fold.scored) for fold in folds):
            return None
        is_free = self.is_new
        if self.rule.startswith(SUBSCRIPTS):  # the edit may also have changed which rows train
            is_used = np.isin(np.arange(len(is_free)), self.new.members)
            is_free = is_used & ~np.isin(np.arange(len(is_free)), np.concatenate(folds[0]))
            folds = [fold._replace(train=fold.train[is_used[fold.train]]) for fold in folds]
        added = np.flatnonzero(is_free)
        times = self.new.times
        if len(times) and len(added) and times[added].max() > max(times[fold.scored].max() for fold in folds):
            return None  # it tests on a later period
        return [fold._replace(train=_with_rows(fold.train, self._may_train(added, fold))) for fold in folds]

    def _translate(self, fold: Fold) -> Fold:
        sides = (self.places[rows] for rows in fold)
        return Fold(*(rows[rows >= 0] for rows in sides))

    def _may_train(self, added: RowNumbers, fold: Fold) -> RowNumbers:
        """Return the added rows that may train in a fold: not later than a held-out row, nor of its group."""
        held_out = np.concatenate([fold.validation, fold.scored])
        times, groups = self.new.times, self.new.groups
        if len(times):
            earlier: RowNumbers = added[times[added] < times[held_out].min()]
            return earlier
        if len(groups):
            return added[~np.isin(groups[added], groups[held_out])]
        return added

    def folds_like(self, folds: PredictedRows) -> list[tuple[RowNumbers, RowNumbers]]:
        """Return for each training fold of the base the rows to score, and the new ones that are related to them."""
        added = np.flatnonzero(self.is_new)
        dealt = []
        for number in np.unique(folds.folds):
            scored = self.places[folds.numbers[folds.folds == number]]
            scored = scored[scored >= 0]
            is_related = np.zeros(len(added), bool)
            for column in filter(len, (self.new.contents, self.new.groups)):
                is_related |= are_among(column[added], column[scored])
            if len(scored):
                dealt.append((scored, added[is_related]))
        return dealt

    def sides_to_watch(self, test: PredictedRows) -> tuple[BaseRows, BaseRows]:
        """Return the base's test rows and its other rows. A copy comes back with a false label, and proves nothing."""
        is_test = np.isin(np.arange(len(self.places)), test.numbers)
        is_watched = ~self.is_dropped_copy

        def side(is_member: Array) -> BaseRows:
            rows = np.flatnonzero(is_member & is_watched)
            return BaseRows(self.places[rows], self.old.positions[rows], self.old.labels[rows])

        return side(is_test), side(~is_test)

    # -- what is compared

    def find_copies(self, test: PredictedRows) -> Array:
        """Return for each of the base's test rows whether it is one of several equal ones, and so is left out."""
        is_copy = self.find_added_copies(test)
        if test.is_copy.any():
            is_copy |= test.is_copy | self.is_dropped_copy[test.numbers]
        return is_copy

    def find_added_copies(self, test: PredictedRows) -> Array:
        """Return for each of the base's test rows whether one of the new rows is a copy of it."""
        places = self.places[test.numbers]
        contents = self.new.contents
        if not len(contents):
            return np.zeros(len(places), bool)
        return np.asarray((places >= 0) & are_among(contents[places], contents[self.is_new]))

    def count_lost(self, test: PredictedRows) -> int:
        """Return how many of the base's test rows the file lacks, apart from copies."""
        return int(np.count_nonzero((self.places[test.numbers] < 0) & ~self.find_copies(test)))

    def align(self, before: PredictedRows, after: PredictedRows) -> RowNumbers | None:
        """Return where the base has each row that the file has scored; None unless these are all that it has kept."""
        found = self._find(before, after, by_fold=True)
        if (found < 0).any() or len(found) != np.count_nonzero(self.places[before.numbers] >= 0):
            return None
        return found

    def pair_folds(self, before: PredictedRows, after: PredictedRows) -> tuple[PredictedRows, PredictedRows] | None:
        """Return the predictions of both for the base's training folds; None if the file lacks too many of them."""
        if not len(before.labels) or not len(after.labels):
            return None
        found = self._find(before, after, by_fold=False)  # a fold on which the file fails is not counted
        if (found < 0).any() or not are_equal(before.labels[found], after.labels):
            return None
        is_lost = (self.places < 0)[before.numbers]
        n_lost = np.count_nonzero(is_lost & ~self.is_dropped_copy[before.numbers])
        if n_lost > MAX_LOST_SHARE * len(is_lost) or len(found) < MIN_SHARED_ROWS * np.count_nonzero(~is_lost):
            return None
        return with_lost_rows(before, after, found)

    def _find(self, before: PredictedRows, after: PredictedRows, *, by_fold: bool) -> RowNumbers:
        ours, theirs = self.places[before.numbers], after.numbers
        if by_fold and len(before.folds) and len(after.folds):
            count = len(self.new.labels) + 1
            ours, theirs = ours + count * before.folds, theirs + count * after.folds
        found: RowNumbers = pd.Index(_unique(ours)).get_indexer(_unique(theirs))
        return found


def match_rows(old: ScoredRun, new: ScoredRun) -> RowMatch | None:
    """Return None unless the file drops or adds rows above a split that is otherwise that of the base."""
    if not _has_same_rule(old, new):
        return None
    if old.split_rule != GIVEN and _are_same(old.split, new.split):  # as after most edits
        return None
    places = _find_places(old.split, new.split)
    if places is None:
        return None
    if old.split_rule == GIVEN:  # its readers divide the rows, so one that is not scored is lost
        is_lost = np.isin(np.arange(len(places)), old.test.numbers) & ~np.isin(places, new.test.numbers)
        places[is_lost] = -1
        return RowMatch(old.split, new.split, places, GIVEN) if is_lost.any() else None
    match = RowMatch(old.split, new.split, places, old.split_rule)
    has_new_rows = bool(match.is_new.any())
    if has_new_rows and old.is_filtered_by_label and not new.is_filtered_by_label:
        return None  # the base's test rows lack the hard ones, which the edit rightly brings back
    return match if has_new_rows or (places < 0).any() else None


def _are_same(old: SplitRecord, new: SplitRecord) -> bool:
    return np.array_equal(old.hashes, new.hashes) and np.array_equal(old.positions, new.positions)


def _has_same_rule(old: ScoredRun, new: ScoredRun) -> bool:
    """Whether both versions split their rows by the same rule, and hold out about the same number or share."""
    if old.split_rule == GIVEN:  # a filter of the test table leaves no split that could be followed
        return new.split_rule in (GIVEN, "")
    if not old.split_rule or old.split_rule != new.split_rule or len(old.split.sizes) != len(new.split.sizes):
        return False
    if not old.split_rule.startswith(SUBSCRIPTS):
        return True
    counts = len(new.test.labels) / len(old.test.labels)
    shares = counts * len(old.split.labels) / len(new.split.labels)
    return any(1 / MAX_SIZE_RATIO <= ratio <= MAX_SIZE_RATIO for ratio in (counts, shares))


def _find_places(old: SplitRecord, new: SplitRecord) -> RowNumbers | None:
    """Return each old row's position among the new rows, by what was read and where; None if too few match."""
    options = [_places_by(*(combined([side.hashes, side.positions.astype(np.uint64)]) for side in (old, new)))]
    if len(pd.unique(old.hashes)) >= MIN_DISTINCT_SHARE * len(old.hashes):  # a query may skip rows
        options.append(_places_by(old.hashes, new.hashes))
    if not are_among(old.hashes[old.positions >= 0], new.hashes).any():  # one of them reads fewer columns
        options.append(_places_by(old.positions, new.positions))
    for places in options:
        places[old.positions < 0] = -1  # the code has made these rows
    best = max(options, key=lambda places: np.count_nonzero(places >= 0))
    if np.count_nonzero(best >= 0) < MIN_MATCHED_SHARE * min(len(old.labels), len(new.labels)):
        return None
    return best


def _places_by(ours: Array, theirs: Array) -> RowNumbers:
    places: RowNumbers = pd.Index(_unique(theirs)).get_indexer(_unique(ours))
    return places


def _unique(keys: Array) -> Array:
    return number_repeats(combined([keys.astype(np.uint64)]))


def _with_rows(train: RowNumbers, added: RowNumbers) -> RowNumbers:
    """Add rows to the training rows, sorted or shuffled as these are, since a model may depend on their order."""
    if (np.diff(train) > 0).all():
        return np.sort(np.concatenate([train, added]))
    places = np.random.Generator(np.random.PCG64(0)).integers(len(train) + 1, size=len(added))
    return np.insert(train, places, added)


def with_lost_rows(
    before: PredictedRows, after: PredictedRows, found: RowNumbers
) -> tuple[PredictedRows, PredictedRows] | None:
    """Return the predictions of both for all rows of the base; None if they are of different kinds.

    `found` says where the base has each row of the file."""
    is_text = [rows.fits.dtype.kind == "U" for rows in (before, after)]
    if before.fits.shape[2:] != after.fits.shape[2:] or is_text[0] != is_text[1]:
        return None

    def completed(fits: Array) -> Array:
        whole = np.repeat(before.fits[:1], len(fits), axis=0).astype(np.result_type(before.fits, fits))
        whole[:, found] = fits
        return whole

    is_copy = UNKNOWN
    if len(after.is_copy):
        is_copy = np.zeros(len(before.labels), bool)
        is_copy[found] = after.is_copy
    of_base = before._replace(fits=completed(before.fits[:, found]))
    return of_base, before._replace(fits=completed(after.fits), is_copy=is_copy)
