"""`hx.score` of a column of marks, rows that are known by their input, and answers that could not be parsed."""

from __future__ import annotations

import pickle
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
import pytest
from sklearn.metrics import accuracy_score, f1_score, mean_absolute_error, roc_auc_score

import hexdag_lab as hx
from hexdag_lab.scores.paired import measure_pair
from hexdag_lab.serialization import plain

TEXTS = [f"secret ticket {number}" for number in range(40)]
LABELS = ["billing", "login"] * 20
ANSWERS = ["billing"] * 20 + LABELS[20:]
MARKS = [answer == label for answer, label in zip(ANSWERS, LABELS, strict=True)]
ORDER = np.random.default_rng(0).permutation(40)


def shuffled(column: list[Any]) -> list[Any]:
    return [column[position] for position in ORDER]


def paired_parts(score: hx.Score) -> tuple[Any, ...]:
    return float(score), score.digest, score.parts.round(9).tolist(), score.fingerprints.tolist()


@pytest.mark.parametrize(
    "container",
    [
        list,
        tuple,
        iter,
        np.array,
        pd.Series,
        pl.Series,
        lambda marks: pd.Series(marks, dtype="boolean"),
        lambda marks: pd.DataFrame({"right": marks}),
        lambda marks: np.array(marks, np.float32).reshape(-1, 1),
        lambda marks: list(np.array(marks)),
        lambda marks: dict(zip(TEXTS, marks, strict=True)),
    ],
)
def test_a_column_of_marks_gives_the_score_of_its_mean(container: Any) -> None:
    score = hx.score(container(MARKS), row=TEXTS)
    assert (score, score.metric, score.best, score.rows, score.groups) == (0.75, "mean", "max", 40, None)
    assert np.sort(score.parts) == pytest.approx(np.sort(MARKS).astype(float))
    assert score.limits == (0, 1)


def test_marks_take_a_direction_and_groups() -> None:
    score = hx.score([0.5, 2, 3, 2.5], groups=["a", "a", "b", "b"], best="min")
    assert (score, score.best, score.groups) == (2, "min", 2)


@pytest.mark.parametrize("mark", [True, np.True_, 1, np.float32(1), np.array(1.0)])
@pytest.mark.parametrize("row", ["a text", {"id": 7}, 0])
def test_one_mark_with_its_row_comes_back_as_a_float(mark: Any, row: Any) -> None:
    assert type(hx.score(mark, row=row)) is float
    assert hx.score(mark, row=row) == 1


