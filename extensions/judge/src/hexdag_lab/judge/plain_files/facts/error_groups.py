"""Finds the groups of rows with the largest errors: a category, a range of a column, or the rows that lack it."""

from __future__ import annotations

from collections.abc import Iterator
from math import sqrt
from typing import NamedTuple

import numpy as np
import pandas as pd
from scipy.special import ndtr
from scipy.stats import hypergeom, rankdata

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.model_errors import ErrorGroup, spell_amount
from hexdag_lab.judge.plain_files.rows.labels import Array

MAX_GROUPS = 4
MAX_COLUMNS = 200
MAX_CATEGORIES = 12  #: of a column, the commonest
MAX_NAME_LENGTH = 40
MIN_ROWS = 10
MAX_SHARE = 0.6  #: of the rows; a larger group says little about where to look
MIN_RATIO = 1.25  #: of a group's error to that of the rest. With many rows, any difference is more than chance
MAX_OVERLAP = 0.6  #: of two groups, as a share of their union; with more, they are the same rows in other words
QUANTILES = (0.1, 0.25, 0.5, 0.75, 0.9)
FALSE_ALARM_RATE = 0.05  #: for all groups together


class _Candidate(NamedTuple):
    chance: float
    group: ErrorGroup
    is_member: Array


def find_error_groups(table: pd.DataFrame, errors: Array) -> tuple[ErrorGroup, ...]:
    """Return the groups whose errors are larger than chance explains, the clearest first, and one of each column.

    `errors` has the absolute error of each row, or whether its class is wrong."""
    ranks = rankdata(errors)  # one outlier must not make a group
    candidates = []
    tests = 0
    for name, column in list(table.items())[:MAX_COLUMNS]:
        for condition, is_member in _conditions(column):
            rows = int(is_member.sum())
            if not MIN_ROWS <= rows <= MAX_SHARE * len(errors):
                continue
            tests += 1
            error = float(errors[is_member].mean())
            other_error = float(errors[~is_member].mean())
            if error > MIN_RATIO * other_error:
                group = ErrorGroup(str(name), condition, rows, error, other_error)
                candidates.append(_Candidate(_chance_of(errors, ranks, is_member), group, is_member))
    chosen: list[_Candidate] = []
    for candidate in sorted(candidates, key=lambda candidate: candidate.chance):
        if candidate.chance * tests > FALSE_ALARM_RATE or len(chosen) == MAX_GROUPS:
            break
        if not any(_repeats(candidate, other) for other in chosen):
            chosen.append(candidate)
    return tuple(candidate.group for candidate in chosen)


def _chance_of(errors: Array, ranks: Array, is_member: Array) -> float:
    """The probability that as many rows, drawn at random, have errors as large."""
    total = len(errors)
    rows = int(is_member.sum())
    if errors.dtype == bool:
        return float(hypergeom.sf(errors[is_member].sum() - 1, total, errors.sum(), rows))
    standard_error = ranks.std() * sqrt((total - rows) / (rows * (total - 1)))
    return float(ndtr((ranks.mean() - ranks[is_member].mean()) / standard_error))


def _repeats(one: _Candidate, other: _Candidate) -> bool:
    overlap = (one.is_member & other.is_member).sum() / (one.is_member | other.is_member).sum()
    return one.group.column == other.group.column or bool(overlap > MAX_OVERLAP)


def _conditions(column: pd.Series) -> Iterator[tuple[str, Array]]:
    """Yield conditions on a column, such as "is missing" or "is above 5", each with the mask of its rows."""
    is_missing = column.isna().to_numpy()
    yield "is missing", is_missing
    if column.dtype.kind in "mMc":
        return
    if column.dtype.kind in "iuf" and column.nunique() > len(QUANTILES):
        yield from _ranges(column.to_numpy(float, na_value=np.nan))
        return
    texts = column.astype(str).to_numpy()
    for value in pd.Series(texts[~is_missing]).value_counts().index[:MAX_CATEGORIES]:
        name = spell_amount(float(value)) if column.dtype.kind == "f" else shortened(value, MAX_NAME_LENGTH)
        yield f"is {name}", (texts == value) & ~is_missing


def _ranges(values: Array) -> Iterator[tuple[str, Array]]:
    """Yield ranges between the quantiles of the values, each as a phrase and the mask of its rows."""
    quantiles = np.quantile(values[np.isfinite(values)], QUANTILES, method="nearest")
    # Each limit is the number that the user reads, so that a hand-written filter gives the same rows.
    names = {float(name.replace(",", "")): name for name in map(spell_amount, quantiles)}
    limits = sorted(names)
    for index, low in enumerate(limits):
        yield f"is at most {names[low]}", values <= low
        yield f"is above {names[low]}", values > low
        for high in limits[index + 1 : index + 3]:
            yield f"is above {names[low]}, up to {names[high]}", (values > low) & (values <= high)
