"""Rows in the order of time: folds are earlier windows, and nothing may depend on a later row."""

from __future__ import annotations

import re
import warnings
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.scores.score import BLOCKS

from .cv_strategy import CVStrategy, Fold, named_columns, ranks_of
from .labels import Array, RowNumbers, codes_of

TIME_NAME = re.compile(
    r"date|time|year|quarter|month|week|day|hour|period|season|step|^(ds|dt|t|ts|yr)$", re.IGNORECASE
)
_DATE = re.compile(r"\d{4}-\d\d|\d{1,4}[-/.]\d\d?[-/.]\d{1,4}")
#: Zones that pandas does not parse, as in "12:00 CEST" and "12:00+02:00[Europe/Oslo]". It does know GMT.
_ZONE_NAME = r" (?!GMT)[A-Z]{2,3}T$|\[[\w/+-]+\]$"
MIN_TRAIN_SHARE = 0.35  #: of the training rows, which each fold trains on
MAX_CLASSES = 20  #: labels with more different values are amounts
MIN_SEASON_STEPS = 24  #: of a series in which a season is looked for
MIN_SEASON_CYCLES = 1.5  #: in that series. A slower wave looks like a trend
MIN_SEASON_RATIO = 1.15  #: of a season to the holdout, since its length is only an estimate
MIN_SEASON_SHARE = 0.1  #: of the labels' variance
MIN_SEASON_PEAK = 25  #: times the power of the periods around it


