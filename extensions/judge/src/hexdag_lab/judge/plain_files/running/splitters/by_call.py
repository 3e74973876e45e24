"""`train_test_split` of the rows themselves."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple, Self

import numpy as np

from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, column_of, source_column, take
from hexdag_lab.judge.plain_files.rows.time_order import by_position
from hexdag_lab.judge.plain_files.running.tracing.trace import Division, RunMoment, Trace

from .deal import Deal
from .splitter import ScoredLabels, Splitter, all_labels

TRAIN, TEST = 0, 1  #: the sides of a split


class _Side(NamedTuple):
    """A side of a split, and the labels of all rows that the split got."""

    division: Division
    side: int
    labels: Array

    @property
    def rows(self) -> RowNumbers:
        return self.division.pairs[0][self.side]

    @property
    def other_rows(self) -> RowNumbers:
        return self.division.pairs[0][1 - self.side]


@dataclass(kw_only=True)
class CallSplitter(Splitter):
    """The file's test rows are the holdout.

    Attributes:
        last_split: Where the file splits the scored rows off.
        second_side: If the file splits the test rows again, the side of that split which is scored.
    """

    options: dict[str, Any]
    last_split: RunMoment
    second_side: int | None

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Follow the labels up through the file's splits, to the one whose training rows train the model."""
        sides = _trace_splits(trace, scored)[:2]
        # The file scores validation rows that it has split off its training rows. The split above plays no part.
        if len(sides) == 2 and sides[1].side == TRAIN:
            sides.pop()
        if not sides or sides[-1].side == TRAIN:  # the score of the training rows
            return None
        division = sides[-1].division
        train, test = division.pairs[0]
        holdout = Fold(train, test)
        second_side = None
        if len(sides) == 2:  # the file splits its test rows again, into validation and test rows
            second = sides[0]
            second_side = second.side
            holdout = Fold(train, test[second.rows], test[second.other_rows])
        tables = [*division.arrays, *division.nearby]
        cv_strategy = CVStrategy()
        if not division.options.get("shuffle", True):  # people turn it off to test on the latest rows
            cv_strategy = by_position(tables, holdout, division.rows)
        return cls(
            moment=division.moment,
            last_split=sides[0].division.moment,
            labels=sides[-1].labels,
            tables=tables,
            holdout=holdout,
            cv_strategy=cv_strategy,
            options=division.options,
            second_side=second_side,
        )

    @property
    def last_statement(self) -> int:
        """The statement of the file's last split, which is the second if it has two."""
        return self.last_split.statement

    def folds(self, count: int) -> list[Fold]:
        """Return folds that have the file's share of validation rows."""
        folds = super().folds(count)
        if self.second_side is None or self.cv_strategy.is_ordered:  # windows of time have theirs already
            return folds
        n_scored = len(self.holdout.scored)
        scored_share = n_scored / (n_scored + len(self.holdout.validation))
        return [_split_off_validation(fold, scored_share) for fold in folds]

    def deal(self, fold: Fold) -> Deal:
        """Let the call give the fold's rows."""
        held_out = np.concatenate([fold.validation, fold.scored])
        cuts = {len(self.labels): (fold.train, held_out)}
        if self.second_side is not None:
            validation, scored = np.split(np.arange(len(held_out)), [len(fold.validation)])
            cuts[len(held_out)] = (validation, scored) if self.second_side == TEST else (scored, validation)
        return Deal(len(self.labels), fold.train, fold.scored, self.options, cuts)


def _split_off_validation(fold: Fold, scored_share: float) -> Fold:
    n_scored = round(scored_share * len(fold.scored))
    return Fold(fold.train, fold.scored[:n_scored], fold.scored[n_scored:])


def _labels_of(division: Division, rows: RowNumbers, scored: Array) -> Array | None:
    """Return the labels of all rows that a split has got, if some of its rows have the scored ones."""
    labels = all_labels(division.arrays, rows, scored)
    if labels is not None or len(division.arrays) > 1 or len(rows) != len(scored):
        return labels
    # The file splits one frame, and may compute the labels from it afterwards.
    [table] = division.arrays
    column = source_column(take(table, rows), scored)
    if column is None:
        return None
    return column_of(table, column)


def _trace_splits(trace: Trace, scored: ScoredLabels) -> list[_Side]:
    """Return the sides through which the scored labels have passed, the latest first."""
    sides = []
    labels = scored.labels
    for division in trace.divisions_before(scored.moment, "call"):
        if not division.pairs:
            continue
        for side in (TEST, TRAIN):
            whole = _labels_of(division, division.pairs[0][side], labels)
            if whole is not None:
                sides.append(_Side(division, side, whole))
                labels = whole
                break
    return sides