@pytest.mark.parametrize("groups", [None, [number // 4 for number in range(40)]])
@pytest.mark.parametrize("columns", [(MARKS,), (LABELS, ANSWERS)])
@pytest.mark.parametrize("texts", [TEXTS, TEXTS[:30] + TEXTS[:10], [{"text": text, "note": None} for text in TEXTS]])
def test_with_their_inputs_the_order_of_rows_does_not_matter(columns: Any, groups: Any, texts: Any) -> None:
    metric = [accuracy_score] * (len(columns) - 1)
    one = hx.score(*metric, *columns, row=texts, groups=groups)
    other = hx.score(*metric, *map(shuffled, columns), row=shuffled(texts), groups=groups and shuffled(groups))
    assert paired_parts(one) == paired_parts(other)


def test_a_gain_on_shuffled_rows_is_paired_and_other_rows_are_not() -> None:
    before, after = hx.score(MARKS, row=TEXTS), hx.score([True] * 40, row=shuffled(TEXTS))
    change = measure_pair([before], [after], 0.95, "max").change
    assert (change.differing, change.interval[0] > 0) == (10, True)
    assert ORDER[before.by_row.positions_in(after.by_row)].tolist() == list(range(40))
    assert hx.score(MARKS, row=[*TEXTS[1:], "another"]).digest != before.digest


def test_repeats_of_an_input_count_as_one_row() -> None:
    score = hx.score(MARKS * 5, row=TEXTS * 5)
    assert (score.rows, score.groups) == (200, 40)
    assert np.sort(score.parts) == pytest.approx(np.sort(MARKS).astype(float))


@pytest.mark.parametrize("container", [list, np.array, pd.Series, pl.Series])
def test_an_answer_that_is_none_is_wrong(container: Any) -> None:
    score = hx.score(accuracy_score, container(LABELS), container([None, *LABELS[1:]]))
    assert (score, score.why, score.by_row.marks[:2].tolist()) == (39 / 40, "", [0, 1])


def test_with_inputs_none_is_also_wrong_among_numbered_classes() -> None:
    assert hx.score(f1_score, [0, 1, 1, 0], [None, None, 1, 0], row=TEXTS[:4]) == 0.5
    assert hx.score(accuracy_score, [True, True], [None, True], row=TEXTS[:2]) == 0.5


def loose_score(labels: Any, answers: Any) -> float:
    return np.mean([label in answer for label, answer in zip(labels, answers, strict=True)])


@pytest.mark.parametrize(
    ("metric", "labels", "predictions", "marks"),
    [
        (loose_score, ["a", "b"], ["it is a", "it is c"], [1, 0]),
        (mean_absolute_error, [1, 5], [2, 2], [1, 3]),
        (f1_score, [0, 1, 1], [1, 1, 1], [0, 1, 1]),
        (roc_auc_score, [0, 1], [0.25, 0.5], [-0.25, -0.5]),
    ],
)
def test_each_row_of_a_metric_has_a_mark(metric: Any, labels: Any, predictions: Any, marks: Any) -> None:
    assert hx.score(metric, labels, predictions, row=TEXTS[: len(labels)]).by_row.marks.tolist() == marks


def test_a_metric_with_a_parameter_row_still_gets_it() -> None:
    assert hx.score(lambda labels, predictions, row: sum(row), [1, 2], [1, 2], row=[3, 4], best="max") == 7


def test_a_stored_score_keeps_its_marks_but_no_text() -> None:
    score = hx.score(accuracy_score, LABELS, ANSWERS, row=TEXTS)
    for copy in (pickle.loads(pickle.dumps(score)), plain.loads(plain.dumps(score))):
        assert copy.by_row.to_bytes() == score.by_row.to_bytes()
    assert b"secret" not in pickle.dumps(score)
    assert b"billing" not in pickle.dumps(score)
    *released, marks = score.__getnewargs__()
    assert hx.Score(*released).by_row is None
    with pytest.raises(hx.SchemaError, match="malformed"):
        hx.Score(*released, (b"short", *marks[1:]))


@pytest.mark.parametrize(
    ("arguments", "keywords", "message"),
    [
        (([],), {}, "the marks are empty"),
        (([True, None],), {}, "the mark at position 1 is None; give a row without an answer the worst mark"),
        (([1, np.nan],), {}, "the mark at position 1 is nan"),
        (([1, np.inf],), {}, "the mark at position 1 is inf; pass a finite number"),
        ((["yes"],), {}, "the mark at position 0 is 'yes'; pass a finite number or a truth value"),
        (([[1, 2]],), {}, "the mark at position 0 is"),
        (([1, 0],), {"row": ["a"]}, "the marks have 2 rows, but the inputs in row= have 1"),
        (([1, 0],), {"row": "text"}, "the inputs in row= are 'text'; pass a list"),
        (([1, 0],), {"row": ["a", None]}, "the inputs in row= are NaN or missing in 1 of 2 rows"),
        ((pd.Series([1, 0]),), {"row": pd.Series(["a", "b"], [1, 0])}, "the marks and the inputs .* different indexes"),
        (([1, 0],), {"best": "high"}, "best is 'high'"),
        (([1, 0],), {"rows": ["a", "b"]}, "takes row=, groups= and best=, but not rows="),
        ((0.75,), {}, "0.75 is one mark; pass its input as row="),
        ((None,), {"row": "a"}, "the mark is None"),
        ((accuracy_score,), {}, "takes a metric with labels and predictions"),
        ((LABELS, ANSWERS), {}, "takes a metric with labels and predictions"),
        ((accuracy_score, [1, 0], [1, None]), {}, "the predictions are NaN or missing"),
    ],
)
def test_bad_marks_are_refused_with_the_fix(arguments: Any, keywords: Any, message: str) -> None:
    with pytest.raises(hx.SchemaError, match=message):
        hx.score(*arguments, **keywords)


@pytest.mark.parametrize("given", [1, 0, "first", (0, 1), {"a": 1}, slice(2)])
def test_a_row_that_is_no_column_of_inputs_is_only_the_keyword_of_the_metric(given: Any) -> None:
    def named_score(labels: Any, answers: Any, row: Any = None) -> float:
        return float(row == given)

    def wrapped_score(labels: Any, answers: Any, **keywords: Any) -> float:
        return float(keywords == {"row": given})

    assert hx.score(named_score, LABELS, ANSWERS, row=given) == 1
    assert hx.score(wrapped_score, LABELS, ANSWERS, row=given) == 1


def test_the_inputs_do_not_reach_a_metric_that_hands_its_keywords_on() -> None:
    assert hx.score(lambda *_, **keywords: len(keywords), LABELS, ANSWERS, row=TEXTS, best="max") == 0