class InTime(CVStrategy):
    """Rows with a time each. Several may have the same, and make one *period*; a *position* counts sorted rows."""

    is_ordered = True
    qualifier = " by time"

    def __init__(self, times: Array) -> None:
        self._periods = codes_of(times)
        self._order = self._periods.argsort(kind="stable")
        self._position = self._order.argsort()

    def start_of(self, rows: RowNumbers) -> int:
        """Return the number of rows before the first of these."""
        return int(self._position[rows].min())

    def positions_of(self, rows: RowNumbers) -> RowNumbers:
        """Return the position of each of some rows."""
        return self._position[rows]

    def periods_of(self, rows: RowNumbers) -> RowNumbers:
        """Return the number of the period of each of some rows."""
        return self._periods[rows]

    def is_window(self, rows: RowNumbers) -> bool:
        """Return whether rows follow each other without a gap."""
        return bool(np.ptp(self._position[rows]) + 1 == len(rows))

    def first_period(self, rows: RowNumbers) -> Array:
        """Return for each of some rows whether it is among the earliest."""
        return np.asarray(self._periods[rows] == self._periods[rows].min())

    def move_back(self, rows: RowNumbers, distance: int, *, keeps_start: bool = False) -> RowNumbers:
        """Return the window that is `distance` rows earlier. With `keeps_start`, only its end moves."""
        if not distance:
            return rows
        start = self.start_of(rows)
        end = max(0, start + len(rows) - distance)
        if not keeps_start:
            start = max(0, start - distance)
        return np.sort(self._order[start:end])

    def _period_start(self, position: int) -> int:
        """Return where the period of a position begins. A window that cut a day would train on that day."""
        periods = self._periods[self._order]
        return int(periods.searchsorted(periods[max(0, position)]))

    def folds(self, holdout: Fold, labels: Array, count: int) -> list[Fold]:
        """Return the windows before the holdout. They have its length, because of `forecast(steps=24)`."""
        windows = self._windows(holdout, len(holdout.scored), count)
        if windows:
            return windows
        # So long a window would leave too few rows to train on.
        return self._windows(holdout, len(holdout.train) // 3, 1)

    def _windows(self, holdout: Fold, rows: int, count: int) -> list[Fold]:
        """Return up to `count` folds, each of which scores the window of about `rows` rows before the last one."""
        folds: list[Fold] = []
        end = self.start_of(holdout.scored)
        while len(folds) < count:
            start = self._period_start(end - rows)
            distance = self.start_of(holdout.scored) - start
            train = self.move_back(holdout.train, distance, keeps_start=True)
            if start == end or len(train) < MIN_TRAIN_SHARE * len(holdout.train):
                break
            validation = holdout.validation
            if len(validation):
                validation = self.move_back(validation, distance)
            folds.append(Fold(train, np.sort(self._order[start:end]), validation))
            end = start
        return folds

    def groups(self, rows: RowNumbers) -> Array:
        """Return the block of each row. The blocks follow each other."""
        n_blocks = min(BLOCKS, len(rows))
        return ranks_of(self._position[rows]) * n_blocks // len(rows)

    def hide(self, label_sources: RowNumbers, fold: Fold, entropy: np.random.Generator) -> None:
        """Draw all labels from the fold's start onwards from its training rows. A shuffle would keep their level."""
        later = self._order[self.start_of(fold.scored) :]
        label_sources[later] = entropy.choice(fold.train, len(later))

    def beginnings(self, holdout: Fold, labels: Array, *, has_lags: bool = False) -> list[Fold]:
        """Return the first half. Tomorrow's lag shows only at the last row, so classes get several such ends.

        So do amounts if changed code has the lags at hand, since a tree may put one false value into the same leaf."""
        has_classes = codes_of(labels).max() < MAX_CLASSES
        shares = [0.5]
        if has_classes:
            shares = np.linspace(0.3, 0.8, 8).tolist()
        elif has_lags:
            shares = [0.35, 0.5, 0.65]
        start = self.start_of(holdout.scored)
        ends = {self._period_start(start + int(share * len(holdout.scored))) for share in shares}
        positions = self._position[holdout.scored]
        return [holdout._replace(scored=holdout.scored[positions < end]) for end in sorted(ends) if end > start + 1]

    def too_short(self, holdout: Fold, labels: Array) -> str:
        """Return a reason if the training labels have a season that is longer than the holdout."""
        values = labels if labels.dtype.kind in "biuf" and labels.ndim == 1 else codes_of(labels)
        earlier = self._order[: self.start_of(holdout.scored)]
        periods = codes_of(self._periods[earlier])
        series = np.bincount(periods, np.nan_to_num(values[earlier].astype(float))) / np.bincount(periods)
        steps = len(np.unique(self._periods[holdout.scored]))
        season = longer_season(series, steps)
        if not season:
            return ""
        return (
            f"The labels have a season of about {season:,} steps, and the test rows cover only {steps:,}, "
            "so a gain may hold for just that part of it. Test on a whole season."
        )

    def describe(self, holdout: Fold, folds: int) -> str:
        """Say in one line what a study does with the rows."""
        windows = "the window before them" if folds == 1 else f"{folds} earlier windows"
        return f"split by time; the last {len(holdout.scored):,} rows decide, once; experiments use {windows}"


def longer_season(series: Array, steps: int) -> int:
    """Return the length of a season that is clearly longer than `steps`; 0 if the series has none."""
    count = len(series)
    padding = 8  # for the periods that do not fit into the series a whole number of times
    time = np.arange(count)
    if count < MIN_SEASON_STEPS:
        return 0
    rest = series - np.polyval(np.polyfit(time, series, 1), time)
    power = np.abs(np.fft.rfft(rest, padding * count)) ** 2
    cycles = np.arange(len(power)) / padding
    is_candidate = (cycles >= MIN_SEASON_CYCLES) & (cycles < count / (MIN_SEASON_RATIO * steps))
    if not is_candidate.any() or rest.var() <= 1e-12 * series.var():
        return 0
    peak = int(np.where(is_candidate, power, 0).argmax())
    # What the wave leaves over tells a season from slow drift, which has power at all long periods.
    angle = 2 * np.pi * cycles[peak] * time / count
    waves = np.column_stack([np.sin(angle), np.cos(angle), time, np.ones(count)])
    noise = rest - waves @ np.linalg.lstsq(waves, rest, rcond=None)[0]
    around = (np.abs(np.fft.rfft(noise, padding * count)) ** 2)[np.abs(cycles - cycles[peak]) < 6]
    stands_out = power[peak] > MIN_SEASON_PEAK * around.mean()
    matters = noise.var() < (1 - MIN_SEASON_SHARE) * rest.var()
    if stands_out and matters:
        return round(count / float(cycles[peak]))
    return 0


def as_times(column: Any) -> Array | None:
    """Return a column of dates, or of numbers that are named like a time, as values in that order; else None.

    A missing time is NaN."""
    if not isinstance(column, pd.Series | pd.Index | np.ndarray) or isinstance(column, pd.MultiIndex):
        return None
    series = pd.Series(column)
    if series.dtype.kind in "iuf":
        if not TIME_NAME.search(str(series.name)):
            return None
        return np.array(series.to_numpy(float, na_value=np.nan))
    is_known = series.notna().to_numpy()
    dates = series[is_known]
    if dates.dtype.kind != "M" and not isinstance(dates.dtype, pd.PeriodDtype):
        dates = _parse_dates(dates)
    if dates is None:
        return None
    times = np.full(len(series), np.nan)
    times[is_known] = dates.rank(method="dense").to_numpy(float)
    return times


def _parse_dates(values: pd.Series) -> pd.Series | None:
    """Return texts as dates in UTC, or None if they are no dates."""
    if values.empty or not _DATE.match(str(values.iloc[0])):
        return None
    texts = values.astype(str).str.replace(_ZONE_NAME, "", regex=True)
    # pandas takes the format from the first text, but in ISO 8601 later ones may have more or fewer parts.
    for options in ({"format": "ISO8601"}, {"dayfirst": False}, {"dayfirst": True}):
        with suppress(ValueError, TypeError), warnings.catch_warnings():
            warnings.simplefilter("ignore")
            # Summer and winter have different offsets, which only UTC holds in one column.
            return pd.to_datetime(texts, utc=True, **options)
    return None


def find_time(tables: Iterable[Any], holdout: Fold, keys: Iterable[Array] = ()) -> InTime | None:
    """Return the finest order of time in which the scored rows follow the training rows; None if there is none."""
    columns = [*keys, *(as_times(column) for _, column in named_columns(tables))]
    fitting = [times for times in columns if times is not None and _tests_later(times, holdout)]
    if not fitting:
        return None
    times = max(fitting, key=lambda times: len(np.unique(times)))
    # A few years are too coarse for windows and blocks. If the rows are sorted by them, their order tells the rest.
    is_sorted = (np.diff(times) >= 0).all()
    if is_sorted and len(np.unique(times)) < BLOCKS:
        return InTime(np.arange(len(times)))
    # A slice may end within a day. Each period is cut in two, so that its test rows come after its training rows.
    is_scored = np.isin(np.arange(len(times)), holdout.scored)
    return InTime(2 * codes_of(times) + is_scored)


def by_position(tables: Iterable[Any], holdout: Fold, rows: int) -> InTime:
    """Return the order of rows that are split by their position. A column of times adds which rows share a period."""
    return find_time(tables, holdout) or InTime(np.arange(rows))


def _tests_later(times: Array, holdout: Fold) -> bool:
    """Whether no test row is earlier than a training row, and some are later: a constant column is no order."""
    train = times[holdout.train]
    scored = times[holdout.scored]
    return bool(train.max() <= scored.min() and train.max() < scored.max())
