"""The features that are worth a look, as pandas code. None uses the labels, and only a count uses other rows."""

from __future__ import annotations

import ast
import re
from collections.abc import Container, Iterator, Sequence
from itertools import combinations, permutations

import pandas as pd

from .categories import MIN_CATEGORY_ROWS, has_texts, text_features
from .dates import date_format, has_date_objects, has_dates
from .dialect import Dialect
from .recipe import FRAME, Feature, quote

MAX_PAIRED = 12  #: numeric columns that are combined with each other
MAX_DATES = 4
YEARS = (1800, 2100)
DATE_PARTS = ("day_of_year", "day_of_week", "month", "year", "day", "hour")
ID_NAME = re.compile(
    r"[a-z](Id|ID)$|(?i:(^|[\W_])(id|uuid|guid|key)$|^id[\W_]|^unnamed"
    r"|^(index|row_?(n|num|number|names?)?|patient|subject|customer|user|session)$)"
)
_CODE_NAME = re.compile(r"(?i)zip|postal|phone|(^|[\W_]|post)(code|no|number)$")
_YEAR_NAME = re.compile(r"(?i)year|yr|built|founded|birth")
_CALENDAR_NAME = re.compile(r"(?i)(^|[\W_])(month|quarter|week|weekday|dow|day|day_?of_?\w+|hour|season)$")
_COORDINATE_NAME = re.compile(r"(?i)(^|[\W_])(latt?(itude)?|lo?ng?|longt?itude)$")  #: has no zero, so no ratio
_DAYS_NAME = re.compile(r"days|lead|nights", re.IGNORECASE)


def is_id(values: pd.Series) -> bool:
    """Return whether a column only names or numbers its rows. They must be in the order of the table."""
    if ID_NAME.search(str(values.name)):
        return True
    values = values.dropna()
    if values.dtype.kind in "mM" or values.astype(str).nunique() <= 0.95 * len(values):
        return False
    if values.dtype.kind in "iuf":
        is_dense = is_whole(values) and float(values.max()) - float(values.min()) < 4 * len(values)
        return bool(is_dense or values.is_monotonic_increasing or values.is_monotonic_decreasing)
    return not (has_dates(values) or has_date_objects(values) or _is_prose(values))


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
            is_calendar = _CALENDAR_NAME.search(str(name)) and "per" not in str(name) and is_whole(values)
            if values.nunique() > 2 and not is_code(values) and not is_calendar:  # "month per adult" means nothing
                numbers.append(name)
        elif values.dtype.kind == "m":
            yield Feature(f"{name}_seconds", f"{column}.dt.total_seconds()", (name,))
        elif date := _as_date(values, dialect):
            dates[name] = date
        elif name in unused and has_texts(values):
            yield from text_features(values, dialect)
    if isinstance(rows.index, pd.DatetimeIndex):
        name = str(rows.index.name or "date")
        yield from (Feature(f"{name}_{part}", f"{FRAME}.index.{part}", (name,)) for part in DATE_PARTS)
    yield from _of_dates(rows, dict(list(dates.items())[:MAX_DATES]), numbers, dialect)
    yield from _of_pairs(rows[numbers[:MAX_PAIRED]], dialect)


def is_whole(values: pd.Series) -> bool:
    """Return whether a column has only whole numbers. Arrow has no `%`."""
    return bool((values.dropna().to_numpy(float) % 1 == 0).all())


def is_code(values: pd.Series) -> bool:
    """Return whether its numbers are names, as postcodes are. Arithmetic on them means nothing."""
    return bool(_CODE_NAME.search(str(values.name))) and is_whole(values)


def _is_year(values: pd.Series) -> bool:
    """Whether a column has years. These have no zero, so only their differences mean something."""
    known = values[values != 0].dropna()  # 0 often stands for "never"
    return bool(_YEAR_NAME.search(str(values.name)) and known.between(*YEARS).all())


def _operand(values: pd.Series, dialect: Dialect) -> str:
    """Return the code for a column in arithmetic. Small and unsigned integers become floats, or they would overflow."""
    column = dialect.column(str(values.name))
    is_wide = str(values.dtype).lower().removesuffix("[pyarrow]") in ("int64", "float64", "float32", "double")
    return column if is_wide else f"{column}.astype(float)"


def _of_number(values: pd.Series, dialect: Dialect, *, is_unused: bool) -> Iterator[Feature]:
    """Yield the features of a numeric column: itself if it is unused, its square and its logarithm."""
    name = str(values.name)
    if is_unused:
        yield Feature(name, "", (name,))
    if values.nunique() > 2 and not (is_code(values) or _is_year(values)):
        yield Feature(f"{name}_squared", f"{_operand(values, dialect)} ** 2", (name,), is_curve=True)
        if dialect.numpy and values.min() >= 0:
            yield Feature(f"log_{name}", f"{dialect.numpy}.log1p({dialect.column(name)})", (name,), is_curve=True)


