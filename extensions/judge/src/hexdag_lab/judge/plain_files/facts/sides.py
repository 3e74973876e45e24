"""The training rows and the test rows behind a score, as the model got them and as the user's tables have them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.rows.labels import (
    Array,
    RowNumbers,
    are_alike,
    are_equal,
    as_array,
    codes_of,
    columns_like,
    length,
    take,
)
from hexdag_lab.judge.plain_files.rows.rows import (
    are_among,
    combined,
    frame_of,
    hash_rows,
    is_linear,
    numbers_of,
    spread_rows,
)
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer, MetricFunction
from hexdag_lab.judge.plain_files.rows.tables import column_names
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreCandidate
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.trace import Division

from .checked_run import SeenEvaluation

MAX_MATCHED_ROWS = 10_000


@dataclass(eq=False)
class Side:
    """The training rows or the test rows.

    Attributes:
        features: What the model got.
        given_labels: As the code had them; None if it gave none.
        frames: The user's frames that may have these rows, with more columns.
        division: The split of which they are a side, with their `rows` in it; None if that is not known.
    """

    features: Any
    given_labels: Any
    frames: list[Any]
    division: Division | None = None
    rows: RowNumbers | None = None

    def __len__(self) -> int:
        return length(self.features)

    @cached_property
    def labels(self) -> Array:
        """The labels. Those that are one-hot become classes."""
        return _as_labels(self.given_labels)

    @cached_property
    def hashes(self) -> Array:
        """A hash of the features of each row."""
        return hash_rows(self.features)

    @cached_property
    def index(self) -> pd.Index | None:
        """What pandas calls these rows."""
        values = [self.features, self.given_labels]
        if self.division is not None and self.rows is not None:
            indexes = (array.index.take(self.rows) for array in self.division.arrays if hasattr(array, "iloc"))
            return next(indexes, None)
        return next((value.index for value in values if hasattr(value, "iloc")), None)

    @cached_property
    def columns(self) -> pd.DataFrame:
        """The user's named columns for these rows, also those that the model does not get."""
        by_name: dict[str, pd.Series] = {}
        for table in self._aligned_tables():
            for name, column in frame_of(table).items():
                if isinstance(name, str):
                    by_name.setdefault(name, column)
        return pd.DataFrame(by_name, index=range(len(self)))

    @cached_property
    def label_names(self) -> list[str]:
        """The columns that have the labels: those that the file has named, or else all that are like them."""
        given = [self.given_labels, *(self.division.arrays[1:] if self.division else ())]
        for labels in given:
            names = column_names(labels) if hasattr(labels, "columns") else [getattr(labels, "name", None)]
            if all(isinstance(name, str) and name for name in names) and len(names) == np.size(self.labels[0]):
                return [str(name) for name in names]
        names = list(self.columns.columns)
        like = [names[column or 0] for column in columns_like(self.columns, self.labels)] if names else []
        like.sort(key=lambda name: not are_equal(as_array(self.columns[name]), self.labels))
        return sorted(like, key=lambda name: name in column_names(self.features))[:1]

    def has_column_of_labels(self, name: str) -> bool:
        """Return whether the column of some name has these labels, and has not only lent them its name."""
        tables = (frame_of(table[name]) for table in self._aligned_tables() if name in column_names(table))
        alike = [has_labels(table, self.labels) for table in tables]
        return bool(alike) and all(alike)

    def wholes(self, name: str) -> Iterator[tuple[Array, Array]]:
        """Yield a column and the labels, in the units of each larger frame that has all of these rows."""
        for frame, label in self.whole_frames(name):
            yield numbers_of(frame[name]), numbers_of(frame.iloc[:, label])

    def whole_frames(self, name: str) -> Iterator[tuple[pd.DataFrame, int]]:
        """Yield each larger frame that has these rows of a column, with the position of the labels in it."""
        if name not in self.columns or self.labels.ndim > 1:
            return
        for table in {id(frame): frame for frame in self.frames}.values():
            if length(table) <= len(self) or name not in column_names(table):
                continue
            frame = frame_of(table)
            for part in map(frame_of, chain(self._parts_of(table), self._find_rows_in(frame))):
                if name in part and are_alike(numbers_of(part[name]), numbers_of(self.columns[name])):
                    yield from ((frame, column or 0) for column in columns_like(part, self.labels))
                    break

    def _find_rows_in(self, frame: pd.DataFrame) -> Iterator[pd.DataFrame]:
        """Yield this side's rows of a frame, found by their numeric values since they may have lost their index."""
        shared = [name for name in self.columns.select_dtypes("number") if name in frame]
        shared = [name for name in shared if name not in self.label_names]
        if shared:
            ours, theirs = (
                combined(hash_rows(numbers_of(table[key])) for key in shared) for table in (self.columns, frame)
            )
            known, first = np.unique(theirs, return_index=True)
            if are_among(ours, known).all():
                yield frame.take(first[np.searchsorted(known, ours)])

    def _aligned_tables(self) -> Iterator[Any]:
        """Yield the tables that have this side's rows in the same order. A frame is recognised by its labels."""
        for table in (self.features, self.given_labels):
            if hasattr(table, "columns") or isinstance(table, pd.Series):
                yield table
        if self.division is not None and self.rows is not None:
            yield from (take(table, self.rows) for table in self.division.arrays if hasattr(table, "columns"))
        for frame in self.frames:
            for part in self._parts_of(frame):
                if has_labels(part, self.labels):
                    yield part
                    break

    def _parts_of(self, frame: Any) -> Iterator[Any]:
        """Yield the parts of a frame that may be this side's rows: by length, by position or by index."""
        if length(frame) == len(self):
            yield frame
        if self.division is not None and self.rows is not None and length(frame) == self.division.rows:
            yield take(frame, self.rows)
        if self.index is not None and hasattr(frame, "iloc") and frame.index.is_unique:
            with suppress(TypeError, ValueError):  # another kind of index
                rows = frame.index.get_indexer(self.index)
                if (rows >= 0).all():
                    yield frame.take(rows)


