"""The rule that tells a gain from luck, on scores alone."""

from __future__ import annotations

import numpy as np
import pytest

from hexdag_lab.core.evidence.verdict_rule import ONLY_SEEDS
from hexdag_lab.judge.plain_files.judging.comparison.verdict import PairedScores, judge
from hexdag_lab.scores.score import ordered_score, score
from tests.depth import either

ROWS = 400


def losses(errors: float) -> PairedScores:
    """Losses of each row, whose mean falls by so many standard errors."""
    noise = np.resize([1.0, -1.0], ROWS)
    before = np.full(ROWS, 10.0)
    return PairedScores([before], [before + noise - errors / np.sqrt(ROWS)])


def mean_error(labels, predictions):
    return float(np.abs(labels - predictions).mean())


def median_error(labels, predictions):
    return float(np.median(np.abs(labels - predictions)))


@pytest.mark.parametrize(
    ("on_test", "on_folds", "versions", "verdict"),
    [
        (2.1, None, 2, "better"),
        (1.9, None, 2, "unclear"),
        (-2.1, None, 2, "worse"),
        (2.1, None, 3, "unclear"),
        (2.3, None, 3, "better"),
        (2.3, None, 4, "unclear"),
        (6.0, None, 21, "better"),
        (2.1, 0.1, 2, "better"),
        (9.0, 0.0, 2, "unclear"),
        (9.0, -0.1, 2, "unclear"),
        (9.0, 1.9, 3, "unclear"),
        (2.1, 2.1, 3, "better"),
        (2.1, 2.1, 200, "better"),
        (1.9, 9.0, 2, "unclear"),
        (-2.1, 9.0, 5, "worse"),
    ],
)
def test_the_verdict_follows_from_the_test_rows_the_folds_and_the_looks(on_test, on_folds, versions, verdict):
    folds = None if on_folds is None else losses(on_folds)
    judged = judge(losses(on_test), folds, best="min", versions=versions)
    assert judged.verdict == verdict
    assert bool(judged.why) == (verdict == "unclear")


def test_the_direction_of_the_metric_turns_the_verdict():
    assert judge(losses(-3), losses(-3), best="max", versions=3).verdict == "better"
    assert judge(losses(-3), losses(3), best="max").verdict == "unclear"
    assert judge(losses(3), best="max").verdict == "worse"


def test_each_further_look_halves_the_risk_only_without_folds():
    alone = [judge(losses(2.1), best="min", versions=versions) for versions in (1, 2, 3, 4)]
    assert [judged.confidence for judged in alone] == [0.95, 0.95, 0.975, 0.9875]
    assert "4 versions" in alone[-1].why
    assert judge(losses(2.1), losses(3), best="min", versions=4).confidence == 0.95


def test_it_gives_the_means_and_intervals_of_the_test_rows_and_of_the_folds():
    judged = judge(losses(4), losses(2), best="min")
    assert judged.test[:2] == pytest.approx((10, 9.8))
    assert judged.test.interval == pytest.approx((-0.298, -0.102), abs=1e-3)
    assert judged.folds[:2] == pytest.approx((10, 9.9))
    assert judged.folds.interval == pytest.approx((-0.198, -0.002), abs=1e-3)


@pytest.mark.parametrize("errors", [9, 0, -9])
def test_a_new_seed_is_unclear_whatever_it_scores(errors):
    judged = judge(losses(errors), losses(errors), best="min", only_seeds=True)
    assert (judged.verdict, judged.why) == ("unclear", ONLY_SEEDS)


def test_a_gain_within_the_spread_of_repeated_fits_is_unclear():
    (before,), (after,) = losses(4)
    assert judge(PairedScores([before] * 3, [after] * 3), best="min").verdict == "better"
    assert judge(PairedScores([before - 0.3, before, before + 0.3], [after] * 3), best="min").verdict == "unclear"


@pytest.mark.parametrize(("mended", "verdict"), [(0, "unclear"), (5, "unclear"), (6, "better")])
def test_a_verdict_needs_six_rows_that_differ(mended, verdict):
    labels = np.arange(30.0)
    after = labels + (np.arange(30) >= mended)
    scores = PairedScores([score(mean_error, labels, labels + 1)], [score(mean_error, labels, after)])
    assert judge(scores, best="min").verdict == verdict


def test_a_gain_in_a_part_of_the_period_is_unclear():
    labels = np.arange(240.0)
    blocks = np.arange(240) // 10
    sides = labels + 1, labels + (blocks > 6)
    by_row = PairedScores(*([score(mean_error, labels, side)] for side in sides))
    by_group = PairedScores(*([score(mean_error, labels, side, groups=blocks)] for side in sides))
    in_time = PairedScores(*([ordered_score(mean_error, labels, side, blocks, "min")] for side in sides))
    judged = [judge(scores, best="min") for scores in (by_row, by_group, in_time)]
    assert [one.verdict for one in judged] == ["better", "better", "unclear"]
    assert ["longer period" in one.why for one in judged] == [False, False, True]


def test_a_score_without_an_interval_is_unchecked_and_such_folds_confirm_nothing():
    labels = np.arange(40.0)
    medians = PairedScores([score(median_error, labels, labels + 2)], [score(median_error, labels, labels + 1)])
    judged = judge(medians, best="min")
    assert (judged.verdict, judged.test) == ("unchecked", (2, 1, None))
    assert "median_error" in judged.why
    assert judge(losses(2.1), medians, best="min", versions=3).verdict == "unclear"


@pytest.mark.parametrize("after", [[1.0], [1e30, 2e30], [1.0, np.nan]])
def test_one_number_or_a_diverged_model_is_unchecked(after):
    scores = PairedScores([np.ones(len(after))], [np.array(after)])
    assert judge(scores, best="min").verdict == "unchecked"


@pytest.mark.slow
@pytest.mark.parametrize("has_folds", [True, False])
def test_few_series_of_twenty_edits_without_an_effect_have_a_better_one(has_folds):
    random = np.random.default_rng(0)
    series = either(40, 1000)
    lucky = []
    for _ in range(series):
        test, folds = random.normal(10, 1, (2, 21, 50))
        for new in range(1, 21):
            on_test = PairedScores([test[new - 1]], [test[new]])
            on_folds = PairedScores([folds[new - 1]], [folds[new]]) if has_folds else None
            lucky.append(judge(on_test, on_folds, best="min", versions=new + 1).verdict == "better")
    by_series = np.reshape(lucky, (series, 20))
    assert by_series.mean() <= 0.01
    assert by_series.any(axis=1).mean() <= 0.1
