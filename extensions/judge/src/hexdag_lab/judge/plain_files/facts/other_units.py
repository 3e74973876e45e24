"""Finds test rows that reach the model in other units or codes than its training rows, whatever has made them so."""

from __future__ import annotations

from collections.abc import Iterator
from math import sqrt
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding, caution, failed
from hexdag_lab.judge.plain_files.rows.labels import Array, take
from hexdag_lab.judge.plain_files.rows.rows import frame_of, numbers_of, spread_rows

from .checked_run import CheckedRun
from .model_columns import ModelColumns
from .run_rows import rows_of
from .sides import Side, Sides

CHECK = "refitted_on_test"
MAX_MODELS = 12
MAX_ROWS = 2_000
MIN_ROWS = 15
MIN_VALUES = 10
MIN_PRECISE_ROWS = 50
MIN_DISTANCE = 0.35  #: between two distributions, as Kolmogorov measures it
MIN_RESAMPLED_DISTANCE = 0.9  #: to balance the classes moves the training rows too
CHANCE = 3.0  #: in standard errors; a random split exceeds it in one of thirty million columns
_QUANTILES = np.linspace(0.1, 0.9, 9)


def find_other_units(checked: CheckedRun) -> Iterator[Finding]:
    """Yield a finding for each model whose two sides were prepared in different ways."""
    fitted = [sides for sides in rows_of(checked).held_out if sides.fit is not None and _are_tables(sides)]
    compared = [(sides, _compare(sides)) for sides in fitted[:MAX_MODELS]]
    for sides, finding in compared:
        if finding is None:
            continue
        # Beside its true score, the user may be testing how the model bears a broken feature.
        if any(other.fit is sides.fit and its_finding is None for other, its_finding in compared):
            finding = caution(CHECK, finding.text, finding.advice).about(*finding.columns)
        yield sides.weigh(finding.at(checked.locate(sides.site)))


def _are_tables(sides: Sides) -> bool:
    train, test = sides.train.features, sides.test.features
    if hasattr(train, "tocsr") or hasattr(test, "tocsr") or len(sides.test) < MIN_ROWS:
        return False
    shapes = [getattr(table, "shape", ()) for table in (train, test)]
    return len(shapes[0]) == 2 and shapes[0][1:] == shapes[1][1:]


def _compare(sides: Sides) -> Finding | None:
    """Return a finding if the first numeric column whose test rows are in other units reaches the model."""
    train, test = (frame_of(side.features, spread_rows(len(side), MAX_ROWS)) for side in (sides.train, sides.test))
    if all(isinstance(key, str) for key in (*train, *test)) and list(train) != list(test):
        return None  # the model takes its columns by name
    for (key, ours), (_, theirs) in zip(train.items(), test.items(), strict=True):
        if ours.dtype.kind not in "iuf" or theirs.dtype.kind not in "iuf":
            continue
        finding = _compare_column(sides, key, numbers_of(ours), numbers_of(theirs))
        if finding is not None:
            return finding if ModelColumns(sides).reach_model([key]) else None
    return None


def _compare_column(sides: Sides, key: Any, train: Array, test: Array) -> Finding | None:
    """Return a finding if a column's test rows are scaled or encoded differently from its training rows."""
    name = f"`{safe_line(key)}`" if isinstance(key, str) else f"column {key}"
    names = [key] if isinstance(key, str) else []
    if any(is_scaled(train) and is_scaled(test) for is_scaled in (_is_standard, _is_from_0_to_1)):
        text = f"The test rows of {name} are scaled apart, so the model gets them in other units than it has learned"
        return failed(CHECK, text, "scale them by the statistics of the training rows").about(*names)
    if _have_other_codes(sides, key):
        text = f"The test rows of {name} are numbered apart, so the model gets other codes than it has learned"
        return failed(CHECK, text, "encode them with the codes of the training rows").about(*names)
    division = sides.test.division
    if division is None or division.kind != "call" or not division.options.get("shuffle", True):
        return None
    # The sides of a random split are alike in each column, unless the code has treated them differently.
    train = train[np.isfinite(train)]
    test = test[np.isfinite(test)]
    if not _are_apart(train, test, MIN_DISTANCE if sides.is_split else MIN_RESAMPLED_DISTANCE):
        return None
    text = (
        f"The model gets its test rows in other units than it has learned: {name} is {_describe(train)} "
        f"in the training rows, and {_describe(test)} in the test rows"
    )
    report = failed if sides.is_split else caution
    return report(CHECK, text, "pass both through the same steps, such as the scaler's transform").about(*names)


def _describe(values: Array) -> str:
    mean = round(values.mean(), 6) + 0  # so that scaled values show as 0, and not as -0 or 1e-17
    return f"{mean:.3g} ± {values.std():.3g}"


def _is_standard(values: Array) -> bool:
    if not abs(values.mean()) < 1e-9 or len(np.unique(values)) < MIN_VALUES:
        return False
    return any(abs(values.std(ddof=ddof) - 1) < 1e-9 for ddof in (0, 1))


def _is_from_0_to_1(values: Array) -> bool:
    """Whether the values look min-max scaled by themselves: nearly all distinct, from exactly 0 to exactly 1.

    If all rows were scaled together, only one side would have the smallest value, unless values repeat.
    """
    if values.min() != 0 or values.max() != 1 or np.isin(values, (0, 1)).sum() > 2:
        return False
    return len(values) >= MIN_PRECISE_ROWS and len(np.unique(values)) > 0.9 * len(values)


def _are_apart(train: Array, test: Array, min_distance: float) -> bool:
    if min(len(train), len(test)) < MIN_ROWS or not train.std():
        return False
    # Rounding alone moves each value of a flag, so the values must also differ by much.
    if np.abs(np.quantile(train, _QUANTILES) - np.quantile(test, _QUANTILES)).mean() < train.std() / 2:
        return False
    both = np.concatenate([train, test]).astype(np.float32)
    ours, theirs = (np.searchsorted(np.sort(side), both, "right") / len(side) for side in np.split(both, [len(train)]))
    return bool(np.abs(ours - theirs).max() > max(min_distance, CHANCE * sqrt(1 / len(train) + 1 / len(test))))


def _have_other_codes(sides: Sides, key: Any) -> bool:
    """Whether some text of the table that the file has split gets one number on one side, and another on the other."""
    if not sides.is_split or not isinstance(key, str):
        return False
    train_codes = _codes_of(sides.train, key)
    test_codes = _codes_of(sides.test, key)
    return any(train_codes.get(text, code) != code for text, code in test_codes.items())


def _codes_of(side: Side, name: str) -> dict[object, int]:
    """The number that stands for each text of a column; empty unless the column is numbered from 0 or 1."""
    assert side.division is not None
    assert side.rows is not None
    table = side.division.arrays[0]
    if not isinstance(table, pd.DataFrame) or not isinstance(side.features, pd.DataFrame) or name not in table:
        return {}
    if table[name].dtype.kind != "O" or name not in side.features or side.features[name].dtype.kind not in "iu":
        return {}
    pairs = pd.DataFrame({"text": take(table[name], side.rows).to_numpy(), "code": side.features[name].to_numpy()})
    pairs = pairs.dropna().drop_duplicates()
    is_numbered = pairs["text"].is_unique and pairs["code"].is_unique and pairs["code"].max() <= len(pairs)
    return dict(zip(pairs["text"], pairs["code"], strict=True)) if is_numbered else {}