@dataclass(eq=False)
class Sides:
    """The rows of one score. Of a cross-validation, those of its last fold.

    Attributes:
        site: The call that has predicted the test rows.
        estimator: None if no model was seen. Then the features are those of the split.
        fit: None likewise, and in a cross-validation.
        evaluation: None for a framework's own `evaluate`.
        is_main: Whether the report is about this score.
    """

    train: Side
    test: Side
    site: CallSite
    clock: int
    estimator: Any
    fit: SeenFit | None
    evaluation: SeenEvaluation | None
    is_main: bool = False

    @property
    def fit_site(self) -> CallSite:
        """The call that has fitted the model."""
        return self.site if self.fit is None else self.fit.site

    @property
    def fit_clock(self) -> int:
        """When the model was fitted."""
        return self.clock if self.fit is None else self.fit.clock

    @property
    def candidate(self) -> ScoreCandidate | None:
        """The same score with its split, if a study could follow that."""
        return None if self.evaluation is None else self.evaluation.candidate

    @property
    def is_search(self) -> bool:
        """Whether these are folds that a search scores for itself."""
        return self.evaluation is not None and self.evaluation.score.call.source == "search"

    @property
    def is_split(self) -> bool:
        """Whether the two are the sides of one split."""
        return self.train.division is not None and self.train.division is self.test.division

    @cached_property
    def has_seen_test_rows(self) -> bool:
        """Whether the model was fitted on the scored rows themselves, and not only on copies or on rows like them."""
        if self.is_split or self.estimator is None:
            return False
        train, test = self.train, self.test
        if np.array_equal(train.hashes, test.hashes):  # a second experiment may repeat the settings of the first
            return are_alike(train.labels, test.labels) or not codes_of(train.labels).any()
        if _are_same_by_labels(train, test) or _is_rescaled_whole(train, test):
            return True
        part, whole = sorted((train, test), key=len)
        return _contains(whole, part) and (
            _is_whole_table(whole, part) or _are_distinct(whole) or _is_part(whole, part)
        )

    def metric(self) -> MetricFunction | None:
        """Return the metric, if it can score some of the test rows."""
        evaluation = self.evaluation
        if evaluation is None:
            return None
        if evaluation.candidate is not None:
            return evaluation.candidate.scorer.load()
        call = evaluation.score.call
        if call.own is not None or call.has_weights or "sample_weight" in call.keywords:
            return None
        return LibraryScorer(call.metric, call.keywords, evaluation.position, call.units).load()

    def weigh(self, finding: Finding) -> Finding:
        """Return a finding about this score. A mistake in another score leaves a study of the main one sound."""
        if self.is_main:
            return finding
        return replace(finding, effect="note", honest_value=None, is_of_other_score=True)


