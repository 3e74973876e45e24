"""The features of a column of texts. None has a value of that column in its code or its name: it may be an address."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pandas as pd

from .dates import has_dates
from .dialect import Dialect
from .recipe import FRAME, Feature, quote

MAX_CATEGORIES = 30  #: that an encoder makes columns of
MIN_CATEGORY_ROWS = 10
MIN_WORDS = 8  #: in a typical free text. The length of a name, a title or an address means nothing
ENCODER_IMPORT = "from sklearn.preprocessing import OneHotEncoder"


def text_features(values: pd.Series, dialect: Dialect) -> Iterator[Feature]:
    """Yield the features of an unused column. `spellings` has the ways in which the column itself can be used."""
    name = str(values.name)
    column = dialect.column(name)
    counts = _count_values(values)
    common = (counts >= MIN_CATEGORY_ROWS).sum()
    if common:
        yield Feature(name, "", (name,))
    if common > 2 and len(counts) > MAX_CATEGORIES / 2 and dialect.counted:
        yield _count_of(values, dialect)
    if is_free_text(values):
        yield Feature(f"{name}_length", f"{column}.str.len()", (name,))
        yield Feature(f"{name}_words", f"{column}.str.split().str.len()", (name,))


def has_texts(values: pd.Series) -> bool:
    """Return whether a column has words or names, and not numbers or dates."""
    return pd.api.types.infer_dtype(values.dropna().astype(object)) in ("string", "boolean") and not has_dates(values)


def is_free_text(values: pd.Series) -> bool:
    """Return whether people have written its values one by one, as they do reviews."""
    texts = values.dropna().astype(str)
    return bool(texts.str.split().str.len().median() >= MIN_WORDS and texts.nunique() > len(texts) / 2)


def spellings(values: pd.Series, everywhere: pd.Series, dialect: Dialect) -> Iterator[Feature]:
    """Yield the ways in which a column of categories may reach the model: by the user's own encoder, or by one of ours.

    Args:
        values: The column in the training rows.
        everywhere: The same in the frame on which an encoder would be fitted.
        dialect: That of the site.
    """
    name = str(values.name)
    counts = _count_values(values)
    are_all_common = len(counts) <= MAX_CATEGORIES and counts.min() >= MIN_CATEGORY_ROWS
    if are_all_common:  # the user's encoder may refuse a rare value that it has not seen
        yield Feature(name, "", (name,))
    # In a forecast, a category that only later rows have must not change the earlier forecasts.
    knows_no_future = are_all_common and everywhere.nunique() == len(counts)
    if dialect.fitted and (dialect.counted or knows_no_future):
        yield _one_hot_feature(name, dialect, has_many=everywhere.nunique() > MAX_CATEGORIES)


def _count_values(values: pd.Series) -> pd.Series:
    return values.astype(object).value_counts()


def _one_hot_feature(name: str, dialect: Dialect, *, has_many: bool) -> Feature:
    encoder = _free_variable(name, "encoder", dialect)
    columns = _free_variable(name, "columns", dialect)
    selection = f"[[{quote(name, dialect.mark)}]]"
    arguments = [f"handle_unknown={quote('ignore', dialect.mark)}", "sparse_output=False"]
    if has_many:
        arguments.append(f"max_categories={MAX_CATEGORIES}")
    setup = [
        ENCODER_IMPORT,
        f"{encoder} = OneHotEncoder({', '.join(arguments)})",
        f"{columns} = list({encoder}.fit({dialect.fitted}{selection}).get_feature_names_out())",
    ]
    return Feature(name, f"{encoder}.transform({FRAME}{selection})", (name,), setup="\n".join(setup), group=columns)


def _count_of(values: pd.Series, dialect: Dialect) -> Feature:
    name = str(values.name)
    column = dialect.column(name)
    variable = _free_variable(name, "counts", dialect)
    mapped = f"{column}.map({variable})"
    if isinstance(values.dtype, pd.CategoricalDtype):
        mapped += ".astype(float)"
    setup = f"{variable} = {column.replace(FRAME, dialect.counted)}.value_counts()"
    return Feature(f"{name}_count", f"{mapped}.fillna(0)", (name,), setup=setup)


def _free_variable(column: str, suffix: str, dialect: Dialect) -> str:
    stem = re.sub(r"\W+|^(?=\d)", "_", column).lower()
    variable = f"{stem}_{suffix}"
    while variable in dialect.variables:
        variable += "_"
    return variable
