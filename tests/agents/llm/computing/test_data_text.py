"""What a model is told of inputs and results."""

import subprocess
import sys

import numpy as np
import pandas as pd
import pytest

from hexdag_lab.agents.prompts.data_text import MAX_DESCRIPTION, MAX_TEXT, describe_inputs, value_text

KEY = "sk-proj-" + "a1B2" * 10


def sales_of(rows):
    return pd.DataFrame(
        {
            "region": np.resize(["north", "south", "south", "east"], rows),
            "units": np.resize([3.0, 40.0, np.nan, 1.0], rows),
            "day": np.resize(pd.date_range("2026-01-01", periods=4).to_numpy(), rows),
        }
    )


def as_polars(table):
    return pytest.importorskip("polars").DataFrame({name: table[name].to_numpy() for name in table})


@pytest.mark.parametrize("convert", [pd.DataFrame, as_polars])
def test_a_table_has_its_columns_types_gaps_ranges_frequent_values_and_three_rows(convert):
    heading, region, units, day, *rows = describe_inputs({"sales": convert(sales_of(8))}).splitlines()
    assert heading.endswith("DataFrame, 8 rows")
    assert region.endswith("has south|north|east")
    assert units.lower() == "units float64, 2 missing, 1 to 40"
    assert day.endswith("2026-01-01 to 2026-01-04")
    assert rows == ["region,units,day", "north,3,2026-01-01", "south,40,2026-01-02", "south,nan,2026-01-03"]


def test_values_that_come_in_turn_are_all_found_in_a_large_table():
    region = describe_inputs({"sales": sales_of(200_000)}).splitlines()[1]
    assert set(region.rpartition(" ")[2].split("|")) == {"north", "south", "east"}


KINDS = {
    "table": sales_of,
    "polars": lambda rows: as_polars(sales_of(rows)),
    "series": lambda rows: sales_of(rows).set_index(["region", "day"]).units,
    "array": lambda rows: np.ones((rows, 4)),
    "list": lambda rows: [{"units": 1, "region": "north"}] * rows,
    "dict": lambda rows: dict.fromkeys(range(rows), "north"),
    "set": lambda rows: set(range(rows)),
    "tables": lambda rows: {"2025": sales_of(rows), "2026": [sales_of(rows)]},
    "text": lambda rows: "a long text " * rows,
}


@pytest.mark.parametrize("make", KINDS.values(), ids=KINDS)
def test_no_text_grows_with_the_rows(make):
    small, large = make(1000), make(100_000)
    for text_of in (lambda value: describe_inputs({"x": value}), value_text):
        digits = 16  # of the counts
        assert len(text_of(large)) <= len(text_of(small)) + digits


@pytest.mark.parametrize("kind", ["table", "polars", "series", "list", "dict", "text"])
def test_a_result_that_is_cut_says_so(kind):
    assert " cut" in value_text(KINDS[kind](1000))


def test_a_short_result_is_whole_whatever_pandas_would_print():
    table = pd.DataFrame(np.arange(300).reshape(10, 30) + 0.123456789)
    with pd.option_context("display.max_rows", 2, "display.max_columns", 2):
        text = value_text({"table": table, "total": 7})
    assert "165.123456789" in text
    assert "'total': 7" in value_text({"first": "x" * MAX_TEXT, "total": 7, "last": "y" * MAX_TEXT})


@pytest.mark.parametrize(
    ("table", "expected"),
    [
        (pd.DataFrame(np.ones((5, 2000))), "and 1,940 more columns: 60, 61"),
        (pd.DataFrame(index=range(3)), "no columns"),
        (pd.DataFrame({"a": []}), "0 rows"),
        (pd.DataFrame({2024: [1], "2024": [2]}), "2024 int64, 1 to 1\n'2024' int64, 2 to 2"),
        (pd.DataFrame([[1, 2]], columns=["a", "a"]), "a int64, 1 to 1\na int64, 2 to 2"),
        (pd.DataFrame({"<b>x</b>\n": [1]}), r"'<b>x</b>\n' int64"),
        (pd.DataFrame({("a", "b"): [1]}), "('a', 'b') int64"),
        (pd.DataFrame({"a": [[1], {"b": 2}, None, object()]}), "1 missing, has [1]|{'b': 2}|object"),
        (pd.DataFrame({"a": pd.array([None, None], "Int64")}), "a Int64, 2 missing"),
        (pd.DataFrame({"a": ["x" * 10**6]}), "xxx…"),
        (pd.Series([1], index=pd.Index(["n"], name="region")), "(index) region"),
        (np.array([[1.5, np.nan]]), "shape (1, 2), float64, 1 missing, 1.5 to 1.5"),
        (np.array(3), "shape ()"),
        (np.array([]), "shape (0,)"),
        (pd.Index(["a"]), "pandas Index of shape (1,)"),
    ],
)
def test_an_odd_table_is_described(table, expected):
    text = describe_inputs({"x": table})
    assert expected in text
    assert len(text) < MAX_DESCRIPTION
    assert len(value_text(table)) < MAX_TEXT + 100


def test_a_key_is_masked_wherever_it_stands():
    table = pd.DataFrame({"note": [*["fine"] * 500, *[KEY] * 500]})
    assert "a1B2" not in describe_inputs({"x": table}) + value_text(table)


@pytest.mark.slow
@pytest.mark.process
def test_another_process_writes_the_same_description():
    code = """import pandas as pd
from hexdag_lab.agents.prompts.data_text import describe_inputs
words = [str(number % 77) for number in range(30_000)]
print(describe_inputs({"a": set("abcdef"), "b": object(), "c": pd.DataFrame({"w": words, "s": [set("xyz")] * 30_000})}))
"""
    first, second = (subprocess.check_output([sys.executable, "-c", code], text=True) for _ in range(2))
    assert first == second


@pytest.mark.parametrize(
    ("cells", "facts"),
    [
        ([*map(str, range(30)), "undefined"], "numbers as text, but also 'undefined'"),
        ([*map(str, range(30))], "numbers as text"),
        (["a", "a", *"bcdefg"], "often a …"),
        (["male", "male", "female", "0"], "has male|female|0"),
    ],
)
def test_a_column_of_text_shows_its_stray_cells_and_calls_no_single_value_frequent(cells, facts):
    column = describe_inputs({"table": pd.DataFrame({"cells": cells})}).splitlines()[1]
    assert column.endswith(f", {facts}")
