"""The line below an answer names the change that tells most, and matches rows by their labels."""

import pandas as pd
import pytest

from hexdag_lab.views.model.result_changes import most_telling_change
from hexdag_lab.views.model.result_parts import parts_of_value

LOST = pd.DataFrame({"quarter": ["Q3", "Q4"], "customers": [1412, 1466], "lost": [131, 174]})
PLANS = pd.DataFrame({"a": [1, 2, 3], "b": [4, 5, 6], "c": [7, 8, 9]}, index=["basic", "plus", "pro"])


def line(now, then):
    change = most_telling_change(parts_of_value(then), parts_of_value(now))
    return change and change.text


@pytest.mark.parametrize(
    ("now", "then", "expected"),
    [
        (174, 121, "174 → 121"),
        (174, 174, None),
        (174, None, "174 → None"),
        ("Basic", "Pro", "Basic → Pro"),
        ("a long text " * 9, "another long text " * 9, "another text"),
        ({"all": 1466, "lost": 174}, {"all": 1465, "lost": 121}, "lost: 174 → 121"),
        ({"lost": 174}, {"lost": 174, "back": 53}, "1 row new"),
        (pd.Series({"north": 1, "south": 5}), pd.Series({"south": 4, "north": 1}), "south: 5 → 4"),
        (LOST, LOST.assign(lost=[131, 121]), "Q4, lost: 174 → 121"),
        (LOST, LOST[::-1], None),
        (PLANS, PLANS.assign(a=0, b=0), "6 of 9 values"),
        (PLANS, PLANS + 1, "9 of 9 values (basic, a: 1 → 2)"),
        (PLANS[1:], PLANS, "1 row new"),
        (PLANS, PLANS[1:].assign(a=[2, 0]), "1 of 6 values, 1 row gone"),
        (
            {"best": "pro", "plans": PLANS},
            {"best": "plus", "plans": PLANS.assign(a=0, b=0)},
            "best: pro → plus; 6 of 9 values differ",
        ),
        (
            {"total": 8713, "plans": PLANS[1:]},
            {"total": 10415, "plans": PLANS},
            "total: 8,713 → 10,415; 1 of 7 values differs, 1 row new",
        ),
        (
            {"plans": PLANS, "total": 45},
            {"plans": PLANS.assign(a=0, b=0), "total": 24},
            "total: 45 → 24; 7 of 10 values differ",
        ),
        (
            {"best": "pro", "plans": PLANS, "without_plan": 307},
            {"best": "pro", "plans": PLANS.assign(a=0, b=0), "without_plan": 326},
            "best stays pro; 7 of 10 values differ",
        ),
    ],
)
def test_the_most_telling_change(now, then, expected):
    assert line(now, then) == expected


def test_a_polars_table_is_compared_like_one_of_pandas():
    polars = pytest.importorskip("polars")
    now, then = (polars.DataFrame({"quarter": ["Q3", "Q4"], "lost": [131, lost]}) for lost in (174, 121))
    assert line(now, then) == "Q4, lost: 174 → 121"


def test_long_tables_are_told_by_their_sizes_and_no_count_is_of_rows_that_were_not_read():
    rows = pd.DataFrame({"units": range(1000)})
    assert line(rows, rows[:900]).count("→") == 1
    assert "shown values" in line(rows, rows * 2)


def test_a_picture_has_changed_as_a_whole():
    now, then = ([{"kind": "picture", "name": "", "text": "a picture", "picture": url}] for url in ("one", "other"))
    assert (most_telling_change(then, now).text, most_telling_change(now, now)) == ("another chart", None)