def _contains(whole: Side, part: Side) -> bool:
    """Whether one side has each row of the other, as often."""
    ours, theirs = (pd.Series(side.hashes).value_counts() for side in (whole, part))
    return bool((ours.reindex(theirs.index, fill_value=0) >= theirs).all())


def _are_same_by_labels(train: Side, test: Side) -> bool:
    """Whether one side's rows are among the other's, by index and label. A statsmodels formula has other columns."""
    are_frames = hasattr(train.features, "iloc") and hasattr(test.features, "iloc")
    if not are_frames or column_names(train.features) == column_names(test.features):
        return False
    whole, part = (train, test) if len(train) >= len(test) else (test, train)
    if whole.index is None or part.index is None or not whole.index.is_unique:
        return False
    rows = whole.index.get_indexer(part.index)
    return bool((rows >= 0).all()) and are_alike(whole.labels[rows], part.labels)


def _is_rescaled_whole(train: Side, test: Side) -> bool:
    """Whether the model was fitted on the whole table of a split, after a scaler of its own."""
    if test.division is None or test.rows is None or test.division.rows != len(train):
        return False
    if not codes_of(test.labels).any() or not are_alike(train.labels[test.rows], test.labels):
        return False
    rows = spread_rows(len(test), MAX_MATCHED_ROWS)
    whole = train.features.tocsr() if hasattr(train.features, "tocsr") else train.features
    ours = frame_of(take(whole, test.rows[rows]))
    theirs = frame_of(test.features, rows)
    if ours.shape != theirs.shape:
        return False
    pairs = zip(ours.items(), theirs.items(), strict=True)
    return any(is_linear(numbers_of(first), numbers_of(second)) for (_, first), (_, second) in pairs)


def _is_whole_table(whole: Side, part: Side) -> bool:
    return part.division is not None and part.division.rows == len(whole)


def _are_distinct(side: Side) -> bool:
    return len(pd.unique(side.hashes)) > 0.9 * len(side)


def _is_part(whole: Side, part: Side) -> bool:
    if whole.index is None or part.index is None or not whole.index.is_unique:
        return False
    rows = whole.index.get_indexer(part.index)
    return bool((rows >= 0).all() and (whole.hashes[rows] == part.hashes).all())


def _as_labels(given: Any) -> Array:
    labels = as_array(given)
    is_one_hot = labels.ndim == 2 and labels.dtype.kind in "biuf" and np.isin(labels, (0, 1)).all()
    return labels.argmax(axis=1) if is_one_hot and (labels.sum(axis=1) == 1).all() else labels


def has_labels(table: Any, labels: Array) -> bool:
    """Return whether a column of a table has these labels, in their order. Constant labels would match anything."""
    if len(labels) > MAX_MATCHED_ROWS and length(table) == len(labels):
        rows = spread_rows(len(labels), MAX_MATCHED_ROWS)
        return has_labels(take(table, rows), labels[rows])
    first = labels if labels.ndim == 1 else labels[:, 0]
    return bool((first != first[0]).any() and columns_like(table, first))
