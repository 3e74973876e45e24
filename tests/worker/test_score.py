"""`hx.score` is the metric's own value, with parts that give its interval, and refuses bad rows with the fix."""

from __future__ import annotations

import copy
import json
import pickle
import statistics
import threading
import warnings
from functools import partial
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
import pytest

import hexdag_lab as hx
from hexdag_lab.serialization import plain, values

RNG = np.random.default_rng(0)
LABELS = RNG.integers(0, 2, 30)
CHANCES = 0.3 * LABELS + 0.7 * RNG.random(30)
CLASSES = (CHANCES > 0.5).astype(int)
WEIGHTS = RNG.random(30)


def mean_error(labels: Any, predictions: Any, sample_weight: Any = None) -> float:
    return np.average(np.abs(np.asarray(labels) - np.asarray(predictions)), weights=sample_weight)


def any_score(labels: Any, predictions: Any, **keywords: Any) -> float:
    return 1.0


def attributes(score: hx.Score) -> tuple[Any, ...]:
    assert type(score) is hx.Score
    assert (score.parts.dtype, score.fingerprints.dtype) == (np.float64, np.uint32)
    arrays = score.parts.tolist(), score.fingerprints.tolist()
    return float(score), score.metric, score.best, score.rows, score.groups, score.why, score.digest, *arrays


class Tensor:
    def __init__(self, rows: Any) -> None:
        self._rows = rows

    def __array__(self, dtype: Any = None, copy: Any = None) -> Any:
        return self._rows


# -- the value and its parts


def test_a_score_is_a_number_wherever_it_is_shown() -> None:
    score = hx.score(mean_error, [1, 2, 3, 4], [1, 2, 3, 4.5])
    assert (repr(score), str(score), f"{score:.2f}", round(score, 1)) == ("0.125", "0.125", "0.12", 0.1)
    assert json.dumps({"error": score}) == '{"error": 0.125}'
    assert {0.125: "same"}[score] == "same"
    assert type(score * 2) is type(statistics.mean([score, score])) is float
    assert pd.DataFrame([{"error": score}])["error"].dtype == np.array([score]).dtype == np.float64
    assert (score.metric, score.best, score.rows, score.groups, score.why) == ("mean_error", "min", 4, None, "")


def test_the_parts_of_a_mean_are_the_values_of_its_rows() -> None:
    parts = hx.score(mean_error, LABELS, CHANCES).parts
    assert np.sort(parts) == pytest.approx(np.sort(np.abs(LABELS - CHANCES)))


def test_the_parts_of_two_scores_are_paired_whatever_the_global_generator_does() -> None:
    labels = RNG.normal(size=1000)
    before = hx.score(mean_error, labels, labels + np.abs(labels))
    np.random.seed(1)
    after = hx.score(mean_error, labels, labels + np.abs(labels) + 0.5)
    assert after.parts - before.parts == pytest.approx(np.full(200, 0.5))


def test_parts_and_hashes_are_the_same_in_each_process_and_release() -> None:
    assert hx.score(mean_error, [0] * 5, range(5)).parts.round(9).tolist() == [4.0, 2.0, 3.0, 0.0, 1.0]
    score = hx.score(any_score, ["a", "b", "a"], [1, 0.5, "cat"])
    assert (score.fingerprints.tolist(), score.digest[:16]) == ([2433363436, 3487654360, 858250540], "06c49f3b7b1e07db")


def test_a_group_is_left_out_as_a_whole() -> None:
    groups, seen = np.arange(900) % 300, []

    def seen_score(labels: Any, predictions: Any) -> float:
        seen.append(np.bincount(labels, minlength=300))
        return 1.0

    score = hx.score(seen_score, groups, groups, groups=[f"patient {group}" for group in groups])
    assert (score.rows, score.groups, len(score.parts), len(score.fingerprints)) == (900, 300, 200, 300)
    assert set(np.unique(seen)) == {0, 3}
    assert ((np.array(seen) == 0).sum(axis=0) == 1).all()


