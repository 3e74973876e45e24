"""The features that are worth a look, as pandas code. None uses the labels, and only a count uses other rows."""

from __future__ import annotations

import ast
import re
from collections.abc import Container, Iterator, Sequence
from itertools import combinations, permutations
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from .recipe import FRAME, Feature, quote

try:
    from pandas.tseries.api import guess_datetime_format
except ImportError:  # it is public from pandas 2.2
    from pandas._libs.tslibs.parsing import guess_datetime_format

MAX_PAIRED = 12  #: numeric columns that are combined with each other
MAX_DATES = 4
MAX_CATEGORIES = 30  #: of a column that her own encoder gets
MAX_INDICATORS = 8
MAX_LITERAL_LENGTH = 110
MIN_CATEGORY_ROWS = 10
DATE_PARTS = ("day_of_year", "day_of_week", "month", "year", "day", "hour")
ID_NAME = re.compile(
    r"[a-z](Id|ID)$|(?i:(^|[\W_])(id|uuid|guid|key)$|^id[\W_]|^unnamed"
    r"|^(index|row_?(n|num|number|names?)?|patient|subject|customer|user|session)$)"
)
_DAYS_NAME = re.compile(r"days|lead|nights", re.IGNORECASE)


class Dialect(NamedTuple):
    """What a line can use at a site.

    Attributes:
        mark: Her quotation mark.
        pandas: Her name for that module; "" if she has none. The same for `numpy`.
        counted: The frame in which values may be counted; "" if new rows would get other counts.
        variables: The names that are taken.
    """

    mark: str = '"'
    pandas: str = "pd"
    numpy: str = ""
    counted: str = ""
    variables: frozenset[str] = frozenset()

    def column(self, name: str) -> str:
        """Return the code for a column."""
        return f"{FRAME}[{quote(name, self.mark)}]"

    def evaluate(self, feature: Feature, frame: pd.DataFrame) -> Any:
        """Return a feature's values, by the very code that would be written."""
        code = (feature.expression or self.column(feature.name)).replace(FRAME, "_frame")
        names = {self.pandas: pd, self.numpy: np, self.counted: frame, "_frame": frame}
        exec(feature.setup, names)
        return eval(code, names)


def is_id(values: pd.Series) -> bool:
    """Return whether a column only names or numbers its rows. They must be in the order of the table."""
    if ID_NAME.search(str(values.name)):
        return True
    values = values.dropna()
    if values.dtype.kind in "mM" or values.astype(str).nunique() <= 0.95 * len(values):
        return False
    if values.dtype.kind in "iuf":
        is_dense = (values % 1 == 0).all() and values.max() - values.min() < 4 * len(values)
        return bool(is_dense or values.is_monotonic_increasing or values.is_monotonic_decreasing)
    return _date_format(values) is None and not _is_prose(values)


def make_candidates(rows: pd.DataFrame, unused: Sequence[str], dialect: Dialect) -> Iterator[Feature]:
    """Yield the features of some training rows, whose most telling columns come first."""
    numbers = []
    dates = {}
    for name in rows.columns:
        values = rows[name]
        column = dialect.column(name)
        if values.isna().sum() >= MIN_CATEGORY_ROWS:
            yield Feature(f"{name}_missing", f"{column}.isna().astype(int)", (name,))
        if values.dtype.kind in "biuf":
            yield from _of_number(values, dialect, is_unused=name in unused)
            if values.nunique() > 2:
                numbers.append(name)
        elif values.dtype.kind == "m":
            yield Feature(f"{name}_seconds", f"{column}.dt.total_seconds()", (name,))
        elif date := _as_date(values, dialect):
            dates[name] = date
        elif name in unused and pd.api.types.infer_dtype(values.dropna().astype(object)) in ("string", "boolean"):
            yield from _of_text(values, dialect)
    if isinstance(rows.index, pd.DatetimeIndex):
        name = str(rows.index.name or "date")
        yield from (Feature(f"{name}_{part}", f"{FRAME}.index.{part}", (name,)) for part in DATE_PARTS)
    yield from _of_dates(rows, dict(list(dates.items())[:MAX_DATES]), numbers, dialect)
    yield from _of_pairs(rows[numbers[:MAX_PAIRED]], dialect)


