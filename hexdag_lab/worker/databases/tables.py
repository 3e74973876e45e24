"""Makes a pandas table of a driver's rows, with values that can leave the sandbox."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import numpy as np
import pandas as pd

from hexdag_lab.serialization.plain_parts import zones

MAX_EXACT = 2**53  #: above this, a float cannot tell one integer from the next
MAX_FLOAT_DIGITS = 15  #: a float holds any number with so many
MIN_QUOTIENT_PLACES = 8  #: PostgreSQL rounds an average to about 16 digits, of which at least so many are places
_PLAIN = (type(None), str, bytes, bool, int, float, Decimal, date, time, timedelta, np.generic, np.ndarray)


def table_of(
    rows: Sequence[Sequence[Any]], names: Sequence[str], *, zone: str = "", rounded: Collection[int] = ()
) -> pd.DataFrame:
    """Like `pd.read_sql`, turn decimals into floats. A column that would lose digits in that way stays exact.

    Args:
        zone: The session's time zone.
        rounded: The positions of the columns that may have quotients, which the server has rounded.
    """
    table = pd.DataFrame.from_records(rows, columns=names, coerce_float=True)
    for position, (_, column) in enumerate(table.items()):
        if column.dtype.kind != "f":
            continue
        values = [row[position] for row in rows]
        if any(_loses_digits(value, position in rounded) for value in values if type(value) is not float):
            table.isetitem(position, pd.Series(values, dtype=object))
    return with_plain_values(table, zone)


def _loses_digits(value: Any, may_be_quotient: bool) -> bool:
    if isinstance(value, int):
        return abs(value) >= MAX_EXACT
    if not isinstance(value, Decimal) or not value.is_finite():
        return False
    if abs(value) >= MAX_EXACT:
        return True
    if len(str(value)) <= MAX_FLOAT_DIGITS or Decimal(repr(float(value))) == value:
        return False
    # The last digits of a quotient are rounded already, and code expects an average to be a float.
    return not may_be_quotient or -int(value.as_tuple().exponent) < MIN_QUOTIENT_PLACES


def with_plain_values(table: pd.DataFrame, zone: str = "") -> pd.DataFrame:
    """Turn UUIDs, addresses, ranges and the like into text, and give times with a zone in the session's `zone`."""
    for position, (_, column) in enumerate(table.items()):
        if isinstance(column.dtype, pd.DatetimeTZDtype):
            table.isetitem(position, _in_zone(column, zone, column.dtype.tz))
        elif column.dtype == object and (row := column.first_valid_index()) is not None:
            first = column[row]
            if isinstance(first, datetime) and first.tzinfo is not None:  # with the offsets of summer and winter
                table.isetitem(position, _in_zone(column, zone, UTC))
            elif not isinstance(first, _PLAIN):
                table.isetitem(position, column.map(_plain, na_action="ignore"))
    return table


def _in_zone(column: pd.Series, name: str, driver_zone: tzinfo) -> pd.Series:
    """The SQL has cut days and months in the session's zone. In any other, January could begin in December."""
    zone = ZoneInfo(name) if name in zones() else driver_zone
    # Drivers give 'infinity' as Python's last time, which lies beyond the year 9999 in half of the zones.
    first = max(datetime.min.replace(tzinfo=UTC), datetime.min.replace(tzinfo=zone))
    last = min(datetime.max.replace(tzinfo=UTC), datetime.max.replace(tzinfo=zone))
    times = pd.to_datetime(column, utc=True)
    if times.dt.unit != "ns":  # which ends in 2262
        times = times.clip(first.astimezone(UTC), last.astimezone(UTC))
    return times.dt.tz_convert(zone)


def plain_column(values: Sequence[Any], kinds: set[type]) -> Sequence[Any]:
    """Return a column's values, whose types are `kinds`, without any of a driver's own classes."""
    if all(issubclass(kind, _PLAIN) for kind in kinds):
        return values
    return [_plain(value) for value in values]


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
