"""The rules for rows in the order of time, without running a file."""

import numpy as np
import pytest

from hexdag_lab.plain_files.splitters.arrangement import Arrangement, Fold, keep_rare_rows
from hexdag_lab.plain_files.splitters.time_order import InTime, longer_season
from hexdag_lab.worker.scores.comparison import compared
from hexdag_lab.worker.scores.score import ordered_score

NOISE = np.random.default_rng(0).normal(size=1000)
DAYS = np.arange(1000)


@pytest.mark.parametrize(("period", "test_days", "is_longer"), [(365, 60, True), (365, 365, False), (7, 60, False)])
def test_only_a_season_that_is_longer_than_the_holdout_counts(period, test_days, is_longer):
    season = longer_season(np.sin(2 * np.pi * DAYS / period) + DAYS / 300 + NOISE, test_days)
    assert season == pytest.approx(period * is_longer, rel=0.1)


def test_a_window_never_cuts_a_day_although_the_rows_are_sorted_by_shop():
    days = np.tile(np.arange(100), 3)
    holdout = Fold(np.flatnonzero(days < 90), np.flatnonzero(days >= 90))
    folds = InTime(days).folds(holdout, days, 2)
    assert [(days[train].max(), days[scored].min(), len(scored)) for train, scored, _ in folds] == [
        (79, 80, 30),
        (69, 70, 30),
    ]


def test_a_gain_that_drifts_over_the_period_has_three_times_the_interval_of_eight_blocks():
    def mean_error(labels, predictions):
        return np.abs(labels - predictions).mean()

    rows = np.random.default_rng(0).permutation(240)
    blocks = InTime(DAYS).groups(rows)
    before, after = (ordered_score(mean_error, 0.0 * rows, errors, blocks, "min") for errors in (0.0 * rows, rows / 30))
    low, high = compared([before], [after], 0.95).interval
    assert (high - low) / 2 == pytest.approx(3 * 2.3646 * np.arange(8).std(ddof=1) / 8**0.5, rel=1e-3)


def test_a_rare_label_moves_to_the_training_side_unless_it_lies_in_the_future():
    labels, fold = np.array([0, 1] * 20 + [2]), Fold(np.arange(20), np.arange(20, 41))
    assert keep_rare_rows(fold, [], labels, Arrangement()).train.tolist() == [*range(20), 40]
    assert keep_rare_rows(fold, [], labels, InTime(np.arange(41))) is fold
