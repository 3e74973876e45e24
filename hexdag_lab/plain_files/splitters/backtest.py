"""A loop that fits on the past, predicts the window after it, and moves on: a walk-forward backtest."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Self

import numpy as np

from ..tracing.trace import RowSelection, SeenScore, Trace
from ..tracing.turns import Turn, pack_rows
from ..values.labels import RowNumbers, length
from .arrangement import Fold
from .deal import Deal, DealtBacktest, calls_of_windows, digest_rows
from .her_folds import MAX_BUNDLES
from .splitter import ScoredLabels, Splitter, all_labels
from .time_order import InTime, find_time

MIN_WINDOWS = 2  #: one decides, and the experiments need one


@dataclass(kw_only=True)
class BacktestSplitter(Splitter):
    """Her last windows are the holdout, and the earlier ones the folds.

    No model may learn from the labels of a fold, so all its windows are predicted from the past of its first one.

    Attributes:
        turns: Those of her loop.
        tests: The rows that each call of her metric gets: those of one window, or of all.
        bundles: The folds, each of neighbouring windows.
        has_rivals: Whether her metric scores several models in each turn.
    """

    is_cross_validation: ClassVar[bool] = True

    turns: list[Turn]
    tests: list[RowNumbers]
    bundles: list[Fold]
    has_rivals: bool

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Find one score of all windows, or one in each turn."""
        turns = _turns_before(trace, scored.moment.clock)
        if len(turns) < MIN_WINDOWS:
            return None
        selections = [one for one in trace.selections if length(one.table) == turns[0].rows]
        selections = [one for one in selections if one.moment.statement == turns[0].statement]
        first = next((one for one in selections if _is_side(one, turns[0])), None)
        if first is None:
            return None
        by_site = {one.moment.site: one.table for one in reversed(selections)}
        tables = [*reversed(by_site.values()), *next((one.nearby for one in selections if one.nearby), [])]
        for calls, tests, has_rivals in _ways_to_score(scored, [turn.test for turn in turns]):
            y_true = [call.call.arguments[scored.position] for call in calls]
            if list(map(len, y_true)) != list(map(len, tests)):
                continue
            labels = all_labels(tables, np.concatenate(tests), np.concatenate(y_true))
            *bundles, holdout = _bundle(turns, np.concatenate(tests))
            order = _order_of(trace, tables, turns, holdout)
            if labels is not None and order is not None:
                return cls(
                    moment=first.moment,
                    last_statement=first.moment.statement,
                    labels=labels,
                    tables=tables,
                    holdout=holdout,
                    arrangement=order,
                    repeats=len(calls),
                    turns=turns,
                    tests=tests,
                    bundles=bundles,
                    has_rivals=has_rivals,
                )
        return None

    def calls_of(self, scored: ScoredLabels) -> list[SeenScore]:
        """Return the call of each window, or the one of all."""
        return _calls_of(scored, self.repeats, has_rivals=self.has_rivals)

    def scored_rows(self) -> list[RowNumbers]:
        """Return the rows of each window, or of all."""
        return self.tests

    def folds(self, count: int) -> list[Fold]:
        """Return her earlier windows, the latest first."""
        return self.bundles[::-1][:count]

    def deal(self, fold: Fold) -> Deal:
        """Let her loop run as it is, but train on the fold's past."""
        rows = np.concatenate(self.tests)
        backtest = DealtBacktest(
            pasts=tuple(digest_rows(turn.packed_train) for turn in self.turns),
            calls=self.repeats,
            has_rivals=self.has_rivals,
            rows=len(rows),
            places=np.flatnonzero(np.isin(rows, fold.scored)),
        )
        return Deal(len(self.labels), fold.train, fold.scored, her_fold=self.turns[0].test, backtest=backtest)

    def describe(self, folds: int) -> str:
        """Say in one line how she validates, and what a study makes of it."""
        hers = f"split by time, in a backtest of {len(self.turns):,} windows"
        if len(self.turns) > MAX_BUNDLES:
            hers += f", in {MAX_BUNDLES} bundles with one fit each"
        return f"{hers}; experiments use {folds}, and the last ({len(self.holdout.scored):,} rows) decides, once"


def _turns_before(trace: Trace, clock: int) -> list[Turn]:
    """Return the turns of the loop that has ended last; none if it goes on."""
    earlier = [turn for turn in trace.turns if turn.clock < clock]
    if not earlier:
        return []
    turns = [earlier[-1]]
    later = (turn for turn in trace.turns[len(earlier) :] if not np.array_equal(turn.test, turns[0].test))
    following = next(later, None)
    if following is not None and _follows(turns[0], following):
        return []
    is_tested = np.zeros(turns[0].rows, bool)
    for turn in reversed(earlier):
        is_tested[turns[-1].test] = True
        if turn.rows != turns[-1].rows or np.array_equal(turn.test, turns[-1].test):  # an inner split, or a rival
            continue
        if not _follows(turn, turns[-1]) or is_tested[turn.test].any():
            break
        turns.append(turn)
    return turns[::-1]


def _follows(turn: Turn, later: Turn) -> bool:
    """Whether another turn of the same loop has been fitted anew, and predicts rows that the first has not seen."""
    if (turn.statement, turn.rows) != (later.statement, later.rows) or turn.packed_train == later.packed_train:
        return False
    return not np.isin(later.test, np.concatenate([turn.train, turn.test])).any()


def _is_side(selection: RowSelection, turn: Turn) -> bool:
    return np.array_equal(selection.rows, turn.test) or pack_rows(selection.rows, turn.rows) == turn.packed_train


def _calls_of(scored: ScoredLabels, count: int, *, has_rivals: bool) -> list[SeenScore]:
    labels = [score.call.arguments[scored.position] for score in scored.at_site]
    return [scored.at_site[number] for number in calls_of_windows(labels, count, has_rivals=has_rivals)]


def _ways_to_score(
    scored: ScoredLabels, windows: list[RowNumbers]
) -> list[tuple[list[SeenScore], list[RowNumbers], bool]]:
    """Return the calls that may make her score, the rows that they would get, and whether rivals stand between."""
    last = [scored.scores[-1]]
    together = np.concatenate(windows)
    # She may also write each window's forecasts into a column, and score that.
    ways = [(last, [together], False), (last, [np.sort(together)], False)]
    for has_rivals in (False, True):
        calls = _calls_of(scored, len(windows), has_rivals=has_rivals)
        if len(calls) >= MIN_WINDOWS:  # of a long loop, only the last scores are kept
            ways.append((calls, windows[-len(calls) :], has_rivals))
    return ways


def _bundle(turns: list[Turn], scored: RowNumbers) -> list[Fold]:
    """Merge neighbouring windows. The rows keep the order in which her metric gets them."""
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
