"""Finds the test rows that are copies of training rows, and tells them from rows that are alike by chance."""

from __future__ import annotations

from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.rows.rows import are_among, combined, frame_of, hash_rows, numbers_of
from hexdag_lab.judge.plain_files.rows.tables import hash_values
from hexdag_lab.judge.plain_files.running.first_run.planner import MIN_DUPLICATE_SHARE

from .sides import Sides

MAX_CONFLICTS = 0.1  #: the share of equal rows with other labels, above which the rows are only alike
MIN_OVER_CHANCE = 3  #: times the number of equal rows in a table whose columns are shuffled
MIN_VALUES = 20  #: in some column. With fewer, columns that depend on each other repeat rows by themselves
MIN_VALUES_PER_ROW = 0.1
MIN_TEXT_LENGTH = 30  #: from which two people do not write the same text by chance
MIN_WORDS = 5
MIN_SINGLE_SHARE = 0.8  #: of the copies. The others may be alike by chance in the data files


class Copies(NamedTuple):
    """For each test row, whether it is a training row too. `are_made`: the user's code has put it on both sides."""

    is_copy: Array
    are_made: bool

    @property
    def count_rows(self) -> int:
        """The number of copies."""
        return int(self.is_copy.sum())


class RowComparison:
    """Compares two sides in their features, their labels and all the other columns but the ids.

    If the test rows `are_recoded`, a copy has other features than its original, so only the columns are compared."""

    def __init__(self, sides: Sides, *, are_recoded: bool = False) -> None:
        self._sides = sides
        self._count = len(sides.train)
        self._features = np.concatenate([sides.train.hashes, sides.test.hashes])
        are_comparable = not are_recoded or self._matches(self._features).any()
        self.can_tell = bool(are_comparable or self._names())
        if self.can_tell and not are_comparable:
            self._features = np.zeros_like(self._features)
        labels = np.concatenate([hash_rows(sides.train.labels), hash_rows(sides.test.labels)])
        # The user's metric may get the labels in other units than the model.
        self._labels = labels if self._matches(labels).any() else np.zeros_like(labels)

    def _matches(self, hashes: Array) -> Array:
        return are_among(hashes[self._count :], hashes[: self._count])

    @property
    def is_equal(self) -> Array:
        """For each test row, whether the model was fitted on the same features and label."""
        return self._matches(combined([self._features, self._labels]))

    def copies(self, sources: list[Any]) -> Copies | None:
        """Return None if there are none, or no more than chance explains. `sources` are the frames that were read."""
        if (same := self._same_rows()) is not None:
            return Copies(same, not self._may_be_in_files(same, sources))
        if self.is_equal.mean() <= MIN_DUPLICATE_SHARE:
            return None
        table = self._table()
        hashes = {name: hash_values(column) for name, column in table.items()}
        ids = [name for name, column in hashes.items() if len(pd.unique(column)) == len(column)]
        table = table.drop(columns=ids)
        columns = [hashes[name] for name in table.columns]
        inputs = combined([self._features, *columns])
        is_copy = self._matches(combined([inputs, self._labels]))
        if is_copy.mean() <= MIN_DUPLICATE_SHARE or is_copy.sum() < (1 - MAX_CONFLICTS) * self._matches(inputs).sum():
            return None
        distinct_rows = len(pd.unique(inputs))
        is_precise = sum(_is_measurement(column, distinct_rows) for _, column in table.items()) > 1
        has_texts = any(_is_long_text(column) for _, column in table.items()) or self._has_words()
        if not is_precise and (ids or not (has_texts or self._is_beyond_chance(columns, is_copy, distinct_rows))):
            return None
        are_made = is_precise and _have_fewer_copies(sources, int(is_copy.sum()), distinct_rows)
        are_made = are_made or _are_single_in(sources, table[self._count :][is_copy])
        return Copies(is_copy, are_made and not ids)

    def _may_be_in_files(self, is_same: Array, sources: list[Any]) -> bool:
        """Whether the data files repeat enough rows to explain the matches, so that the code need not make them.

        A file may have a row twice under the same id, and two files may begin with the same rows.
        """
        files = _distinct_files(sources)
        if not files or not (self._sides.is_split or len(files) > 1):
            return False
        return _count_repeats(files) >= (1 - MIN_SINGLE_SHARE) * int(is_same.sum())

    def _same_rows(self) -> Array | None:
        """Return a mask of the test rows with a training row's index and values, or None if few or by chance.

        The index alone proves nothing, since two files both count from 0.
        """
        train, test = self._sides.train, self._sides.test
        if train.index is None or test.index is None:
            return None
        names = np.concatenate([hash_values(index.to_flat_index()) for index in (train.index, test.index)])
        is_named_alike = self._matches(names)
        is_same = self._matches(combined([names, self._features, self._labels]))
        is_found = is_same.mean() > MIN_DUPLICATE_SHARE and is_same.sum() >= 0.95 * is_named_alike.sum()
        is_chance = len(pd.unique(self._features[self._count :][is_same])) < min(MIN_VALUES, 0.5 * is_same.sum())
        return is_same if is_found and not is_chance else None

    def _names(self) -> list[str]:
        train, test = self._sides.train, self._sides.test
        return [name for name in train.columns if name in test.columns and name not in train.label_names]

    def _table(self) -> pd.DataFrame:
        """The table's columns of both sides without the labels; else the features."""
        train, test = self._sides.train, self._sides.test
        if names := self._names():
            return pd.concat([train.columns[names], test.columns[names]], ignore_index=True)
        return pd.concat([frame_of(train.features), frame_of(test.features)], ignore_index=True).dropna(axis=1)

    def _has_words(self) -> bool:
        """Whether the features are a sparse matrix of words. Unlike one-hot rows, documents differ in their entries."""
        features = self._sides.train.features
        if not hasattr(features, "tocsr"):
            return False
        entries = np.diff(features.tocsr().indptr)
        return bool(entries.mean() >= MIN_WORDS and entries.std() > entries.mean() / 4)

    def _is_beyond_chance(self, columns: list[Array], is_copy: Array, distinct_rows: int) -> bool:
        most_values = max((len(pd.unique(column)) for column in columns), default=0)
        if most_values < max(MIN_VALUES, MIN_VALUES_PER_ROW * distinct_rows):
            return False
        entropy = np.random.Generator(np.random.PCG64(0))
        by_chance = self._matches(combined(map(entropy.permutation, [*columns, self._labels]))).sum()
        return bool(is_copy.sum() > MIN_OVER_CHANCE * (by_chance + 1))


