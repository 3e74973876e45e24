"""The file's own splitter: cross-validation by a call or a loop, or one pair of a splitter like `GroupShuffleSplit`."""

from __future__ import annotations

from dataclasses import dataclass
from functools import reduce
from typing import Any, ClassVar, Self

import numpy as np

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold, InGroups, are_apart, find_groups
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, length
from hexdag_lab.judge.plain_files.rows.time_order import by_position, find_time
from hexdag_lab.judge.plain_files.running.tracing.trace import Division, Trace
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair

from .deal import Deal
from .splitter import ScoredLabels, Splitter, all_labels

MIN_BUNDLES = 3  #: one decides, and the experiments need one to train on and one to score
MAX_BUNDLES = 5  #: more folds are merged, or the last would have too few rows for a verdict


@dataclass(kw_only=True)
class FoldsSplitter(Splitter):
    """The last of the file's folds is the holdout. Its groups and its order survive, whatever its splitter is.

    Attributes:
        is_call: Whether a call such as `cross_val_score` runs the folds, and not a hand-written loop.
        bundles: The other folds, after neighbours have been merged: ten folds make four of these, and the holdout.
    """

    is_cross_validation: ClassVar[bool] = True

    options: dict[str, Any]
    is_call: bool
    fold_count: int
    first_fold: RowNumbers
    bundles: list[Fold]

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Find a cross-validation's own score, a score in each turn of a loop, or one of out-of-fold predictions."""
        last = scored.scores[-1]
        if last.validation is not None:
            return cls._of(last.validation, scored.labels, 1)
        divisions = [*trace.divisions_before(scored.moment, "splitter")]
        if last.predicted_rows == 0:  # no model in the file has predicted, so `cross_val_predict` may have
            divisions += trace.divisions_before(scored.moment, "validation")[:1]
        for division in sorted(divisions, key=lambda division: -division.moment.clock):
            n_splits = len(division.pairs)
            if n_splits < 2:
                continue
            tables = _tables_with_labels(trace, division)
            # One score of all rows is out of fold, unless one model has just predicted them all.
            if last.predicted_rows != division.rows:
                labels = all_labels(tables, np.arange(division.rows), scored.labels)
                if labels is not None:
                    return cls._of(division, labels, 1)
            # A score in each turn: together, they have got the labels of each fold's test rows.
            if n_splits <= len(scored.scores):
                y_true = [score.call.arguments[scored.position] for score in scored.scores[-n_splits:]]
                rows = np.concatenate([test for _, test in division.pairs])
                labels = all_labels(tables, rows, np.concatenate(y_true))
                if labels is not None:
                    return cls._of(division, labels, n_splits)
        return None

    @classmethod
    def _of(cls, division: Division, labels: Array, repeats: int) -> Self:
        """Bundle the folds of a cross-validation, and make the last bundle the holdout. Refuse too few folds."""
        pairs = _first_repetition(division.pairs)
        if len(pairs) < MIN_BUNDLES:
            text = (
                f"`{masked_code(division.moment.site.text)}` has fewer than {MIN_BUNDLES} folds with separate test rows"
            )
            raise Refused(text, rule="folds", fix=f"use {_with_more_folds(division)}")
        parts = np.array_split(np.arange(len(pairs)), min(MAX_BUNDLES, len(pairs)))
        *bundles, holdout = (_merge_folds([pairs[number] for number in part]) for part in parts)
        return cls(
            moment=division.moment,
            labels=labels,
            tables=[*division.arrays, *division.nearby],
            holdout=holdout,
            cv_strategy=_infer_cv_strategy(division, holdout),
            repeats=repeats,
            options=division.options,
            is_call=division.kind == "validation",
            fold_count=len(pairs),
            first_fold=pairs[0][1],
            bundles=bundles,
        )

    def folds(self, count: int) -> list[Fold]:
        """Return the file's other folds, without the holdout's rows."""
        latest_first = self.bundles[::-1][:count]
        return [Fold(fold.train[~np.isin(fold.train, self.holdout.scored)], fold.scored) for fold in latest_first]

    def deal(self, fold: Fold) -> Deal:
        """Let the file's cross-validation have this fold alone."""
        deal = Deal(len(self.labels), fold.train, fold.scored, self.options, first_test_rows=self.first_fold)
        if self.is_call:
            return deal._replace(is_validation=True)
        return deal._replace(pairs="once")

    def describe(self, folds: int) -> str:
        """Say in one line how the file validates, and what a study makes of it."""
        validation = f"{self.fold_count:,} folds{self.cv_strategy.qualifier}"
        if self.fold_count > MAX_BUNDLES:
            validation += f", in {MAX_BUNDLES} bundles"
        return f"{validation}; experiments use {folds}, and the last ({len(self.holdout.scored):,} rows) decides, once"