def _of_pairs(rows: pd.DataFrame, dialect: Dialect) -> Iterator[Feature]:
    """Yield the products, differences and ratios of pairs of numeric columns."""
    code = {name: _operand(rows[name], dialect) for name in rows.columns}
    years = {name for name in code if _is_year(rows[name])}
    amounts = [name for name in code if name not in years and not _COORDINATE_NAME.search(str(name))]
    for left, right in combinations(code, 2):
        if years.isdisjoint((left, right)):
            yield Feature(f"{left}_times_{right}", f"{code[left]} * {code[right]}", (left, right))
        is_comparable = rows[right].std() / 5 < rows[left].std() < rows[right].std() * 5  # else it is the larger again
        if years.issuperset((left, right)) or (years.isdisjoint((left, right)) and is_comparable):
            yield Feature(f"{left}_minus_{right}", f"{code[left]} - {code[right]}", (left, right))
    taken = set(rows.columns)
    for left, right in permutations(amounts, 2):
        name = _ratio_name(str(left), str(right), taken)
        taken.add(name)
        ratio = Feature(name, f"{code[left]} / {code[right]}", (left, right))
        if rows[right].min() > 0:
            yield ratio
        elif rows[right].min() == 0:
            yield ratio._replace(
                expression=f"{code[left]} / ({code[right]} + 1)", comment="+ 1 avoids dividing by zero"
            )


def _ratio_name(left: str, right: str, taken: Container[str]) -> str:
    """Name a ratio without the words that both have: `total_bedrooms` by `total_rooms` is `bedrooms_per_rooms`."""
    separator = " " if " " in left + right else "_"
    above = left.split(separator)
    below = right.split(separator)
    for end in (0, -1):
        while min(len(above), len(below)) > 1 and above[end] == below[end]:
            del above[end], below[end]
    words = [*above, "to", *below, "ratio"] if "per" in (*above, *below) else [*above, "per", *below]
    name = separator.join(words)
    is_clear = all(len("".join(part)) > 2 for part in (above, below))  # unlike the 1 of `sensor_1`
    return name if is_clear and name not in taken else f"{left}_per_{right}"


def _as_date(values: pd.Series, dialect: Dialect) -> str:
    """The code for a column as dates; "" if it has none."""
    arguments = [dialect.column(str(values.name))]
    if has_date_objects(values):
        return f"{dialect.pandas}.to_datetime({arguments[0]})" if dialect.pandas else ""
    if values.dtype.kind == "M":
        return arguments[0]
    pattern = date_format(values)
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
    """Yield features of dates: their parts, a weekend flag, and the days since a start or between two dates."""
    for name, date in dates.items():
        stem = re.sub(r"(?i)(?<=\w)_(date|at|time|datetime)$", "", name)
        yield from (Feature(f"{stem}_{part}", f"{date}.dt.{part}", (name,)) for part in DATE_PARTS)
        is_weekend = f"({date}.dt.day_of_week >= 5).astype(int)"
        yield Feature(f"{stem}_weekend", is_weekend, (name,), comment="5 is Saturday")
        if not dialect.pandas:
            continue
        first = dialect.evaluate(Feature(name, date, ()), rows).dropna().sort_values().iloc[0]
        origin = quote(f"{first.year}-01-01{' 00:00Z' if first.tz else ''}", dialect.mark)
        days = f"({date} - {dialect.pandas}.Timestamp({origin})).dt.days"
        since = f"the data begins in {first.year}"
        yield Feature(f"{stem}_days", days, (name,), comment=since)
        spans = sorted(filter(_DAYS_NAME.search, numbers), key=lambda other: -rows[other].nunique())
        for other in spans:  # such as the day of a booking
            code = f"{days} - {dialect.column(other)}"
            earlier = Feature(f"{stem}_minus_{other}", code, (name, other), comment=since)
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


def fill_gaps(feature: Feature, values: pd.Series, dialect: Dialect) -> Feature:
    """Return a feature without missing values, which the user's model may refuse, and `dropna` would remove.

    `values` are its own in the training rows."""
    median = float(values.dropna().astype(float).median())
    is_rounded = values.dtype.kind in "biu" or abs(median) >= 100 or median.is_integer()  # Int64 refuses 1.5
    value = round(median) if is_rounded else float(f"{median:.3g}")
    if values.dtype.kind == "b":
        value = bool(value)
    comment = "; ".join(filter(None, (feature.comment, f"{value} is the median of the training rows")))
    feature = feature._replace(comment=comment)
    if not feature.expression:
        code = f"{dialect.column(feature.name)}.fillna({value})"
        return feature._replace(name=f"{feature.name}_filled", expression=code)
    has_operator = isinstance(ast.parse(feature.expression.replace(FRAME, "_"), mode="eval").body, ast.BinOp)
    code = f"({feature.expression})" if has_operator else feature.expression
    return feature._replace(expression=f"{code}.fillna({value})")
