"""Makes a pandas table of a driver's rows, with values that can leave the sandbox."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any

import numpy as np
import pandas as pd

MAX_EXACT = 2**53  #: above this, a float cannot tell one integer from the next
_PLAIN = (type(None), str, bytes, bool, int, float, Decimal, date, time, timedelta, np.generic, np.ndarray)


def table_of(rows: Sequence[Sequence[Any]], names: Sequence[str]) -> pd.DataFrame:
    """Like `pd.read_sql`, turn decimals into floats. Numbers that are too large for that, such as ids, stay exact."""
    table = pd.DataFrame.from_records(rows, columns=names, coerce_float=True)
    for position, (_, column) in enumerate(table.items()):
        if column.dtype.kind == "f" and column.abs().max() >= MAX_EXACT:
            exact_values = [row[position] for row in rows]
            if not any(isinstance(value, float) for value in exact_values):
                table.isetitem(position, pd.Series(exact_values, dtype=object))
    return with_plain_values(table)


def with_plain_values(table: pd.DataFrame) -> pd.DataFrame:
    """Turn UUIDs, addresses, ranges and the like into text, and give times with a zone in UTC."""
    for position, (_, column) in enumerate(table.items()):
        if isinstance(column.dtype, pd.DatetimeTZDtype):
            table.isetitem(position, column.dt.tz_convert("UTC"))
        elif column.dtype == object and (row := column.first_valid_index()) is not None:
            first = column[row]
            if isinstance(first, datetime) and first.tzinfo is not None:  # with the offsets of summer and winter
                table.isetitem(position, pd.to_datetime(column, utc=True))
            elif not isinstance(first, _PLAIN):
                table.isetitem(position, column.map(_plain, na_action="ignore"))
    return table


def _plain(value: Any) -> Any:
    if isinstance(value, _PLAIN):
        return value
    if isinstance(value, memoryview):
        return bytes(value)
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if isinstance(value, dict):
        return {key: _plain(item) for key, item in value.items()}
    return str(value)
