"""The score of a study: which numbers a result gives, and their interval against earlier ones."""

from collections import namedtuple
from decimal import Decimal
from fractions import Fraction
from types import SimpleNamespace

import numpy as np
import pandas as pd
import polars as pl
import pytest
from scipy.stats import sem, ttest_rel

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.scores.comparison import compared
from hexdag_lab.scores.measure import Numbers, measured, numbers_of
from hexdag_lab.scores.metrics import metrics_of
from hexdag_lab.serialization import plain


def interval(after, before):
    return compared([numbers_of(before, "").values], [numbers_of(after, "").values], 0.95).interval


@pytest.mark.parametrize(
    ("value", "metric"),
    [
        *((number, "") for number in (2, 2.0, np.float32(2), np.int8(2), np.array(2), Decimal(2), Fraction(2))),
        (SimpleNamespace(test={"rmse": 2}), "test.rmse"),
        ({"top.1": {"a.b": 2}, "top": {"1": {}}}, "top.1.a.b"),
        (pd.Series({"mean": 2, "size": 3}), "mean"),
        (pd.DataFrame({"rmse": {"train": 1, "test": 2}}), "rmse.test"),
    ],
)
def test_a_number_is_its_own_score(value, metric):
    score = measured(numbers_of(value, metric))
    assert score == Measure(mean=2.0, metrics=score.metrics)


@pytest.mark.parametrize("value", [0.5, {"value": 1, "a": {"b": 2, 7: 3, "c.d": {0.5: 4}}, "a.b": 5}])
def test_each_metric_of_a_node_can_be_the_score(value):
    metrics = metrics_of(value)
    assert metrics
    assert {name: numbers_of(value, name).values for name in metrics} == metrics


@pytest.mark.parametrize(
    ("value", "metric"),
    [
        ([1, 0.0, Decimal(1), np.float32(1)], ""),
        ((True, False, np.True_, True), ""),
        (np.array([[1], [0], [1], [1]]), ""),
        (pd.Series([True, False, True, True], dtype="boolean"), ""),
        (pl.Series([1, 0, 1, 1]), ""),
        (pd.DataFrame({"hit": [1, 0, 1, 1]}), "hit"),
        ({"rows": pl.DataFrame({"hit": [True, False, True, True]})}, "rows.hit"),
    ],
)
def test_a_sequence_counts_by_its_mean_also_after_it_left_a_sandbox(value, metric):
    numbers = Numbers(*plain.loads(plain.dumps(tuple(numbers_of(value, metric)))))
    score = measured(numbers)
    assert (numbers.values.tolist(), score.mean, score.count, score.interval) == ([1, 0, 1, 1], 0.75, 4, None)


@pytest.mark.parametrize(
    ("value", "metric", "words"),
    [
        ("0.5", "", "the result is '0.5', not a number; return hx.score("),
        (None, "", "is None, not a number"),
        (True, "", "is True, not a number"),
        ({"ok": np.True_}, "ok", "the metric 'ok' is np.True_, not a number"),
        ({"mae": 1, "r2": 2}, "", "name one of 'mae', 'r2' as the metric"),
        ({"mean_absolute_percentage_error_of_test": 1}, "rmse", "it has 'mean_absolute_percentage_error_of_test'"),
        ({"test": {"mae": 1}}, "test.rmse", "'test' of the result has no 'rmse'; it has 'mae'"),
        (SimpleNamespace(mae=1), "rmse", "it has 'mae'"),
        (pd.DataFrame({"a": [1]}), "size", "has no 'size'; it has 'a'"),
        (0.5, "rmse", "has no 'rmse': it is 0.5"),
        (float("nan"), "", "is nan, not a finite number"),
        ([1, np.nan, np.inf], "", "in 2 of its 3 values"),
        (pd.Series([1, None], dtype="Int64"), "", "in 1 of its 2 values"),
        (np.ma.array([1, 2], mask=[True, False]), "", "in 1 of its 2 values"),
        ([], "", "is empty"),
        ([1, "2"], "", "holds '2', which is not a number"),
        (np.array(["1"]), "", "not numbers"),
        (pd.Series(pd.to_timedelta([1])), "", "not numbers"),
        (np.array([1j]), "", "not numbers"),
        (np.ones((3, 2)), "", "has the shape (3, 2)"),
    ],
)
def test_what_is_no_score_is_refused_in_plain_words(value, metric, words):
    with pytest.raises(SchemaError) as refused:
        numbers_of(value, metric)
    assert words in str(refused.value)


