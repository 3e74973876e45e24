"""A loop that fits on the past, predicts the window after it, and moves on: a walk-forward backtest.

Suppose that a file forecasts February from January, March from January and February, and so on until June. Each fit
with its forecast is a *turn*, the month that it forecasts is its *window*, and its training rows are its *past*. June
is the holdout, and February to May are the folds. In a longer loop, neighbouring windows are merged into *bundles*. If
the loop scores several models on each window, the others are the *rivals* of the one that a study improves.

The last fifth of the windows decides.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple, Self

import numpy as np

from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, length
from hexdag_lab.judge.plain_files.rows.time_order import InTime, find_time
from hexdag_lab.judge.plain_files.running.tracing.trace import RowSelection, SeenScore, Trace
from hexdag_lab.judge.plain_files.running.tracing.turns import Turn, pack_rows

from .by_splitter import MAX_BUNDLES
from .deal import Deal, DealtBacktest, calls_of_windows, digest_rows
from .splitter import ScoredLabels, Splitter, all_labels, tables_of

MIN_WINDOWS = 2  #: one for the holdout, and one for a fold


class _Scoring(NamedTuple):
    """One way in which the user's loop may be scored: the calls of its metric, and the rows that each would get."""

    calls: list[SeenScore]
    tests: list[RowNumbers]
    has_rivals: bool = False


@dataclass(kw_only=True)
class BacktestSplitter(Splitter):
    """The last windows are the holdout, and the earlier ones the folds.

    The later turns train on the earlier windows, but no model may learn from the labels of the fold that is scored. So
    in an experiment, all windows of a fold are predicted from the past of its first window.

    Attributes:
        turns: The turns of the user's loop, in their order.
        tests: The rows that each call of the metric gets: those of one window, or of all.
        bundles: The folds, the earliest first.
        has_rivals: Whether the metric scores several models on each window.
    """

    is_cross_validation: ClassVar[bool] = True

    turns: list[Turn]
    tests: list[RowNumbers]
    bundles: list[Fold]
    has_rivals: bool

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Find a loop whose forecasts the file scores, either all together or window by window."""
        turns = _turns_before(trace, scored.moment.clock)
        if len(turns) < MIN_WINDOWS:
            return None
        selections = _selections_in_loop(trace, turns[0])
        first = next((selection for selection in selections if _is_side(selection, turns[0])), None)
        if first is None:
            return None
        nearby = next((selection.nearby for selection in selections if selection.nearby), [])
        tables = [*tables_of(selections), *nearby]
        for scoring in _ways_to_score(scored, [turn.test for turn in turns]):
            y_true = [call.call.arguments[scored.position] for call in scoring.calls]
            if list(map(len, y_true)) != list(map(len, scoring.tests)):
                continue
            rows = np.concatenate(scoring.tests)
            labels = all_labels(tables, rows, np.concatenate(y_true))
            if labels is None:
                continue
            *bundles, holdout = _bundle(turns, rows)
            order = _order_of(trace, tables, turns, holdout)
            if order is None:
                continue
            return cls(
                moment=first.moment,
                labels=labels,
                tables=tables,
                holdout=holdout,
                cv_strategy=order,
                repeats=len(scoring.calls),
                turns=turns,
                tests=scoring.tests,
                bundles=bundles,
                has_rivals=scoring.has_rivals,
            )
        return None

    def calls_of(self, scored: ScoredLabels) -> list[SeenScore]:
        """Return the metric's call for each window, or its one call for all of them."""
        return _calls_of(scored, self.repeats, has_rivals=self.has_rivals)

    def scored_rows(self) -> list[RowNumbers]:
        """Return the rows that each of those calls gets."""
        return self.tests

    def folds(self, count: int) -> list[Fold]:
        """Return the earlier windows, the latest first."""
        return self.bundles[::-1][:count]

    def deal(self, fold: Fold) -> Deal:
        """Let the user's loop run as it is, but train on the fold's past."""
        rows = np.concatenate(self.tests)
        backtest = DealtBacktest(
            pasts=tuple(digest_rows(turn.packed_train) for turn in self.turns),
            calls=self.repeats,
            has_rivals=self.has_rivals,
            rows=len(rows),
            places=np.flatnonzero(np.isin(rows, fold.scored)),
        )
        return Deal(len(self.labels), fold.train, fold.scored, first_test_rows=self.turns[0].test, backtest=backtest)

    def describe(self, folds: int) -> str:
        """Say in one line how the file validates, and what a study makes of it."""
        validation = f"split by time, in a backtest of {len(self.turns):,} windows"
        if len(self.turns) > MAX_BUNDLES:
            validation += f", in {MAX_BUNDLES} bundles with one fit each"
        return f"{validation}; experiments use {folds}, and the last ({len(self.holdout.scored):,} rows) decides, once"


