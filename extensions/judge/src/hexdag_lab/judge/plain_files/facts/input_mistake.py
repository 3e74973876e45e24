"""`WrongInput`: how new rows differ from the training rows, and the words for that."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit

MAX_NAMED_COLUMNS = 3
MAX_NAME_LENGTH = 40


class WrongInput(NamedTuple):
    """How new rows differ from the training rows. The text follows "The rows to predict"."""

    text: str
    advice: str
    columns: tuple[str, ...] = ()
    is_proven: bool = True


def fitted_again(first: SeenFit, *, is_on_new_rows: bool) -> WrongInput:
    """Return the mistake of a transformer that is fitted a second time."""
    name = type(first.estimator).__name__
    rows = "them" if is_on_new_rows else "other rows"
    text = f"get other units or codes than the training rows, because the {name} is fitted again on {rows}"
    return WrongInput(text, f"use transform, with the {name} that was fitted on the training rows")


def quote_columns(names: Sequence[str], most: int = MAX_NAMED_COLUMNS) -> str:
    """Return the first few of some names, as code."""
    return listed([f"`{shortened(safe_line(name), MAX_NAME_LENGTH)}`" for name in names], most=most)


def quote_text(category: str) -> str:
    """Return a category in quotes."""
    return f'"{shortened(safe_line(category), MAX_NAME_LENGTH)}"'


def spell_number(value: float) -> str:
    """Return a value with three digits, or as a whole number."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{round(value, 6) + 0:.3g}"


def spell_range(column: Array) -> str:
    """Return "-2.1 to 3.07"."""
    return f"{spell_number(np.nanmin(column))} to {spell_number(np.nanmax(column))}"
