"""The texts of a score's rows are found in the results above it, whatever holds them."""

from __future__ import annotations

from dataclasses import dataclass

import pandas as pd
import polars as pl
import pytest
from sklearn.metrics import accuracy_score, f1_score

import hexdag_lab as hx
from hexdag_lab.lab.scored_rows.tracing import ScoredGraph, TracedRows

TEXTS = [f"a ticket about order {number}" for number in range(12)]
LABELS = ["billing", "login", "defect"] * 4
ANSWERS = ["billing", "login", "login", "billing", None, "defect"] * 2
WORDY = [f"It is about {answer}." for answer in ANSWERS]
MARKS = [answer == label for answer, label in zip(ANSWERS, LABELS, strict=True)]
SHOWN = [str(answer) for answer in ANSWERS]
TABLE = {"id": list(range(12)), "text": TEXTS, "label": LABELS}
RECORDS = pd.DataFrame(TABLE).to_dict("records")
DAG = hx.Dag.of(
    hx.NodeSpec("data", lambda: None),
    hx.NodeSpec("answers", lambda data: None, each="data"),
    hx.NodeSpec("valid", lambda answers, data: None),
)


@dataclass
class Reply:
    category: str | None
    seconds: float = 0.5


def traced(score, data, answers, valid=None):
    results = {"data": data, "answers": answers, "valid": valid}
    rows = TracedRows(ScoredGraph(score, "valid", DAG, {}, ["answers"], results.get))
    return rows.inputs, rows.labels, rows.answers


@pytest.mark.parametrize(
    "data",
    [
        RECORDS,
        TABLE,
        pd.DataFrame(TABLE),
        pl.DataFrame(TABLE),
        (TEXTS, LABELS),
        list(zip(TEXTS, LABELS, strict=True)),
        {f"row {record['id']}": record for record in RECORDS},
    ],
)
@pytest.mark.parametrize("row", [None, TEXTS])
def test_rows_are_found_in_any_container(data, row):
    assert traced(hx.score(MARKS, row=row), data, ANSWERS) == (TEXTS, LABELS, SHOWN)


@pytest.mark.parametrize("rows", [slice(1, None, 2), slice(7), slice(5, None)])
@pytest.mark.parametrize("has_row", [False, True])
def test_a_slice_of_the_rows_is_found(rows, has_row):
    score = hx.score(f1_score, LABELS[rows], ANSWERS[rows], average="macro", row=TEXTS[rows] if has_row else None)
    assert traced(score, RECORDS, ANSWERS) == (TEXTS[rows], LABELS[rows], SHOWN[rows])


def test_halves_that_cannot_be_told_apart_give_no_inputs():
    inputs, labels, _ = traced(hx.score(accuracy_score, LABELS[:6], ANSWERS[:6]), RECORDS, ANSWERS)
    assert (inputs, labels) == ([""] * 6, LABELS[:6])


def test_a_copy_of_an_input_among_other_rows_gives_no_label():
    data = [*RECORDS, {"id": 12, "text": TEXTS[2], "label": "hidden"}]
    order = [3, 2, 0, 1]
    score = hx.score([MARKS[n] for n in order], row=[TEXTS[n] for n in order])
    assert traced(score, data, [*ANSWERS, "login"])[1] == ["billing", "", "billing", "login"]


@pytest.mark.parametrize(
    ("score", "answers", "shown"),
    [
        (hx.score(MARKS, row=TEXTS), WORDY, WORDY),
        (hx.score(MARKS, row=TEXTS), [Reply(answer) for answer in ANSWERS], SHOWN),
        (hx.score([False] * 12, row=TEXTS), ["Hello!"] * 12, ["Hello!"] * 12),
        (hx.score(accuracy_score, LABELS, LABELS, row=TEXTS), WORDY, LABELS),
    ],
)
def test_answers_are_shown_as_parsed_where_that_is_known(score, answers, shown):
    assert traced(score, RECORDS, answers) == (TEXTS, LABELS, shown)


def test_a_node_can_hand_its_rows_over():
    score = hx.score(MARKS, row=TEXTS)
    handed = {"score": score, "row": TEXTS, "label": LABELS, "answer": ANSWERS}
    assert traced(score, None, None, handed) == (TEXTS, LABELS, SHOWN)
    assert traced(score, None, None) == ([""] * 12,) * 3