def _is_measurement(column: pd.Series, distinct_rows: int) -> bool:
    return bool(column.dtype.kind == "f" and column.nunique() > max(MIN_VALUES, 0.7 * distinct_rows))


def _is_long_text(column: pd.Series) -> bool:
    if column.dtype.kind != "O":
        return False
    texts = column.head(1_000).astype(str)
    return bool(texts.str.len().mean() >= MIN_TEXT_LENGTH and texts.nunique() > len(texts) / 4)


def _are_single_in(sources: list[Any], table: pd.DataFrame) -> bool:
    """Whether the numbers of some rows stand in the data files as they are, and nearly all of them only once."""
    frames = [table, *map(frame_of, sources)]
    names = [name for name in table.select_dtypes("number") if all(name in frame for frame in frames)]
    if not sources or not names:
        return False
    ours, *files = (np.column_stack([numbers_of(frame[name]) for name in names]) for frame in frames)
    read = pd.Series(np.concatenate(list(map(hash_rows, files))))
    counts = read.value_counts().reindex(hash_rows(ours), fill_value=0)
    return bool(counts.min() > 0 and (counts == 1).mean() >= MIN_SINGLE_SHARE)


def _have_fewer_copies(sources: list[Any], copies: int, distinct_rows: int) -> bool:
    """Whether the files have all the rows, and far too few repeats to explain the copies."""
    # Two copies of a row may differ in an id, or in a column that only one file has.
    measures = [frame_of(source).select_dtypes("floating") for source in sources]
    measures = [table for table in measures if table.shape[1]]
    names = [name for table in measures[:1] for name in table if all(name in other for other in measures)]
    files = _distinct_files([table[names] for table in measures]) if names else []
    if sum(map(len, files)) < distinct_rows:
        return False
    return _count_repeats(files) < (1 - MIN_SINGLE_SHARE) * copies


def _distinct_files(sources: list[Any]) -> list[Array]:
    """The hashes of each file's rows. A file that is read twice counts once."""
    return list({hashes.tobytes(): hashes for hashes in map(hash_rows, sources)}.values())


def _count_repeats(files: list[Array]) -> int:
    return int(pd.Series(np.concatenate(files)).duplicated().sum())
