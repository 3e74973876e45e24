"""Records which rows a run divides and how, and makes its code take other rows in their place."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.checks.overlap import find_copied_rows
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, codes_of
from hexdag_lab.judge.plain_files.rows.rows import are_among, combined, hash_rows
from hexdag_lab.judge.plain_files.rows.time_order import InTime
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.splitters.by_call import TEST, CallSplitter
from hexdag_lab.judge.plain_files.running.splitters.by_subscript import SubscriptSplitter
from hexdag_lab.judge.plain_files.running.splitters.given import GivenSplitter
from hexdag_lab.judge.plain_files.running.tracing.trace import Division, RunMoment, Trace

from .rerun import DivisionKey, RowDraws, RowSwap, key_of
from .row_finder import RowFinder
from .scored_run import GIVEN, SUBSCRIPTS, UNKNOWN, PredictedRows, SplitRecord

MAX_RECORDED_FOLDS = 50  #: each has the numbers of all rows
MAX_REPEATS_BY_CHANCE = 0.1  #: the share of repeated rows above which equal rows need not be the same row


class SplitPlaces(NamedTuple):
    """Where the code of a run divides its rows.

    Attributes:
        key: That of the call which does; None if subscripts do, or if the sides are read from files.
        calls: How many calls have that key, as when X and y are split one after the other.
        pairs: How many pairs of rows each gives.
        second_key: That of the call which splits the held-out rows again; None if there is none.
        second_side: The side of that split which is scored.
    """

    key: DivisionKey | None = None
    calls: int = 0
    pairs: int = 0
    second_key: DivisionKey | None = None
    second_side: int | None = None

    def deal(self, draws: RowDraws, own: SplitRecord, folds: Sequence[Fold]) -> RowDraws:
        """Return the draws by which that code gets some folds in place of its `own`."""
        first = folds[0]
        if self.key is None:
            [usual] = own.folds()
            count = len(own.labels)
            swaps = RowSwap(count, usual.train, first.train), RowSwap(count, usual.scored, first.scored)
            return draws._replace(swaps=swaps)

        pairs = [(fold.train, np.concatenate([fold.validation, fold.scored])) for fold in folds]
        if len(pairs) == 1:  # the code takes one of the pairs of a splitter
            pairs *= self.pairs
        dealt = {**draws.pairs, self.key: [pairs] * self.calls}
        if self.second_key is not None:
            name, _, options = self.second_key
            held_out = len(first.validation) + len(first.scored)
            validation, scored = np.split(np.arange(held_out), [len(first.validation)])
            pair = (validation, scored) if self.second_side == TEST else (scored, validation)
            dealt[name, held_out, options] = [[pair]]
        return draws._replace(pairs=dealt)


def find_split_places(trace: Trace, splitter: Splitter | None) -> SplitPlaces:
    """Return where a run has divided its rows."""
    division = None if splitter is None else _division_at(trace, splitter.moment)
    if division is None:
        return SplitPlaces()
    key = key_of(division)
    calls = sum(key_of(other) == key for other in trace.divisions)
    places = SplitPlaces(key, calls, len(division.pairs))
    if not isinstance(splitter, CallSplitter) or splitter.second_side is None:
        return places
    second = _division_at(trace, splitter.last_split)
    assert second is not None
    return places._replace(second_key=key_of(second), second_side=splitter.second_side)


def describe_rule(trace: Trace, splitter: Splitter | None) -> str:
    """Return what two splits have in common if only their rows differ; "" if it cannot take other rows."""
    if isinstance(splitter, GivenSplitter):
        return GIVEN
    if isinstance(splitter, SubscriptSplitter):
        above = (division for division in trace.divisions if division.moment.clock < splitter.moment.clock)
        return SUBSCRIPTS + repr([_without_rows(key_of(division)) for division in above])
    places = find_split_places(trace, splitter)
    if places.key is None or places.pairs > MAX_RECORDED_FOLDS:
        return ""
    keys = [_without_rows(key) for key in (places.key, places.second_key) if key is not None]
    return repr((keys, places.second_side))


def record_split(
    checked: CheckedRun, finder: RowFinder, splitter: Splitter | None, located: PredictedRows
) -> tuple[SplitRecord, Array]:
    """Return the split of the main score, and for each scored row whether the training rows have a copy of it."""
    labels = finder.split.labels
    folds = _folds_of(checked.trace, splitter) or [Fold(np.arange(0), finder.scored)]
    is_copy = UNKNOWN
    contents = UNKNOWN
    with suppress(Exception):  # the user's tables
        is_copy = find_copied_rows(checked)
        contents = _hash_contents(finder, located.hashes, has_copies=bool(is_copy.any()))
    if len(finder.folds) and is_copy.any():  # the check has looked at the last fold only
        is_copy = _copies_in_folds(finder, folds, contents)
    if len(is_copy) != len(finder.scored):
        is_copy = UNKNOWN

    record = SplitRecord(codes_of(labels), located.hashes, located.positions, contents).with_folds(folds)
    all_rows = np.arange(len(labels))
    if isinstance(finder.cv_strategy, InTime):
        record = record._replace(times=finder.cv_strategy.positions_of(all_rows))
    elif finder.cv_strategy is not None and (groups := finder.cv_strategy.groups(all_rows)) is not None:
        record = record._replace(groups=groups)
    return record, is_copy


def fold_with(splitter: Splitter, scored: RowNumbers, hidden: RowNumbers) -> Fold:
    """Return the fold of the training rows that scores some of them, and does not train on the `hidden` ones."""
    holdout = splitter.holdout
    order = splitter.cv_strategy
    if isinstance(order, InTime):
        distance = order.start_of(holdout.scored) - order.start_of(scored)
        train = order.move_back(holdout.train, distance, keeps_start=True)
        validation = order.move_back(holdout.validation, distance) if len(holdout.validation) else holdout.validation
        return Fold(train[~np.isin(train, hidden)], scored, validation)

    train = holdout.train[~np.isin(holdout.train, np.concatenate([scored, hidden]))]
    # The base's fold has given the same share of its rows to the validation.
    n_validation = round(len(scored) * len(holdout.validation) / len(holdout.scored))
    return Fold(train[n_validation:], scored, train[:n_validation])


def _division_at(trace: Trace, moment: RunMoment) -> Division | None:
    return next((division for division in trace.divisions if division.moment is moment), None)


def _without_rows(key: DivisionKey) -> tuple[str, str]:
    name, _, options = key
    return name, options


def _folds_of(trace: Trace, splitter: Splitter | None) -> list[Fold]:
    if splitter is None or not describe_rule(trace, splitter):
        return []
    division = _division_at(trace, splitter.moment)
    if splitter.is_cross_validation and division is not None:
        return [Fold(train, test) for train, test in division.pairs]
    return [splitter.holdout]


def _hash_contents(finder: RowFinder, read: Array, *, has_copies: bool) -> Array:
    """Return a hash that only the copies of a row share; none if many rows are alike by chance."""
    as_split = combined([hash_rows(finder.split.tables[0]), hash_rows(finder.split.labels)])
    as_read = combined([as_split, read])
    if has_copies:  # a copy may have an id of its own
        return as_read if _share_of_repeats(as_read) > 0 else as_split
    telling = (hashes for hashes in (as_split, as_read) if _share_of_repeats(hashes) <= MAX_REPEATS_BY_CHANCE)
    return next(telling, UNKNOWN)


def _share_of_repeats(hashes: Array) -> float:
    return float(pd.Index(hashes).duplicated().mean())


def _copies_in_folds(finder: RowFinder, folds: Sequence[Fold], contents: Array) -> Array:
    if not len(contents) or len(folds) != len(finder.split.tests):
        return UNKNOWN
    is_copy = np.zeros(len(finder.scored), bool)
    for number, fold in enumerate(folds):
        is_of_fold = finder.folds == number
        is_copy[is_of_fold] = are_among(contents[finder.scored[is_of_fold]], contents[fold.train])
    return is_copy if is_copy.any() else UNKNOWN
