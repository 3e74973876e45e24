"""A model is told nothing false of an input or a result: not from a sample, and not of types, times or cut texts."""

import re
from datetime import date, datetime

import numpy as np
import pandas as pd
import pytest

from hexdag_lab.agents.prompts import table_summaries
from hexdag_lab.agents.prompts.data_text import cut, describe_inputs, value_text

ROWS = 30_000


@pytest.fixture(params=["pandas", "polars"])
def table_of(request):
    return pytest.importorskip(request.param).DataFrame


def line_of(table):
    return describe_inputs({"table": table}).splitlines()[1]


def test_a_value_of_one_row_in_a_large_table_is_named(table_of):
    currencies = ["EUR"] * ROWS
    currencies[12_345] = "JPY"
    assert line_of(table_of({"currency": currencies})).endswith("has EUR|JPY")


def test_so_is_one_stray_cell_among_numbers_as_text(table_of):
    amounts = [*map(str, range(ROWS)), "1.299,00"]
    assert line_of(table_of({"amount": amounts})).endswith("numbers as text, but also '1.299,00'")


def test_what_is_known_of_a_part_only_says_so(table_of, monkeypatch):
    monkeypatch.setattr(table_summaries, "MAX_READ", 100)
    assert line_of(table_of({"amount": [*map(str, range(200)), "n/a"]})).endswith("in a sample of 100")
    assert line_of(table_of({"tags": [[1]] * ROWS})).endswith("such as [1] …")


@pytest.mark.parametrize("most_read", [10, ROWS * 2], ids=["thinned", "whole"])
@pytest.mark.parametrize(
    "kind", [int, float, "A{}".format, date.fromordinal, lambda day: datetime.fromordinal(day + 700_000)]
)
def test_the_repeats_of_a_column_that_looks_like_a_key_are_counted(table_of, kind, most_read, monkeypatch):
    monkeypatch.setattr(table_summaries, "MAX_READ", most_read)
    keys = [kind(number) for number in range(1, ROWS + 1)]
    assert "no value is repeated" in line_of(table_of({"order": keys}))
    assert "17 of 30,000 distinct values are repeated" in line_of(table_of({"order": keys + keys[:17]}))


def test_a_name_makes_a_key_too_and_a_measure_is_none(table_of):
    assert "2 of 3 distinct values are repeated" in line_of(table_of({"customerId": [1, 1, 2, 2, 3]}))
    assert "repeated" not in line_of(table_of({"units": [1, 1, 2, 2, 3]}))
    assert "repeated" not in line_of(table_of({"price": np.arange(100) + 0.5}))


@pytest.mark.parametrize(
    ("cells", "line"),
    [
        ([date(2026, 3, 2)], "object of date, has 2026-03-02"),
        (["101", "101"], "object of str, has 101"),
        ([101, "101", "A7"], "object of 2 str and 1 int, has 101|'101'|'A7'"),
        ([1, True], "object of 1 int and 1 bool, has 1|True"),
        (["a", "a ", "", "None", "b|c"], "has a|'a '|''|'None'|'b|c'"),
        (["2026-03-02 00:00:00"], "has 2026-03-02 00:00:00"),
    ],
)
def test_the_types_in_a_column_of_objects_are_named_and_no_cell_reads_like_another(cells, line):
    assert line_of(pd.DataFrame({"cells": pd.Series(cells, dtype=object)})).endswith(line)


def test_one_cell_of_another_type_is_found_in_a_large_table():
    assert "30,000 str and 1 int" in line_of(pd.DataFrame({"cells": [*["7"] * ROWS, 7]}))


def test_a_category_has_its_type_and_only_the_values_that_occur():
    assert line_of(pd.DataFrame({"size": pd.Categorical([2], categories=[1, 2])})) == "size category of int, has 2"


@pytest.mark.parametrize(
    ("cells", "text"),
    [
        (np.array([20240131, np.nan]), "20240131"),
        (np.array([47.6062095]), "47.6062095"),
        (np.array([0.1], "float32"), "0.1"),
        (np.array([2**62 + 1]), "4611686018427387905"),
        (np.array(["2023-07-09"], "datetime64[ns]"), "2023-07-09"),
        (np.array(["2023-07-09T00:00:00.000000001"], "datetime64[ns]"), "2023-07-09 00:00:00.000000001"),
    ],
)
def test_a_number_or_a_time_has_all_its_digits_and_no_others(table_of, cells, text):
    table = table_of({"cells": cells})
    assert line_of(table).endswith(f"{text} to {text}")
    assert value_text(table).splitlines()[2] == text


def test_long_texts_are_counted_whole_and_say_that_they_are_cut(table_of):
    addresses = [f"https://shop.example/{'garden/' * 20}{number}" for number in range(4)]
    shown = line_of(table_of({"address": addresses})).partition(" has ")[2].split("|")
    assert len(set(shown)) == 4
    assert all("cut" in text for text in shown)


def test_a_cut_leaves_no_half_of_a_key():
    assert "a1B2" not in value_text(pd.DataFrame({"note": [f"{'x ' * 500}sk-proj-{'a1B2' * 80}"]}))


@pytest.mark.parametrize(
    "array",
    [
        np.array(["2023-07-09", "NaT"], "datetime64[ns]"),
        np.array([["2023-07-09"]], "datetime64[ns]"),
        np.array("2023-07-09", "datetime64[ns]"),
        np.array([(1, "2023-07-09")], "int32,datetime64[ns]"),
    ],
)
def test_the_dates_of_an_array_read_as_dates(array):
    assert "2023-07-09" in value_text({"days": array})
    assert "NaT to" not in describe_inputs({"days": array})


@pytest.mark.parametrize("separator", ["\n", ", ", ","])
def test_a_cut_splits_no_number(separator):
    text = cut(separator.join(["1234567"] * 1000), 101)
    assert set(re.findall(r"\d+", re.sub("… .* …", "", text))) == {"1234567"}
