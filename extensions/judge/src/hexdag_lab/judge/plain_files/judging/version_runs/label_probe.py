"""`LabelProbe`: do the predictions of a version change if its test rows get false labels?"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, partial
from pathlib import PurePath
from typing import Any, Literal

import numpy as np

from hexdag_lab.judge.plain_files.judging.folds.hiding import Tables
from hexdag_lab.judge.plain_files.probes.false_labels import other_level
from hexdag_lab.judge.plain_files.rows.labels import (
    THREAD_TOLERANCE,
    Array,
    RowNumbers,
    are_equal,
    codes_of,
    determines,
)
from hexdag_lab.judge.plain_files.running.replay.program import ColumnPatch

from .rerun import FalseLabels
from .row_finder import ProbedRows
from .scored_run import PredictedRows
from .scoring import RunScore

LabelHider = Callable[[RowNumbers], FalseLabels]
"""Returns how a run gets false labels, given for each row whose label it shows."""
Predictor = Callable[[FalseLabels], tuple[Array, Array] | None]
"""Runs the version, and returns the labels and the predictions of the probed rows; None if it fails."""
ProbeResult = Literal["independent", "dependent", "unrepeatable", "unprobed", "reads_again"]

MAX_SHUFFLES = 20  #: with few rows, a shuffle may change nothing


class LabelProbe:
    """Probes the test rows of a version, or one of the user's folds. `test` has what its own run has predicted.

    Attributes:
        shuffled: The false labels that have reached the metric; None if there are none.
    """

    def __init__(self, score: RunScore, rows: ProbedRows, test: PredictedRows, predict: Predictor) -> None:
        self._score = score
        self._rows = rows
        self._predict = predict
        self._labels = test.labels[rows.places]
        self._predictions = test.fits[0][rows.places]
        self._times = rows.times(test.positions)
        self._entropy = np.random.Generator(np.random.PCG64())  # a known shuffle could be undone
        self.shuffled: FalseLabels | None = None

    def run(self, *, is_table_probed: bool) -> ProbeResult:
        """Probe it. `is_table_probed`: the plan of its study has shuffled the labels in the table already."""
        result: ProbeResult = "independent" if is_table_probed else self._shuffle()
        is_library_scored = self._score.main.score.validation is not None
        if result != "independent" or is_library_scored or not self._score.may_read_test_labels():
            return result
        # A shuffle keeps the mean of the labels. Only the test side gets another, since the share of a class in all
        # rows is a common weight.
        hide = partial(self._in_variables, self._score.split_statement, only_test_tables=True)
        of_level = self._try(hide, other_level(self._labels, self._entropy))
        return of_level if of_level in ("dependent", "unrepeatable") else result

    def _shuffle(self) -> ProbeResult:
        """Shuffle the test labels in what the file reads, or else in its variables, and report the effect."""
        label_sources = self._permutation()
        in_reads = self._rows.locate(self._score.read_tables, are_read=True)
        if in_reads.columns:
            keys = {column.path[0] for column in in_reads.columns}
            reads = (read for read in self._score.checked.trace.results if read.key in keys and read.written_by is None)
            # The files still have the true labels, and the code could open them in another way.
            file_names = {PurePath(read.source).name for read in reads if read.source and not read.is_opened}
            with _denying(file_names) as denied:
                result = self._try(lambda label_sources: FalseLabels(in_reads.patches(label_sources)), label_sources)
            if denied and result != "independent":
                return "reads_again"
            if result != "unprobed":
                return result
        # The file's filter or order may depend on the labels, or the file makes the rows itself.
        split = self._score.split_statement
        above_split = self._score.checked.run.facts[:split]
        last_draw = max((index for index, facts in enumerate(above_split) if facts.draws), default=-1)
        for after in dict.fromkeys([split - 1 if in_reads.columns else last_draw, split - 1, split]):
            result = self._try(partial(self._in_variables, after), label_sources)
            if result != "unprobed":
                return result
        return "unprobed"

    def _in_variables(self, after: int, label_sources: RowNumbers, *, only_test_tables: bool = False) -> FalseLabels:
        def patch(tables: Tables) -> list[ColumnPatch]:
            return self._rows.locate(tables, only_test_tables=only_test_tables).patches(label_sources)

        return FalseLabels(patch=patch, after=after)

    def _permutation(self) -> RowNumbers:
        for _ in range(MAX_SHUFFLES):
            label_sources = self._entropy.permutation(len(self._labels))
            if not determines(self._labels, self._labels[label_sources]):
                break
        return label_sources

    def _with_false_labels(self, hide: LabelHider, label_sources: RowNumbers) -> Array | None:
        """Return None unless the false labels have reached the metric, row by row."""
        scored = self._predict(hide(label_sources))
        if scored is None or scored[1].shape != self._predictions.shape:
            return None
        return scored[1] if determines(self._labels[label_sources], scored[0]) and codes_of(scored[0]).any() else None

    def _try(self, hide: LabelHider, label_sources: RowNumbers) -> ProbeResult:
        """Run with the labels that `hide` falsifies, and say whether the predictions depend on them."""
        predictions = self._with_false_labels(hide, label_sources)
        if predictions is None:
            return "unprobed"
        self.shuffled = self.shuffled or hide(label_sources)
        if are_equal(predictions, self._predictions, THREAD_TOLERANCE):
            return "independent"
        again = self._predict(FalseLabels())
        if again is None or not are_equal(again[1], self._predictions, THREAD_TOLERANCE):
            return "unrepeatable"
        return "independent" if self._are_only_lags(hide, label_sources, predictions) else "dependent"

    def _are_only_lags(self, hide: LabelHider, label_sources: RowNumbers, predictions: Array) -> bool:
        """Whether only earlier labels matter: with false ones from some row on, that row's forecast stays the same."""
        if self._times is None:
            return False
        for row in dict.fromkeys(self._suspects(label_sources, predictions)):
            is_later = self._times >= self._times[row]
            partly = self._with_false_labels(hide, np.where(is_later, label_sources, np.arange(len(label_sources))))
            so_far = self._times <= self._times[row]
            if partly is None or not are_equal(partly[so_far], self._predictions[so_far], THREAD_TOLERANCE):
                return False
        return True

    def _suspects(self, label_sources: RowNumbers, predictions: Array) -> Iterator[int]:
        """The rows at which a prediction is most likely to show that it knows its own label."""
        assert self._times is not None
        true = self._predictions
        if true.dtype.kind == "f":
            moved = np.abs(predictions - true).reshape(len(true), -1).max(axis=1)
            has_moved = moved > THREAD_TOLERANCE * np.abs(true).mean()
        else:
            has_moved = (predictions != true).reshape(len(true), -1).any(axis=1)
        codes = codes_of(self._labels)
        rows = np.flatnonzero(has_moved & (codes != codes[label_sources]))
        if not len(rows):
            rows = np.flatnonzero(has_moved)
        if not len(rows):
            return
        yield int(rows[self._times[rows].argmin()])
        last_columns = (array.reshape(len(true), -1)[:, -1] for array in (true, predictions))
        before, after = np.split(codes_of(np.concatenate(list(last_columns))), 2)
        towards_false_label = (after - before) * (codes[label_sources] - codes)
        yield int(rows[towards_false_label[rows].argmax()])


_denied_names: dict[str, bool] = {}  #: each with whether the code has tried to open it


@contextmanager
def _denying(names: set[str]) -> Iterator[list[str]]:
    """Keep the code from opening some files, whose readers are replayed. The list gets those that it has tried."""
    _watch_opens()
    tried: list[str] = []
    _denied_names.update(dict.fromkeys(names, False))
    try:
        yield tried
    finally:
        tried += [name for name, has_tried in _denied_names.items() if has_tried]
        _denied_names.clear()


@cache
def _watch_opens() -> None:
    """Install the audit hook that denies opening some files. It cannot be removed, so a process gets only one."""

    def deny(event: str, arguments: tuple[Any, ...]) -> None:
        if _denied_names and event == "open" and isinstance(arguments[0], str | PurePath):
            name = PurePath(arguments[0]).name
            if name in _denied_names:
                _denied_names[name] = True
                raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), name)

    sys.addaudithook(deny)
