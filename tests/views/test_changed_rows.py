"""Rows of two results are paired by their labels, wherever they stand."""

import pandas as pd
import pytest

from hexdag_lab.views.model.result_changes import compare_results
from hexdag_lab.views.model.result_parts import parts_of_value

BEACHES = pd.DataFrame({"beach": ["carson", "malibu", "tenean", "wollaston"], "share": [0.1, 0.2, 0.3, 0.4]})
LABELS = {
    "a text": {},
    "a text after a number": {"share": BEACHES.share, "beach": BEACHES.beach},
    "two texts": {"town": ["a", "a", "b", "b"], "beach": ["x", "y", "x", "y"], "share": BEACHES.share},
    "a year": {"year": [2021, 2022, 2023, 2024], "share": BEACHES.share},
    "a text and a month": {"beach": "carson", "month": [1, 2, 3, 4], "share": BEACHES.share},
}
ORDERS = {
    "as it is": lambda table: table,
    "sorted": lambda table: table.sort_values("share", ascending=False),
    "sorted and numbered": lambda table: table.sort_values("share", ascending=False, ignore_index=True),
}


def summary(later, earlier):
    return compare_results(parts_of_value(later), parts_of_value(earlier)).summary


@pytest.mark.parametrize("order", ORDERS.values(), ids=ORDERS)
@pytest.mark.parametrize("columns", LABELS.values(), ids=LABELS)
def test_a_new_row_changes_no_value(columns, order):
    later = pd.DataFrame(columns or BEACHES)
    earlier = later.drop(1).reset_index(drop=True)
    assert summary(order(later), order(earlier)) == "1 row is new."
    assert summary(order(earlier), order(later)) == "1 row is gone."


@pytest.mark.parametrize("order", ORDERS.values(), ids=ORDERS)
def test_a_value_that_moves_its_row_is_the_only_change(order):
    later = BEACHES.assign(share=[0.1, 0.9, 0.3, 0.4])
    assert summary(order(later), order(BEACHES)) == "1 of 4 values has changed."


@pytest.mark.parametrize(
    ("later", "earlier", "expected"),
    [
        (BEACHES[::-1], BEACHES, "What is shown of the result has not changed."),
        (["a", "b", "c"], ["a", "c"], "1 row is new."),
        (["b", "a"], ["a", "b"], "2 of 2 values have changed."),
        ({1: "a", 2: "c"}, {1: "a", 2: "b"}, "1 of 2 values has changed."),
        (pd.Series([5, 6, 7], index=[1, 2, 3]), pd.Series([5, 7], index=[1, 3]), "1 row is new."),
    ],
)
def test_rows_without_other_labels_keep_their_index_or_their_place(later, earlier, expected):
    assert summary(later, earlier) == expected
