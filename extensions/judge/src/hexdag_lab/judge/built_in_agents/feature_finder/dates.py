"""Finds the format of dates that are written as text. Where the data cannot tell day from month, there is none."""

from __future__ import annotations

import re
import warnings

import pandas as pd
from pandas.tseries.api import guess_datetime_format

MIN_PARSED = 0.98  #: the share of a column's texts that must be dates
#: Days that are misread as years spread the dates over three decades. A reading that spans this much more is wrong.
MIN_SPAN_RATIO = 3
#: pandas does not guess a year of two digits.
_SHORT_YEAR = re.compile(r"\d{1,2}(?P<mark>[./-])\d{1,2}(?P=mark)\d{2}(?P<time> \d{1,2}:\d{2}(?P<seconds>:\d{2})?)?")


def has_dates(values: pd.Series) -> bool:
    """Return whether a column's texts are dates, in whichever format."""
    return bool(_readings(values))


def has_date_objects(values: pd.Series) -> bool:
    """Return whether a column has days without a time, as Parquet and databases give them."""
    return bool(pd.api.types.infer_dtype(values.dropna().astype(object)) == "date")


def date_format(values: pd.Series) -> str | None:
    """Return the one format that fits a column's texts; None if none does, or several do."""
    readings = _readings(values)
    if len(readings) > 1:
        spans = {pattern: dates.max() - dates.min() for pattern, dates in readings.items()}
        year_first = [pattern for pattern in readings if pattern.startswith("%y")]
        year_last = [pattern for pattern in readings if pattern not in year_first]
        if year_first and year_last:
            span_if_first = spans[year_first[0]]
            span_if_last = spans[year_last[0]]
            if span_if_last * MIN_SPAN_RATIO < span_if_first:
                del readings[year_first[0]]
            elif span_if_first * MIN_SPAN_RATIO < span_if_last:
                return year_first[0]
            else:
                return None
    if len(readings) > 1:
        readings = {pattern: dates for pattern, dates in readings.items() if _is_monthly(dates)}
    return next(iter(readings)) if len(readings) == 1 else None


def _readings(values: pd.Series) -> dict[str, pd.Series]:
    """Return the dates by each format that reads the most texts. One day above 12 rules out a format."""
    texts = values.dropna()
    if texts.empty or not isinstance(texts.iloc[0], str):
        return {}
    patterns = _patterns(texts.iloc[0])
    readings = {pattern: pd.to_datetime(texts, format=pattern, errors="coerce", utc=True) for pattern in patterns}
    most = max((dates.count() for dates in readings.values()), default=0)
    if most <= MIN_PARSED * len(texts):
        return {}
    return {pattern: dates.dropna() for pattern, dates in readings.items() if dates.count() == most}


def _patterns(text: str) -> list[str]:
    """Return the `strptime` formats that could have written this date, such as day first and month first."""
    if short := _SHORT_YEAR.fullmatch(text):
        time = " %H:%M" if short["time"] else ""
        if short["seconds"]:
            time += ":%S"
        orders = ("%d", "%m", "%y"), ("%m", "%d", "%y"), ("%y", "%m", "%d")
        return [short["mark"].join(order) + time for order in orders]
    with warnings.catch_warnings(action="ignore"):  # pandas warns of a day that comes first
        pattern = guess_datetime_format(text)
    if pattern is None:
        return []
    if pattern.startswith("%Y") or "%m" not in pattern:  # nobody writes year, day, month
        return [pattern]
    return [pattern, _swap_day_and_month(pattern)]


def _swap_day_and_month(pattern: str) -> str:
    if "%d" not in pattern:
        return pattern
    return re.sub("%[dm]", lambda part: "%m" if part[0] == "%d" else "%d", pattern)


def _is_monthly(dates: pd.Series) -> bool:
    """Whether the dates fall on one day of the month over several years, which shows that 01.03. is in March.

    01.03.2024 may also be among the first days of January, but only a monthly series goes on for years.
    """
    return bool(dates.dt.day.nunique() == 1 and dates.dt.month.nunique() > 1 and dates.dt.year.nunique() > 1)