@dataclass(kw_only=True)
class PairSplitter(Splitter):
    """The file takes one pair from a splitter, and its test rows are the holdout."""

    options: dict[str, Any]

    @classmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Find the pair whose test rows have the labels."""
        for division in trace.divisions_before(scored.moment, "splitter"):
            for train, test in reversed(division.pairs):
                labels = all_labels(_tables_with_labels(trace, division), test, scored.labels)
                if labels is not None:
                    return cls._of(division, labels, Fold(train, test))
        return None

    @classmethod
    def _of(cls, division: Division, labels: Array, holdout: Fold) -> Self:
        return cls(
            moment=division.moment,
            labels=labels,
            tables=[*division.arrays, *division.nearby],
            holdout=holdout,
            cv_strategy=_infer_cv_strategy(division, holdout),
            options=division.options,
        )

    def deal(self, fold: Fold) -> Deal:
        """Let each pair of the splitter be the fold."""
        return Deal(len(self.labels), fold.train, fold.scored, self.options, pairs="each")


def _tables_with_labels(trace: Trace, division: Division) -> list[Any]:
    """Return the tables that may have the labels. After `cv.split(X)`, they show only where `y[test]` is taken."""
    later = [selection for selection in trace.selections if selection.moment.clock > division.moment.clock]
    of_sites = {selection.moment.site: selection.table for selection in reversed(later)}
    return [
        *division.arrays,
        *(table for table in of_sites.values() if length(table) == division.rows),
        *division.nearby,
    ]


def _first_repetition(pairs: list[Pair]) -> list[Pair]:
    """Return the pairs before the first that tests a row again, as a repeated cross-validation does."""
    tested: set[int] = set()
    for number, (_, test) in enumerate(pairs):
        if not tested.isdisjoint(test):
            return pairs[:number]
        tested.update(test)
    return pairs


def _merge_folds(pairs: list[Pair]) -> Fold:
    """Merge folds into one that trains on the rows on which all of them train, which keeps groups and gaps."""
    train = reduce(np.intersect1d, (train for train, _ in pairs))
    return Fold(train, np.concatenate([test for _, test in pairs]))


def _tests_on_later_rows(division: Division) -> bool:
    return all(train.max() < test.min() for train, test in division.pairs)


def _infer_cv_strategy(division: Division, holdout: Fold) -> CVStrategy:
    """Return the rule that the splitter follows: by its class if that is known, and else by the rows that it gives."""
    tables = [*division.arrays, *division.nearby]

    # `KFold` takes `groups` too, and ignores them. In a `GroupTimeSeriesSplit`, they are periods.
    is_group_splitter = "Group" in division.name and "Time" not in division.name
    if division.groups is not None and is_group_splitter:
        name = getattr(division.groups, "name", None) or ""
        return InGroups(str(name), division.groups)

    # `TimeSeriesSplit`, or the like. Of the folds of an unshuffled `KFold`, only the last tests on later rows.
    if _tests_on_later_rows(division):
        return by_position(tables, holdout, division.rows)

    # The user has chosen independent rows, so a column that happens to be apart means nothing.
    if "KFold" in division.name or "Shuffle" in division.name:
        return CVStrategy()

    # A list of pairs, or a custom splitter, says nothing of its rule. If the file leaves each year out in turn, the
    # last fold is later than its training rows too, so the first must be as well.
    first_order = find_time(tables, Fold(*division.pairs[0]))
    last_order = find_time(tables, holdout)
    if first_order is not None and last_order is not None:
        return last_order
    if division.groups is not None and are_apart(division.groups, holdout):
        return InGroups("", division.groups)
    return find_groups(tables, holdout) or CVStrategy()


def _with_more_folds(division: Division) -> str:
    """Return the splitter to advise in place of one with too few folds, keeping the file's groups and order."""
    if "Group" in division.name:
        return "GroupKFold(5) with the same groups"
    if "Shuffle" in division.name:
        return "KFold(5, shuffle=True, random_state=0)"
    return "5 folds of the same kind"
