"""The cells of a column as people read them, and as a file has them. Neither has a secret."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, time
from decimal import Decimal
from math import floor, isfinite, isnan, log10
from numbers import Integral, Real
from typing import Any

from hexdag_lab.core.base.data_secrets import looks_secret, masked_field
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.secrets import snake_case
from hexdag_lab.runtime.publish.item_cells import shown_text
from hexdag_lab.serialization.masks import masked_by_name, masked_start
from hexdag_lab.serialization.preview_tables import shortened
from hexdag_lab.support.environment_secrets import environment_secrets

MAX_CELL = 300  #: characters on a screen
COLUMN_DIGITS, SINGLE_DIGITS = 4, 6  #: significant ones, but a number never loses its cents
YEARS = range(1800, 2200)
MINUS = "\N{MINUS SIGN}"

#: the names of numbers that nobody adds up
_LABEL = re.compile(r"(^|_)(id|year|yr|zip|postcode|code|key|no|nr|number|phone|sku|ean|isbn|index)$|^id_")
_MISSING_TYPES = ("NoneType", "NAType", "NaTType")


def is_number(value: Any) -> bool:
    return isinstance(value, Real | Decimal) and type(value).__name__ not in ("bool", "timedelta64")


def is_missing(value: Any) -> bool:
    return type(value).__name__ in _MISSING_TYPES or (is_number(value) and not _is_integer(value) and isnan(value))


def _is_integer(value: Any) -> bool:
    return isinstance(value, Integral)


def is_numeric(cells: Sequence[Any]) -> bool:
    """Whether a column has numbers, and otherwise only gaps."""
    return any(map(is_number, cells)) and all(is_number(cell) or is_missing(cell) or _is_blank(cell) for cell in cells)


def _is_blank(cell: Any) -> bool:
    return isinstance(cell, str) and not cell


def is_label_name(name: str) -> bool:
    return bool(_LABEL.search(snake_case(name).replace(" ", "_")))


def format_column(cells: Sequence[Any], name: str, *, is_index: bool = False, digits: int = COLUMN_DIGITS) -> list[str]:
    """Return the texts of a column. Its numbers get the same decimals, so that they line up."""
    numbers = [cell for cell in cells if is_number(cell) and (_is_integer(cell) or isfinite(cell))]
    decimals = max((_decimals(number, digits) for number in numbers), default=0)
    is_label = is_index or is_label_name(name)
    is_label = not decimals and (is_label or all(int(number) in YEARS for number in numbers))
    times = [cell for cell in cells if isinstance(cell, datetime) and not is_missing(cell)]
    has_only_days = all(moment.time() == time() for moment in times)
    texts = []
    for cell in cells:
        if is_number(cell):
            texts.append(_format_number(cell, decimals, digits, separator="" if is_label else ","))
        elif isinstance(cell, datetime) and has_only_days and not is_missing(cell):
            texts.append(str(cell.date()))
        else:
            texts.append(format_text(masked_by_name(name, cell), name))
    return texts


def format_single(value: Any, name: str) -> str:
    """Return the text of a value that stands alone."""
    return format_column([value], name, digits=SINGLE_DIGITS)[0]


def format_text(value: Any, name: str = "") -> str:
    is_nested = isinstance(value, dict | list | tuple)
    text = shown_text(value, name, most=MAX_CELL) if is_nested else masked_start(str(value), MAX_CELL)
    return safe(shortened(text, MAX_CELL))


def _needs_exponent(number: Any) -> bool:
    if _is_integer(number):
        return int(number).bit_length() > 128
    return number != 0 and not 1e-4 <= abs(number) < 1e16


def _decimals(number: Any, digits: int) -> int:
    """Return how many decimals show the first `digits` of a number, and its cents."""
    if _is_integer(number) or not number or _needs_exponent(number):
        return 0
    most = max(2, digits - 1 - floor(log10(abs(number))))
    return len(f"{float(number):.{most}f}".rstrip("0").partition(".")[2])


def _format_number(number: Any, decimals: int, digits: int, *, separator: str) -> str:
    if is_missing(number):
        return "NaN"
    if _is_integer(number):  # as a float, a long id would lose digits
        text = format(Decimal(int(number)), f".{digits}g" if _needs_exponent(number) else f"{separator}.{decimals}f")
    elif _needs_exponent(number):
        text = f"{float(number):.{digits}g}"
    else:
        text = f"{float(number) + 0.0:{separator}.{decimals}f}"
    return MINUS + text[1:] if text.startswith("-") else text


def is_same_number(one: str, other: str) -> bool:
    """Whether two formatted cells differ only in the decimals of their columns, as "12.5" and "12.50" do."""
    if len(one.partition(".")[2]) == len(other.partition(".")[2]):
        return one.replace(",", "") == other.replace(",", "")
    try:
        numbers = [float(text.replace(",", "").replace(MINUS, "-")) for text in (one, other)]
    except ValueError:
        return False
    return format_column(numbers[:1], "") == format_column(numbers[1:], "")


def export_cell(cell: Any, name: str) -> Any:
    """Return a cell for `write_csv`, with all its digits and characters."""
    if isinstance(cell, float):  # most cells of a large table, so they take a short way
        return None if isnan(cell) else float(cell)
    if is_missing(cell):
        return None
    if is_number(cell):
        is_short_float = type(cell).__name__ in ("float16", "float32")  # as a Python float, its 0.1 would grow digits
        return float(str(cell)) if is_short_float else cell
    if isinstance(cell, dict | list | tuple):
        text = shown_text(cell, name, is_secret=looks_secret)
    else:
        text = masked_field(name, str(cell), environment_secrets(), looks_secret)
    return text.encode(errors="backslashreplace").decode()