def _operand(values: pd.Series, dialect: Dialect) -> str:
    """Small and unsigned integers would overflow."""
    column = dialect.column(str(values.name))
    return column if str(values.dtype).lower() in ("int64", "float64", "float32") else f"{column}.astype(float)"


def _of_number(values: pd.Series, dialect: Dialect, *, is_unused: bool) -> Iterator[Feature]:
    name = str(values.name)
    if is_unused:
        yield Feature(name, "", (name,))
    if values.nunique() > 2:
        yield Feature(f"{name}_squared", f"{_operand(values, dialect)} ** 2", (name,))
        if dialect.numpy and values.min() >= 0:
            yield Feature(f"log_{name}", f"{dialect.numpy}.log1p({dialect.column(name)})", (name,))


def _of_pairs(rows: pd.DataFrame, dialect: Dialect) -> Iterator[Feature]:
    code = {name: _operand(rows[name], dialect) for name in rows.columns}
    for left, right in combinations(code, 2):
        yield Feature(f"{left}_times_{right}", f"{code[left]} * {code[right]}", (left, right))
        if rows[right].std() / 5 < rows[left].std() < rows[right].std() * 5:  # else it is the larger one again
            yield Feature(f"{left}_minus_{right}", f"{code[left]} - {code[right]}", (left, right))
    for left, right in permutations(code, 2):
        if rows[right].min() >= 0:
            divisor = code[right] if rows[right].min() > 0 else f"({code[right]} + 1)"
            yield Feature(f"{left}_per_{right}", f"{code[left]} / {divisor}", (left, right))


def _date_format(values: pd.Series) -> str | None:
    texts = values.dropna()
    if texts.empty or not isinstance(texts.iloc[0], str):
        return None
    for is_day_first in (False, True):
        pattern: str | None = guess_datetime_format(texts.iloc[0], dayfirst=is_day_first)
        if pattern and pd.to_datetime(texts, format=pattern, errors="coerce", utc=True).notna().mean() > 0.98:
            return pattern
    return None


def _as_date(values: pd.Series, dialect: Dialect) -> str:
    """The code for a column as dates; "" if it has none."""
    arguments = [dialect.column(str(values.name))]
    if values.dtype.kind == "M":
        return arguments[0]
    pattern = _date_format(values)
    if pattern is None or not dialect.pandas:
        return ""
    if not pattern.startswith("%Y-%m"):  # pandas would guess anew from the first row of new data
        arguments.append(f"format={quote(pattern, dialect.mark)}")
    if pd.to_datetime(values.dropna(), format=pattern, errors="coerce", utc=True).isna().any():
        arguments.append(f"errors={quote('coerce', dialect.mark)}")
    if "%z" in pattern:
        arguments.append("utc=True")
    return f"{dialect.pandas}.to_datetime({', '.join(arguments)})"


def _of_dates(rows: pd.DataFrame, dates: dict[str, str], numbers: list[str], dialect: Dialect) -> Iterator[Feature]:
    for name, date in dates.items():
        stem = re.sub(r"(?i)(?<=\w)_(date|at|time|datetime)$", "", name)
        yield from (Feature(f"{stem}_{part}", f"{date}.dt.{part}", (name,)) for part in DATE_PARTS)
        yield Feature(f"{stem}_weekend", f"({date}.dt.day_of_week >= 5).astype(int)", (name,))
        if not dialect.pandas:
            continue
        first = dialect.evaluate(Feature(name, date, ()), rows).dropna().sort_values().iloc[0]
        origin = quote(f"{first.year}-01-01{' 00:00Z' if first.tz else ''}", dialect.mark)
        days = f"({date} - {dialect.pandas}.Timestamp({origin})).dt.days"
        yield Feature(f"{stem}_days", days, (name,))
        spans = sorted(filter(_DAYS_NAME.search, numbers), key=lambda other: -rows[other].nunique())
        for other in spans:  # such as the day of a booking
            earlier = Feature(f"{stem}_minus_{other}", f"{days} - {dialect.column(other)}", (name, other))
            if dialect.evaluate(earlier, rows).nunique() > 1:  # else that column counts the same days
                yield earlier
    for start, end in combinations(dates, 2):
        yield Feature(f"days_{start}_to_{end}", f"({dates[end]} - {dates[start]}).dt.days", (start, end))