def test_large_ids_and_several_columns_name_groups() -> None:
    assert hx.score(mean_error, [1] * 4, [1] * 4, groups=[2**63, 2**63 + 1, 2**63, -1]).groups == 3
    sites = pd.DataFrame(
        {"site": list("aabb"), "week": pd.to_datetime(["2026-01-05", "2026-01-12"] + ["2026-01-05"] * 2)}
    )
    assert hx.score(mean_error, [1] * 4, [1] * 4, groups=sites).groups == 3


def test_very_many_rows_have_fewer_parts() -> None:
    assert [len(hx.score(any_score, *[np.zeros(rows)] * 2).parts) for rows in (40_000, 300_000)] == [100, 20]


@pytest.mark.slow
def test_the_metrics_of_scikit_learn_keep_their_values_and_get_their_directions() -> None:
    from scipy.sparse import csr_array
    from sklearn import metrics

    animals = np.array(["cat", "dog", "owl"] * 10)
    chances = RNG.dirichlet(np.ones(3), 30)
    tags = RNG.random((2, 30, 3)) > 0.5
    cases = [
        (metrics.roc_auc_score, LABELS, CHANCES, {}, "max"),
        (metrics.brier_score_loss, LABELS, CHANCES, {"sample_weight": WEIGHTS}, "min"),
        (metrics.f1_score, animals, animals[chances.argmax(1)], {"average": "macro", "labels": ["cat", "owl"]}, "max"),
        (metrics.log_loss, pd.Series(animals, dtype="category"), pd.DataFrame(chances), {}, "min"),
        (metrics.roc_auc_score, list(animals), chances.tolist(), {"multi_class": "ovr"}, "max"),
        (metrics.r2_score, pl.DataFrame(chances), chances**2, {"multioutput": [1, 2, 3]}, "max"),
        (metrics.hamming_loss, csr_array(tags[0]), csr_array(tags[1]), {}, "min"),
    ]
    for metric, labels, predictions, keywords, best in cases:
        score = hx.score(metric, labels, predictions, **keywords)
        assert (score, score.best, len(score.parts)) == (metric(labels, predictions, **keywords), best, 30)
        assert score.parts.mean() == pytest.approx(score)


