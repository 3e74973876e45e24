"""No text of an exported table becomes a formula, and all else stays as it is."""

from __future__ import annotations

import csv
import io

import pytest

from hexdag_lab.core.base.spreadsheet import write_csv


def written(cell: object) -> tuple[str, int]:
    file = io.StringIO(newline="")
    escaped = write_csv(file, [[cell, 1]])
    file.seek(0)
    assert file.read(1) == "\ufeff"
    return next(csv.reader(file))[0], escaped


@pytest.mark.parametrize("text", ["=SUM(A1:A3)", "- one\n- two", "+1", "-2+3", "@team", " \n=1", "\tx", "\uff1d1"])
def test_a_text_that_starts_like_a_formula_gets_an_apostrophe(text: str) -> None:
    assert written(text) == (f"'{text}", 1)


@pytest.mark.parametrize("cell", ['a "b", c', "one\r\ntwo", "5 € 你好", "a=b; c", "'tis", "", "-1", "-0.5", -3, -1e-9])
def test_other_texts_and_numbers_stay(cell: object) -> None:
    assert written(cell) == (str(cell), 0)


@pytest.mark.parametrize("text", ["thanks;=1+1;", "a; @b", 'a;"=1', "a\n=1", "a\r\n- 1+f(2)", "=1;+2", "a;\t-b"])
def test_a_spreadsheet_that_splits_at_semicolons_finds_no_formula_either(text: str) -> None:
    file = io.StringIO(newline="")
    assert write_csv(file, [[1, text]]) == 1
    file.seek(0)
    cells = [cell.strip() for row in csv.reader(file, delimiter=";") for cell in row]
    assert [cell for cell in cells if cell.startswith(("=", "+", "-", "@"))] == []
    assert written(text)[0].replace("'", "") == text


def test_the_lines_of_a_plain_list_stay() -> None:
    assert write_csv(io.StringIO(), [[1, "You can:\n- wait, or\n- call us."]]) == 0
