"""`CVStrategy`: how the rows depend on each other, which decides the folds, the interval, and the false labels."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from .labels import Array, RowNumbers, codes_of
from .tables import as_frame, hash_values

MIN_FOLDS = 4  #: into which the rows are divided, also if fewer are used, so that each trains on most of them
MAX_RARE_SHARE = 0.1  #: of a fold. With more unknown values, a column holds ids or free text
MAX_INTEGER_CATEGORIES = 30  #: a column with more different integers is a count or a measure
MAX_GROUPS_PER_ROW = 0.8  #: among the test rows. By chance, a random split keeps a few repeats on one side too
ID_NAME = re.compile(r"(^|_)(id|ID|Id)$|[a-z](Id|ID)$|(?i:^(patient|subject|customer|user|group|session)s?$)")


class Fold(NamedTuple):
    """The rows that a model is fitted on, those that it is scored on, and those that the code validates it on."""

    train: RowNumbers
    scored: RowNumbers
    validation: RowNumbers = np.arange(0)


class CVStrategy:
    """Rows that are independent, as for `KFold`. The subclasses are for rows in groups, and in the order of time."""

    is_ordered = False
    qualifier = ""  #: as in "5 folds by patient"

    def folds(self, holdout: Fold, labels: Array, count: int) -> list[Fold]:
        """Return stratified folds: the rows take turns in the order of their labels, so that each has all classes."""
        rank = ranks_of(codes_of(labels[holdout.train]))
        return _folds_in_turn(holdout.train, rank, count)

    def groups(self, rows: RowNumbers) -> Array | None:
        """Return what the interval keeps together among some scored rows."""
        return None

    def hide(self, label_sources: RowNumbers, fold: Fold, entropy: np.random.Generator) -> None:
        """Let the scored rows show the labels of other rows. `label_sources` says for each row whose label it shows."""
        label_sources[fold.scored] = entropy.permutation(fold.scored)

    def beginnings(self, holdout: Fold, labels: Array, *, has_lags: bool = False) -> list[Fold]:
        """Return parts of the holdout whose predictions must not depend on its other rows."""
        return []

    def too_short(self, holdout: Fold, labels: Array) -> str:
        """Return why the holdout cannot establish a gain; else ""."""
        return ""

    def describe(self, holdout: Fold, folds: int) -> str:
        """Say in one line what a study does with the rows; "" for the plan's own words."""
        return ""


class InGroups(CVStrategy):
    """Rows that share a patient, a customer or the like."""

    def __init__(self, name: str, groups: Any) -> None:
        self._groups: RowNumbers = pd.factorize(hash_values(np.ravel(groups)))[0]
        self.qualifier = f" by {name or 'group'}"

    def folds(self, holdout: Fold, labels: Array, count: int) -> list[Fold]:
        """Return folds of whole groups, which take turns in the order of their mean label."""
        groups = codes_of(self._groups[holdout.train])
        label_sums = np.bincount(groups, codes_of(labels[holdout.train]))
        mean_labels = label_sums / np.bincount(groups)
        rank = ranks_of(mean_labels)[groups]
        return _folds_in_turn(holdout.train, rank, count)

    def groups(self, rows: RowNumbers) -> Array:
        """Return the group of each row."""
        return self._groups[rows]

    def describe(self, holdout: Fold, folds: int) -> str:
        """Say in one line what a study does with the rows."""
        train = len(np.unique(self._groups[holdout.train]))
        test = len(np.unique(self._groups[holdout.scored]))
        return (
            f"split{self.qualifier}; experiments keep each of the {train:,} training groups together; "
            f"the {len(holdout.scored):,} test rows of {test:,} groups decide, once"
        )


def ranks_of(values: Array) -> RowNumbers:
    """Return the position that each value has once they are sorted. Equal values keep their order."""
    return values.argsort(kind="stable").argsort()


def _folds_in_turn(rows: RowNumbers, rank: RowNumbers, count: int) -> list[Fold]:
    fold_of_row = rank % max(MIN_FOLDS, count)
    folds = [Fold(rows[fold_of_row != number], rows[fold_of_row == number]) for number in range(count)]
    return [fold for fold in folds if len(fold.train) and len(fold.scored)]


def named_columns(tables: Iterable[Any]) -> Iterator[tuple[str, Any]]:
    """Yield the columns of some tables, and the levels of their indexes, each name once."""
    seen = set()
    for frame in map(as_frame, tables):
        if frame is None:
            continue
        levels = [frame.index.get_level_values(level) for level in range(frame.index.nlevels)]
        named_levels = [(level.name, level) for level in levels]
        for name, column in (*named_levels, *frame.items()):
            if name is None or name not in seen:
                seen.add(name)
                yield str(name or ""), column


def are_apart(groups: Any, fold: Fold) -> bool:
    """Return whether the values of a column repeat, and none is on both sides."""
    hashes = hash_values(groups)
    scored = np.unique(hashes[fold.scored])
    has_repeats = len(scored) < len(fold.scored)  # any split keeps unique values apart
    return has_repeats and not np.isin(scored, hashes[fold.train]).any()


def find_groups(tables: Iterable[Any], holdout: Fold) -> InGroups | None:
    """Return the groups that a split has kept together, if a column shows them."""
    for name, column in named_columns(tables):
        # Measures and dates are no groups. But pandas reads ids as floats if some are missing.
        if column.dtype.kind in "fM" and not ID_NAME.search(name):
            continue
        groups = len(np.unique(hash_values(column)[holdout.scored]))
        if groups == 1:  # a flag such as `is_test`
            continue
        if groups < MAX_GROUPS_PER_ROW * len(holdout.scored) and are_apart(column, holdout):
            return InGroups(name, column)
    return None


def keep_rare_rows(fold: Fold, tables: Iterable[Any], labels: Array, cv_strategy: CVStrategy) -> Fold:
    """Move the scored rows whose label or category no training row has to the training side.

    The user's encoders and model work on the original split, and may fail on a value that they have never seen."""
    if cv_strategy.is_ordered:  # it would train on the future
        return fold
    is_rare = _has_unseen_value(fold, tables, labels)
    groups = cv_strategy.groups(fold.scored)
    if groups is not None:  # a group moves whole
        is_rare = np.isin(groups, groups[is_rare])
    if is_rare.all():
        return fold
    train = np.concatenate([fold.train, fold.scored[is_rare]])
    return fold._replace(train=train, scored=fold.scored[~is_rare])


def _has_unseen_value(fold: Fold, tables: Iterable[Any], labels: Array) -> Array:
    """Return for each scored row whether no training row has its label, or one of its categories."""
    categories = [column for _, column in named_columns(tables) if column.dtype.kind not in "fmM"]
    is_rare = np.zeros(len(fold.scored), bool)
    for column in (codes_of(labels), *categories):
        hashes = hash_values(column)
        seen = pd.unique(hashes[fold.train])
        if column.dtype.kind in "iu" and len(seen) > MAX_INTEGER_CATEGORIES:
            continue
        with_column = is_rare | ~pd.Index(hashes[fold.scored]).isin(seen)
        if with_column.mean() <= MAX_RARE_SHARE:
            is_rare = with_column
    return is_rare