@pytest.mark.parametrize(
    "container",
    [
        np.ndarray.tolist,
        tuple,
        pl.Series,
        Tensor,
        lambda rows: rows.astype(np.float32),
        lambda rows: rows.astype(object),
        lambda rows: rows.reshape(-1, 1),
        lambda rows: pd.Series(rows, index=range(30, 0, -1)),
        lambda rows: pd.Series(rows, dtype="Int64"),
        lambda rows: pd.Series(rows, dtype="category"),
        lambda rows: pd.DataFrame({"y": rows}),
        lambda rows: pl.DataFrame({"y": rows}),
    ],
)
def test_the_container_and_the_dtype_do_not_matter(container: Any) -> None:
    score = hx.score(mean_error, container(LABELS), container(CLASSES), groups=container(np.arange(30) // 2))
    usual = hx.score(mean_error, LABELS, CLASSES, groups=np.arange(30) // 2)
    assert (score.digest, score.fingerprints.tolist()) == (usual.digest, usual.fingerprints.tolist())
    assert score.parts == pytest.approx(usual.parts, abs=1e-5)


def test_a_metric_gets_the_kind_of_container_that_was_given() -> None:
    frame = pd.DataFrame({"y": [1, 2, 3], "price": [1, 1, 4]}, index=[7, 5, 6])
    assert not hx.score(lambda rows, p: ((rows.y - p) * rows.price).sum(), frame, frame.y + 1, best="min").why
    sentences = [["B", "O"], ["O"], []]
    assert not hx.score(lambda y, p: sum(map(list.__eq__, y, p, strict=False)), sentences, sentences, best="max").why


def test_only_keywords_with_a_value_for_each_row_are_cut() -> None:
    def checked_score(y: Any, p: Any, *, labels: Any, cost: Any, sample_weight: Any, bins: Any, name: str) -> float:
        assert (labels, bins, name) == ([0, 1, 2], [5, 6], "abc")
        assert list(cost) == list(sample_weight) == list(y)
        return 1.0

    metric = partial(checked_score, cost=np.arange(3), bins=[5, 6])
    score = hx.score(metric, [0, 1, 2], [0, 1, 2], labels=[0, 1, 2], sample_weight=[0, 1, 2], name="abc")
    assert (score.metric, score.best, score.why) == ("checked_score", "max", "")


def test_best_wins_over_the_name() -> None:
    assert hx.score(any_score, LABELS, CLASSES, best="min").best == "min"


def test_fingerprints_differ_where_predictions_do() -> None:
    def differing(one: Any, other: Any, **groups: Any) -> list[int]:
        before, after = (hx.score(any_score, [0] * len(one), rows, **groups).fingerprints for rows in (one, other))
        return np.flatnonzero(before != after).tolist()

    assert differing([True, False, True], [1.0, -0.0, 1 + 1e-15]) == [2]
    assert differing(["a", "b", "1"], np.array(["a", "c", 1], object)) == [1, 2]
    assert differing(["a", "b"], list(np.array(["a", "b"]))) == []
    assert differing([[0.1, 0.9], [0.2, 0.8]], np.array([[0.1, 0.9], [0.8, 0.2]])) == [1]
    assert differing([{"a", "b"}, {"a"}], [{"b", "a"}, {"b"}]) == [1]
    assert differing([0, 1, 0, 1], [0, 1, 1, 0], groups=list("zzaa")) == [1]


def test_the_digest_covers_labels_groups_and_weights_in_order_but_not_predictions() -> None:
    digests = [
        hx.score(mean_error, LABELS, CHANCES).digest,
        hx.score(mean_error, LABELS[::-1], CHANCES).digest,
        hx.score(mean_error, LABELS, CHANCES, groups=np.arange(30) // 2).digest,
        hx.score(mean_error, LABELS, CHANCES, groups=np.arange(30) // 3).digest,
        hx.score(mean_error, LABELS, CHANCES, sample_weight=WEIGHTS).digest,
        hx.score(partial(mean_error, sample_weight=WEIGHTS[::-1]), LABELS, CHANCES).digest,
    ]
    assert len(set(digests)) == len(digests)
    assert hx.score(any_score, LABELS, CLASSES, sample_weight=None).digest == digests[0]


@pytest.mark.records_warnings
def test_a_warning_of_the_metric_appears_once_and_other_threads_keep_theirs() -> None:
    def noisy_score(labels: Any, predictions: Any) -> float:
        warnings.warn("of the metric", stacklevel=1)
        thread = threading.Thread(target=warnings.warn, args=("of another node",))
        thread.start()
        thread.join()
        return 1.0

    with warnings.catch_warnings(record=True, action="always") as caught:
        filters = list(warnings.filters)
        hx.score(noisy_score, [1, 2, 3], [1, 2, 3])
        assert warnings.filters == filters
    assert [str(warning.message) for warning in caught] == ["of the metric", *["of another node"] * 6]


# -- no interval


def median_absolute_error(labels: Any, predictions: Any) -> float:
    return np.median(np.abs(labels - predictions))


def picky_score(labels: Any, predictions: Any) -> float:
    if "secret" not in labels:
        raise ValueError(f"only {labels}")
    return 1.0


@pytest.mark.parametrize(
    ("arguments", "keywords", "why"),
    [
        ((mean_error, [1], [2]), {}, "one row gives no interval; score more rows"),
        ((mean_error, [1, 2], [2, 2]), {"groups": ["a", "a"]}, "all rows are in one group"),
        ((mean_error, [1] * 5, [2] * 5), {"groups": list("aaabc")}, "one group has 3 of the 5 rows"),
        ((picky_score, ["secret", "private"], [0, 0]), {}, "picky_score raises ValueError when some rows are left out"),
        ((lambda y, p: 1 if sum(y) else np.nan, [1, 0], [0, 0]), {"best": "max"}, "is undefined when some rows"),
        ((median_absolute_error, LABELS, CHANCES), {}, "use a metric that averages over rows"),
    ],
)
def test_a_score_without_an_interval_stands_and_says_why(arguments: Any, keywords: Any, why: str) -> None:
    score = hx.score(*arguments, **keywords)
    assert score == arguments[0](*arguments[1:])
    assert len(score.parts) == 0
    assert why in score.why
    assert b"private" not in pickle.dumps(score)


# -- bad input


def binary_score(labels: Any, predictions: Any) -> float:
    if not set(labels) <= {0, 1}:
        raise ValueError("continuous format\nis not supported.")
    return 1.0


class Model:
    def predict(self) -> None: ...


SERIES = pd.Series([0, 1, 1], index=[7, 5, 6])


@pytest.mark.parametrize(
    ("arguments", "keywords", "message"),
    [
        (("roc_auc", [1], [1]), {}, "the metric is the text 'roc_auc'; pass the function itself"),
        (([1], [1], any_score), {}, "wrong order; put the metric first"),
        ((0.5, [1], [1]), {}, "pass the function without calling it"),
        (
            (binary_score, [0.5], [1]),
            {},
            r"\(continuous format is not supported\); the labels and predictions seem swap",
        ),
        ((binary_score, [0.5], [0.5]), {}, "binary_score raised ValueError .*classes or probabilities"),
        ((mean_error, [1], [1]), {"group": [1]}, "unexpected keyword argument 'group'"),
        ((lambda y, p: 1, [1], [1]), {}, 'pass best="max" or best="min"'),
        ((any_score, [1], [1]), {"best": "maximize"}, "best is 'maximize'; pass"),
        ((any_score, [1], [1]), {"best": False}, "best is False; pass"),
        ((lambda y, p: np.ones(2), [1], [1]), {"best": "max"}, "not one number; pass a keyword such as average="),
        ((lambda y, p: None, [1], [1]), {"best": "max"}, "returned None, not one number"),
        ((lambda y, p: np.nan, [1], [1]), {"best": "max"}, "is nan on these 1 rows"),
        ((mean_error, [1], [np.inf]), {}, "mean_error is inf"),
        ((any_score, [], []), {}, "the labels are empty"),
        ((any_score, [1, 2], [1]), {}, "the labels have 2 rows, but the predictions have 1; take both"),
        ((any_score, [1, 2], [1, 2]), {"groups": [1]}, "but the groups have 1"),
        ((any_score, [1, 2], [1, 2]), {"sample_weight": [1]}, "but the values of sample_weight have 1"),
        ((any_score, SERIES, SERIES.sort_index()), {}, "the labels and the predictions have different indexes; align"),
        ((any_score, [0, 1, 1], SERIES), {"groups": pd.Series([1, 2, 3])}, "predictions and the groups have different"),
        (
            (any_score, [1, 2], [1, np.nan]),
            {},
            "the predictions are NaN or missing in 1 of 2 rows, first at position 1",
        ),
        ((any_score, [1, 2], np.array([[1, 2], [1, np.nan]])), {}, "the predictions are NaN or missing in 1 of 2"),
        ((any_score, [1, 2], [[1, 2], [np.nan]]), {}, "the predictions are NaN or missing in 1 of 2"),
        ((any_score, [1, 2], np.ma.array([1, 2], mask=[1, 0])), {}, "the predictions are NaN or missing in 1 of 2"),
        ((any_score, ["a", np.nan], [1, 2]), {}, "the labels are NaN or missing .*; drop these rows"),
        ((any_score, pd.Series([True, None], dtype="boolean"), [1, 2]), {}, "the labels are NaN or missing"),
        ((any_score, [1, 2], [1, 2]), {"groups": pl.Series(["a", None])}, "the groups are NaN .*give each row a group"),
        ((any_score, [1], [1]), {"groups": pd.to_datetime([None])}, "the groups are NaN or missing"),
        ((any_score, [1, 2], [1, 2]), {"groups": "patient"}, "the groups are 'patient'; pass a list, array or Series"),
        ((any_score, [1], None), {}, "the predictions are None; pass a list"),
        ((any_score, [1], iter([1])), {}, "the predictions are <list_iter.*; pass a list"),
        ((any_score, [1], Model()), {}, "the predictions are a model; pass what it predicts"),
    ],
)
def test_bad_input_is_refused_with_the_fix(arguments: Any, keywords: Any, message: str) -> None:
    with pytest.raises(hx.SchemaError, match=message):
        hx.score(*arguments, **keywords)


# -- stored


def test_copies_keep_everything_and_nothing_can_be_changed() -> None:
    score = hx.score(mean_error, LABELS, CHANCES, groups=np.arange(30) // 2)
    pickles = [pickle.loads(pickle.dumps(score, protocol)) for protocol in range(6)]
    for other in (*pickles, copy.copy(score), copy.deepcopy(score), plain.loads(plain.dumps(score))):
        assert attributes(other) == attributes(score)
    with pytest.raises(AttributeError, match="cannot be changed"):
        score.best = "max"
    with pytest.raises(ValueError, match="read-only"):
        score.parts[0] = 0


@pytest.mark.parametrize(
    ("wrap", "key", "codec"),
    [
        (lambda a, b: {"a": a, "b": b, "rows": 30}, "b", "plain"),
        (lambda a, b: [a, b], 1, "plain"),
        (lambda a, b: (a, b), 1, "pickle"),
        (lambda a, b: {"a": a, "b": b, "chances": CHANCES}, "b", "pickle"),
    ],
)
def test_equal_scores_are_stored_as_equal_bytes(wrap: Any, key: Any, codec: str) -> None:
    scores = [hx.score(mean_error, LABELS, predictions) for predictions in (CHANCES, CLASSES)]
    kept = values.encode(wrap(*scores))
    assert kept.codec == codec
    assert attributes(values.decode(kept, kept.inline)[key]) == attributes(scores[1])
    assert values.encode(wrap(*(plain.loads(plain.dumps(score)) for score in scores))) == kept
    assert values.as_json(wrap(*scores)) is None


@pytest.mark.parametrize(
    ("position", "argument"),
    [(0, np.nan), (1, 5), (2, "up"), (3, 31), (4, 0), (5, b""), (5, np.full(30, np.inf).tobytes()), (6, "x"), (8, "")],
)
def test_a_stored_score_that_is_malformed_is_refused(position: int, argument: Any) -> None:
    arguments = list(hx.score(mean_error, LABELS, CHANCES).__getnewargs__())
    arguments[position] = argument
    with pytest.raises(hx.SchemaError, match="malformed"):
        hx.Score(*arguments)


@pytest.mark.parametrize("name", ["rmse_score", "brier_score", "neg_mean_squared_error"])
def test_a_name_that_contradicts_its_suffix_asks_for_the_direction(name):
    def metric(labels, predictions):
        return 0.5

    metric.__name__ = name
    with pytest.raises(hx.SchemaError, match='pass best="max" or best="min"'):
        hx.score(metric, [0, 1], [0, 1])


@pytest.mark.parametrize(("positives", "has_interval"), [(2, False), (5, False), (6, True)])
def test_a_few_rows_of_a_rare_class_give_no_interval(positives, has_interval):
    labels = np.arange(150) < positives
    score = hx.score(lambda labels, risk: risk[labels].mean(), labels, np.linspace(1, 0, 150), best="max")
    assert (len(score.parts) > 0, "so that at least 6 have it" in score.why) == (has_interval, not has_interval)


def test_every_metric_of_scikit_learn_has_its_direction() -> None:
    from sklearn import metrics

    from hexdag_lab.scores.score import _direction

    scorers = [metrics.get_scorer(name) for name in metrics.get_scorer_names() if "likelihood_ratio" not in name]
    expected = {scorer._score_func.__name__: "max" if scorer._sign > 0 else "min" for scorer in scorers}
    expected |= {"davies_bouldin_score": "min", "silhouette_score": "max", "mean_tweedie_deviance": "min"}
    assert {name: _direction(name, None) for name in expected} == expected