def _turns_before(trace: Trace, clock: int) -> list[Turn]:
    """Return the turns of the last loop before a clock; none if that loop goes on after it."""
    earlier = [turn for turn in trace.turns if turn.clock < clock]
    if not earlier:
        return []
    last = earlier[-1]
    later = (turn for turn in trace.turns[len(earlier) :] if not np.array_equal(turn.test, last.test))
    following = next(later, None)
    if following is not None and _follows(last, following):
        return []
    # Walk back through the loop. It ends where a turn does not lead to the next, or repeats a later window.
    turns = [last]
    is_tested = np.zeros(last.rows, bool)
    for turn in reversed(earlier):
        is_tested[turns[-1].test] = True
        if turn.rows != turns[-1].rows or np.array_equal(turn.test, turns[-1].test):  # an inner split, or a rival
            continue
        if not _follows(turn, turns[-1]) or is_tested[turn.test].any():
            break
        turns.append(turn)
    return turns[::-1]


def _follows(turn: Turn, later: Turn) -> bool:
    """Whether `later` continues the loop of `turn`: it has another past, and predicts rows that are new to `turn`."""
    if (turn.statement, turn.rows) != (later.statement, later.rows) or turn.packed_train == later.packed_train:
        return False
    return not np.isin(later.test, np.concatenate([turn.train, turn.test])).any()


def _selections_in_loop(trace: Trace, turn: Turn) -> list[RowSelection]:
    """Return the subscripts in the statement of a turn that take rows of a table as long as the turn's."""
    in_statement = (selection for selection in trace.selections if selection.moment.statement == turn.statement)
    return [selection for selection in in_statement if length(selection.table) == turn.rows]


def _is_side(selection: RowSelection, turn: Turn) -> bool:
    """Whether a subscript has taken the window or the past of a turn."""
    return np.array_equal(selection.rows, turn.test) or pack_rows(selection.rows, turn.rows) == turn.packed_train


def _calls_of(scored: ScoredLabels, count: int, *, has_rivals: bool) -> list[SeenScore]:
    labels = [score.call.arguments[scored.position] for score in scored.at_site]
    return [scored.at_site[number] for number in calls_of_windows(labels, count, has_rivals=has_rivals)]


def _ways_to_score(scored: ScoredLabels, windows: list[RowNumbers]) -> list[_Scoring]:
    """Return the ways in which the score may be made of some windows. The labels then tell which one the file uses."""
    last_call = [scored.scores[-1]]
    together = np.concatenate(windows)
    ways = [
        _Scoring(last_call, [together]),  # the file collects the forecasts in a list
        _Scoring(last_call, [np.sort(together)]),  # the file writes them into a column of its table
    ]
    for has_rivals in (False, True):  # the file scores each window
        calls = _calls_of(scored, len(windows), has_rivals=has_rivals)
        if len(calls) >= MIN_WINDOWS:
            tests = windows[-len(calls) :]  # of a long loop, only the last scores are kept
            ways.append(_Scoring(calls, tests, has_rivals))
    return ways


def _bundle(turns: list[Turn], scored: RowNumbers) -> list[Fold]:
    """Merge neighbouring windows into folds. The rows keep the order in which the metric gets them."""
    turns = [turn for turn in turns if turn.test[0] in scored]
    folds = []
    for part in np.array_split(np.arange(len(turns)), min(MAX_BUNDLES, len(turns))):
        rows = np.concatenate([turns[number].test for number in part])
        folds.append(Fold(turns[part[0]].train, scored[np.isin(scored, rows)]))
    return folds


def _order_of(trace: Trace, tables: Sequence[Any], turns: list[Turn], holdout: Fold) -> InTime | None:
    """Return the order of time in which each turn predicts later rows than it is fitted on; None if there is none."""
    count = turns[0].rows
    times = [key.values for key in reversed(trace.keys) if key.is_time and len(key.values) == count]
    for order in filter(None, [find_time(tables, holdout, times), InTime(np.arange(count))]):
        if all(order.positions_of(turn.train).max() < order.start_of(turn.test) for turn in turns):
            return order
    return None
