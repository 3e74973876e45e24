"""Subscripts that take the training and the test rows: by a slice, a date, or ids that the file has split."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Self

import numpy as np

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold, InGroups, are_apart, find_groups
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, length
from hexdag_lab.judge.plain_files.rows.time_order import InTime, find_time
from hexdag_lab.judge.plain_files.running.tracing.trace import RowSelection, Trace

from .deal import Deal
from .splitter import ScoredLabels, Splitter, all_labels, tables_of


@dataclass(kw_only=True)
class SubscriptSplitter(Splitter):
    """Each subscript that gives exactly the file's training or test rows gets the dealt ones.

    Attributes:
        windows: The file's other windows of time before the test rows, which move back with a fold.
        written: The rows that the subscripts name, if the run has given them the `holdout` in their place.
    """

    windows: list[RowNumbers]
    written: Fold | None = None

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Find the subscript that gave the labels, and the largest that has none of its rows."""
        earlier = [selection for selection in trace.selections if selection.moment.clock < scored.moment.clock]
        for test in reversed(earlier):
            labels = all_labels([test.table], test.rows, scored.labels)
            if labels is None:
                continue
            # The file takes X and y with subscripts of their own, so any table of that length counts.
            selections = [selection for selection in earlier if length(selection.table) == len(labels)]
            disjoint = [selection.rows for selection in selections if not np.isin(selection.rows, test.rows).any()]
            if not disjoint:
                continue
            holdout = Fold(max(disjoint, key=len), test.rows)
            if not _is_training_score(trace, holdout):
                return cls._of(trace, labels, holdout, selections, disjoint)
        return None

    @classmethod
    def _of(
        cls, trace: Trace, labels: Array, holdout: Fold, selections: list[RowSelection], disjoint: list[RowNumbers]
    ) -> Self:
        """Make the splitter from the subscripts that take its two sides. Refuse if their rule is unknown."""
        sides = [selection for selection in selections if _is_side(selection.rows, holdout)]
        first = sides[0]
        tables = [*tables_of(sides), *first.nearby]
        cv_strategy = _infer_cv_strategy(trace, tables, holdout, len(labels))
        if cv_strategy is None:
            test = next(selection for selection in sides if np.array_equal(selection.rows, holdout.scored))
            raise _unknown_rule(test)
        return cls(
            moment=first.moment,
            labels=labels,
            tables=tables,
            holdout=holdout,
            cv_strategy=cv_strategy,
            windows=_late_windows(cv_strategy, holdout, disjoint),
        )

    def deal(self, fold: Fold) -> Deal:
        """Let the file's subscripts give the fold's rows."""
        written = self.written or self.holdout
        swaps = [(written.train, fold.train), (written.scored, fold.scored)]
        order = self.cv_strategy
        if isinstance(order, InTime):
            distance = order.start_of(self.holdout.scored) - order.start_of(fold.scored)
            for rows in self.windows:
                # A window that begins with the training rows has no room to move, so it gets shorter.
                is_head = order.start_of(rows) <= order.start_of(self.holdout.train)
                swaps.append((rows, order.move_back(rows, distance, keeps_start=is_head)))
        return Deal(len(self.labels), fold.train, fold.scored, swaps=swaps)


def _is_training_score(trace: Trace, holdout: Fold) -> bool:
    """Whether a model was fitted on the scored side. Only its length tells, so with equal sides nothing does."""
    if len(holdout.train) == len(holdout.scored):
        return False
    return len(holdout.scored) in trace.models.fitted_rows


def _is_side(rows: RowNumbers, holdout: Fold) -> bool:
    return np.array_equal(rows, holdout.train) or np.array_equal(rows, holdout.scored)


def _infer_cv_strategy(trace: Trace, tables: list[Any], holdout: Fold, n_rows: int) -> CVStrategy | None:
    """Return the rule by which the file has chosen its test rows; None if the run does not show it.

    A subscript shows only which rows the file takes. The folds must follow the same rule, or they would reward a model
    for knowing the future or the patient. So the strongest sign comes first, and without one nothing is assumed."""
    keys = [key for key in reversed(trace.keys) if len(key.values) == n_rows]
    n_test = len(holdout.scored)

    # `df[df.day >= "2024"]`: no row is later than the test rows.
    times = [key.values for key in keys if key.is_time]
    order = find_time(tables, holdout, times)
    if order is not None and order.start_of(holdout.scored) + n_test == n_rows:
        return order

    # `df[df.patient.isin(ids)]`. But `df.year.isin([2022])` takes a period, and years are not interchangeable.
    if order is None:
        for key in keys:
            if not key.is_time and are_apart(key.values, holdout):
                return InGroups(key.name, key.values)

    # `df[-90:]`, without a column of times: people take the last rows because these are the latest.
    last_rows = np.arange(n_rows - n_test, n_rows)
    if np.array_equal(holdout.scored, last_rows):
        return InTime(np.arange(n_rows))

    # `df.iloc[test]`: `train_test_split` has drawn one item for each test row, so row numbers or unique ids.
    drawn = [division.pairs[0][1] for division in trace.divisions if division.kind == "call" and division.pairs]
    if any(len(test) == n_test for test in drawn):
        return CVStrategy()

    # It has drawn something else, perhaps ids that the file looks up without `isin`. A column must confirm that.
    if drawn and order is None:
        return find_groups(tables, holdout)
    return None


def _unknown_rule(test: RowSelection) -> Refused:
    text = f"`{masked_code(test.moment.site.text)}` takes test rows that are neither the latest nor those of split ids"
    fix = (
        "test on the last rows, or split ids with train_test_split and take their rows with isin. Only if no "
        "two rows share a customer, a patient or the like and time plays no part, split the rows with it"
    )
    return Refused(text, rule="no-score", fix=fix)


def _late_windows(cv_strategy: CVStrategy, holdout: Fold, disjoint: list[RowNumbers]) -> list[RowNumbers]:
    """Return the other windows, such as a validation period, which would have a fold's scored rows if they stayed."""
    if not isinstance(cv_strategy, InTime):
        return []
    windows = {rows.tobytes(): rows for rows in disjoint if cv_strategy.is_window(rows)}
    # One that ends in the first half, as `df[:5]` does, is not counted back from the test rows.
    middle = cv_strategy.start_of(holdout.scored) / 2
    return [rows for rows in windows.values() if cv_strategy.start_of(rows) + len(rows) > middle]
