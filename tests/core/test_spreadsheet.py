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


@pytest.mark.parametrize("cell", ['a "b", c', "one\r\ntwo", "5 € 你好", "a=b", "'tis", "", "-1", "-0.5", -3, -1e-9])
def test_other_texts_and_numbers_stay(cell: object) -> None:
    assert written(cell) == (str(cell), 0)