def other_clocks(features: Sequence[Feature], columns: Container[str]) -> list[Feature]:
    """Return the other counts of days for each date of which some columns already have one."""
    clocks = [feature for feature in features if re.search(r"\.dt\.(days|day_of_year)", feature.expression)]
    dates = {feature.sources[0] for feature in clocks if feature.name in columns}
    return [feature for feature in clocks if feature.sources[0] in dates and feature.name not in columns]


def _is_prose(values: pd.Series) -> bool:
    texts = values.dropna().astype(str)
    return bool(texts.str.contains(" ").mean() > 0.5 or texts.str.len().std() > 3)


def _of_text(values: pd.Series, dialect: Dialect) -> Iterator[Feature]:
    name = str(values.name)
    column = dialect.column(name)
    counts = values.astype(object).value_counts()
    common = counts.index[counts >= MIN_CATEGORY_ROWS].tolist()
    if len(common) == len(counts) <= MAX_CATEGORIES:  # her encoder may refuse a rare value that it has not seen
        yield Feature(name, "", (name,))
    for value in common[:MAX_INDICATORS]:
        if len(literal := quote(value, dialect.mark)) < MAX_LITERAL_LENGTH / 2:
            suffix = re.sub(r"\W+", "_", str(value)).strip("_")
            yield Feature(f"{name}_is_{suffix}", f"{column}.isin([{literal}]).astype(int)", (name,))
    literals = ", ".join(quote(value, dialect.mark) for value in sorted(common))
    if len(common) > 2 and len(literals) <= MAX_LITERAL_LENGTH and dialect.pandas:
        yield Feature(f"{name}_code", f"{dialect.pandas}.Index([{literals}]).get_indexer({column})", (name,))
    elif len(common) > 2 and dialect.counted:
        yield _count_of(values, dialect)
    if counts[common].sum() < 0.9 * counts.sum() or values.dropna().astype(str).str.len().mean() > 30:
        yield Feature(f"{name}_length", f"{column}.str.len()", (name,))
        yield Feature(f"{name}_words", f"{column}.str.split().str.len()", (name,))


def _count_of(values: pd.Series, dialect: Dialect) -> Feature:
    name = str(values.name)
    column = dialect.column(name)
    variable = re.sub(r"\W+|^(?=\d)", "_", name) + "_counts"
    while variable in dialect.variables:
        variable += "_"
    mapped = f"{column}.map({variable})"
    if isinstance(values.dtype, pd.CategoricalDtype):
        mapped += ".astype(float)"
    setup = f"{variable} = {column.replace(FRAME, dialect.counted)}.value_counts()"
    return Feature(f"{name}_count", f"{mapped}.fillna(0)", (name,), setup=setup)


def fill_gaps(feature: Feature, median: float, dialect: Dialect) -> Feature:
    """Return a feature without missing values, which her model may refuse, and her `dropna` would remove."""
    value = round(median) if abs(median) >= 100 or median.is_integer() else float(f"{median:.3g}")
    if not feature.expression:
        return Feature(f"{feature.name}_filled", f"{dialect.column(feature.name)}.fillna({value})", feature.sources)
    has_operator = isinstance(ast.parse(feature.expression.replace(FRAME, "_"), mode="eval").body, ast.BinOp)
    code = f"({feature.expression})" if has_operator else feature.expression
    return feature._replace(expression=f"{code}.fillna({value})")
