"""The rules for rows in the order of time, without running a file."""

import numpy as np
import pandas as pd
import pytest

from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold, keep_rare_rows
from hexdag_lab.judge.plain_files.rows.time_order import InTime, as_times, find_time, longer_season
from hexdag_lab.scores.comparison import compared
from hexdag_lab.scores.score import ordered_score

NOISE = np.random.default_rng(0).normal(size=1000)
DAYS = np.arange(1000)


@pytest.mark.parametrize(("period", "test_days", "is_longer"), [(365, 60, True), (365, 365, False), (7, 60, False)])
def test_only_a_season_that_is_longer_than_the_holdout_counts(period, test_days, is_longer):
    season = longer_season(np.sin(2 * np.pi * DAYS / period) + DAYS / 300 + NOISE, test_days)
    assert season == pytest.approx(period * is_longer, rel=0.1)


def test_a_window_never_cuts_a_day_although_the_rows_are_sorted_by_shop():
    days = np.tile(np.arange(100), 3)
    holdout = Fold(np.flatnonzero(days < 90), np.flatnonzero(days >= 90))
    folds = InTime(days).folds(holdout, days, 2)
    assert [(days[train].max(), days[scored].min(), len(scored)) for train, scored, _ in folds] == [
        (79, 80, 30),
        (69, 70, 30),
    ]


def test_a_gain_that_drifts_over_the_period_has_three_times_the_interval_of_eight_blocks():
    def mean_error(labels, predictions):
        return np.abs(labels - predictions).mean()

    rows = np.random.default_rng(0).permutation(240)
    blocks = InTime(DAYS).groups(rows)
    before, after = (ordered_score(mean_error, 0.0 * rows, errors, blocks, "min") for errors in (0.0 * rows, rows / 30))
    low, high = compared([before], [after], 0.95).interval
    assert low == 0  # the error was 0, and cannot fall
    assert high - after == pytest.approx(3 * 2.3646 * np.arange(8).std(ddof=1) / 8**0.5, rel=1e-3)


def test_a_rare_label_moves_to_the_training_side_unless_it_lies_in_the_future():
    labels, fold = np.array([0, 1] * 20 + [2]), Fold(np.arange(20), np.arange(20, 41))
    assert keep_rare_rows(fold, [], labels, CVStrategy()).train.tolist() == [*range(20), 40]
    assert keep_rare_rows(fold, [], labels, InTime(np.arange(41))) is fold


#: They cross the start and the end of summer time.
MOMENTS = pd.Series(pd.date_range("2023-01-01", periods=40, freq="199h", tz="Europe/Oslo"))


def polars_frame(values):
    import polars

    return polars.DataFrame({"at": list(values)})


SPELLINGS = {
    "a zone": lambda at: at,
    "offsets": lambda at: at.astype(str),
    "offsets, the day first": lambda at: at.dt.strftime("%d.%m.%Y %H:%M %z"),
    "offsets as categories": lambda at: at.astype(str).astype("category"),
    "offsets in Arrow": lambda at: at.astype(str).astype("string[pyarrow]"),
    "offsets, then Z": lambda at: [*at[:30].astype(str), *at[30:].dt.tz_convert("UTC").dt.strftime("%FT%T.%fZ")],
    "abbreviated zones": lambda at: at.dt.strftime("%F %T %Z"),
    "a zone in brackets": lambda at: at.dt.strftime("%FT%T%z[Europe/Oslo]"),
    "another zone in each file": lambda at: pd.concat([at[:30], at[30:].dt.tz_convert("Asia/Tokyo")]),
    "dates": lambda at: at.dt.date,
    "Arrow's times": lambda at: at.astype("timestamp[us, tz=Europe/Oslo][pyarrow]"),
    "Arrow's dates": lambda at: at.dt.date.astype("date32[pyarrow]"),
    "Polars' times": lambda at: polars_frame(moment.to_pydatetime() for moment in at),
    "Polars' dates": lambda at: polars_frame(at.dt.date),
    "Polars' texts": lambda at: polars_frame(at.astype(str)),
}


@pytest.mark.parametrize("spell", SPELLINGS.values(), ids=SPELLINGS)
def test_later_rows_are_found_however_their_times_are_written(spell):
    times = spell(MOMENTS)
    table = times if hasattr(times, "columns") else pd.DataFrame({"at": times})
    earlier, later = np.split(np.arange(40), [30])
    order = find_time([table], Fold(earlier, later))
    assert [order.start_of([row]) for row in range(40)] == list(range(40))
    assert find_time([table], Fold(later, earlier)) is None


def test_offsets_order_the_hour_that_the_clock_repeats():
    texts = ["2023-10-29 02:10+01:00", "2023-10-29 02:50+02:00", "2023-10-29 03:00+01:00"]
    assert as_times(pd.Series(texts)).tolist() == [2, 1, 3]


@pytest.mark.parametrize("dtype", [object, "string[pyarrow]", "timestamp[s][pyarrow]", "Int64", "int64[pyarrow]"])
def test_a_missing_time_has_no_place_in_the_order(dtype):
    values = [None, 2, 1] if "64" in str(dtype) else [None, pd.Timestamp("2023-02-01"), pd.Timestamp("2023-01-01")]
    np.testing.assert_equal(as_times(pd.Series(values, name="day").astype(dtype)), [np.nan, 2, 1])