def test_the_digest_tells_indexes_apart_by_their_labels_and_order_alone():
    days = pd.date_range("2026", periods=2)
    groups = [
        [None, pd.Index([0, 1], "int32", name="id"), pd.Index([0, 1], object)],
        [[1, 0]],
        [["0", "1"], pd.Index(["0", "1"], object), pd.CategoricalIndex(["0", "1"])],
        [days.as_unit("s"), days.as_unit("ns")],
        [pd.MultiIndex.from_arrays([[0, 1], ["a", "b"]])],
        [pd.Index([(0, 1), "a"], tupleize_cols=False)],
        [pd.interval_range(0, 2)],
    ]
    digests = [{measured(numbers_of(pd.Series([1, 2], index), "")).index for index in group} for group in groups]
    assert [len(found) for found in digests] == [1] * len(groups)
    assert len(set.union(*digests) - {""}) == len(groups)
    assert numbers_of([1, 2], "").digest == ""


@pytest.mark.parametrize("count", [2, 5, 1000])
def test_the_interval_is_that_of_a_paired_t_test(count):
    after, before = np.random.default_rng(count).normal(size=(2, count))
    expected = tuple(ttest_rel(after, before).confidence_interval(0.95))
    assert interval(after, before) == pytest.approx(expected, rel=1e-12)
    assert measured(Numbers(after), against=before).noise == pytest.approx(sem(after - before), rel=1e-12)


@pytest.mark.parametrize(("after", "before"), [([1, 2], [1, 2, 3]), ([1], [2]), (1, 2), ([1, 2], 1), (1, [1, 2])])
def test_there_is_no_noise_without_two_pairs(after, before):
    assert measured(numbers_of(after, ""), against=np.atleast_1d(before) * 1.0).noise is None


def test_equal_sequences_differ_by_exactly_nothing():
    assert interval([0.1, 5], [0.1, 5]) == interval([0, 0], [0, 0]) == (0, 0)


@pytest.mark.parametrize("dtype", [np.float32, np.float64])
def test_rounding_noise_is_no_gain_but_a_small_constant_difference_is(dtype):
    before = np.linspace(1.1, 1.9, 50, dtype=dtype)
    low, high = interval(np.nextafter(before, dtype(2)), before)
    assert low <= 0 <= high
    assert interval(before + dtype(1e-5), before)[0] > 0


@pytest.mark.parametrize("value", [1e19, -1e19, [1e308, 1e308], {"loss": 1e300}])
def test_a_score_that_the_journal_cannot_hold_is_refused_with_the_fix(value):
    with pytest.raises(SchemaError, match="below 1e\\+18; if the model has not diverged, scale the score down"):
        measured(numbers_of(value, "loss" if isinstance(value, dict) else ""))


def test_huge_values_do_not_overflow():
    score = measured(numbers_of([1e308, -1e308], ""), against=np.zeros(2))
    assert (score.mean, score.noise) == (0, None)
    with pytest.raises(SchemaError, match="too large to compare; scale them down"):
        interval([1e308, -1e308], [0, 0])


@pytest.mark.parametrize(
    "numbers",
    [
        None,
        (1.0,),
        ("1", "", ()),
        (True, "", ()),
        (float("inf"), "", ()),
        (1.0, None, ()),
        (np.ones(2), "<script>", ()),
        (np.ones((2, 2)), "", ()),
        (np.ones(2, object), "", ()),
        (np.ones(0), "", ()),
        (np.array([1, np.nan]), "", ()),
        (1.0, "", None),
        (1.0, "", (("recall", "high", None),)),
        (1.0, "", (("recall", float("nan"), None),)),
        (1.0, "", (("recall", 0.5, "up"),)),
        (1.0, "", (("r" * 1000, 0.5, None),)),
        (1.0, "", (("recall", 0.5, None),) * 1000),
    ],
)
def test_numbers_from_a_sandbox_are_checked_again(numbers):
    with pytest.raises(SchemaError, match="the score is"):
        measured(numbers)


@pytest.mark.parametrize("kind", [dict, SimpleNamespace, namedtuple("Scores", "auc recall name"), pd.Series])
def test_the_other_numbers_of_a_result_stand_beside_its_score(kind):
    fields = {"auc": 0.9, "recall": 0.5, "name": "forest"}
    score = measured(numbers_of(kind(fields) if kind is pd.Series else kind(**fields), "auc"))
    assert (score.mean, score.metrics) == (0.9, {"recall": 0.5})


def test_a_score_keeps_its_exact_value_and_the_directions_of_its_neighbours():
    from sklearn.metrics import roc_auc_score, zero_one_loss

    labels = np.arange(50) % 2
    result = {"auc": hx.score(roc_auc_score, labels, np.arange(50)), "cost": hx.score(zero_one_loss, labels, labels)}
    score = measured(plain.loads(plain.dumps(tuple(numbers_of(result, "auc")))))
    assert (score.mean, score.count, score.rows, score.best) == (result["auc"], None, 50, "max")
    assert (score.metrics, score.directions) == ({"cost": 0}, {"cost": "min"})
