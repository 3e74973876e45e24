"""Verdicts in the order of time, the limits of a score, and classes with a single row."""

from __future__ import annotations

import pickle
from math import inf

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.core.evidence.verdict_rule import verdict_of
from hexdag_lab.scores.comparison import compared
from hexdag_lab.scores.score import OrderedScore, ordered_score
from hexdag_lab.serialization import plain

ROWS = 360
BLOCKS = np.arange(ROWS) // 15
SEASON = np.where(np.arange(ROWS) < 90, 4.0, 1.0)
LABELS = 50 + np.random.default_rng(0).normal(0, 10, ROWS)
OLD, NEW = SEASON * np.random.default_rng(1).normal(size=(2, ROWS)) * [[1], [0.5]]


def mae(labels, predictions):
    return np.abs(labels - predictions).mean()


def wape(labels, predictions):
    return 100 * np.abs(labels - predictions).sum() / np.abs(labels).sum()


def negated_rmse(labels, predictions):
    return -np.sqrt(((labels - predictions) ** 2).mean())


def r2(labels, predictions):
    return 1 - ((labels - predictions) ** 2).mean() / labels.var()


def accuracy(labels, predictions):
    return (labels == predictions).mean()


def in_time(errors, metric=mae, best="min"):
    return ordered_score(metric, LABELS, LABELS + errors, BLOCKS, best)


def as_stored_by_0_4(score):
    return OrderedScore(*score.__getnewargs__()[:9])


@pytest.mark.parametrize(
    ("metric", "best", "perfect"), [(mae, "min", 0), (wape, "min", 0), (negated_rmse, "max", 0), (r2, "max", 1)]
)
def test_a_halved_error_that_is_larger_in_one_season_is_better(metric, best, perfect):
    before, after = in_time(OLD, metric, best), in_time(NEW, metric, best)
    low, high = compared([before], [after], 0.95).interval
    assert verdict_of(best, (low, high)) == "better"
    assert low < after - before < high
    assert max(-low, high) < abs(perfect - before)


def test_without_the_values_of_its_blocks_the_differences_decide():
    before, after = (as_stored_by_0_4(in_time(errors)) for errors in (OLD, NEW))
    assert verdict_of("min", compared([before], [after], 0.95).interval) == "unclear"


def test_the_differences_decide_if_one_block_gets_worse():
    errors = np.where(BLOCKS >= 21, 1.01 * OLD, NEW)
    assert verdict_of("min", compared([in_time(OLD)], [in_time(errors)], 0.95).interval) == "unclear"


def test_fits_that_differ_widen_the_interval_of_the_ratios():
    before = [in_time(factor * OLD) for factor in (0.4, 1.6)]
    assert verdict_of("min", compared(before, [in_time(NEW)] * 2, 0.95).interval) == "unclear"


@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [
        (OLD, NEW * (BLOCKS < 21), "better"),
        (OLD * (BLOCKS != 9), NEW * (BLOCKS != 9), "better"),
        (OLD, 0 * NEW, "better"),
        (OLD * (BLOCKS < 21), NEW * (BLOCKS < 21), "unclear"),
        (0 * OLD, 0 * NEW, "unclear"),
    ],
)
@pytest.mark.filterwarnings("error")
def test_a_loss_of_zero_in_a_block_gets_a_verdict(old, new, verdict):
    before = in_time(old)
    low, high = compared([before], [in_time(new)], 0.95).interval
    assert verdict_of("min", (low, high)) == verdict
    assert before + low >= -1e-12


def test_a_score_in_time_keeps_its_blocks_and_limits_when_it_is_stored():
    score = in_time(OLD)
    for copy in (pickle.loads(pickle.dumps(score)), plain.loads(plain.dumps(score))):
        assert (copy.blocks.tolist(), copy.limits) == (score.blocks.tolist(), (0, inf))


HITS = np.arange(20) % 2
CHANCES = np.random.default_rng(0).dirichlet([1, 1, 1], 20)


@pytest.mark.parametrize(
    ("metric", "best", "labels", "predictions", "limits"),
    [
        (mae, "min", LABELS, LABELS + OLD, (0, inf)),
        (negated_rmse, "max", LABELS, LABELS + OLD, (-inf, 0)),
        (r2, "max", LABELS, -LABELS, (-inf, 1)),
        (accuracy, "max", HITS, np.sort(HITS), (0, 1)),
        (lambda y, p: 100 * accuracy(y, p), "max", np.array([*"abcd" * 5]), np.array([*"a" * 20]), (0, 100)),
        (lambda y, p: -accuracy(y, p), "min", HITS, np.sort(HITS), (-1, 0)),
        (lambda y, p: accuracy(y, p.argmax(axis=1)), "max", np.arange(20) % 3, CHANCES, (0, 1)),
        (lambda y, p: (30 * y * p - 7 * p).sum(), "max", HITS, np.sort(HITS), (-inf, inf)),
    ],
)
def test_a_score_knows_the_values_that_it_cannot_pass(metric, best, labels, predictions, limits):
    assert hx.score(metric, labels, predictions, best=best).limits == limits


def test_an_interval_ends_at_the_limits_of_the_score():
    good, bad = (HITS ^ (np.arange(20) < wrong) for wrong in (2, 18))
    for start, end, reach in ((good, HITS, 1), (bad, 1 - HITS, 0)):
        before, after = (hx.score(accuracy, HITS, predictions, best="max") for predictions in (start, end))
        assert before + compared([before], [after], 0.95).interval[reach] == pytest.approx(reach)


@pytest.mark.parametrize(
    ("best", "before", "after", "limit"),
    [
        ("min", [9, 1, 1], [0.1, 0.2, 0.1], 0),
        ("max", [-9, -1, -1], [-0.1, -0.2, -0.1], 0),
        ("max", [0.5, 0.9, 0.9], [0.99, 0.98, 0.99], 1),
        ("max", [50, 90, 90], [99, 98, 99], 100),
    ],
)
def test_the_interval_of_folds_ends_at_the_perfect_score(best, before, after, limit):
    interval = compared([np.array(before, float)], [np.array(after, float)], 0.95, best=best).interval
    assert np.mean(before) + interval[best == "max"] == pytest.approx(limit)


RARE = np.array(["b"] + ["a", "c"] * 15)


def chances_of(rare_row):
    chances = np.random.default_rng(0).dirichlet([3, 1, 3], len(RARE))
    chances[0] = rare_row
    return chances


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "keywords"),
    [
        ("log_loss", {}),
        ("roc_auc_score", {"multi_class": "ovr"}),
        ("roc_auc_score", {"multi_class": "ovo"}),
        ("top_k_accuracy_score", {"k": 2}),
    ],
)
def test_a_class_with_one_row_gives_an_interval_in_which_that_row_proves_nothing(name, keywords):
    import sklearn.metrics

    missed, found = chances_of([0.5, 1e-9, 0.5 - 1e-9]), chances_of([0.05, 0.9, 0.05])
    before, after = (hx.score(getattr(sklearn.metrics, name), RARE, chances, **keywords) for chances in (missed, found))
    assert (before.why, after.why) == ("", "")
    assert before != after
    assert verdict_of(before.best, compared([before], [after], 0.95).interval) == "unclear"
